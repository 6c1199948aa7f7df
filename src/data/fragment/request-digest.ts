// Computes request digests, which distinguish a retry from reuse of its id with another body.
// Map order and number encoding do not matter, because another router or version may re-encode a retry. Conditions
// (`ifVersion`) are excluded: they determine whether to write, not what.

import type { Bytes } from "../../base/kernel/bytes.js";
import { pack } from "../../base/kernel/msgpack.js";
import { encodeChange } from "../query/change.js";
import { hasDocument, type WriteAct, type WriteStep } from "../query/query.js";

const actCode: Readonly<Record<WriteAct, number>> = { put: 1, insert: 2, update: 3, delete: 4, change: 5, check: 6 };

/** Returns a 32-bit digest as four Latin-1 characters. The documents must have passed `checkDocument`. */
export function digestOf(requestId: string, steps: readonly WriteStep[]): string {
  let sum = hashOf(requestId, steps.length);
  for (const { act, position, document, change, expiry } of steps) {
    sum = mix(sum, actCode[act]);
    sum = mix(sum, hashBytes(position, 0, position.length));
    // For other actions, the document has not been validated.
    if (hasDocument(act)) sum = mix(sum, new DocumentHash(document).value());
    if (change !== undefined) sum = mix(sum, new DocumentHash(pack(encodeChange(change))).value());
    if (expiry !== undefined) sum = mix(sum, "atMs" in expiry ? hashNumber(expiry.atMs) : ~hashNumber(expiry.afterMs));
  }
  return String.fromCharCode(sum & 0xff, (sum >>> 8) & 0xff, (sum >>> 16) & 0xff, sum >>> 24);
}

/** A 32-bit hash of a short string. */
export function hashOf(text: string, seed: number): number {
  let sum = seed;
  for (let at = 0; at < text.length; at++) sum = mix(sum, text.charCodeAt(at));
  return sum;
}

/** The round of MurmurHash3 (github.com/aappleby/smhasher, MurmurHash3.cpp, x86_32). */
function mix(sum: number, word: number): number {
  let part = Math.imul(word, 0xcc9e2d51);
  part = Math.imul((part << 15) | (part >>> 17), 0x1b873593);
  const mixed = sum ^ part;
  return (Math.imul((mixed << 13) | (mixed >>> 19), 5) + 0xe6546b64) | 0;
}

/** An optional `view` of the same bytes allows faster 32-bit reads. */
function hashBytes(bytes: Bytes, from: number, to: number, view?: DataView): number {
  let sum = to - from;
  let at = from;
  if (view !== undefined) for (; at + 4 <= to; at += 4) sum = mix(sum, view.getInt32(at, true));
  for (; at + 4 <= to; at += 4)
    sum = mix(
      sum,
      (bytes[at] as number) |
        ((bytes[at + 1] as number) << 8) |
        ((bytes[at + 2] as number) << 16) |
        ((bytes[at + 3] as number) << 24),
    );
  for (; at < to; at++) sum = mix(sum, bytes[at] as number);
  return sum;
}

const kinds = { map: 1, array: 2, number: 3, bytes: 4, extension: 5 } as const;
const scratch = new DataView(new ArrayBuffer(8));

function hashNumber(value: number): number {
  if ((value | 0) === value) return mix(kinds.number, value);
  scratch.setFloat64(0, value);
  return mix(mix(kinds.number, scratch.getInt32(0)), scratch.getInt32(4));
}

/** Hashes msgpack that has passed `checkDocument`. Other input may throw or loop indefinitely. */
class DocumentHash {
  private at = 0;
  private readonly view: DataView;

  constructor(private readonly bytes: Bytes) {
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  value(): number {
    const type = this.bytes[this.at++] ?? 0xc1;
    if (type < 0x80) return hashNumber(type);
    if (type >= 0xe0) return hashNumber(type - 0x100);
    if (type < 0x90) return this.map(type & 15);
    if (type < 0xa0) return this.array(type & 15);
    if (type < 0xc0) return this.span(type & 31);
    return this.wide(type);
  }

  private wide(type: number): number {
    const { view } = this;
    switch (type) {
      case 0xc4:
        return mix(kinds.bytes, this.span(this.length(1)));
      case 0xc5:
        return mix(kinds.bytes, this.span(this.length(2)));
      case 0xc6:
        return mix(kinds.bytes, this.span(this.length(4)));
      case 0xc7:
        return mix(kinds.extension, this.span(1 + this.length(1)));
      case 0xca:
        return hashNumber(view.getFloat32(this.pass(4)));
      case 0xcb:
        return hashNumber(view.getFloat64(this.pass(8)));
      case 0xcc:
        return hashNumber(view.getUint8(this.pass(1)));
      case 0xcd:
        return hashNumber(view.getUint16(this.pass(2)));
      case 0xce:
        return hashNumber(view.getUint32(this.pass(4)));
      case 0xcf:
        return hashNumber(Number(view.getBigUint64(this.pass(8))));
      case 0xd0:
        return hashNumber(view.getInt8(this.pass(1)));
      case 0xd1:
        return hashNumber(view.getInt16(this.pass(2)));
      case 0xd2:
        return hashNumber(view.getInt32(this.pass(4)));
      case 0xd3:
        return hashNumber(Number(view.getBigInt64(this.pass(8))));
      case 0xd6:
        return mix(kinds.extension, this.span(5));
      case 0xd7:
        return mix(kinds.extension, this.span(9));
      case 0xd9:
        return this.span(this.length(1));
      case 0xda:
        return this.span(this.length(2));
      case 0xdb:
        return this.span(this.length(4));
      case 0xdc:
        return this.array(this.length(2));
      case 0xdd:
        return this.array(this.length(4));
      case 0xde:
        return this.map(this.length(2));
      case 0xdf:
        return this.map(this.length(4));
      default:
        return type;
    }
  }

  /** Sums the field hashes, so that their order does not matter. */
  private map(size: number): number {
    let sum = size;
    for (let left = size; left > 0; left--) {
      const name = this.value();
      sum = (sum + mix(name, this.value())) | 0;
    }
    return mix(kinds.map, sum);
  }

  private array(size: number): number {
    let sum: number = kinds.array;
    for (let left = size; left > 0; left--) sum = mix(sum, this.value());
    return sum;
  }

  private span(size: number): number {
    const from = this.pass(size);
    return hashBytes(this.bytes, from, this.at, this.view);
  }

  private length(size: 1 | 2 | 4): number {
    const at = this.pass(size);
    return size === 1 ? this.view.getUint8(at) : size === 2 ? this.view.getUint16(at) : this.view.getUint32(at);
  }

  private pass(size: number): number {
    const { at } = this;
    this.at += size;
    return at;
  }
}
