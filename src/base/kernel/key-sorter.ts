// Sorts many byte strings without a long pause or an object for each: runs are sorted and packed as they fill, and are
// merged while they are read. Duplicates are removed.

import { type Bytes, byteText, compareBytes, sameBytes } from "./bytes.js";

interface Run {
  readonly keys: Iterator<Bytes>;
  head: Bytes;
}

const runKeys = 8192;
const lengthBytes = 2;

export class KeySorter {
  /** What has been added. A key that is repeated in another run counts again. */
  count = 0;
  bytes = 0;
  private readonly open = new Set<string>();
  /** In descending order of their heads. */
  private readonly runs: Run[] = [];

  add(key: Bytes): void {
    const { size } = this.open;
    if (this.open.add(byteText(key)).size === size) return;
    this.count++;
    this.bytes += lengthBytes + key.length;
    if (this.open.size >= runKeys) this.closeRun();
  }

  /** The least key. */
  peek(): Bytes | undefined {
    if (this.open.size > 0) this.closeRun();
    return this.runs.at(-1)?.head;
  }

  /** Removes and returns the least keys. */
  take(maxCount: number): Bytes[] {
    const keys: Bytes[] = [];
    for (let key = this.peek(); key !== undefined && keys.length < maxCount; key = this.peek()) {
      keys.push(key);
      for (let run = this.runs.at(-1); run !== undefined && sameBytes(run.head, key); run = this.runs.at(-1)) {
        this.runs.pop();
        this.enqueue(run.keys);
      }
    }
    return keys;
  }

  private closeRun(): void {
    this.enqueue(unpacked(packed([...this.open].sort())));
    this.open.clear();
  }

  private enqueue(keys: Iterator<Bytes>): void {
    const next = keys.next();
    if (next.done === true) return;
    let [low, high] = [0, this.runs.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareBytes((this.runs[middle] as Run).head, next.value) >= 0) low = middle + 1;
      else high = middle;
    }
    this.runs.splice(low, 0, { keys, head: next.value });
  }
}

function packed(texts: readonly string[]): Bytes {
  const bytes = new Uint8Array(texts.reduce((sum, text) => sum + lengthBytes + text.length, 0));
  let at = 0;
  for (const text of texts) {
    bytes[at++] = text.length >> 8;
    bytes[at++] = text.length;
    for (let index = 0; index < text.length; index++) bytes[at++] = text.charCodeAt(index);
  }
  return bytes;
}

/** Reads byte strings that each follow their length, which is two big-endian bytes. */
export function* unpacked(bytes: Bytes): Generator<Bytes> {
  for (let at = 0; at + lengthBytes <= bytes.length;) {
    const end = at + lengthBytes + (((bytes[at] as number) << 8) | (bytes[at + 1] as number));
    yield bytes.subarray(at + lengthBytes, end);
    at = end;
  }
}
