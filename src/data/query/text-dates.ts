// Lets the filters of an `application/json` request match dates. Its replies show a date exactly like a string, so a
// condition on such text becomes a pair: the condition itself, and the same one on the date.
// In a range delete or update, only conditions that exclude rows are paired. It therefore changes no row that either the
// text alone or a scan with the same filter would spare.

import { type Fields, isFields } from "../../base/kernel/fields.js";
import { parseInstant } from "../table/instant.js";
import { decodeChange, encodeChange } from "./change.js";
import { encodeFilter } from "./filter.js";
import type { FieldChange, Filter, Value } from "./query.js";
import { decodeRangeFilter } from "./tenant-filter.js";
import { compareValues } from "./value.js";

const readOps = new Set(["scan", "aggregate", "watch", "checkRange", "explain"]);
const rangeOps = new Set([...readOps, "updateFirst", "deleteRange", "updateRange"]);

/** Rewrites the filters and conditions in a request to `subject`. Invalid ones are left for the decoder to reject. */
export function withTextDates(subject: string, body: unknown): unknown {
  if (!isFields(body)) return body;
  const request = rewritten(subject.slice(subject.lastIndexOf(".") + 1), body);
  if (!Array.isArray(body.ops)) return request;
  return { ...request, ops: body.ops.map((step: unknown) => (isFields(step) ? rewritten(step.op, step) : step)) };
}

function rewritten(op: unknown, fields: Fields): Fields {
  return withPairedChange(withPairedFilter(op, fields));
}

function withPairedFilter(op: unknown, fields: Fields): Fields {
  const name = typeof op === "string" && rangeOps.has(op) ? "filter" : "if";
  if (fields[name] === undefined) return fields;
  const filter = decodeRangeFilter(fields[name], { isRead: typeof op === "string" && readOps.has(op) });
  if (!filter.ok) return fields;
  const wire = encodeFilter(paired(filter.value, op === "deleteRange" || op === "updateRange", false));
  // A filter that was within the limits must not be rejected because of the added conditions.
  return decodeRangeFilter(wire).ok ? { ...fields, [name]: wire } : fields;
}

function withPairedChange(fields: Fields): Fields {
  if (!isFields(fields.change) || !Object.values(fields.change).some(selectsElements)) return fields;
  const change = decodeChange(fields.change);
  if (!change.ok) return fields;
  const wire = encodeChange(change.value.map(pairedChange));
  return decodeChange(wire).ok ? { ...fields, change: wire } : fields;
}

function selectsElements(operation: unknown): boolean {
  return isFields(operation) && ("each" in operation || "removeWhere" in operation);
}

function pairedChange({ field, operation }: FieldChange): FieldChange {
  if (operation.op === "removeWhere")
    return { field, operation: { ...operation, where: paired(operation.where, false, false) } };
  if (operation.op !== "each") return { field, operation };
  const where = operation.where && paired(operation.where, false, false);
  return { field, operation: { op: "each", changes: operation.changes.map(pairedChange), where } };
}

function paired(filter: Filter, onlyExclusions: boolean, isNegated: boolean): Filter {
  if ("all" in filter) return { ...filter, all: filter.all.map((part) => paired(part, onlyExclusions, isNegated)) };
  if (filter.op === "not") return { op: "not", of: paired(filter.of, onlyExclusions, !isNegated) };
  if ("of" in filter) return { ...filter, of: paired(filter.of, onlyExclusions, isNegated) };
  const dated = onDates(filter);
  const excludes = (filter.op === "ne") !== isNegated;
  if (dated === undefined || (onlyExclusions && !excludes)) return filter;
  return { op: junctionOf(filter), all: [filter, dated] };
}

function junctionOf({ op }: Filter): "and" | "or" {
  return op === "ne" ? "and" : "or";
}

/** The condition with dates in place of their text. Undefined if it has no such text. */
function onDates(condition: Filter): Filter | undefined {
  switch (condition.op) {
    case "in": {
      const values = condition.values.map(withDates);
      return compareValues(values, condition.values) === 0 ? undefined : { ...condition, values };
    }
    case "eq":
    case "ne":
    case "lt":
    case "le":
    case "gt":
    case "ge":
    case "contains": {
      const value = withDates(condition.value);
      return compareValues(value, condition.value) === 0 ? undefined : { ...condition, value };
    }
    default:
      return undefined;
  }
}

function withDates(value: Value): Value {
  if (typeof value === "string") return (value.includes(":") ? parseInstant(value) : undefined) ?? value;
  if (typeof value !== "object" || value === null || value instanceof Date || value instanceof Uint8Array) return value;
  if (Array.isArray(value)) return value.map(withDates);
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, withDates(field)]));
}

/** If the filter is a pair, its condition on the text and that on the date. */
export function pairIn(filter: Filter): readonly [text: Filter, date: Filter] | undefined {
  const [text, date] = "all" in filter && filter.all.length === 2 ? filter.all : [];
  if (text === undefined || date === undefined || filter.op !== junctionOf(text)) return undefined;
  const expected = onDates(text);
  const isPair = expected && compareValues(encodeFilter(expected) as Value, encodeFilter(date) as Value) === 0;
  return isPair ? [text, date] : undefined;
}

/** The filter as the client wrote it. */
export function withoutPairs(filter: Filter): Filter {
  if ("all" in filter) return pairIn(filter)?.[0] ?? { ...filter, all: filter.all.map(withoutPairs) };
  return "of" in filter ? { ...filter, of: withoutPairs(filter.of) } : filter;
}
