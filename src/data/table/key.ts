// Validates row keys and maps them to positions. `tuple.ts` encodes the individual values.
// - In a `range` table, a position is the encoded key. In a `hash` table it is prefixed with the hash of the encoded
//   partition key, so the rows of a partition are contiguous and ordered by sort key.
// - Each row has exactly one position; `checkPosition` rejects any other encoding.

import { limits } from "../../base/config/limits.js";
import { type Bytes, compareBytes, emptyBytes, readUnsigned, toHex, write32 } from "../../base/kernel/bytes.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import type { Hash } from "../../base/kernel/hash.js";
import { parseInstant } from "./instant.js";
import type { KeySchema, KeyType, KeyValue, Position, PositionRange, RowKey, TableDef } from "./table.js";
import { afterWholeValues, keyPrefixRange, keyWriter, readKeyValue, writeKeyValue, writtenBytes } from "./tuple.js";

/** The table properties that determine positions. */
export type KeyedTable = Pick<TableDef, "partitioning" | "key">;

const hashBytes = 4;
/** Maximum length of a position, bound or cursor: hash, key, write intent suffix, and one byte for "just after". */
export const positionBytesLimit = hashBytes + limits.keyBytes + 2 + 15;

/** Encodes a key. Fails with BAD_KEY or TOO_DEEP for an invalid value, or KEY_TOO_LARGE above `limits.keyBytes`. */
export function encodeKey(key: RowKey): Result<Bytes> {
  const writer = keyWriter();
  for (const value of key) {
    const error = writeKeyValue(writer, value);
    if (error !== undefined) return { ok: false, fault: error };
  }
  return ok(writtenBytes(writer));
}

/** The key that `bytes` encode; BAD_KEY when they are not exactly one key of one or two values. */
export function decodeKey(bytes: Bytes): Result<RowKey> {
  return bytes.length > limits.keyBytes ? notAKey : readKey(bytes, 0);
}

/** The position of `key` in `table`. Fails with BAD_KEY, naming the part that has the wrong type. */
export function positionOf(table: KeyedTable, key: RowKey, hash: Hash): Result<Position> {
  const error = keyError(table.key, key);
  return error === undefined ? encodePosition(table, key, hash) : fail("BAD_KEY", error);
}

/** Decodes the key at `position`, or fails with BAD_KEY. Does not verify the hash; see `checkPosition`. */
export function keyOfPosition(table: KeyedTable, position: Position): Result<RowKey> {
  const key = readKey(position, hashLength(table));
  if (!key.ok) return key;
  return keyError(table.key, key.value) === undefined ? key : notAPosition;
}

/** The key as clients give and receive it: a bare value, unless it has a sort key or is a tuple. */
export function clientKey(key: RowKey): KeyValue {
  return key.length === 1 && !Array.isArray(key[0]) ? key[0] : key;
}

/** Formats a bound for display: as a key if possible, else in hexadecimal, or as `(start)` or `(end)`. */
export function boundText(table: KeyedTable, position: Position | undefined): string {
  if (position === undefined) return "(end)";
  if (position.length === 0) return "(start)";
  const key = keyOfPosition(table, position);
  const text = key.ok ? keyText(key.value) : `0x${toHex(position)}`;
  return text.length > boundLength ? `${text.slice(0, boundLength)}…` : text;
}

const boundLength = 120;

function keyText(key: RowKey): string {
  const parts = key.map((part) => (part instanceof Uint8Array ? `0x${toHex(part)}` : JSON.stringify(part)));
  return parts.join(" ");
}

/** Validates an untrusted position, including its hash, and returns its key. */
export function checkPosition(table: KeyedTable, position: Position, hash: Hash): Result<RowKey> {
  if (position.length > hashLength(table) + limits.keyBytes) return notAPosition;
  const key = keyOfPosition(table, position);
  if (!key.ok || table.partitioning === "range") return key;
  const reader = { bytes: position, at: hashBytes };
  readKeyValue(reader);
  const asked = readUnsigned(position, 0, hashBytes);
  return hash.h32(position.subarray(hashBytes, reader.at)) === asked ? key : notAPosition;
}

/**
 * Decodes a client's key: `"a"` or `["a"]`, or `["a", "b"]` with a sort key. A tuple is a nested array: `[["x", 1]]`. A
 * string given for a `date` is parsed as ISO-8601.
 */
