// The keys under which a unique index over many fragments stores a row's values.
// - A row with a missing field, a null or an object has no value. A list contributes each of its members.
// - A stored key tags each field that came from a list. Its plain key has no tags: two rows clash exactly when they
//   share a plain key, so a row with a list claims both. Routers of 0.2 claim only the stored key.
// - Keys contain whole values (case-folded if the index ignores case), so a value that is too long is rejected.
// - An index that is unique within a partition needs the row's `position`.

import { type Bytes, byteText, joinBytes, sameBytes } from "../../base/kernel/bytes.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import { invariant } from "../../base/kernel/invariant.js";
import { decodeKey, encodeKey } from "../table/key.js";
import type { IndexDef, KeyValue, Position } from "../table/table.js";
import { hashBytes } from "../table/tenant.js";
import { readKeyValue } from "../table/tuple.js";
import { comparedAs } from "./fold-case.js";
import { type FieldValues, formerSpellings, lastingSpellings } from "./former-spellings.js";
import { pathText, valueAt } from "./path.js";
import type { Document, Value } from "./query.js";

const maxValuesPerRow = 64;
const memberTag = "member";

type Scalar = string | number | boolean | Date | Uint8Array;

/** The values of one field that take part in a unique index of any kind. */
export function uniqueMembers(value: Value | undefined): readonly Scalar[] {
  const members: readonly (Value | undefined)[] = Array.isArray(value) ? value : [value];
  return members.filter(isScalar);
}

function isScalar(value: Value | undefined): value is Scalar {
  return typeof value === "object" ? value instanceof Date || value instanceof Uint8Array : value !== undefined;
}

export function fieldValues(index: IndexDef, document: Document): FieldValues {
  return index.fields.map((field) => comparedAs(index, valueAt(document, field)));
}

/** The keys that a row needs. Fails with TOO_LARGE for too many values, or one that is too long. */
export function storedKeys(
  index: IndexDef,
  document: Document | undefined,
  position?: Position,
): Result<readonly Bytes[]> {
  if (document === undefined) return ok([]);
  const { keys, problem } = encodeKeys(claimedValues(index, document, position));
  return problem === undefined ? ok(withFormerKeys(index, document, keys)) : tooLarge(index, problem);
}

/** The keys of a row that is already stored. A value that is too long for the index has none. */
export function heldKeys(index: IndexDef, document: Document | undefined, position?: Position): readonly Bytes[] {
  if (document === undefined) return [];
  return withFormerKeys(index, document, encodeKeys(claimedValues(index, document, position)).keys);
}

function claimedValues(index: IndexDef, document: Document, position: Position | undefined): FieldValues {
  const values = fieldValues(index, document);
  if (!isClaimedByPartition(index)) return values;
  invariant(position !== undefined, "a claim within a partition needs the row's position");
  return withinPartition(position, values);
}

export function isClaimedByPartition({ unique, values }: IndexDef): boolean {
  return unique === "partition" && values !== undefined;
}

function withFormerKeys(index: IndexDef, document: Document, keys: readonly Bytes[]): readonly Bytes[] {
  if (isClaimedByPartition(index)) return keys;
  const former = index.unicode ? lastingSpellings(index, document) : formerSpellings(index, document);
  const all = [...keys, ...former.flatMap((values) => encodeKeys(values).keys)];
  return all.length < 2 ? all : [...new Map(all.map((key) => [byteText(key), key])).values()];
}

/** `problem` says why some keys are missing. */
export function encodeKeys(values: FieldValues): {
  readonly keys: readonly Bytes[];
  readonly problem?: string | undefined;
} {
  const fields = values.map((value) => keyValues(value));
  const count = fields.reduce((product, members) => product * members.length, 1);
  if (count === 0) return { keys: [] };
  if (count > maxValuesPerRow)
    return { keys: [], problem: `this row exceeds its limit of ${maxValuesPerRow} values per row` };
  const keys: Bytes[] = [];
  let problem: string | undefined;
  for (const tuple of combinations(fields)) {
    const key = encodeKey([tuple]);
    if (key.ok) keys.push(key.value);
    else problem ??= `this value is too long for it: ${key.fault.message}`;
  }
  return { keys, problem };
}

