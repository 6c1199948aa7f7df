// Validates document values and defines their total order.
// - `cleanValue` returns only storable values: plain objects and arrays, finite numbers, well-formed Unicode, valid
// dates and bytes.
// - Types sort null < boolean < number < string < date < bytes < array < object. Text sorts by code point, like keys.

import { limits } from "../../base/config/limits.js";
import { byteText, compareBytes } from "../../base/kernel/bytes.js";
import { type Fault, fault, ok, type Result } from "../../base/kernel/fault.js";
import type { Value } from "./query.js";

/** Names that allow prototype pollution. The msgpack decoder turns `__proto__` into `__proto_`. */
export const forbiddenNames: ReadonlySet<string> = new Set(["__proto__", "__proto_", "constructor", "prototype"]);

interface Walk {
  nodes: number;
  /** A lower bound of the encoded size, used to reject a huge value before encoding it. */
  bytes: number;
  readonly path: (string | number)[];
  fault: Fault | undefined;
}

/**
 * Returns a validated copy: undefined fields are dropped, -0 becomes 0, and safe BigInts become numbers. Fails with
 * BAD_DOCUMENT, TOO_DEEP, TOO_LARGE or DOCUMENT_TOO_LARGE. `depth` is the value's current nesting depth.
 */
export function cleanValue(value: unknown, depth = 0): Result<Value> {
  const walk: Walk = { nodes: 0, bytes: 0, path: [], fault: undefined };
  const cleaned = clean(walk, value, depth);
  if (cleaned !== undefined) return ok(cleaned);
  return {
    ok: false,
    fault: walk.fault ?? fault("BAD_DOCUMENT", "undefined is not a value; leave the field out or use null"),
  };
}

function clean(walk: Walk, value: unknown, depth: number): Value | undefined {
  switch (typeof value) {
    case "string":
      return cleanText(walk, value);
    case "number":
      return Number.isFinite(value) ? value + 0 : refuse(walk, "must be finite; NaN and infinities are not stored");
    case "boolean":
      return value;
    case "bigint":
      if (Number.isSafeInteger(Number(value))) return Number(value);
      return refuse(walk, "is an integer beyond ±(2^53-1); store it as a string");
    case "object":
      return value === null ? null : cleanObject(walk, value, depth);
    case "undefined":
      return refuse(walk, "is undefined; leave the field out or use null");
    default:
      return refuse(walk, `is a ${typeof value}, which cannot be stored`);
  }
}

function cleanText(walk: Walk, text: string): string | undefined {
  walk.bytes += text.length;
  if (walk.bytes > limits.documentBytes) return giveUp(walk, documentTooLarge());
  return text.isWellFormed()
    ? text
    : refuse(walk, "contains half of a surrogate pair; text must be well-formed Unicode");
}

function cleanObject(walk: Walk, value: object, depth: number): Value | undefined {
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? refuse(walk, "is an invalid date") : value;
  if (value instanceof Uint8Array) {
    walk.bytes += value.length;
    return walk.bytes > limits.documentBytes ? giveUp(walk, documentTooLarge()) : value;
  }
  if (depth >= limits.documentDepth) return giveUp(walk, tooDeep());
  if (Array.isArray(value)) return cleanArray(walk, value, depth);
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype === Object.prototype || prototype === null) return cleanFields(walk, value, depth);
  return refuse(walk, `is a ${nameOfClass(value)}; only plain objects, arrays, dates and bytes can be stored`);
}

function cleanArray(walk: Walk, values: readonly unknown[], depth: number): Value | undefined {
  walk.nodes += values.length;
  if (walk.nodes > limits.documentNodes) return giveUp(walk, tooManyNodes());
  const copy: Value[] = [];
  for (let index = 0; index < values.length; index++) {
    walk.path.push(index);
    const cleaned = clean(walk, values[index], depth + 1);
    if (cleaned === undefined) return undefined;
    walk.path.pop();
    copy.push(cleaned);
  }
  return copy;
}

function cleanFields(walk: Walk, fields: object, depth: number): Value | undefined {
  const copy: Record<string, Value> = {};
  for (const [name, value] of Object.entries(fields)) {
    if (value === undefined) continue;
    walk.path.push(name);
    const problem = fieldNameError(name);
    if (problem !== undefined) return refuse(walk, problem);
    walk.bytes += name.length;
    if (++walk.nodes > limits.documentNodes) return giveUp(walk, tooManyNodes());
    const cleaned = clean(walk, value, depth + 1);
    if (cleaned === undefined) return undefined;
    walk.path.pop();
    copy[name] = cleaned;
  }
  return copy;
}

/** Returns an error message if the field name is invalid. */
export function fieldNameError(name: string): string | undefined {
  if (forbiddenNames.has(name)) return "is a reserved field name";
  if (utf8Length(name) > limits.fieldNameBytes) return `has a name of more than ${limits.fieldNameBytes} bytes`;
  return name.isWellFormed() ? undefined : "has a name that holds half of a surrogate pair";
}

function refuse(walk: Walk, why: string): undefined {
  const field = walk.path.join(".");
  const short = field.length > 80 ? `${field.slice(0, 80)}…` : field;
  return giveUp(walk, fault("BAD_DOCUMENT", `${field === "" ? "the value" : `field ${JSON.stringify(short)}`} ${why}`));
}

function giveUp(walk: Walk, why: Fault): undefined {
  walk.fault ??= why;
  return undefined;
}

