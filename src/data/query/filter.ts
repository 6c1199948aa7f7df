// Decodes filters, which `match.ts` evaluates. All members of an object must match; {} always matches.
//   filter    = { path: condition, …, "$and": [filter, …], "$or": [filter, …], "$not": filter }
//   condition = value (means eq; not an object) | { op: operand, … }
//   op        = eq ne lt le gt ge (a value) | in (values) | prefix (text) | exists (true or false) | contains (a value)
//               | ieq iprefix icontains (text; like eq, prefix and contains, but ignoring case) | some every (an element)
//   element   = a filter on its fields, or a condition on the element itself; `$.in` is its field named `in`
// - Values of different types are unequal, and neither less nor greater: `lt` and the like hold only within one type.
// - An absent field satisfies only `ne` and `exists: false` (before `$not` is applied). null is a value, not absence.
// - Only lists satisfy `some` and `every`. An element that is not an object has no fields.

import { limits } from "../../base/config/limits.js";
import { type Fault, fault, ok, type Result } from "../../base/kernel/fault.js";
import { quoted } from "../../base/kernel/quoted.js";
import type { Condition } from "./match.js";
import { elementPathText, exactPathText, parseElementPath, parsePath, pathText } from "./path.js";
import type { FieldPath, Filter, Value } from "./query.js";
import { cleanValue, isFields } from "./value.js";

export { matches, matchesWithin } from "./match.js";

export interface FilterOptions {
  /** Accepts an empty `$and`, which matches everything. In a write, it is more likely a mistake. */
  readonly isRead?: boolean;
}

/** Fails with BAD_FILTER, naming the invalid part and the expected form, or with TOO_DEEP or TOO_LARGE. */
export function decodeFilter(given: unknown, { isRead = false }: FilterOptions = {}): Result<Filter> {
  const walk: Walk = { isRead, nodes: 0, fault: undefined };
  return resultOf(walk, readFilter(walk, given, "filter", 0));
}

/** Decodes what `some` takes. `place` names it in error messages. */
export function decodeElementFilter(given: unknown, place: string): Result<Filter> {
  const walk: Walk = { isRead: false, nodes: 0, fault: undefined };
  return resultOf(walk, readElement(walk, given, place, 0));
}

function resultOf(walk: Walk, filter: Filter | undefined): Result<Filter> {
  return filter === undefined
    ? { ok: false, fault: walk.fault ?? fault("BAD_FILTER", "the filter is invalid") }
    : ok(filter);
}

/** The inverse of `decodeFilter`. The result stays within the same limits. */
export function encodeFilter(filter: Filter): unknown {
  return encodeWith(fieldName, filter);
}

function fieldName(path: FieldPath): string {
  return path[0]?.startsWith("$") ? exactPathText(path) : pathText(path);
}

/** The inverse of `decodeElementFilter`. */
export function encodeElementFilter(filter: Filter): unknown {
  return encodeWith(elementFieldName, filter);
}

function elementFieldName(path: FieldPath): string {
  const text = elementPathText(path);
  return isOperator(text) ? `$.${text}` : text;
}

function encodeWith(nameOf: (path: FieldPath) => string, filter: Filter): unknown {
  switch (filter.op) {
    case "and":
    case "or": {
      const parts = filter.all.map((part) => encodeWith(nameOf, part));
      return parts.length === 0 || filter.all[0]?.op === "tenant"
        ? Object.assign({}, ...parts)
        : { [`$${filter.op}`]: parts };
    }
    case "tenant":
      return { $tenant: filter.tenant };
    case "not":
      return { $not: encodeWith(nameOf, filter.of) };
    default: {
      const operand =
        "of" in filter ? encodeElementFilter(filter.of) : filter.op === "in" ? filter.values : filter.value;
      const condition = { [filter.op]: operand };
      return filter.field.length === 0 ? condition : { [nameOf(filter.field)]: condition };
    }
  }
}

interface Walk {
  readonly isRead: boolean;
  nodes: number;
  fault: Fault | undefined;
}

type ReadFilter = (walk: Walk, given: unknown, place: string, depth: number) => Filter | undefined;

function readFilter(walk: Walk, given: unknown, place: string, depth: number): Filter | undefined {
  if (!isPlain(given)) return refuse(walk, `${place} must be an object such as {"age": {"ge": 18}}`);
  return readAll(walk, Object.entries(given), depth, (name, value, at) =>
    name.startsWith("$")
      ? readJunction(walk, name, value, `${place}.${name}`, at, readFilter)
      : readField(walk, parsePath(name), value, `${place}[${quoted(name)}]`, at),
  );
}

/** A Map or a Promise has no entries of its own and would match every row. */
function isPlain(given: unknown): given is object {
  return isFields(given) && Object.prototype.toString.call(given) === "[object Object]";
}

function readElement(walk: Walk, given: unknown, place: string, depth: number): Filter | undefined {
  if (!isPlain(given)) return readCondition(walk, [], "eq", given, place, depth);
  const names = Object.keys(given);
  const operator = names.find(isOperator);
  const field = names.find((name) => !isOperator(name) && !name.startsWith("$"));
  if (operator !== undefined && field !== undefined)
    return refuse(
      walk,
      `${place} mixes the operator ${operator} with the field ${quoted(field)}; a field named ${operator} is written "$.${operator}"`,
    );
  return readAll(walk, Object.entries(given), depth, (name, value, at) => {
    if (isOperator(name)) return readCondition(walk, [], name, value, place, at);
    return /^\$[^.]/.test(name)
      ? readJunction(walk, name, value, `${place}.${name}`, at, readElement)
      : readField(walk, parseElementPath(name), value, `${place}[${quoted(name)}]`, at);
  });
}

