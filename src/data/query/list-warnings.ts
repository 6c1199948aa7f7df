// Finds the paths of a read that run into a list, and shows the form that looks inside it. Such a read is valid, because
// other rows may hold an object there, so this is judged from a sample of rows and only warns.

import type { Fields } from "../../base/kernel/fields.js";
import { decodeOrderBy } from "./decode-order.js";
import { each, filterIn, pathIn } from "./decode-parts.js";
import { encodeFilter, matches } from "./filter.js";
import { decodeGroupTerm, eachPath, termFields } from "./grouping.js";
import { toExactJson } from "./json.js";
import { listOnPath, pathText, startsWithPath, valueAt } from "./path.js";
import type { Document, FieldPath, Filter, GroupTerm, Value } from "./query.js";
import { withoutPairs } from "./text-dates.js";
import { isFields } from "./value.js";

const sampleRows = 100;
/** Elements examined of each list. */
const sampleElements = 16;
const maxWarnings = 4;
const maxFormLength = 400;

export interface ListCheck {
  /** The body of the scan that reads the sample. */
  readonly sample: Fields;
  warnings(documents: readonly Document[]): readonly string[];
}

type Check = (document: Document) => string | undefined;

/** Takes the body of a scan, aggregate or watch. Undefined if it names no field. Invalid parts are ignored. */
export function listCheckOf(request: Fields): ListCheck | undefined {
  const checks = [...filterChecks(request.filter), ...orderChecks(request.orderBy), ...groupChecks(request)];
  if (checks.length === 0) return undefined;
  const range = Object.entries(request).filter(([name]) => ["partition", "from", "to", "prefix"].includes(name));
  const fields = [...new Set(checks.map(([[name]]) => name))];
  return {
    sample: { ...Object.fromEntries(range), fields, limit: sampleRows },
    warnings: (documents) =>
      [...new Set(checks.flatMap(([, check]) => firstResult(documents, check) ?? []))].slice(0, maxWarnings),
  };
}

function firstResult<T, R>(all: readonly T[], compute: (one: T) => R | undefined): R | undefined {
  for (const one of all) {
    const result = compute(one);
    if (result !== undefined) return result;
  }
  return undefined;
}

type PathCheck = readonly [FieldPath, Check];
type Condition = Extract<Filter, { field: FieldPath }>;

function filterChecks(given: unknown): readonly PathCheck[] {
  const filter = filterIn(given);
  if (!filter.ok || filter.value === undefined) return [];
  return conditionsOf(withoutPairs(filter.value)).map((condition) => [
    condition.field,
    (document) => {
      const better = lookingInside(condition, document);
      if (better === undefined) return undefined;
      const form = JSON.stringify(toExactJson(encodeFilter(better.filter))).slice(0, maxFormLength);
      const list = pathText(better.list);
      return `${list} is a list, and the condition on ${pathText(condition.field)} does not look at its elements; write ${form}`;
    },
  ]);
}

function conditionsOf(filter: Filter): readonly Condition[] {
  if ("all" in filter) return filter.all.flatMap(conditionsOf);
  return filter.op === "not" ? conditionsOf(filter.of) : filter.op === "tenant" ? [] : [filter];
}

interface Rewritten {
  readonly filter: Filter;
  readonly list: FieldPath;
}

