// The forms of a filter to which a cursor can be bound.

import { encodeFilter } from "./filter.js";
import type { Filter, Value } from "./query.js";
import { withoutPairs } from "./text-dates.js";
import { canonicalValue, compareValues } from "./value.js";

/** New cursors use the first form. Those of release 0.3 are bound to the filter with its members as written. */
export function filterForms(filter: Filter | undefined): readonly unknown[] {
  if (filter === undefined) return [null];
  const unpaired = withoutPairs(filter);
  return [canonicalForm(unpaired), encodeFilter(unpaired), encodeFilter(filter)];
}

/** Independent of the order of members, alternatives and the values of `in`. */
function canonicalForm(filter: Filter): Value {
  if ("all" in filter) return [filter.op, filter.all.map(canonicalForm).sort(compareValues)];
  if (filter.op === "not") return [filter.op, canonicalForm(filter.of)];
  if ("of" in filter) return [filter.op, filter.field, canonicalForm(filter.of)];
  if (filter.op === "tenant") return [filter.op, filter.tenant];
  if (filter.op === "in") return [filter.op, filter.field, filter.values.map(canonicalValue).sort(compareValues)];
  return [filter.op, filter.field, canonicalValue(filter.value)];
}
