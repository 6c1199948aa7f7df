// Computes grouped aggregates, whose partial results from different fragments can be merged.
// - Sums are exact, so the result is identical for any order or partitioning of the rows.
// - Absent fields and nulls are skipped, as are non-numbers in sum and avg. `count` without a field counts every row.
// - Exceeding the limit on the number or size of groups gives TOO_MANY_GROUPS, never a partial result.

import { limits } from "../../base/config/limits.js";
import type { Bytes } from "../../base/kernel/bytes.js";
import { type Fault, fail, fault, ok, type Result } from "../../base/kernel/fault.js";
import { pack, unpack } from "../../base/kernel/msgpack.js";
import type { RowKey } from "../table/table.js";
import { Budget, maxSteps, stepsOver } from "./budget.js";
import {
  addToSum,
  createSum,
  type ExactSum,
  mergeSum,
  partialBound,
  partialsLimit,
  roundedMean,
  roundedSum,
} from "./exact-sum.js";
import { eachPath, type FieldReader, termName, termSteps, termValue, unwind } from "./grouping.js";
import { valueAt } from "./path.js";
import type { Aggregate, AggregateFn, Document, FieldPath, GroupTerm, Value } from "./query.js";
import { canonicalValue, cleanValue, compareValues, isFields, keyText, utf8Length } from "./value.js";

export interface Groups {
  readonly groupBy: readonly GroupTerm[];
  readonly aggregates: readonly Aggregate[];
  readonly each: FieldPath | undefined;
  readonly byKey: Map<string, Group>;
  /** An upper bound of the encoded size. */
  bytes: number;
}

interface Group {
  /** The values at the groupBy terms. Missing values (undefined) form their own group. */
  readonly values: readonly (Value | undefined)[];
  readonly tallies: Tally[];
}

/** The accumulator of one aggregate in one group: a sum for `sum` and `avg`, or the extreme for `min` and `max`. */
interface Tally {
  count: number;
  readonly sum: ExactSum;
  best: Value | undefined;
}

export interface GroupRow {
  readonly group: { readonly [path: string]: Value };
  readonly [as: string]: Value;
}

export function createGroups(groupBy: readonly GroupTerm[], aggregates: readonly Aggregate[]): Groups {
  const groups: Groups = { groupBy, aggregates, each: eachPath(groupBy), byKey: new Map(), bytes: 64 };
  // Without groupBy there is exactly one group, even if there are no rows.
  if (groupBy.length === 0) groupOf(groups, []);
  return groups;
}

/** Adds a row to its group. `rowKey` is needed to group by key. After TOO_MANY_GROUPS, the groups are unusable. */
export function addRow(groups: Groups, document: Document, rowKey?: RowKey, budget = new Budget()): Result<void> {
  if (groups.each === undefined) {
    addValues(groups, (path) => valueAt(document, path), rowKey, budget);
    return withinLimits(groups);
  }
  const stepsBefore = budget.steps;
  for (const read of unwind(document, groups.each)) {
    addValues(groups, read, rowKey, budget);
    const within = budget.steps - stepsBefore > maxSteps.request / 2 ? repeatsTooMuch : withinLimits(groups);
    if (!within.ok) return within;
  }
  return fits;
}

/** `each` repeats the groups and aggregates for every element. */
const repeatsTooMuch = fail(
  "TOO_LARGE",
  "grouping with each would repeat too much work for every element of a long list; use smaller fields and fewer time zones in groupBy, and smaller fields in min and max",
);

/** Most rows belong to an existing group, so only its key is computed first. */
function addValues(groups: Groups, read: FieldReader, rowKey: RowKey | undefined, budget: Budget): void {
  let key = "";
  for (const term of groups.groupBy) {
    key += keyTextOf(termValue(term, read, rowKey));
    budget.charge(termSteps(term));
  }
  budget.charge(key.length / 2 + groups.aggregates.length);
  const { tallies } =
    groups.byKey.get(key) ??
    groupOf(
      groups,
      groups.groupBy.map((term) => termValue(term, read, rowKey)),
    );
  let index = 0;
  for (const { fn, field } of groups.aggregates) {
    const tally = tallies[index++];
    if (tally === undefined) continue;
    const value = field === undefined ? true : read(field);
    if (value === undefined || value === null) continue;
    if (fn === "min" || fn === "max") budget.charge(4 * (stepsOver(value) - 1));
    groups.bytes += addValue(fn, tally, value);
    if (groups.bytes > limits.groupsBytes + limits.documentBytes) return;
  }
}

