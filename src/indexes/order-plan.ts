// Chooses the index that yields rows in the order of a field: one in which the filter fixes all earlier fields to a
// single value. The planned entries include those of all matching rows that have a sortable value.

import { type Bytes, compareBytes, emptyBytes, joinBytes } from "../kernel/bytes.js";
import { comparedAs, foldedPrefix } from "../query/fold-case.js";
import { pathText } from "../query/path.js";
import type { FieldPath, Filter, Order } from "../query/query.js";
import type { IndexDef } from "../table/table.js";
import { byTextAndDate, conditionsOn, fixedKeys } from "./plan.js";
import { isSortable } from "./sort-key.js";
import { isTruncated, type KeySpan, prefixEnd, sortableKeys, spanOfPrefix, typeSpan, valueKey } from "./value-key.js";

export interface OrderPlan {
  readonly index: IndexDef;
  /** The number of fields before the order field, and their encoded values. */
  readonly fixedFields: number;
  readonly prefix: Bytes;
  /** The keys of the order field that the filter allows, in ascending order. */
  readonly spans: readonly KeySpan[];
  /** The filter excludes rows without a sortable value. */
  readonly requiresValue: boolean;
  /** Entries of equal values are not in position order. */
  readonly hasLaterFields: boolean;
  /** False if only one of the index and the query ignores case. Other types are still in order. */
  readonly sortsStrings: boolean;
}

export function planOrder(order: Order, filter: Filter | undefined, defs: readonly IndexDef[]): OrderPlan | undefined {
  const plans = defs.flatMap((index) => planWith(index, order, filter) ?? []);
  return plans.sort((a, b) => rank(b) - rank(a))[0];
}

function rank({ fixedFields, sortsStrings, hasLaterFields }: OrderPlan): number {
  return 4 * fixedFields + (sortsStrings ? 2 : 0) + (hasLaterFields ? 0 : 1);
}

function planWith(index: IndexDef, order: Order, filter: Filter | undefined): OrderPlan | undefined {
  const fixedFields = index.fields.map(pathText).indexOf(pathText(order.field));
  const sortsStrings = (index.caseInsensitive === true) === order.caseInsensitive;
  if (fixedFields < 0 || (fixedFields === 0 && !sortsStrings)) return undefined;
  let prefix = emptyBytes;
  for (const field of index.fields.slice(0, fixedFields)) {
    const key = fixedKey(index, filter, field);
    if (key === undefined) return undefined;
    prefix = joinBytes(prefix, key);
  }
  const conditions = conditionsOn(filter, order.field);
  const alternatives = (byTextAndDate(conditions) ?? [[]]).map((ofType) =>
    [...conditions, ...ofType].flatMap((condition) => spanOf(index, condition) ?? []),
  );
  return {
    index,
    fixedFields,
    prefix,
    spans: alternatives.map((spans) => spans.reduce(intersection, sortableKeys)),
    requiresValue: alternatives.every((spans) => spans.length > 0),
    hasLaterFields: index.fields.length > fixedFields + 1,
    sortsStrings,
  };
}

/** The key of the one value that the filter allows. A list member does not count: its row may lack ordered entries. */
export function fixedKey(
  index: Pick<IndexDef, "caseInsensitive">,
  filter: Filter | undefined,
  field: FieldPath,
): Bytes | undefined {
  const conditions = conditionsOn(filter, field).filter(({ op }) => op !== "contains");
  const keys = fixedKeys(index, conditions);
  return keys?.length === 1 ? keys[0] : undefined;
}

/** Returns undefined if a row without a sortable value might satisfy the condition. */
function spanOf(index: IndexDef, condition: Filter): KeySpan | undefined {
  const folds = index.caseInsensitive === true;
  switch (condition.op) {
    case "ieq":
    case "iprefix":
    case "prefix":
      return spanOfPrefix(folds ? foldedPrefix(condition) : condition.op === "prefix" ? condition.value : "");
    case "in":
    case "eq": {
      const values = condition.op === "in" ? condition.values : [condition.value];
      if (!values.every(isSortable)) return undefined;
      const keys = values.flatMap((value) => valueKey(comparedAs(index, value)) ?? []).sort(compareBytes);
      const [first, last] = [keys[0], keys.at(-1)];
      return first === undefined || last === undefined ? undefined : { from: first, to: prefixEnd(last) };
    }
    case "lt":
    case "le":
    case "gt":
    case "ge": {
      const key = isSortable(condition.value) ? valueKey(condition.value) : undefined;
      if (key === undefined) return undefined;
      return folds && typeof condition.value === "string" ? typeSpan(key) : spanBeyond(condition.op, key);
    }
    default:
      return undefined;
  }
}

function spanBeyond(op: "lt" | "le" | "gt" | "ge", key: Bytes): KeySpan {
  const isIncluded = op === "le" || op === "ge" || isTruncated(key);
  const { from, to } = typeSpan(key);
  if (op === "lt" || op === "le") return { from, to: isIncluded ? prefixEnd(key) : key };
  return { from: isIncluded ? key : prefixEnd(key), to };
}

export function intersection(a: KeySpan, b: KeySpan): KeySpan {
  return { from: compareBytes(a.from, b.from) > 0 ? a.from : b.from, to: compareBytes(a.to, b.to) < 0 ? a.to : b.to };
}