export function plainKey(key: Bytes): Bytes {
  const plain = encodeKey([untagged(key)]);
  return plain.ok ? plain.value : key;
}

export function withPlainKeys(keys: readonly Bytes[]): readonly Bytes[] {
  return keys.flatMap((key) => {
    const plain = plainKey(key);
    return sameBytes(plain, key) ? [key] : [key, plain];
  });
}

/** The stored keys that rows with lists would have for the same value. */
export function listVariants(key: Bytes): readonly Bytes[] {
  const [_plain, ...tagged] = combinations(untagged(key).map((value): KeyValue[] => [value, [memberTag, value]]));
  return tagged.map((tuple) => encodeKey([tuple])).flatMap((variant) => (variant.ok ? [variant.value] : []));
}

/** The Cartesian product. */
export function combinations<T>(choices: readonly (readonly T[])[]): T[][] {
  return choices.reduce<T[][]>((all, next) => all.flatMap((tuple) => next.map((one) => [...tuple, one])), [[]]);
}

function keyValues(value: Value | undefined): readonly KeyValue[] {
  const members = uniqueMembers(value).map(
    (one): KeyValue => (typeof one === "boolean" ? ["boolean", Number(one)] : one),
  );
  return Array.isArray(value) ? members.map((member) => [memberTag, member]) : members;
}

function untagged(key: Bytes): readonly KeyValue[] {
  const decoded = decodeKey(key);
  const tuple = decoded.ok ? decoded.value[0] : undefined;
  const fields: readonly KeyValue[] = Array.isArray(tuple) ? tuple : [];
  return fields.map((field) => (Array.isArray(field) && field[0] === memberTag ? field[1] : field));
}

function tooLarge({ name, fields }: IndexDef, why: string): Result<never> {
  return fail("TOO_LARGE", `index ${name} on ${fields.map(pathText).join(", ")} is unique, and ${why}`, {
    index: name,
  });
}

// The values that a row claims in an index that is unique within a partition, if the partition may span fragments.
// - The partition key comes first, so rows of different partitions never share a claim.
// - Such an index accepts values of any length, as it does where one fragment enforces it. A long value is therefore
//   represented by its beginning and a fingerprint, which together are longer than any value that is kept whole.

/** The partition key and the most fields of an index fit into a key, even if each of their bytes must be escaped. */
const wholeBytes = 64;
const modulus = 2n ** 127n - 1n;
const multiplier = 0x2360ed051fc65da44385df649fccf645n;
const utf8 = new TextEncoder();

/** `position` is that of a row in a hash table. */
function withinPartition(position: Position, values: FieldValues): FieldValues {
  const reader = { bytes: position, at: hashBytes };
  readKeyValue(reader);
  const fields = values.map((value) => (Array.isArray(value) ? value.map(shortened) : value && shortened(value)));
  return [shortened(position.subarray(hashBytes, reader.at)), ...fields];
}

function shortened(value: Value): Value {
  const bytes = typeof value === "string" ? utf8.encode(value) : value;
  if (!(bytes instanceof Uint8Array) || bytes.length <= wholeBytes) return value;
  return joinBytes(Uint8Array.of(typeof value === "string" ? 1 : 2), bytes.subarray(0, wholeBytes), fingerprint(bytes));
}

/** A polynomial hash modulo a Mersenne prime (Karp and Rabin, 1987). It is stored, so it must never change. */
function fingerprint(bytes: Bytes): Bytes {
  const padded = new Uint8Array(8 * Math.ceil(bytes.length / 8));
  padded.set(bytes);
  const words = new DataView(padded.buffer);
  let sum = BigInt(bytes.length);
  for (let at = 0; at < padded.length; at += 8) sum = (sum * multiplier + words.getBigUint64(at)) % modulus;
  return Uint8Array.from({ length: 16 }, (_, at) => Number((sum >> BigInt(8 * at)) & 0xffn));
}