type ReadPart = (name: string, given: unknown, depth: number) => Filter | undefined;

/** Returns a single condition unchanged, and otherwise wraps the conditions in an `and`. */
function readAll(
  walk: Walk,
  entries: readonly (readonly [string, unknown])[],
  depth: number,
  read: ReadPart,
): Filter | undefined {
  const [only] = entries;
  if (only !== undefined && entries.length === 1) return read(only[0], only[1], depth);
  if (!enter(walk, depth)) return undefined;
  const all: Filter[] = [];
  for (const [name, given] of entries) {
    const part = read(name, given, depth + 1);
    if (part === undefined) return undefined;
    all.push(part);
  }
  return { op: "and", all };
}

function readJunction(
  walk: Walk,
  name: string,
  given: unknown,
  place: string,
  depth: number,
  read: ReadFilter,
): Filter | undefined {
  if (!enter(walk, depth)) return undefined;
  if (name === "$not") {
    const of = read(walk, given, place, depth + 1);
    return of === undefined ? undefined : { op: "not", of };
  }
  if (name !== "$and" && name !== "$or") return refuse(walk, `${place.slice(0, 200)} is unknown; ${junctionHelp}`);
  if (!Array.isArray(given) || (given.length === 0 && !(walk.isRead && name === "$and")))
    return refuse(walk, `${place} must be an array of at least one filter`);
  const all: Filter[] = [];
  for (const [index, element] of given.entries()) {
    const part = read(walk, element, `${place}[${index}]`, depth + 1);
    if (part === undefined) return undefined;
    all.push(part);
  }
  return { op: name === "$and" ? "and" : "or", all };
}

const junctionHelp = `there are $and, $or and $not, and $tenant at the top level of a range's filter; a field whose name begins with $ is written ."$name"`;

function readField(
  walk: Walk,
  parsed: ReturnType<typeof parsePath>,
  given: unknown,
  here: string,
  depth: number,
): Filter | undefined {
  if ("mistake" in parsed) return refuse(walk, `the field in ${here} ${parsed.mistake}`);
  const { path } = parsed;
  if (!isFields(given)) return readCondition(walk, path, "eq", given, here, depth);
  const conditions = Object.entries(given);
  if (conditions.length === 0) return refuse(walk, `${here} is empty; ${operatorHelp}`);
  return readAll(walk, conditions, depth, (op, operand, at) => readCondition(walk, path, op, operand, here, at));
}

const operatorHelp = `write a value, or an object of eq, ne, lt, le, gt, ge, in, prefix, exists, contains, ieq, iprefix, icontains, some, every; to compare with a whole object use {"eq": {…}}`;

/** The mapped type makes a missing operator a compile error. */
const operators: { readonly [Op in Condition["op"]]: true } = {
  eq: true,
  ne: true,
  lt: true,
  le: true,
  gt: true,
  ge: true,
  contains: true,
  in: true,
  prefix: true,
  ieq: true,
  iprefix: true,
  icontains: true,
  exists: true,
  some: true,
  every: true,
};

function isOperator(op: string): op is Condition["op"] {
  return Object.hasOwn(operators, op);
}

function readCondition(
  walk: Walk,
  field: FieldPath,
  op: string,
  given: unknown,
  place: string,
  depth: number,
): Filter | undefined {
  if (!enter(walk, depth)) return undefined;
  if (!isOperator(op)) return refuse(walk, `${place} has the unknown operator ${quoted(op)}; ${operatorHelp}`);
  if (op === "exists")
    return typeof given === "boolean"
      ? { op, field, value: given }
      : refuse(walk, `${place}.exists must be true or false`);
  if (op === "some" || op === "every") {
    const of = readElement(walk, given, `${place}.${op}`, depth + 1);
    return of && { op, field, of };
  }
  const value = readValue(walk, given, `${place}.${op}`);
  if (value === undefined) return undefined;
  if (op === "in")
    return Array.isArray(value) ? { op, field, values: value } : refuse(walk, `${place}.in must be an array of values`);
  if (op === "prefix" || op === "ieq" || op === "iprefix" || op === "icontains")
    return typeof value === "string" ? { op, field, value } : refuse(walk, `${place}.${op} must be a string`);
  return op === "contains" ? { op, field, value } : { op, field, value };
}

function readValue(walk: Walk, given: unknown, place: string): Value | undefined {
  const value = cleanValue(given);
  if (!value.ok) return refuse(walk, `the value of ${place} cannot be compared: ${value.fault.message}`);
  return count(walk, elementsIn(value.value)) ? value.value : undefined;
}

function elementsIn(value: Value): number {
  if (Array.isArray(value)) return value.reduce((sum: number, element: Value) => sum + 1 + elementsIn(element), 0);
  return isFields(value) ? elementsIn(Object.values(value)) : 0;
}

/** Counts one node of the filter at `depth`. */
function enter(walk: Walk, depth: number): boolean {
  if (depth < limits.filterDepth) return count(walk, 1);
  walk.fault ??= fault("TOO_DEEP", `a filter may nest ${limits.filterDepth} levels deep`, {
    limit: limits.filterDepth,
  });
  return false;
}

function count(walk: Walk, more: number): boolean {
  walk.nodes += more;
  if (walk.nodes <= limits.filterNodes) return true;
  walk.fault ??= fault("TOO_LARGE", `a filter is limited to ${limits.filterNodes} conditions and values in total`, {
    limit: limits.filterNodes,
  });
  return false;
}

function refuse(walk: Walk, why: string): undefined {
  return giveUp(walk, fault("BAD_FILTER", why));
}

function giveUp(walk: Walk, why: Fault): undefined {
  walk.fault ??= why;
  return undefined;
}
