// Chooses the index and key ranges for a filter. They yield a superset, so the filter is rechecked on each row.
// - Equality on all fields gives entries in row order ("exact"); a range gives them in value order ("spans").
// - Indexes that match more fields are preferred, then those with the fewest values to look up.
// - The conditions inside `some` select list members. Those of two `some` may hold for different members.

import { type Bytes, joinBytes } from "../../base/kernel/bytes.js";
import { comparedAs, foldedPrefix } from "../query/fold-case.js";
import { pathText, startsWithPath } from "../query/path.js";
import type { FieldPath, Filter, Value } from "../query/query.js";
import { pairIn } from "../query/text-dates.js";
import type { IndexDef } from "../table/table.js";
import { anyValue, asMember, type KeySpan, prefixEnd, spanBetween, spanOfPrefix, valueKey } from "./value-key.js";

/** The keys and key ranges to read from one index. */
export interface Lookup {
  readonly index: IndexDef;
  /** Key prefixes that fix all fields, so that row positions follow directly. */
  readonly exact: readonly Bytes[];
  readonly spans: readonly KeySpan[];
  /** The number of leading fields with an equality or range condition. */
  readonly fields: number;
}

type Collation = Pick<IndexDef, "caseInsensitive">;

/** Maximum equality keys per lookup. Each needs a separate seek. */
export const maxExactKeys = 64;

/** Chooses lookups whose union contains all rows that match `filter`. Returns undefined if no index applies. */
export function planLookups(filter: Filter | undefined, defs: readonly IndexDef[]): readonly Lookup[] | undefined {
  if (filter === undefined || defs.length === 0) return undefined;
  const conditions = conjuncts(filter);
  let best: Lookup | undefined;
  for (const index of defs) {
    const found = lookupIn(index, conditions);
    if (found !== undefined && (best === undefined || isBetter(found, best))) best = found;
  }
  if (best !== undefined) return [best];
  for (const condition of conditions) {
    const parts = alternativesOf(condition).map((part) => planLookups(part, defs));
    if (parts.length === 0 || parts.some((part) => part === undefined)) continue;
    const lookups = parts.flatMap((part) => part ?? []);
    if (lookups.reduce((sum, { exact }) => sum + exact.length, 0) <= maxExactKeys) return lookups;
  }
  return undefined;
}

function alternativesOf(condition: Filter): readonly Filter[] {
  if (condition.op === "some") return alternativesOf(condition.of).map((of) => ({ ...condition, of }));
  return condition.op === "or" ? condition.all : [];
}

/** Describes the chosen indexes and fields, for display. */
export function describeLookups(lookups: readonly Lookup[]): string {
  const parts = lookups.map(({ index, fields, spans }) => {
    const names = index.fields.slice(0, fields).map(pathText).join(", ");
    return `index ${index.name} by ${spans.length === 0 ? "the value" : "a range"} of ${names}`;
  });
  return [...new Set(parts)].join(", and ");
}

/** The conditions on `field` that every matching row satisfies. */
export function conditionsOn(filter: Filter | undefined, field: FieldPath): readonly Filter[] {
  return filter === undefined ? [] : conjuncts(filter).filter((condition) => isAbout(condition, field));
}

/** For each `some` that reaches `field`: conditions that one of the list members which the index has for it satisfies. */
function memberConditions(
  index: IndexDef,
  conditions: readonly Filter[],
  field: FieldPath,
): readonly (readonly Filter[])[] {
  return conditions.flatMap((condition) => {
    if (condition.op !== "some" || !startsWithPath(field, condition.field)) return [];
    const rest = field.slice(condition.field.length);
    // The index does not tell which members belong to a nested list, or are one.
    const own = conditionsOn(condition.of, rest).filter((one) => (pairIn(one)?.[0] ?? one).op !== "contains");
    if (rest.length === 0) return [own];
    return index.entersLists ? [own, ...memberConditions(index, conjuncts(condition.of), rest)] : [];
  });
}

function conjuncts(filter: Filter): readonly Filter[] {
  return filter.op === "and" ? filter.all.flatMap(conjuncts) : [filter];
}

function isBetter(one: Lookup, other: Lookup): boolean {
  const [a, b] = [one, other].map(({ fields, spans }) => fields - (spans.length > 0 ? 0.5 : 0)) as [number, number];
  return a === b ? one.exact.length + one.spans.length < other.exact.length + other.spans.length : a > b;
}

function lookupIn(index: IndexDef, conditions: readonly Filter[]): Lookup | undefined {
  let exact: readonly Bytes[] = [new Uint8Array(0)];
  for (const [at, field] of index.fields.entries()) {
    const own = conditions.filter((condition) => isAbout(condition, field));
    const members = memberConditions(index, conditions, field);
    const fixed =
      fixedKeys(index, own) ??
      members
        .map((one) => fixedKeys(index, one))
        .find(Boolean)
        ?.map(asMember);
    if (fixed !== undefined && exact.length * fixed.length <= maxExactKeys) {
      exact = exact.flatMap((before) => fixed.map((key) => joinBytes(before, key)));
      continue;
    }
    const spans = spansOfPairs(index, own) ?? spansOf(index, own) ?? memberSpans(index, members);
    if (spans !== undefined) return spanned(index, exact, spans.spans, at + 1, spans.exact);
    if (at === 0) return undefined;
    return {
      index,
      exact: [anyValue],
      spans: exact.map((before) => ({ from: before, to: prefixEnd(before) })),
      fields: at,
    };
  }
  return { index, exact: [...exact, anyValue], spans: [], fields: index.fields.length };
}