/** The filter with `some` wherever it treats a list in `value` as a single value. Undefined if it does so nowhere. */
function lookingInside(filter: Filter, value: Value): Rewritten | undefined {
  if (filter.op === "tenant") return undefined;
  if ("all" in filter) {
    const parts = filter.all.map((part) => lookingInside(part, value));
    const list = parts.find(Boolean)?.list;
    return list && { list, filter: { ...filter, all: filter.all.map((part, at) => parts[at]?.filter ?? part) } };
  }
  if (filter.op === "not") {
    const inner = lookingInside(filter.of, value);
    return inner && { list: inner.list, filter: { op: "not", of: inner.filter } };
  }
  const list = listOnPath(value, filter.field);
  if (list === undefined) return undefined;
  const elements = (valueAt(value, list) as readonly Value[]).slice(0, sampleElements);
  const inElements = (of: Filter) =>
    elements.some((element) => matches(of, element))
      ? undefined
      : firstResult(elements, (one) => lookingInside(of, one));
  if (list.length === filter.field.length && "of" in filter) {
    const inner = inElements(filter.of);
    return inner && { list: [...list, ...inner.list], filter: { ...filter, of: inner.filter } };
  }
  // A negative condition is meant to hold for every element.
  const positive = positiveOf(filter);
  const of = onElement(positive ?? filter, list, elements);
  const some: Filter | undefined = of && { op: "some", field: list, of: inElements(of)?.filter ?? of };
  return some && { list, filter: positive === undefined ? some : { op: "not", of: some } };
}

function positiveOf(condition: Condition): Condition | undefined {
  if (condition.op === "ne") return { ...condition, op: "eq" };
  return condition.op === "exists" && !condition.value ? { ...condition, value: true } : undefined;
}

/** Undefined if the condition suits a list. */
function onElement(condition: Condition, list: FieldPath, elements: readonly Value[]): Filter | undefined {
  const rest = condition.field.slice(list.length);
  // A position such as `rooms.0.beds` has no equivalent.
  if (rest.length > 0) return { ...condition, field: /^\d+$/.test(rest[0] ?? "") ? rest.slice(1) : rest };
  if (condition.op === "contains" && isFields(condition.value)) {
    const all = Object.entries(condition.value).map(([name, value]): Filter => ({ op: "eq", field: [name], value }));
    const of: Filter = all.length === 1 && all[0] !== undefined ? all[0] : { op: "and", all };
    const missesPart = !matches({ ...condition, field: [] }, elements) && elements.some((one) => matches(of, one));
    return missesPart ? of : undefined;
  }
  if (["contains", "icontains", "exists"].includes(condition.op) || "of" in condition) return undefined;
  const operands = condition.op === "in" ? condition.values : [condition.value];
  return operands.some((operand) => operand === null || Array.isArray(operand))
    ? undefined
    : { ...condition, field: [] };
}

function orderChecks(given: unknown): readonly PathCheck[] {
  const orderBy = decodeOrderBy(given);
  return (orderBy.ok ? (orderBy.value?.order.fields ?? []) : []).map(({ path }) => [
    path,
    (document) => {
      const list = listOnPath(document, path);
      return (
        list &&
        `${pathText(list)} is a list, so ${pathText(path)} has no value to sort by; store one in a field of its own`
      );
    },
  ]);
}

function groupChecks({ groupBy = [], aggregates = [] }: Fields): readonly PathCheck[] {
  if (!Array.isArray(groupBy) || !Array.isArray(aggregates)) return [];
  const terms = each<unknown, GroupTerm>(groupBy, "groupBy", (one) =>
    decodeGroupTerm(one, { hasSortKey: true, tenantKey: "partition" }),
  );
  if (!terms.ok) return [];
  const unwound = eachPath(terms.value) ?? [];
  const aggregated = aggregates.flatMap((one: unknown) => {
    const path = isFields(one) && typeof one.field === "string" && one.fn !== "count" ? pathIn(one.field) : undefined;
    return path?.ok ? [path.value] : [];
  });
  return [...terms.value.flatMap(termFields), ...aggregated].map((path) => [
    path,
    (document) => {
      const list = listOnPath(document, path);
      if (list === undefined || startsWithPath(unwound, list)) return undefined;
      const term = `{"field": ${JSON.stringify(pathText(path))}, "each": true}`;
      return `${pathText(list)} is a list; to use each of its elements, group by ${term} (--by ${pathText(path)}:each)`;
    },
  ]);
}

/** Adds warnings to the result of `explain`. */
export function withWarnings<Plan extends { readonly why: string }>(
  plan: Plan,
  warnings: readonly string[] = [],
): Plan {
  return warnings.length === 0 ? plan : { ...plan, why: [...warnings, plan.why].join("; "), warnings };
}
