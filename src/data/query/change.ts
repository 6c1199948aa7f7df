// Decodes the field operators that the primary applies to the current row: counters, lists and write-once fields.
//   change   = { path: { operator: operand, … }, … }             one operator per path, with its options
//   operator = set (a value) | setIfAbsent (a value) | unset (true) | rename (the path to move the value to)
//            | add (a number; rejected if the sum is outside min and max)
//            | least, greatest (a value: the smaller or larger of it and the current value)
//            | append (a value or an array; distinct skips existing elements, last keeps only the last n)
//            | remove (a value, or an array of several: every element that equals one of them)
//            | each (a change of every element that matches `where`; the path `$` is the element itself)
//            | removeWhere (the elements to remove; like `where`, this is what the filter operator `some` takes)
// An absent field counts as 0 for `add` and as an empty array for `append`; `rename` and the last three leave it absent.

import { limits } from "../../base/config/limits.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import { quoted } from "../../base/kernel/quoted.js";
import { decodeElementFilter, encodeElementFilter } from "./filter.js";
import { elementPathText, parseElementPath, parsePath, pathText } from "./path.js";
import type { FieldChange, FieldPath, Operation, Value } from "./query.js";
import { cleanValue, isFields } from "./value.js";

export const changeOperators = [
  "set",
  "setIfAbsent",
  "unset",
  "rename",
  "add",
  "least",
  "greatest",
  "append",
  "remove",
  "each",
  "removeWhere",
] as const;
type Operator = (typeof changeOperators)[number];
/** The options that each operator accepts. */
const operatorOptions: Partial<Record<Operator, readonly string[]>> = {
  add: ["min", "max"],
  append: ["distinct", "last"],
  each: ["where"],
};
const example = 'such as {"left": {"add": -1, "min": 0}}';

const elementExample = 'such as {"beds": {"add": 1}}, or {"$": {"add": 1}} for the element itself';

/** A change, or the operand of `each` inside it. */
interface Level {
  readonly place: string;
  readonly depth: number;
  /** The fields of all levels so far. */
  readonly total: { fields: number };
}

/** Fails with BAD_REQUEST or BAD_FILTER, naming the invalid field and the expected form. */
export function decodeChange(given: unknown): Result<readonly FieldChange[]> {
  return decodeLevel(given, { place: "change", depth: 0, total: { fields: 0 } });
}

function decodeLevel(given: unknown, { place, depth, total }: Level): Result<readonly FieldChange[]> {
  if (!isFields(given))
    return fail("BAD_REQUEST", `${place} must be an object of fields and their operators, ${exampleAt(depth)}`);
  const entries = Object.entries(given);
  total.fields += entries.length;
  if (total.fields > limits.projectionFields)
    return fail("TOO_LARGE", `a change is limited to ${limits.projectionFields} fields`, {
      limit: limits.projectionFields,
    });
  if (depth >= maxDepth) return fail("TOO_DEEP", `a change may nest ${maxDepth} levels deep`, { limit: maxDepth });
  const changes: FieldChange[] = [];
  for (const [name, operation] of entries) {
    const parsed = depth === 0 ? parsePath(name) : parseElementPath(name);
    if (!("path" in parsed)) return fail("BAD_REQUEST", `the field ${quoted(name)} of ${place} ${parsed.mistake}`);
    const read = decodeOperation(operation, { place: `${place}[${quoted(name)}]`, depth, total });
    if (!read.ok) return read;
    changes.push({ field: parsed.path, operation: read.value });
  }
  if (changes.some(({ field, operation }) => operation.op === "rename" && field.length === 0))
    return fail("BAD_REQUEST", `${place} cannot rename the element itself; name one of its fields`);
  const paths = changes.flatMap(pathsOfChange);
  if (new Set(paths.map(pathText)).size < paths.length)
    return fail(
      "BAD_REQUEST",
      `${place} names a field twice, in two spellings or as the target of a rename; use one operator for each field`,
    );
  const overlap = overlapIn(paths);
  if (overlap === undefined) return ok(changes);
  return fail(
    "BAD_REQUEST",
    `${place} names both ${quoted(overlap || "$")} and a part of it; use only one of these paths`,
  );
}

