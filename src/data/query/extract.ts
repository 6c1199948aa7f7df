// Reads selected fields of a stored document and skips the rest without decoding.
// - Values are the same as from `decodeDocument`.
// - Throws on invalid bytes, because storing them is a bug.

import { type Bytes, byteText } from "../../base/kernel/bytes.js";
import { unpack } from "../../base/kernel/msgpack.js";
import type { Budget } from "./budget.js";
import type { Document, FieldPath, Filter, Value } from "./query.js";

const utf8 = new TextEncoder();
/** Longer strings are decoded faster by msgpackr. */
const shortText = 24;
/** More names are looked up instead of compared one by one. */
const fewNames = 8;
/** Steps of `budget.ts`. V8 stores an object with many fields as a hash table, which is slower. */
const steps = { perValue: 1, perField: 2, perFieldOfMany: 10, perObject: 3, perByte: 1 / 32 } as const;
const manyFields = 128;
const number = new DataView(new ArrayBuffer(8));

/** Extracts the top-level fields that `paths` refer to. */
export class FieldExtract {
  private readonly names: readonly { readonly name: string; readonly bytes: Bytes }[];
  private readonly byText: ReadonlyMap<string, string> | undefined;

  constructor(paths: readonly FieldPath[]) {
    const names = new Set(paths.flatMap(([name]) => name ?? []));
    this.names = [...names].map((name) => ({ name, bytes: utf8.encode(name) }));
    if (names.size > fewNames) this.byText = new Map(this.names.map(({ name, bytes }) => [byteText(bytes), name]));
  }

  /** Reads the document at offset `start`. */
  from(bytes: Bytes, start = 0, budget?: Budget): Document {
    const found: Record<string, Value> = {};
    const cursor = new Cursor(bytes, start);
    let missing = this.names.length;
    for (let left = cursor.mapSize(); left > 0 && missing > 0; left--) {
      const name = this.nameAt(cursor, bytes);
      if (name === undefined) cursor.skip();
      else {
        found[name] = cursor.value();
        missing--;
      }
    }
    budget?.charge(cursor.steps + (cursor.at - start) * steps.perByte);
    return found;
  }

  /** Consumes a field name and returns it if it is one of the selected fields. */
  private nameAt(cursor: Cursor, document: Bytes): string | undefined {
    const length = cursor.textLength();
    const start = cursor.at;
    cursor.at += length;
    if (this.byText !== undefined) return this.byText.get(byteText(document, start, cursor.at));
    for (const { name, bytes } of this.names) if (bytes.length === length && cursor.has(bytes, start)) return name;
    return undefined;
  }
}

/** The work of decoding a whole document. */
export function decodingSteps(document: Bytes): number {
  const cursor = new Cursor(document, 0);
  cursor.skip();
  return cursor.steps + cursor.at * steps.perByte;
}

/** The fields that a filter refers to. */
export function fieldsOf(filter: Filter): readonly FieldPath[] {
  switch (filter.op) {
    case "and":
    case "or":
      return filter.all.flatMap(fieldsOf);
    case "not":
      return fieldsOf(filter.of);
    case "tenant":
      return [];
    default:
      return [filter.field];
  }
}

/** Msgpack specification: github.com/msgpack/msgpack/blob/master/spec.md. */
class Cursor {
  /** The work of decoding the values that were skipped. */
  steps = 0;

  constructor(
    private readonly bytes: Bytes,
    public at: number,
  ) {}

  mapSize(): number {
    const type = this.byte();
    if ((type & 0xf0) === 0x80) return type & 15;
    if (type === 0xde) return this.length(2);
    if (type === 0xdf) return this.length(4);
    return broken();
  }

  textLength(): number {
    const type = this.byte();
    if (type >= 0xa0 && type < 0xc0) return type & 31;
    if (type >= 0xd9 && type <= 0xdb) return this.length(1 << (type - 0xd9));
    return broken();
  }

  has(wanted: Bytes, start: number): boolean {
    for (let at = 0; at < wanted.length; at++) if (this.bytes[start + at] !== wanted[at]) return false;
    return true;
  }

  /** Decodes common scalar types directly, and all others with msgpackr. */
  value(): Value {
    const start = this.at;
    const type = this.byte();
    if (type < 0x80) return type;
    if (type >= 0xa0 && type < 0xa0 + shortText) {
      const text = this.ascii(type & 31);
      if (text !== undefined) return text;
    } else if (type === 0xcb) return this.double();
    else if (type === 0xcf || type === 0xd3) return this.wide();
    else if (type >= 0xcc && type <= 0xce) return this.length(1 << (type - 0xcc));
    this.at = start;
    this.skip();
    const decoded = unpack(this.bytes.subarray(start, this.at));
    return decoded.ok ? (decoded.value as Value) : broken();
  }

  /** Skips one value, including nested values. */
  skip(): void {
    for (let left = 1; left > 0; left--) left += this.skipOne();
  }

  /** Skips a scalar or a container's header, and returns the number of nested values that follow. */
  private skipOne(): number {
    const type = this.byte();
    this.steps += steps.perValue;
    if (type < 0x80 || type >= 0xe0) return 0;
    if (type < 0x90) return this.members(type & 15);
    if (type < 0xa0) return type & 15;
    if (type < 0xc0) return this.step(type & 31);
    if (type <= 0xc3) return type === 0xc1 ? broken() : 0;
    if (type <= 0xc6) return this.step(this.length(1 << (type - 0xc4)));
    if (type <= 0xc9) return this.step(this.length(1 << (type - 0xc7)) + 1);
    if (type <= 0xcb) return this.step(type === 0xca ? 4 : 8);
    if (type <= 0xcf) return this.step(1 << (type - 0xcc));
    if (type <= 0xd3) return this.step(1 << (type - 0xd0));
    if (type <= 0xd8) return this.step((1 << (type - 0xd4)) + 1);
    if (type <= 0xdb) return this.step(this.length(1 << (type - 0xd9)));
    if (type <= 0xdd) return this.length(type === 0xdc ? 2 : 4);
    return this.members(this.length(type === 0xde ? 2 : 4));
  }

  private members(fields: number): number {
    this.steps += steps.perObject + fields * (fields > manyFields ? steps.perFieldOfMany : steps.perField);
    return fields * 2;
  }

  private step(bytes: number): number {
    this.at += bytes;
    return 0;
  }

  private byte(): number {
    return this.bytes[this.at++] ?? broken();
  }

  private length(size: number): number {
    let length = 0;
    for (let left = size; left > 0; left--) length = length * 256 + this.byte();
    return length;
  }

  /** Returns undefined if the string is not ASCII. */
  private ascii(length: number): string | undefined {
    let text = "";
    for (const stop = this.at + length; this.at < stop;) {
      const unit = this.byte();
      if (unit >= 0x80) return undefined;
      text += String.fromCharCode(unit);
    }
    return text;
  }

  /** Reads a 64-bit integer. Validated documents contain only safe integers. */
  private wide(): number {
    for (let at = 0; at < 8; at++) number.setUint8(at, this.byte());
    return number.getInt32(0) * 2 ** 32 + number.getUint32(4);
  }

  private double(): number {
    for (let at = 0; at < 8; at++) number.setUint8(at, this.byte());
    return number.getFloat64(0);
  }
}

function broken(): never {
  throw new Error("stored bytes are not a document");
}