function memberSpans(index: Collation, members: readonly (readonly Filter[])[]): ReturnType<typeof spansOf> {
  const found = members.map((one) => spansOfPairs(index, one) ?? spansOf(index, one)).find(Boolean);
  return found && { spans: found.spans.map(({ from, to }) => ({ from: asMember(from), to: asMember(to) })), exact: [] };
}

function spanned(
  index: IndexDef,
  before: readonly Bytes[],
  spans: readonly KeySpan[],
  fields: number,
  also: readonly Bytes[],
): Lookup {
  // Entries are in row order only if all fields of the index are fixed.
  const isLast = fields === index.fields.length;
  const within = isLast ? spans : [...spans, ...also.map((key) => ({ from: key, to: prefixEnd(key) }))];
  const exact = isLast ? before.flatMap((beginning) => also.map((key) => joinBytes(beginning, key))) : [];
  return {
    index,
    exact: [...exact, anyValue],
    spans: before.flatMap((beginning) =>
      within.map(({ from, to }) => ({ from: joinBytes(beginning, from), to: joinBytes(beginning, to) })),
    ),
    fields,
  };
}

function isAbout(filter: Filter, field: FieldPath): boolean {
  const condition = pairIn(filter)?.[0] ?? filter;
  return "field" in condition && condition.field.length === field.length && startsWithPath(field, condition.field);
}

/** The keys to which the conditions restrict a field, or undefined if they allow other values too. */
export function fixedKeys(index: Collation, conditions: readonly Filter[]): readonly Bytes[] | undefined {
  let fewest: readonly Bytes[] | undefined;
  for (const condition of conditions) {
    const keys = keysOf(index, condition);
    if (keys !== undefined && (fewest === undefined || keys.length < fewest.length)) fewest = keys;
  }
  return fewest;
}

function keysOf(index: Collation, condition: Filter): readonly Bytes[] | undefined {
  const [text, date] = pairIn(condition)?.map(allowedValues) ?? [];
  if (text && date) return keysOf(index, { op: "in", field: [], values: [...text, ...date] });
  if (condition.op === "eq" || (condition.op === "ieq" && index.caseInsensitive))
    return allKeys(index, [condition.value], false);
  if (condition.op === "in")
    return condition.values.length <= maxExactKeys ? allKeys(index, condition.values, false) : undefined;
  // `contains` with a string also matches substrings, which needs a range: see `spansOf`.
  return condition.op === "contains" && typeof condition.value !== "string"
    ? allKeys(index, [condition.value], true)
    : undefined;
}

function allowedValues(condition: Filter): readonly Value[] | undefined {
  if (condition.op === "eq") return [condition.value];
  return condition.op === "in" ? condition.values : undefined;
}

function allKeys(index: Collation, values: readonly Value[], inList: boolean): readonly Bytes[] | undefined {
  const keys = new Map<string, Bytes>();
  for (const value of values) {
    const key = valueKey(comparedAs(index, value), inList);
    if (key === undefined) return undefined;
    keys.set(String.fromCharCode(...key), key);
  }
  return [...keys.values()];
}

/** If a field is compared with times as both text and dates: the conditions on a string, and those on a date. */
export function byTextAndDate(conditions: readonly Filter[]): readonly (readonly Filter[])[] | undefined {
  const pairs = conditions
    .map(pairIn)
    .filter((pair) => pair !== undefined)
    .filter(([, date]) => date.op !== "contains" && "value" in date && date.value instanceof Date);
  return pairs.length === 0 ? undefined : [pairs.map(([text]) => text), pairs.map(([, date]) => date)];
}

function spansOfPairs(index: Collation, conditions: readonly Filter[]): ReturnType<typeof spansOf> {
  const [text, date] = byTextAndDate(conditions)?.map((some) => spansOf(index, some)) ?? [];
  return text && date && { spans: [...text.spans, ...date.spans], exact: [] };
}

/** The key ranges, and any additional exact keys, that cover the conditions. */
function spansOf(
  index: Collation,
  conditions: readonly Filter[],
): { spans: readonly KeySpan[]; exact: readonly Bytes[] } | undefined {
  let low: Value | undefined;
  let high: Value | undefined;
  for (const condition of conditions) {
    if (condition.op === "prefix" || (condition.op === "iprefix" && index.caseInsensitive))
      return { spans: [spanOfPrefix(index.caseInsensitive ? foldedPrefix(condition) : condition.value)], exact: [] };
    // Folding changes the order of strings.
    if (index.caseInsensitive && "value" in condition && typeof condition.value === "string") continue;
    if (condition.op === "gt" || condition.op === "ge") low ??= condition.value;
    if (condition.op === "lt" || condition.op === "le") high ??= condition.value;
  }
  const span = low === undefined && high === undefined ? undefined : spanBetween(low, high);
  if (span !== undefined) return { spans: [span], exact: [] };
  for (const condition of conditions) {
    if (condition.op !== "contains" || typeof condition.value !== "string") continue;
    const member = valueKey(comparedAs(index, condition.value), true);
    if (member !== undefined) return { spans: [spanOfPrefix("")], exact: [member] };
  }
  return undefined;
}
