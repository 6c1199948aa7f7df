// Translates the queries of `workload/listings.ts` for MongoDB. Each guard below is one of the differences that the manual lists.

import { isOperator, selects } from "../../workload/document-model.js";
import { type Doc, isObject, type OrderBy } from "../../workload/order-model.js";

const notList = { $not: { $type: "array" } };
const scalarTypes = ["null", "bool", "number", "string", "date", "binData"];
const bounds: Readonly<Record<string, string>> = { lt: "$lt", le: "$lte", gt: "$gt", ge: "$gte" };

export function mongoFilter(filter: Doc): Doc {
  return all(
    Object.entries(filter).map(([name, given]) => {
      if (name === "$not") return none(mongoFilter(given as Doc));
      if (name === "$and" || name === "$or") return { [name]: (given as readonly Doc[]).map(mongoFilter) };
      return all(operatorsOf(given).map(([op, operand]) => condition(name, op, operand)));
    }),
  );
}

function operatorsOf(condition: unknown): readonly [string, unknown][] {
  return Object.entries(isObject(condition) ? condition : { eq: condition });
}

function all(parts: readonly Doc[]): Doc {
  return parts.length === 0 ? {} : { $and: parts };
}

function none(part: Doc): Doc {
  return { $nor: [part] };
}

function condition(path: string, op: string, operand: unknown): Doc {
  if (op === "ne") return none(condition(path, "eq", operand));
  if (op === "exists" && operand === false) return none(condition(path, "exists", true));
  // In MongoDB, a path continues into lists.
  const names = path.split(".");
  const parents = names.slice(1).map((_, at) => ({ [names.slice(0, at + 1).join(".")]: notList }));
  return all([...parents, onField(path, op, operand)]);
}

function onField(path: string, op: string, operand: unknown): Doc {
  const is = (...conditions: readonly Doc[]): Doc => all(conditions.map((one) => ({ [path]: one })));
  switch (op) {
    case "exists":
      return is({ $exists: true });
    // In MongoDB, null also matches a missing field, and any condition also matches an element of a list.
    case "eq":
      return is({ $exists: true, $eq: operand }, { $not: { $elemMatch: { $eq: operand } } });
    case "in":
      return { $or: (operand as readonly unknown[]).map((one) => onField(path, "eq", one)) };
    case "contains":
    case "icontains": {
      const element = is({ $elemMatch: onValue({ [op === "contains" ? "eq" : "ieq"]: operand }) });
      return typeof operand === "string" ? { $or: [element, is(notList, onValue({ [op]: operand }))] } : element;
    }
    case "some":
      return someElement(path, operand);
    case "every":
      return all([is({ $type: "array" }), none(someElement(path, { $not: operand }))]);
    default:
      return is(notList, onValue({ [op]: operand }));
  }
}

function someElement(path: string, element: unknown): Doc {
  if (isAboutValue(element)) return { [path]: { $elemMatch: onValue(element) } };
  const objects = { [path]: { $elemMatch: mongoFilter(element as Doc) } };
  // In MongoDB, a scalar never matches conditions on fields, not even `$ne`.
  return selects(element, {}) ? { $or: [objects, { [path]: { $elemMatch: { $type: scalarTypes } } }] } : objects;
}

function isAboutValue(element: unknown): boolean {
  if (!isObject(element)) return true;
  return "$not" in element ? isAboutValue(element.$not) : Object.keys(element).some(isOperator);
}

function onValue(given: unknown): Doc {
  const parts = operatorsOf(given).map(([op, operand]): Doc => {
    if (op === "$not")
      return isObject(operand) && "$not" in operand ? onValue(operand.$not) : { $not: onValue(operand) };
    if (op === "some") return { $elemMatch: onValue(operand) };
    if (!/^i?(prefix|contains)$|^ieq$/.test(op)) return { [bounds[op] ?? `$${op}`]: operand };
    const $regex = `${op.endsWith("contains") ? "" : "^"}\\Q${operand}\\E${op === "ieq" ? "$" : ""}`;
    return { $regex, $options: op.startsWith("i") ? "i" : "" };
  });
  return Object.assign({}, ...parts);
}

/** MongoDB sorts types differently, missing values first, and lists by one of their elements. */
export function mongoSort(order: readonly OrderBy[]): readonly Doc[] {
  const keys = order.flatMap(({ field, direction, caseInsensitive }) => {
    const value = `$${field}`;
    const type = { $cond: [{ $isNumber: value }, "number", { $type: value }] };
    const rank = { $indexOfArray: [scalarTypes.slice(1), type] };
    const isMissing = { $lt: [rank, 0] };
    const folded = { $cond: [{ $eq: [type, "string"] }, { $toLower: value }, value] };
    const sign = direction === "desc" ? -1 : 1;
    return [
      { key: isMissing, sign: 1 },
      { key: rank, sign },
      { key: { $cond: [isMissing, null, caseInsensitive ? folded : value] }, sign },
    ];
  });
  return [
    { $project: { _id: 1, ...Object.fromEntries(keys.map(({ key }, at) => [`k${at}`, key])) } },
    { $sort: { ...Object.fromEntries(keys.map(({ sign }, at) => [`k${at}`, sign])), _id: keys.at(-1)?.sign ?? 1 } },
    { $project: { _id: 1 } },
  ];
}