/** Encodes a partial result for `mergeGroups` on the router. */
export function encodeGroups(groups: Groups): Bytes {
  const parts = [...groups.byKey.values()].map(({ values, tallies }) => [
    values.map((value) => (value === undefined ? [] : [value])),
    tallies.map(({ count, sum, best }) =>
      best === undefined ? [count, sum.low, sum.high] : [count, sum.low, sum.high, best],
    ),
  ]);
  return pack(parts);
}

/** Merges a partial result of the same query. After UNDECODABLE or TOO_MANY_GROUPS, the target is unusable. */
export function mergeGroups(target: Groups, part: Bytes): Result<void> {
  const decoded = unpack(part);
  if (!decoded.ok) return decoded;
  if (!Array.isArray(decoded.value)) return notGroups;
  for (const entry of decoded.value as readonly unknown[]) {
    const group = readGroup(target, entry);
    if (group === undefined) return notGroups;
    mergeGroup(target, group);
    const within = withinLimits(target);
    if (!within.ok) return within;
  }
  return ok(undefined);
}

/** Returns the rows sorted by group. Fails with TOO_LARGE if a sum overflows. */
export function finishGroups(groups: Groups): Result<readonly GroupRow[]> {
  const rows: GroupRow[] = [];
  for (const { values, tallies } of [...groups.byKey.values()].sort(compareGroups)) {
    const results: Record<string, Value> = {};
    for (const [index, aggregate] of groups.aggregates.entries()) {
      const tally = tallies[index];
      const result = tally === undefined ? null : finish[aggregate.fn](tally);
      if (typeof result === "number" && !Number.isFinite(result))
        return fail("TOO_LARGE", `${aggregate.as} exceeds the largest number, 1.8e308`);
      results[aggregate.as] = result;
    }
    rows.push({ ...results, group: groupFields(groups.groupBy, values) });
  }
  return ok(rows);
}

const finish: { readonly [Fn in AggregateFn]: (tally: Tally) => Value } = {
  count: ({ count }) => count,
  sum: ({ sum }) => roundedSum(sum),
  avg: ({ sum, count }) => (count === 0 ? null : roundedMean(sum, count)),
  min: ({ best }) => best ?? null,
  max: ({ best }) => best ?? null,
};

function groupFields(groupBy: readonly GroupTerm[], values: readonly (Value | undefined)[]): { [path: string]: Value } {
  const fields: Record<string, Value> = {};
  for (const [index, term] of groupBy.entries()) {
    const value = values[index];
    if (value !== undefined) fields[termName(term)] = value;
  }
  return fields;
}

function keyTextOf(value: Value | undefined): string {
  return value === undefined ? "-" : keyText(value);
}

function groupOf(groups: Groups, values: readonly (Value | undefined)[]): Group {
  const key = values.map(keyTextOf).join("");
  const known = groups.byKey.get(key);
  if (known !== undefined) return known;
  const tallies = groups.aggregates.map((): Tally => ({ count: 0, sum: createSum(), best: undefined }));
  const group = { values: values.map((value) => (value === undefined ? value : canonicalValue(value))), tallies };
  groups.byKey.set(key, group);
  groups.bytes +=
    groupBytes + values.reduce((sum: number, value) => sum + 1 + sizeOf(value), 0) + tallies.length * tallyBytes;
  return group;
}

/** The encoded size of a group's array headers. */
const groupBytes = 5;
/** The encoded size of an accumulator's array headers and count. */
const tallyBytes = 16;
const numberBytes = 9;

/** An upper bound of the value's encoded size. */
function sizeOf(value: Value | undefined): number {
  if (typeof value === "string") return (value.length < 256 ? 3 : 5) + utf8Length(value);
  if (value instanceof Date) return 15;
  if (value instanceof Uint8Array) return 5 + value.length;
  if (Array.isArray(value)) return value.reduce((sum: number, element: Value) => sum + sizeOf(element), 5);
  if (isFields(value)) return sizeOf(Object.entries(value).flat());
  return numberBytes;
}

