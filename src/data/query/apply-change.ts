// Applies the field operators of `change.ts` to a document.

import { limits } from "../../base/config/limits.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import { Budget, costlyRequest, stepsOver } from "./budget.js";
import { addDecimal } from "./decimal.js";
import { matchesWithin } from "./filter.js";
import { listOnPath, pathText, valueAt } from "./path.js";
import type { Document, FieldChange, FieldPath, Filter, Operation, Value } from "./query.js";
import { compareValues, isFields, keyText, typeOfValue } from "./value.js";

const stepsPerOperator = 20;

interface Run {
  readonly budget: Budget;
  /** `each` repeats its changes, so they are limited before the size of the result is known. */
  repeatsLeft: number;
  /** The objects that this run has made. They are changed in place, so that each is copied only once. */
  readonly copies: Set<object>;
}

/** Applies all changes. CONFLICT if a sum is out of bounds; NOT_POSSIBLE if a value does not suit its operator. */
export function applyFieldChanges(
  document: Document,
  changes: readonly FieldChange[],
  budget = new Budget(),
): Result<Document> {
  const changed = applyAll(document, changes, [], { budget, repeatsLeft: maxRepeats(), copies: new Set() });
  return changed.ok ? ok(changed.value as Document) : changed;
}

function maxRepeats(): number {
  return 4 * limits.documentNodes;
}

/** Changes a document, or the element of a list that `at` names. A result of undefined removes the element. */
function applyAll(root: Value, changes: readonly FieldChange[], at: FieldPath, run: Run): Result<Value | undefined> {
  let changed = root;
  for (const { field, operation } of changes) {
    run.budget.charge(stepsPerOperator + field.length);
    if (operation.op === "rename") {
      const moved = rename(changed, field, operation.to, at, run);
      if (!moved.ok) return moved;
      changed = moved.value;
      continue;
    }
    const worked = applyOperator(valueAt(changed, field), operation, [...at, ...field], run);
    if (!worked.ok || field.length === 0) return worked;
    const next = place(changed, field, worked.value, run);
    if (next === undefined) return noParent(changed, field, at);
    changed = next;
  }
  return ok(changed);
}

/** A path into a list is refused, because a migration would otherwise succeed without an effect. */
function rename(root: Value, from: FieldPath, to: FieldPath, at: FieldPath, run: Run): Result<Value> {
  const value = valueAt(root, from);
  if (value === undefined) return listOnPath(root, from) === undefined ? ok(root) : noParent(root, from, at);
  const moved = place(place(root, from, undefined, run) ?? root, to, value, run);
  return moved === undefined ? noParent(root, to, at) : ok(moved);
}

function noParent(root: Value, field: FieldPath, at: FieldPath): Result<never> {
  const name = pathText([...at, ...field]);
  const list = listOnPath(root, field);
  const why =
    list === undefined
      ? "a parent field is not an object"
      : `${pathText([...at, ...list])} is a list; change its elements with {"each": {…}, "where": {…}}`;
  return fail("NOT_POSSIBLE", `${name} cannot be set, because ${why}`, { field: name });
}

/** Applies an operator to a field's value. A result of undefined removes the field. */
function applyOperator(
  held: Value | undefined,
  operation: Exclude<Operation, { op: "rename" }>,
  field: FieldPath,
  run: Run,
): Result<Value | undefined> {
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
      return listed(held, operation, field, run.budget);
    case "each":
    case "removeWhere":
      if (held === undefined) return ok(undefined);
      if (!Array.isArray(held)) return wrongType(field, held, "array");
      if (operation.op === "each") return changeEach(held, operation, field, run);
      return removeWhere(held, operation.where, run.budget);
  }
}

function removeWhere(list: readonly Value[], where: Filter, budget: Budget): Result<Value> {
  const kept: Value[] = [];
  for (const element of list) {
    const isChosen = matchesWithin(where, element, budget);
    if (isChosen === undefined) return { ok: false, fault: costlyRequest };
    if (!isChosen) kept.push(element);
  }
  return ok(kept);
}

function changeEach(
  list: readonly Value[],
  { changes, where }: Extract<Operation, { op: "each" }>,
  field: FieldPath,
  run: Run,
): Result<Value> {
  const cost = changes.reduce(
    (sum, { operation }) => sum + (operation.op === "append" ? operation.values.length : 0),
    changes.length,
  );
  const after: Value[] = [];
  for (const [index, element] of list.entries()) {
    const isChosen = where === undefined || matchesWithin(where, element, run.budget);
    if (isChosen === undefined) return { ok: false, fault: costlyRequest };
    if (isChosen) run.repeatsLeft -= cost;
    if (run.repeatsLeft < 0) return tooManyRepeats(field);
    const changed = isChosen ? applyAll(element, changes, [...field, String(index)], run) : ok(element);
    if (!changed.ok) return changed;
    if (changed.value !== undefined) after.push(changed.value);
  }
  return ok(after);
}

function tooManyRepeats(field: FieldPath): Result<never> {
  const limit = maxRepeats();
  const message = `the changes to the elements of ${pathText(field)} exceed ${limit} operators and appended values; select fewer elements with where`;
  return fail("TOO_LARGE", message, { limit });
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
  budget: Budget,
): Result<Value | undefined> {
  if (held !== undefined && !Array.isArray(held)) return wrongType(field, held, "array");
  const before = (held ?? []) as readonly Value[];
  if (operation.op === "remove" || operation.distinct) budget.charge(4 * stepsOver(before));
  if (operation.op === "remove") {
    const removed = byKey(operation.values);
    return ok(held === undefined ? undefined : before.filter((value) => !removed.has(keyText(value))));
  }
  const after = [...before, ...(operation.distinct ? missingFrom(before, operation.values) : operation.values)];
  return ok(operation.last === undefined ? after : after.slice(-operation.last));
}

function missingFrom(list: readonly Value[], values: readonly Value[]): readonly Value[] {
  const present = new Set(list.map(keyText));
  return [...byKey(values)].filter(([key]) => !present.has(key)).map(([, value]) => value);
}

/** `each` uses an operand for every element, so its keys are computed only once. */
const operandKeys = new WeakMap<object, ReadonlyMap<string, Value>>();

/** The distinct values of an operand, in their order. */
function byKey(values: readonly Value[]): ReadonlyMap<string, Value> {
  const known = operandKeys.get(values);
  if (known !== undefined) return known;
  const keys = new Map<string, Value>();
  for (const value of values) {
    const key = keyText(value);
    if (!keys.has(key)) keys.set(key, value);
  }
  operandKeys.set(values, keys);
  return keys;
}

/** Sets `value` at the path, creating missing objects. Returns undefined if the path crosses a non-object. */
function place(parent: Value, [name = "", ...rest]: FieldPath, value: Value | undefined, run: Run): Value | undefined {
  if (!isFields(parent)) return value === undefined ? parent : undefined;
  const held = Object.hasOwn(parent, name) ? parent[name] : undefined;
  let inner = value;
  if (rest.length > 0) {
    if (held === undefined && value === undefined) return parent;
    inner = place(held === undefined ? {} : held, rest, value, run);
    if (inner === undefined) return undefined;
  }
  const copy: Record<string, Value> = run.copies.has(parent) ? parent : { ...parent };
  run.copies.add(copy);
  if (inner === undefined) delete copy[name];
  else copy[name] = inner;
  return copy;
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
