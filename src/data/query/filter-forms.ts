// The forms of a filter to which a cursor can be bound.

import { supports, type Versioned } from "../../base/config/versions.js";
import { encodeFilter } from "./filter.js";
import type { Filter, Value } from "./query.js";
import { withoutPairs } from "./text-dates.js";
import { canonicalValue, compareValues } from "./value.js";

/** New cursors use the first form. Release 0.3 issues and accepts only the filter with its members as written. */
export function filterForms(filter: Filter | undefined, cluster: Versioned | undefined): readonly unknown[] {
  if (filter === undefined) return [null];
  const unpaired = withoutPairs(filter);
  const asWritten = [encodeFilter(unpaired), encodeFilter(filter)];
  const canonical = canonicalForm(unpaired);
  return supports(cluster, "canonicalCursors") ? [canonical, ...asWritten] : [...asWritten, canonical];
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
