// Reads the instances of a store as one ordered map.
// The stored value of an index entry begins with the length of its row's position, which tells whose entry it is.

import { type Bytes, byteText, emptyBytes, joinBytes, readUnsigned } from "../../../src/base/kernel/bytes.js";
import { indexKeyspace, isRowKey } from "../../../src/data/fragment/layout.js";
import type { StoreEntry } from "../../../src/data/fragment/store.js";
import type { PositionRange } from "../../../src/data/table/table.js";
import { type KeyRange, keyBytes, keyRangeOf } from "../overlay.js";
import { type Bounds, type StoredKeys, withWalk } from "../reads.js";
import { type Extents, ownerOf, ownersOf, rowOfEntry, type Section, sectionsOf, shared } from "./extents.js";
import { type Instance, isDamage, type ScanOptions } from "./instance.js";

const lengthBytes = 2;

export function isEntryKey(key: Bytes): boolean {
  return key[0] === indexKeyspace;
}

export function storedEntryValue(positionLength: number, value: Bytes): Bytes {
  return joinBytes(Uint8Array.of(positionLength >>> 8, positionLength), value);
}

/** The row whose extent decides where a stored row or index entry belongs. */
export function rowOfStored({ key, value }: StoreEntry): string {
  return isEntryKey(key) ? rowOfEntry(byteText(key), readUnsigned(value, 0, lengthBytes)) : byteText(key);
}

export interface ReadOptions extends Omit<ScanOptions, "keysOnly"> {
  /** The index entries of other rows may be left out. */
  readonly rows?: PositionRange | undefined;
  /** Reads only these. */
  readonly instances?: ReadonlySet<number>;
  /** Forward reads of rows use `salvage`. */
  readonly isCompared?: boolean;
}

export class InstanceKeys {
  constructor(
    readonly extents: Extents,
    readonly instanceOf: (id: number) => Instance,
  ) {}

  /** Not for index entries. */
  holderOf(key: Bytes): Instance {
    return this.instanceOf(isRowKey(key) && this.extents.length > 0 ? ownerOf(this.extents, byteText(key)) : shared);
  }

  get(key: Bytes): Bytes | undefined {
    if (!isEntryKey(key)) return this.holderOf(key).get(key);
    const [found] = this.range({ from: byteText(key), to: `${byteText(key)}\0` }, {});
    return found?.value;
  }

  *range(range: KeyRange, options: ReadOptions): Generator<StoreEntry> {
    for (const entry of this.stored(range, options))
      yield isEntryKey(entry.key) ? { key: entry.key, value: entry.value.subarray(lengthBytes) } : entry;
  }

  /**
   * Like `range`, for rows. If their own instance is damaged, a last row with an empty value replaces the unreadable
   * ones. A comparison then finds the replica different, and its repair deletes the instance without reading it.
   */
  *salvage(range: KeyRange, options: ReadOptions): Generator<StoreEntry> {
    let last: Bytes | undefined;
    try {
      for (const entry of this.range(range, options)) {
        yield entry;
        last = entry.key;
      }
    } catch (error) {
      if (!isDamage(error) || ownersOf(this.extents, range).includes(shared)) throw error;
      const next = last === undefined ? range.from : `${byteText(last)}\0`;
      if (next < range.to) yield { key: keyBytes(next), value: emptyBytes };
    }
  }

  /** Like `range`, with the values in their stored form. */
  *stored(range: KeyRange, options: ReadOptions): Generator<StoreEntry> {
    const sections = sectionsOf(this.extents, range, options.rows);
    for (const section of options.reverse ? sections.reverse() : sections) {
      const sources = section.instances
        .filter((id) => options.instances?.has(id) ?? true)
        .map((id) => this.ownKeys(id, section, options));
      yield* sources.length === 1 ? (sources[0] as Generator<StoreEntry>) : merged(sources, options.reverse === true);
    }
  }

  private *ownKeys(id: number, section: Section, options: ScanOptions): Generator<StoreEntry> {
    for (const entry of this.instanceOf(id).scan(section, options))
      if (!isEntryKey(entry.key) || ownerOf(this.extents, rowOfStored(entry)) === id) yield entry;
  }
}

function* merged(sources: readonly Generator<StoreEntry>[], reverse: boolean): Generator<StoreEntry> {
  /** The next entry of each source that has one. The last is the next of all. */
  const heads: { readonly entry: StoreEntry; readonly text: string; readonly source: Generator<StoreEntry> }[] = [];
  function advance(source: Generator<StoreEntry>): void {
    const { done, value: entry } = source.next();
    if (done) return;
    const text = byteText(entry.key);
    heads.splice(heads.findLastIndex((head) => head.text > text !== reverse) + 1, 0, { entry, text, source });
  }
  try {
    sources.forEach(advance);
    for (let head = heads.pop(); head !== undefined; head = heads.pop()) {
      yield head.entry;
      advance(head.source);
    }
  } finally {
    for (const source of sources) source.return(undefined);
  }
}

/** Adapts the instances for reads through the overlay. `failed` is called with an error of RocksDB, and must throw. */
export function storedKeysOf(keys: InstanceKeys, options: ReadOptions, failed: (error: unknown) => never): StoredKeys {
  function* range({ start, end, reverse }: Bounds): Generator<StoreEntry> {
    try {
      const bounds = keyRangeOf(reverse ? { from: end, to: start } : { from: start, to: end });
      if (options.isCompared && !reverse && isRowKey(start)) yield* keys.salvage(bounds, options);
      else yield* keys.range(bounds, { ...options, reverse });
    } catch (error) {
      failed(error);
    }
  }
  function get(key: Bytes): Bytes | undefined {
    try {
      return keys.get(key);
    } catch (error) {
      return failed(error);
    }
  }
  return withWalk({ get, range });
}