/** The fields that a change writes, without those in the elements of a list. */
export function pathsOfChange({ field, operation }: FieldChange): readonly FieldPath[] {
  return operation.op === "rename" ? [field, operation.to] : [field];
}

/** Levels of a change, including the top one. */
const maxDepth = 4;

function exampleAt(depth: number): string {
  return depth === 0 ? example : elementExample;
}

/** The inverse of `decodeChange`. */
export function encodeChange(changes: readonly FieldChange[], nameOf: (path: FieldPath) => string = pathText): unknown {
  return Object.fromEntries(changes.map(({ field, operation }) => [nameOf(field), encodeOperation(operation, nameOf)]));
}

function encodeOperation(operation: Operation, nameOf: (path: FieldPath) => string): object {
  switch (operation.op) {
    case "unset":
      return { unset: true };
    case "rename":
      return { rename: nameOf(operation.to) };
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
    case "each": {
      const { changes, where } = operation;
      return { each: encodeChange(changes, elementPathText), ...(where && { where: encodeElementFilter(where) }) };
    }
    case "removeWhere":
      return { removeWhere: encodeElementFilter(operation.where) };
    default:
      return { [operation.op]: operation.value };
  }
}

type Read = { readonly operation: Operation } | { readonly mistake: string };

function decodeOperation(given: unknown, level: Level): Result<Operation> {
  const named = isFields(given) ? changeOperators.filter((operator) => Object.hasOwn(given, operator)) : [];
  const [op] = named;
  if (!isFields(given) || op === undefined || named.length > 1)
    return fail(
      "BAD_REQUEST",
      `${level.place} must contain one of ${changeOperators.join(", ")}, ${exampleAt(level.depth)}`,
    );
  const allowed = operatorOptions[op] ?? [];
  const stray = Object.keys(given).find((name) => name !== op && !allowed.includes(name));
  if (stray !== undefined)
    return fail("BAD_REQUEST", `${level.place} has ${quoted(stray)}, which cannot be combined with ${op}`);
  if (op === "each") return decodeEach(given, level);
  if (op === "rename") return decodeRename(given.rename, level);
  if (op === "removeWhere") {
    const where = decodeElementFilter(given.removeWhere, `${level.place}.removeWhere`);
    return where.ok ? ok({ op, where: where.value }) : where;
  }
  const read = op === "add" ? decodeAdd(given) : decodeValue(op, given);
  return "mistake" in read ? fail("BAD_REQUEST", `${level.place} ${read.mistake}`) : ok(read.operation);
}

function decodeRename(given: unknown, { place, depth }: Level): Result<Operation> {
  if (typeof given !== "string" || (depth > 0 && given === "$"))
    return fail("BAD_REQUEST", `${place}.rename must be the new path of the field, such as "address.city"`);
  const parsed = depth === 0 ? parsePath(given) : parseElementPath(given);
  return "path" in parsed
    ? ok({ op: "rename", to: parsed.path })
    : fail("BAD_REQUEST", `${place}.rename ${parsed.mistake}`);
}

function decodeEach(given: Readonly<Record<string, unknown>>, { place, depth, total }: Level): Result<Operation> {
  const changes = decodeLevel(given.each, { place: `${place}.each`, depth: depth + 1, total });
  if (!changes.ok) return changes;
  // An undefined `where` is rejected, because it would select every element.
  const where = Object.hasOwn(given, "where") ? decodeElementFilter(given.where, `${place}.where`) : ok(undefined);
  return where.ok ? ok({ op: "each", changes: changes.value, where: where.value }) : where;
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

function decodeValue(
  op: Exclude<Operator, "add" | "each" | "removeWhere" | "rename">,
  given: Readonly<Record<string, unknown>>,
): Read {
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

function overlapIn(paths: readonly FieldPath[]): string | undefined {
  const names = new Set(paths.map(pathText));
  for (const field of paths)
    for (let length = 0; length < field.length; length++) {
      const above = pathText(field.slice(0, length));
      if (names.has(above)) return above;
    }
  return undefined;
}
