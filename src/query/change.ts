// Field operators that the primary applies to the current row: counters, lists and write-once fields.
//   change   = { path: { operator: operand, … }, … }             one operator per path, with its options
//   operator = set (a value) | setIfAbsent (a value) | unset (true)
//            | add (a number; rejected if the sum is outside min and max)
//            | least, greatest (a value: the smaller or larger of it and the current value)
//            | append (a value or an array; distinct skips existing elements, last keeps only the last n)
//            | remove (a value, or an array of several: every element that equals one of them)
// An absent field counts as 0 for `add` and as an empty array for `append`; `remove` leaves it absent.

import { limits } from "../config/limits.js";
import { fail, ok, type Result } from "../kernel/fault.js";
import { quoted } from "../kernel/quoted.js";
import { addDecimal } from "./decimal.js";
import { parsePath, pathText, valueAt } from "./path.js";
import type { Document, FieldChange, FieldPath, Operation, Value } from "./query.js";
import { cleanValue, compareValues, isFields, typeOfValue } from "./value.js";

const operators = ["set", "setIfAbsent", "unset", "add", "least", "greatest", "append", "remove"] as const;
type Operator = (typeof operators)[number];
/** The options that each operator accepts. */
const operatorOptions: Partial<Record<Operator, readonly string[]>> = {
  add: ["min", "max"],
  append: ["distinct", "last"],
};
const example = 'such as {"left": {"add": -1, "min": 0}}';

/** Fails with BAD_REQUEST, naming the invalid field and the expected form. */
export function decodeChange(given: unknown): Result<readonly FieldChange[]> {
  if (!isFields(given))
    return fail("BAD_REQUEST", `change must be an object of fields and their operators, ${example}`);
  const entries = Object.entries(given);
  if (entries.length > limits.projectionFields)
    return fail("TOO_LARGE", `a change is limited to ${limits.projectionFields} fields`, {
      limit: limits.projectionFields,
    });
  const changes: FieldChange[] = [];
  for (const [name, operation] of entries) {
    const parsed = parsePath(name);
    if (!("path" in parsed)) return fail("BAD_REQUEST", `the field ${quoted(name)} of change ${parsed.mistake}`);
    const read = decodeOperation(operation);
    if ("mistake" in read) return fail("BAD_REQUEST", `change[${quoted(name)}] ${read.mistake}`);
    changes.push({ field: parsed.path, operation: read.operation });
  }
  const overlap = overlapIn(changes);
  if (overlap === undefined) return ok(changes);
  return fail("BAD_REQUEST", `change names both ${quoted(overlap)} and a part of it; use only one of these paths`);
}

/** The inverse of `decodeChange`. */
export function encodeChange(changes: readonly FieldChange[]): unknown {
  return Object.fromEntries(changes.map(({ field, operation }) => [pathText(field), encodeOperation(operation)]));
}

function encodeOperation(operation: Operation): object {
  switch (operation.op) {
    case "unset":
      return { unset: true };
    case "add": {
      const { by, min, max } = operation;
      return { add: by, ...(min === undefined ? {} : { min }), ...(max === undefined ? {} : { max }) };
    }
    case "append": {
      const { values, distinct, last } = operation;
      return { append: values, ...(distinct ? { distinct } : {}), ...(last === undefined ? {} : { last }) };
    }
    case "remove":
      return { remove: operation.values };
    default:
      return { [operation.op]: operation.value };
  }
}

type Read = { readonly operation: Operation } | { readonly mistake: string };

function decodeOperation(given: unknown): Read {
  const help = `must contain one of ${operators.join(", ")}, ${example}`;
  if (!isFields(given)) return { mistake: help };
  const named = operators.filter((operator) => Object.hasOwn(given, operator));
  const [op] = named;
  if (op === undefined || named.length > 1) return { mistake: help };
  const allowed = operatorOptions[op] ?? [];
  const stray = Object.keys(given).find((name) => name !== op && !allowed.includes(name));
  if (stray !== undefined) return { mistake: `has ${quoted(stray)}, which cannot be combined with ${op}` };
  return op === "add" ? decodeAdd(given) : decodeValue(op, given);
}

function decodeAdd({ add, min, max }: Readonly<Record<string, unknown>>): Read {
  const by = numberIn(add);
  if (by === undefined) return { mistake: "must add a finite number" };
  const [low, high] = [min, max].map((bound) => (bound === undefined ? undefined : numberIn(bound)));
  if ((min !== undefined && low === undefined) || (max !== undefined && high === undefined))
    return { mistake: "must have finite numbers as min and max" };
  if (low !== undefined && high !== undefined && low > high)
    return { mistake: `has a min of ${low} above its max of ${high}` };
  return { operation: { op: "add", by, min: low, max: high } };
}

function numberIn(given: unknown): number | undefined {
  const value = cleanValue(given);
  return value.ok && typeof value.value === "number" ? value.value : undefined;
}

function decodeValue(op: Exclude<Operator, "add">, given: Readonly<Record<string, unknown>>): Read {
  if (op === "unset") return given.unset === true ? { operation: { op } } : { mistake: 'must be {"unset": true}' };
  const isList = op === "append" || op === "remove";
  // A single element is validated inside its list, because that is what the node receives.
  const cleaned = cleanValue(isList && !Array.isArray(given[op]) ? [given[op]] : given[op], 1);
  if (!cleaned.ok) return { mistake: `has an invalid value: ${cleaned.fault.message}` };
  const { value } = cleaned;
  if (!isList) return { operation: { op, value } };
  const values = value as readonly Value[];
  if (op === "remove") return { operation: { op, values } };
  const { distinct = false, last } = given;
  if (typeof distinct !== "boolean") return { mistake: "must set distinct to true or false" };
  if (last !== undefined && !(Number.isSafeInteger(last) && (last as number) > 0))
    return { mistake: "must set last to a positive integer" };
  return { operation: { op, values, distinct, last: last as number | undefined } };
}