export function decodeRowKey(table: KeyedTable, given: unknown): Result<RowKey> {
  const { partition, sort } = table.key;
  if (given === undefined) return fail("BAD_KEY", `the key is missing; give ${keyForm(table.key)}`);
  const parts: readonly unknown[] = Array.isArray(given) ? given : [given];
  const wanted = sort === undefined ? 1 : 2;
  if (parts.length !== wanted)
    return fail("BAD_KEY", `the key has ${countOf(parts.length)}; this table requires ${keyForm(table.key)}`);
  const first = decodeKeyValue(partition, parts[0], "the partition key");
  if (!first.ok) return first;
  if (sort === undefined) return ok([first.value]);
  const second = decodeKeyValue(sort, parts[1], "the sort key");
  return second.ok ? ok([first.value, second.value]) : second;
}

/** Decodes one key value of `type`. `name` identifies the value in error messages. */
export function decodeKeyValue(type: KeyType, given: unknown, name: string): Result<KeyValue> {
  const value = keyValueFrom(type, given, 0);
  if (value !== undefined) return ok(value);
  return fail("BAD_KEY", `${name} must be ${typeWords[type]}, but is ${describe(given)}`);
}

/** Decodes a range bound: a full key, or a partition key alone, which sorts before all rows of that partition. */
export function decodeBound(table: KeyedTable, given: unknown, name: string): Result<readonly KeyValue[]> {
  const { partition, sort } = table.key;
  const parts: readonly unknown[] = Array.isArray(given) ? given : [given];
  if (parts.length === 0 || parts.length > (sort === undefined ? 1 : 2))
    return fail("BAD_KEY", `${name} has ${countOf(parts.length)}; this table requires ${keyForm(table.key)}`);
  const first = decodeKeyValue(partition, parts[0], `the partition key in ${name}`);
  if (!first.ok || parts.length === 1 || sort === undefined) return first.ok ? ok([first.value]) : first;
  const second = decodeKeyValue(sort, parts[1], `the sort key in ${name}`);
  return second.ok ? ok([first.value, second.value]) : second;
}

/** The lowest position of any key that starts with `values`. */
export function positionOfBound(table: KeyedTable, values: readonly KeyValue[], hash: Hash): Result<Position> {
  const [partition, sort] = values;
  if (partition === undefined) return ok(emptyBytes);
  return encodePosition(table, sort === undefined ? [partition] : [partition, sort], hash);
}

/** All rows of one partition key. */
export function rangeOfPartition(
  table: KeyedTable,
  partition: KeyValue,
  hash: Hash,
): Result<{ readonly from: Position; readonly to: Position }> {
  const error = valueError(table.key.partition, partition, "the partition key");
  if (error !== undefined) return fail("BAD_KEY", error);
  const from = encodePosition(table, [partition], hash);
  return from.ok ? ok({ from: from.value, to: afterWholeValues(from.value) }) : from;
}

/** The range of keys whose next value after `before` (empty, or a partition's position) starts with `prefix`. */
export function rangeOfPrefix(
  before: Position,
  prefix: KeyValue,
): Result<{ readonly from: Position; readonly to: Position }> {
  return keyPrefixRange(before, prefix);
}

/** Divides the 32-bit hash space into `fragments` equal, ordered ranges that cover all positions. */
export function hashRange(fragments: number): PositionRange[] {
  const cut = (index: number): Position => {
    const bytes = new Uint8Array(hashBytes);
    new DataView(bytes.buffer).setUint32(0, Math.floor((index * 2 ** 32) / fragments));
    return bytes;
  };
  return Array.from({ length: fragments }, (_, index) => ({
    from: index === 0 ? emptyBytes : cut(index),
    to: index + 1 === fragments ? undefined : cut(index + 1),
  }));
}

/** Divides a `range` table at the keys `splitAt`. Fails with BAD_KEY unless they are strictly ascending. */
export function splitRange(table: KeyedTable, splitAt: readonly unknown[], hash: Hash): Result<PositionRange[]> {
  const cuts: Position[] = [];
  for (const [index, given] of splitAt.entries()) {
    const bound = decodeBound(table, given, `splitAt[${index}]`);
    if (!bound.ok) return bound;
    const cut = positionOfBound(table, bound.value, hash);
    if (!cut.ok) return cut;
    const before = cuts.at(-1);
    if (before !== undefined && compareBytes(before, cut.value) >= 0)
      return fail("BAD_KEY", `splitAt must ascend: splitAt[${index}] does not come after the key before it`);
    cuts.push(cut.value);
  }
  return ok([emptyBytes, ...cuts].map((from, index) => ({ from, to: cuts[index] })));
}

const notAKey = fail("BAD_KEY", "these bytes are not an encoded key");
const notAPosition = fail("BAD_KEY", "these bytes are not a valid key position for this table");

function hashLength(table: KeyedTable): number {
  return table.partitioning === "hash" ? hashBytes : 0;
}

