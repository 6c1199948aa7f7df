// Chooses the index that yields rows in the order of one or more fields: one in which the filter fixes all earlier fields
// to a single value. The planned entries include those of all matching rows that have a sortable first value.

import { type Bytes, compareBytes, emptyBytes, joinBytes } from "../../base/kernel/bytes.js";
import { comparedAs, foldedPrefix } from "../query/fold-case.js";
import { pathText } from "../query/path.js";
import type { FieldPath, Filter, Order, OrderField } from "../query/query.js";
import type { IndexDef } from "../table/table.js";
import { byTextAndDate, conditionsOn, fixedKeys } from "./plan.js";
import { isSortable } from "./sort-key.js";
import { isTruncated, type KeySpan, prefixEnd, sortableKeys, spanOfPrefix, typeSpan, valueKey } from "./value-key.js";

export interface OrderPlan {
  readonly index: IndexDef;
  /** The number of fields before the first field of the order, and their encoded values. */
  readonly fixedFields: number;
  readonly prefix: Bytes;
  /** The leading fields of the order that follow them in the index. */
  readonly levels: readonly [OrderLevel, ...OrderLevel[]];
  /** Entries that are equal in all levels are in scan order, because neither index nor order has further fields. */
  readonly ordersTies: boolean;
}

export interface OrderLevel extends OrderField {
  /** The keys of this field that the filter allows, in ascending order. */
  readonly spans: readonly KeySpan[];
  /** The filter excludes rows without a sortable value. */
  readonly requiresValue: boolean;
  /** False if only one of the index and the query ignores case. Other types are still in order. */
  readonly sortsStrings: boolean;
}

export function planOrder(order: Order, filter: Filter | undefined, defs: readonly IndexDef[]): OrderPlan | undefined {
  const plans = defs.flatMap((index) => planWith(index, order, filter) ?? []);
  return plans.sort((a, b) => rank(b) - rank(a))[0];
}

function rank({ fixedFields, levels, ordersTies }: OrderPlan): number {
  const sortsStrings = levels.every((level) => level.sortsStrings);
  return 16 * fixedFields + 4 * levels.length + (sortsStrings ? 2 : 0) + (ordersTies ? 1 : 0);
}

function planWith(index: IndexDef, { fields }: Order, filter: Filter | undefined): OrderPlan | undefined {
  const names = index.fields.map(pathText);
  const fixedFields = names.indexOf(pathText(fields[0]?.path ?? []));
  if (fixedFields < 0) return undefined;
  const unserved = fields.findIndex(({ path }, at) => names[fixedFields + at] !== pathText(path));
  const served = unserved < 0 ? fields : fields.slice(0, unserved);
  const [first, ...others] = served.map((field) => levelOf(index, field, filter));
  if (first === undefined || (fixedFields === 0 && !first.sortsStrings)) return undefined;
  let prefix = emptyBytes;
  for (const field of index.fields.slice(0, fixedFields)) {
    const key = fixedKey(index, filter, field);
    if (key === undefined) return undefined;
    prefix = joinBytes(prefix, key);
  }
  const ordersTies = unserved < 0 && names.length === fixedFields + fields.length;
  return { index, fixedFields, prefix, levels: [first, ...others], ordersTies };
}

function levelOf(index: IndexDef, field: OrderField, filter: Filter | undefined): OrderLevel {
  const conditions = conditionsOn(filter, field.path);
  const alternatives = (byTextAndDate(conditions) ?? [[]]).map((ofType) =>
    [...conditions, ...ofType].flatMap((condition) => spanOf(index, condition) ?? []),
  );
  return {
    ...field,
    spans: alternatives.map((spans) => spans.reduce(intersection, sortableKeys)),
    requiresValue: alternatives.every((spans) => spans.length > 0),
    sortsStrings: (index.caseInsensitive === true) === field.caseInsensitive,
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