function overlapIn(changes: readonly FieldChange[]): string | undefined {
  const names = new Set(changes.map(({ field }) => pathText(field)));
  for (const { field } of changes)
    for (let length = 1; length < field.length; length++) {
      const above = pathText(field.slice(0, length));
      if (names.has(above)) return above;
    }
  return undefined;
}

/** Applies all changes. CONFLICT if a sum is out of bounds; NOT_POSSIBLE if a value does not suit its operator. */
export function applyFieldChanges(document: Document, changes: readonly FieldChange[]): Result<Document> {
  let changed = document;
  for (const { field, operation } of changes) {
    const worked = applyOperator(valueAt(changed, field), operation, field);
    if (!worked.ok) return worked;
    const next = place(changed, field, worked.value);
    if (next === undefined)
      return fail("NOT_POSSIBLE", `${pathText(field)} cannot be set, because a parent field is not an object`, {
        field: pathText(field),
      });
    changed = next;
  }
  return ok(changed);
}

/** Applies an operator to a field's value. A result of undefined removes the field. */
function applyOperator(held: Value | undefined, operation: Operation, field: FieldPath): Result<Value | undefined> {
  switch (operation.op) {
    case "set":
      return ok(operation.value);
    case "setIfAbsent":
      return ok(held ?? (held === null ? null : operation.value));
    case "unset":
      return ok(undefined);
    case "least":
    case "greatest": {
      if (held === undefined) return ok(operation.value);
      if (typeOfValue(held) !== typeOfValue(operation.value))
        return wrongType(field, held, typeOfValue(operation.value));
      const order = compareValues(held, operation.value);
      return ok((operation.op === "least") === order <= 0 ? held : operation.value);
    }
    case "add":
      return sum(held, operation, field);
    case "append":
    case "remove":
      return listed(held, operation, field);
  }
}

function sum(
  held: Value | undefined,
  { by, min, max }: Extract<Operation, { op: "add" }>,
  field: FieldPath,
): Result<number> {
  if (held !== undefined && typeof held !== "number") return wrongType(field, held, "number");
  const before = held ?? 0;
  const after = addDecimal(before, by);
  const name = pathText(field);
  const detail = { field: name, held: before };
  if (min !== undefined && after < min)
    return fail("CONFLICT", `${name} is ${before}: after adding ${by} it would fall below ${min}`, detail);
  if (max !== undefined && after > max)
    return fail("CONFLICT", `${name} is ${before}: after adding ${by} it would rise above ${max}`, detail);
  if (!Number.isFinite(after) || (Number.isSafeInteger(by) && by !== 0 && isInexact(after)))
    return fail(
      "CONFLICT",
      `${name} is ${before}: adding ${by} would exceed the range of exact integers, ±(2^53-1)`,
      detail,
    );
  return ok(after);
}

/** Whether the integer is too large to be incremented exactly. */
function isInexact(value: number): boolean {
  return Number.isInteger(value) && !Number.isSafeInteger(value);
}

function listed(
  held: Value | undefined,
  operation: Extract<Operation, { op: "append" | "remove" }>,
  field: FieldPath,
): Result<Value | undefined> {
  if (held !== undefined && !Array.isArray(held)) return wrongType(field, held, "array");
  const before = (held ?? []) as readonly Value[];
  const isIn = (values: readonly Value[], value: Value) => values.some((other) => compareValues(other, value) === 0);
  if (operation.op === "remove")
    return ok(held === undefined ? undefined : before.filter((value) => !isIn(operation.values, value)));
  const after = [...before];
  for (const value of operation.values) if (!operation.distinct || !isIn(after, value)) after.push(value);
  return ok(operation.last === undefined ? after : after.slice(-operation.last));
}

/** Sets `value` at the path, creating missing objects. Returns undefined if the path crosses a non-object. */
function place(document: Document, [name = "", ...rest]: FieldPath, value: Value | undefined): Document | undefined {
  const held = Object.hasOwn(document, name) ? document[name] : undefined;
  let inner = value;
  if (rest.length > 0) {
    if (held === undefined && value === undefined) return document;
    if (held !== undefined && !isFields(held)) return value === undefined ? document : undefined;
    inner = place(held ?? {}, rest, value);
    if (inner === undefined) return undefined;
  }
  if (inner !== undefined) return { ...document, [name]: inner };
  const { [name]: _gone, ...others } = document;
  return others;
}

function wrongType(field: FieldPath, held: Value, wanted: string): Result<never> {
  const name = pathText(field);
  const detail = { field: name, holds: typeOfValue(held) };
  return fail(
    "NOT_POSSIBLE",
    `${name} holds ${withArticle(typeOfValue(held))}, and this change needs ${withArticle(wanted)}`,
    detail,
  );
}

function withArticle(type: string): string {
  return type === "null" || type === "bytes" ? type : `${/^[aeiou]/.test(type) ? "an" : "a"} ${type}`;
}