function encodePosition(table: KeyedTable, key: RowKey, hash: Hash): Result<Position> {
  const reserved = hashLength(table);
  const writer = keyWriter(reserved);
  let error = writeKeyValue(writer, key[0]);
  const partitionEnd = writer.length;
  if (error === undefined && key[1] !== undefined) error = writeKeyValue(writer, key[1]);
  if (error !== undefined) return { ok: false, fault: error };
  const { bytes } = writer;
  if (reserved > 0) write32(bytes, 0, hash.h32(bytes.subarray(reserved, partitionEnd)));
  return ok(writtenBytes(writer));
}

function readKey(bytes: Bytes, at: number): Result<RowKey> {
  const reader = { bytes, at };
  const partition = readKeyValue(reader);
  if (partition === undefined) return notAKey;
  if (reader.at === bytes.length) return ok([partition]);
  const sort = readKeyValue(reader);
  return sort === undefined || reader.at !== bytes.length ? notAKey : ok([partition, sort]);
}

function keyError(schema: KeySchema, key: RowKey): string | undefined {
  if ((key[1] === undefined) !== (schema.sort === undefined))
    return `the key has ${countOf(key.length)}; this table requires ${keyForm(schema)}`;
  const error = valueError(schema.partition, key[0], "the partition key");
  if (error !== undefined || schema.sort === undefined || key[1] === undefined) return error;
  return valueError(schema.sort, key[1], "the sort key");
}

function valueError(type: KeyType, value: KeyValue, name: string): string | undefined {
  return type === "any" || typeOf(value) === type
    ? undefined
    : `${name} must be ${typeWords[type]}, but is ${describe(value)}`;
}

function typeOf(value: unknown): Exclude<KeyType, "any"> | undefined {
  if (typeof value === "string") return "string";
  if (typeof value === "number") return "number";
  if (value instanceof Date) return "date";
  if (value instanceof Uint8Array) return "bytes";
  return Array.isArray(value) ? "tuple" : undefined;
}

function keyValueFrom(type: KeyType, given: unknown, depth: number): KeyValue | undefined {
  if (type === "any" || type === "string") if (typeof given === "string") return given;
  if (type === "any" || type === "number") {
    if (typeof given === "number" && Number.isFinite(given)) return given;
    if (typeof given === "bigint" && Number.isSafeInteger(Number(given))) return Number(given);
  }
  if (type === "any" || type === "date") {
    if (given instanceof Date && !Number.isNaN(given.getTime())) return given;
    if (typeof given === "string") return parseInstant(given);
  }
  if (type === "any" || type === "bytes") if (given instanceof Uint8Array) return given;
  if (type === "any" || type === "tuple") if (Array.isArray(given)) return tupleFrom(given, depth);
  return undefined;
}

function tupleFrom(given: readonly unknown[], depth: number): KeyValue | undefined {
  if (given.length > limits.keyBytes || depth > limits.keyDepth) return undefined;
  const values: KeyValue[] = [];
  for (const element of given) {
    const value = keyValueFrom("any", element, depth + 1);
    if (value === undefined) return undefined;
    values.push(value);
  }
  return values;
}

const typeWords: Readonly<Record<KeyType, string>> = {
  string: "a string",
  number: "a finite number",
  date: "a date (in JSON: an ISO-8601 string with a zone, such as 2026-03-01T12:00:00Z)",
  bytes: 'bytes (in JSON: {"$bytes": "base64"})',
  tuple:
    'an array of strings, numbers, dates, bytes or arrays (as a whole key it stands inside the key\'s array: [["x", 1]])',
  any: "a string, finite number, valid date, bytes or an array of these",
};

function keyForm({ partition, sort }: KeySchema): string {
  return sort === undefined
    ? `a ${partition} partition key, alone or as [partition]`
    : `[partition, sort]: a ${partition} partition key and a ${sort} sort key`;
}

function countOf(parts: number): string {
  return parts === 1 ? "1 part" : `${parts} parts`;
}

function describe(given: unknown): string {
  if (given === undefined) return "missing";
  if (given === null) return "null";
  if (given instanceof Date) return Number.isNaN(given.getTime()) ? "an invalid date" : "a date";
  if (typeof given === "string") return given.length > 40 ? "a long string" : `the string ${JSON.stringify(given)}`;
  if (typeof given === "bigint" && !Number.isSafeInteger(Number(given)))
    return `${given}, an integer beyond ±(2^53-1); store it as a string`;
  if (typeof given === "number" || typeof given === "bigint") return `the number ${given}`;
  if (given instanceof Uint8Array) return "bytes";
  if (Array.isArray(given)) return "an array";
  return typeof given === "object" ? "an object" : `a ${typeof given}`;
}