export function documentTooLarge(): Fault {
  return fault("DOCUMENT_TOO_LARGE", `a document is limited to ${limits.documentBytes} bytes when encoded`, {
    limit: limits.documentBytes,
  });
}

export function tooDeep(): Fault {
  return fault("TOO_DEEP", `a document may nest ${limits.documentDepth} levels deep`, { limit: limits.documentDepth });
}

export function tooManyNodes(): Fault {
  return fault(
    "TOO_LARGE",
    `a document is limited to ${limits.documentNodes} fields and elements, including nested ones`,
    {
      limit: limits.documentNodes,
    },
  );
}

function nameOfClass(value: object): string {
  const maker: unknown = value.constructor;
  return typeof maker === "function" && maker.name !== "" ? maker.name : "special object";
}

/** The UTF-8 length of a well-formed string. */
export function utf8Length(text: string): number {
  let bytes = text.length;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit > 0x7f) bytes += unit < 0x800 || (unit >= 0xd800 && unit <= 0xdfff) ? 1 : 2;
  }
  return bytes;
}

/** True for objects with fields: not arrays, dates, bytes. */
export function isFields(value: unknown): value is { readonly [field: string]: Value } {
  return (
    typeof value === "object" &&
    value !== null &&
    !Array.isArray(value) &&
    !(value instanceof Date) &&
    !(value instanceof Uint8Array)
  );
}

const rank = { null: 0, boolean: 1, number: 2, string: 3, date: 4, bytes: 5, array: 6, object: 7 } as const;
export type ValueType = keyof typeof rank;

export function typeOfValue(value: Value): ValueType {
  if (value === null) return "null";
  if (typeof value === "number") return "number";
  if (typeof value === "string") return "string";
  if (typeof value === "boolean") return "boolean";
  if (value instanceof Date) return "date";
  if (value instanceof Uint8Array) return "bytes";
  return Array.isArray(value) ? "array" : "object";
}

/** Negative when `a` comes first, 0 when they are equal. */
export function compareValues(a: Value, b: Value): number {
  if (typeof a === "number" && typeof b === "number") return a < b ? -1 : a > b ? 1 : 0;
  const type = typeOfValue(a);
  const other = typeOfValue(b);
  return type === other ? compareSame(a, b) : rank[type] - rank[other];
}

function compareSame(a: Value, b: Value): number {
  if (typeof a === "string" && typeof b === "string") return compareText(a, b);
  if (typeof a === "boolean" && typeof b === "boolean") return Number(a) - Number(b);
  if (a instanceof Date && b instanceof Date) return a.getTime() - b.getTime();
  if (a instanceof Uint8Array && b instanceof Uint8Array) return compareBytes(a, b);
  if (Array.isArray(a) && Array.isArray(b)) return compareLists(a, b);
  if (isFields(a) && isFields(b)) return compareFields(a, b);
  return 0;
}

export function compareLists(a: readonly Value[], b: readonly Value[]): number {
  for (let index = 0; index < a.length && index < b.length; index++) {
    const difference = compareValues(a[index] as Value, b[index] as Value);
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

/** Compares fields in name order, so that their order in the document does not matter. */
function compareFields(a: { readonly [field: string]: Value }, b: { readonly [field: string]: Value }): number {
  return compareLists(membersOf(a), membersOf(b));
}

/** One object may be compared with hundreds of others, so it is sorted only once. Values are immutable. */
const sortedMembers = new WeakMap<object, readonly Value[]>();

/** The names and values, alternating. */
export function membersOf(fields: { readonly [field: string]: Value }): readonly Value[] {
  const known = sortedMembers.get(fields);
  if (known !== undefined) return known;
  const members: Value[] = [];
  for (const name of Object.keys(fields).sort(compareText)) members.push(name, fields[name] as Value);
  sortedMembers.set(fields, members);
  return members;
}

export function sortedFields(fields: { readonly [field: string]: Value }): [string, Value][] {
  return Object.entries(fields).sort(([a], [b]) => compareText(a, b));
}

/** Normalizes a value: -0 becomes 0, and fields are sorted by name. */
export function canonicalValue(value: Value): Value {
  if (typeof value === "number") return value + 0;
  if (Array.isArray(value)) return value.map(canonicalValue);
  if (!isFields(value)) return value;
  return Object.fromEntries(sortedFields(value).map(([name, field]) => [name, canonicalValue(field)]));
}

/** A prefix-free string encoding in which equal values are identical. */
export function keyText(value: Value): string {
  if (typeof value === "string") return `s${value.length}:${value}`;
  if (typeof value === "number") return `n${value + 0};`;
  if (value === null) return "0";
  if (typeof value === "boolean") return value ? "t" : "f";
  if (value instanceof Date) return `d${value.getTime()};`;
  if (value instanceof Uint8Array) return `b${value.length}:${byteText(value)}`;
  return isFields(value) ? `{${membersOf(value).map(keyText).join("")}}` : `[${value.map(keyText).join("")}]`;
}

/** By code point, which is the order of UTF-8 bytes. Code units alone would put U+10000 before U+E000. */
export function compareText(a: string, b: string): number {
  if (a === b) return 0;
  const shared = Math.min(a.length, b.length);
  for (let i = 0; i < shared; i++) {
    const left = a.charCodeAt(i);
    const right = b.charCodeAt(i);
    if (left !== right) return codePointOrder(left) - codePointOrder(right);
  }
  return a.length - b.length;
}

function codePointOrder(unit: number): number {
  return unit >= 0xd800 && unit <= 0xdfff ? unit + 0x10000 : unit;
}