/** Returns the growth of the accumulator in bytes. */
function addValue(fn: AggregateFn, tally: Tally, value: Value): number {
  if (fn === "min" || fn === "max") return keepBest(fn, tally, value);
  if (fn === "count") {
    tally.count++;
    return 0;
  }
  if (typeof value !== "number") return 0;
  const before = partialsOf(tally.sum);
  tally.count++;
  addToSum(tally.sum, value);
  return (partialsOf(tally.sum) - before) * numberBytes;
}

function keepBest(fn: "min" | "max", tally: Tally, value: Value): number {
  const before = tally.best;
  const order = before === undefined ? -1 : compareValues(value, before);
  if (before !== undefined && (fn === "min" ? order >= 0 : order <= 0)) return 0;
  tally.best = canonicalValue(value);
  return sizeOf(value) - (before === undefined ? 0 : sizeOf(before));
}

function partialsOf(sum: ExactSum): number {
  return sum.low.length + sum.high.length;
}

function withinLimits(groups: Groups): Result<void> {
  if (groups.byKey.size > limits.groups) return { ok: false, fault: tooManyGroups(`${limits.groups} groups`) };
  if (groups.bytes > limits.groupsBytes)
    return { ok: false, fault: tooManyGroups(`${limits.groupsBytes} bytes of groups`) };
  return fits;
}

const fits: Result<void> = ok(undefined);

function tooManyGroups(bound: string): Fault {
  return fault(
    "TOO_MANY_GROUPS",
    `an aggregate is limited to ${bound}; group by fewer fields or by a time bucket, or use a smaller range or a filter`,
  );
}

function mergeGroup(target: Groups, part: Group): void {
  const group = groupOf(target, part.values);
  for (const [index, { fn }] of target.aggregates.entries()) {
    const tally = group.tallies[index];
    const more = part.tallies[index];
    if (tally === undefined || more === undefined) continue;
    const before = partialsOf(tally.sum);
    tally.count += more.count;
    mergeSum(tally.sum, more.sum);
    target.bytes += (partialsOf(tally.sum) - before) * numberBytes;
    if (more.best !== undefined && (fn === "min" || fn === "max")) target.bytes += keepBest(fn, tally, more.best);
  }
}

const notGroups = fail("UNDECODABLE", "a partial aggregate result is malformed");

function readGroup(target: Groups, entry: unknown): Group | undefined {
  if (!Array.isArray(entry) || entry.length !== 2) return undefined;
  const [values, tallies] = entry as readonly unknown[];
  if (!Array.isArray(values) || values.length !== target.groupBy.length) return undefined;
  if (!Array.isArray(tallies) || tallies.length !== target.aggregates.length) return undefined;
  const readValues: (Value | undefined)[] = [];
  for (const slot of values as readonly unknown[]) {
    if (!Array.isArray(slot) || slot.length > 1) return undefined;
    const value = slot.length === 0 ? undefined : cleanValue(slot[0]);
    if (value !== undefined && !value.ok) return undefined;
    readValues.push(value?.value);
  }
  const readTallies: Tally[] = [];
  for (const given of tallies as readonly unknown[]) {
    const tally = readTally(given);
    if (tally === undefined) return undefined;
    readTallies.push(tally);
  }
  return { values: readValues, tallies: readTallies };
}

function readTally(given: unknown): Tally | undefined {
  if (!Array.isArray(given) || given.length < 3 || given.length > 4) return undefined;
  const [count, low, high, best] = given as readonly unknown[];
  if (typeof count !== "number" || !Number.isSafeInteger(count) || count < 0) return undefined;
  if (!arePartials(low) || !arePartials(high)) return undefined;
  if (best === undefined) return { count, sum: { low, high }, best };
  const value = cleanValue(best);
  return value.ok ? { count, sum: { low, high }, best: value.value } : undefined;
}

function arePartials(given: unknown): given is number[] {
  return (
    Array.isArray(given) &&
    given.length <= partialsLimit &&
    given.every((partial) => typeof partial === "number" && Math.abs(partial) <= partialBound)
  );
}

function compareGroups(a: Group, b: Group): number {
  for (const [index, left] of a.values.entries()) {
    const right = b.values[index];
    if (left === undefined || right === undefined) {
      if (left !== right) return left === undefined ? -1 : 1;
      continue;
    }
    const difference = compareValues(left, right);
    if (difference !== 0) return difference;
  }
  return 0;
}
