// Decodes a client request into a `Query` or a descriptive fault. Never throws.
// In the result, keys are positions, documents are validated bytes and all limits hold.

import { limits } from "../../base/config/limits.js";
import { afterBytes, type Bytes, compareBytes } from "../../base/kernel/bytes.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import type { Hash } from "../../base/kernel/hash.js";
import type { Position, PositionRange, TableDef } from "../table/table.js";
import {
  decodeOrderCursor,
  decodeScanCursor,
  decodeStepCursor,
  decodeWatchCursor,
  fingerprintOfAny,
} from "./cursor.js";
import { decodeOrderBy } from "./decode-order.js";
import { each, filterIn, pathIn, positionAt, type Target } from "./decode-parts.js";
import { decodeBatch, decodeSingle } from "./decode-write.js";
import { encodeFilter } from "./filter.js";
import { decodeGroupTerm, eachPath, encodeGroupTerm, termName } from "./grouping.js";
import { isInKeyOrder } from "./order.js";
import { pathText } from "./path.js";
import type { Aggregate, FieldPath, Filter, GroupTerm, Order, Query, ReadLevel, Value } from "./query.js";
import { decodeRange, noTenantKey } from "./range.js";
import { aggregateShape, type Fields, isDeadline, readFields, shapes } from "./request.js";
import { tenantOfFilter } from "./tenant-filter.js";
import { withoutPairs } from "./text-dates.js";
import { canonicalValue, compareValues, fieldNameError, isFields } from "./value.js";

export type QueryOp = keyof typeof shapes;
/** The operations on a table, named by the last token of `foreshard.query.<table>.<op>`. */
export const queryOps: readonly string[] = Object.keys(shapes);

export function isQueryOp(op: string): op is QueryOp {
  return Object.hasOwn(shapes, op);
}

/** Fails with BAD_REQUEST, BAD_KEY, BAD_DOCUMENT, BAD_FILTER, BAD_CURSOR, UNKNOWN_OPERATION or a limit's fault. */
export function decodeQuery(op: string, body: unknown, table: TableDef, hash: Hash): Result<Query> {
  if (!isQueryOp(op))
    return fail(
      "UNKNOWN_OPERATION",
      `there is no operation ${JSON.stringify(op.slice(0, 80))}; there are ${queryOps.join(", ")}`,
    );
  return decoders[op](body, { table, hash });
}

const decoders: { readonly [Op in QueryOp]: (body: unknown, target: Target) => Result<Query> } = {
  get: decodeGet,
  getMany: decodeGetMany,
  put: (body, target) => decodeSingle("put", body, target),
  insert: (body, target) => decodeSingle("insert", body, target),
  update: (body, target) => decodeSingle("update", body, target),
  change: (body, target) => decodeSingle("change", body, target),
  delete: (body, target) => decodeSingle("delete", body, target),
  batch: decodeBatch,
  scan: decodeScan,
  aggregate: decodeAggregate,
  watch: decodeWatch,
};

function decodeGet(body: unknown, target: Target): Result<Query> {
  if (isPlainGet(body)) {
    const position = positionAt(target, body.key);
    if (!position.ok) return position;
    const { deadlineMs = limits.defaultDeadlineMs } = body;
    return ok({ op: "get", position: position.value, deadlineMs, read: strongRead, fields: undefined });
  }
  const asked = readFields(shapes.get, body, "a get request");
  if (!asked.ok) return asked;
  const position = positionAt(target, asked.value.key);
  if (!position.ok) return position;
  const common = decodeReading(asked.value);
  return common.ok ? ok({ op: "get", position: position.value, ...common.value }) : common;
}

const strongRead: ReadLevel = { level: "strong" };

/** Fast path for a get with only a key and a valid deadline, where schema validation would dominate the cost. */
function isPlainGet(body: unknown): body is { readonly key?: unknown; readonly deadlineMs?: number } {
  if (!isFields(body)) return false;
  for (const name of Object.keys(body))
    if (name !== "key" && (name !== "deadlineMs" || !isDeadline(body.deadlineMs))) return false;
  return true;
}

function decodeGetMany(body: unknown, target: Target): Result<Query> {
  const asked = readFields(shapes.getMany, body, "a getMany request");
  if (!asked.ok) return asked;
  const positions = each(asked.value.keys, "keys", (key) => positionAt(target, key));
  if (!positions.ok) return positions;
  const common = decodeReading(asked.value);
  return common.ok ? ok({ op: "getMany", positions: positions.value, ...common.value }) : common;
}

function decodeScan(body: unknown, target: Target): Result<Query> {
  const asked = readFields(shapes.scan, body, "a scan request");
  if (!asked.ok) return asked;
  const { reverse, limit, cursor, explain, partial } = asked.value;
  const range = decodeRange(target.table, asked.value, target.hash);
  if (!range.ok) return range;
  const filter = filterIn(asked.value.filter);
  if (!filter.ok) return filter;
  const common = decodeReading(asked.value);
  if (!common.ok) return common;
  const orderBy = decodeOrderBy(asked.value.orderBy);
  if (!orderBy.ok) return orderBy;
  const flags = { ...(explain && { explain }), ...(partial && { partial }) };
  const scan = { op: "scan", limit, filter: filter.value, ...common.value, ...flags } as const;
  if (orderBy.value !== undefined)
    return reverse
      ? fail("BAD_REQUEST", 'reverse applies to key order; with orderBy, use "direction": "desc"')
      : decodeOrdered({ ...scan, ...range.value, reverse: orderBy.value.reverse }, orderBy.value.order, cursor, target);
  const bound = ["scan", range.value.from, range.value.to ?? null, reverse];
  const fingerprint = fingerprintFor(target, filter.value, (form) => [...bound, form]);
  const rest = resumed(range.value, cursor, reverse, fingerprint, target.hash);
  if (!rest.ok) return rest;
  const { from, to } = rest.value;
  return ok({ ...scan, from, to, reverse, fingerprint, ...(typeof cursor === "string" && { isContinued: true }) });
}

function decodeOrdered(
  scan: Omit<Extract<Query, { op: "scan" }>, "fingerprint">,
  order: Order,
  cursor: string | null | undefined,
  target: Target,
): Result<Query> {
  const { from, to, reverse, filter } = scan;
  const bound = ["ordered", from, to ?? null, reverse];
  const fields = order.fields.flatMap(({ path, caseInsensitive, isInverted }) => [
    path,
    caseInsensitive,
    ...(isInverted ? ["inverted"] : []),
  ]);
  const fingerprint = fingerprintFor(target, filter, (form) => [...bound, form, ...fields]);
  if (cursor === undefined || cursor === null) return ok({ ...scan, fingerprint, order });
  const step = decodeStepCursor(fingerprint, cursor, target.hash);
  const last = step.ok ? ok(step.value.last) : decodeOrderCursor(fingerprint, cursor, target.hash);
  if (!last.ok) return last;
  // Without `partial`, as in a transaction, the page must not contain rows that an earlier request has read.
  const page = { ...scan, fingerprint, ...(step.ok && scan.partial && { resumed: step.value }) };
  if (last.value === undefined) return ok({ ...page, order });
  const { position } = last.value;
  // Rows without a value come last and in key order, so among them the cursor also narrows the range.
  const rest = isInKeyOrder(last.value) ? restFrom(scan, reverse ? position : afterBytes(position), reverse) : {};
  return ok({ ...page, ...rest, order: { ...order, after: last.value } });
}

/** The remaining range after the cursor, clipped to the requested range. */
function resumed(
  { from, to }: PositionRange,
  cursor: string | null | undefined,
  reverse: boolean,
  fingerprint: Bytes,
  hash: Hash,
): Result<PositionRange> {
  if (cursor === undefined || cursor === null) return ok({ from, to });
  const next = decodeScanCursor(fingerprint, cursor, hash);
  return next.ok ? ok(restFrom({ from, to }, next.value, reverse)) : next;
}

function restFrom({ from, to }: PositionRange, next: Position, reverse: boolean): PositionRange {
  const inside = later(from, to === undefined ? next : earlier(to, next));
  return reverse ? { from, to: inside } : { from: inside, to };
}

function later(a: Position, b: Position): Position {
  return compareBytes(a, b) > 0 ? a : b;
}

function earlier(a: Position, b: Position): Position {
  return compareBytes(a, b) < 0 ? a : b;
}

function decodeAggregate(body: unknown, target: Target): Result<Query> {
  const asked = readFields(shapes.aggregate, body, "an aggregate request");
  if (!asked.ok) return asked;
  const range = decodeRange(target.table, asked.value, target.hash);
  if (!range.ok) return range;
  const filter = filterIn(asked.value.filter);
  if (!filter.ok) return filter;
  const groupBy = decodeGroupBy(asked.value.groupBy, target.table);
  if (!groupBy.ok) return groupBy;
  const aggregates = decodeAggregates(asked.value.aggregates);
  if (!aggregates.ok) return aggregates;
  const read = readLevelOf(asked.value);
  if (!read.ok) return read;
  const { from, to } = range.value;
  const { cursor, partial } = asked.value;
  const bound = ["aggregate", from, to ?? null, groupBy.value.map(encodeGroupTerm), aggregates.value];
  const fingerprint = fingerprintFor(target, filter.value, (form) => [...bound, form]);
  const step = typeof cursor === "string" ? decodeStepCursor(fingerprint, cursor, target.hash) : undefined;
  if (step?.ok === false) return step;
  return ok({
    op: "aggregate",
    deadlineMs: asked.value.deadlineMs,
    from,
    to,
    filter: filter.value,
    groupBy: groupBy.value,
    aggregates: aggregates.value,
    read: read.value,
    fingerprint,
    ...(partial && { partial }),
    ...(step && { resumed: step.value }),
  });
}

function decodeGroupBy(given: readonly unknown[], { tenantKey, key }: TableDef): Result<readonly GroupTerm[]> {
  const terms = each(given, "groupBy", (one) =>
    decodeGroupTerm(one, { tenantKey, hasSortKey: key.sort !== undefined }),
  );
  if (!terms.ok) return terms;
  if (terms.value.filter((term) => eachPath([term]) !== undefined).length > 1)
    return fail(
      "BAD_REQUEST",
      'only one group may have "each"; paths into the same list then refer to the same element',
    );
  const names = terms.value.map(termName);
  // Repeating a plain path is harmless.
  const twice = names.find((name, at) => given[names.indexOf(name)] !== given[at]);
  if (twice === undefined) return terms;
  return fail("BAD_REQUEST", `two groups have the name ${JSON.stringify(twice)}; rename one with "as"`);
}

/** Decodes the aggregates of a client request, or of a router's request to a node. */
export function decodeAggregates(given: readonly unknown[]): Result<readonly Aggregate[]> {
  const aggregates = each(given, "aggregates", oneAggregate);
  if (!aggregates.ok) return aggregates;
  const names = aggregates.value.map(({ as }) => as);
  const twice = names.find((name, index) => names.indexOf(name) !== index);
  if (twice === undefined) return aggregates;
  return fail("BAD_REQUEST", `two aggregates have the name ${JSON.stringify(twice)}; rename one with "as"`);
}

function oneAggregate(given: unknown): Result<Aggregate> {
  const asked = readFields(aggregateShape, given, "an aggregate");
  if (!asked.ok) return asked;
  const { fn, field, as } = asked.value;
  if (field === undefined && fn !== "count") return fail("BAD_REQUEST", `${fn} needs a field; only count can omit it`);
  const path = field === undefined ? ok(undefined) : pathIn(field);
  if (!path.ok) return path;
  const name = as ?? (path.value === undefined ? fn : `${fn}_${pathText(path.value)}`);
  const problem = name === "group" || name === "" ? "is not allowed as the name of an aggregate" : fieldNameError(name);
  if (problem !== undefined) return fail("BAD_REQUEST", `"as" ${JSON.stringify(name.slice(0, 80))} ${problem}`);
  return ok(path.value === undefined ? { fn, as: name } : { fn, field: path.value, as: name });
}

function decodeWatch(body: unknown, target: Target): Result<Query> {
  const asked = readFields(shapes.watch, body, "a watch request");
  if (!asked.ok) return asked;
  const { cursor, waitMs, limit, unmatched, deadlineMs } = asked.value;
  const filter = filterIn(asked.value.filter);
  if (!filter.ok) return filter;
  if (target.table.tenantKey === undefined && tenantOfFilter(filter.value) !== undefined) return noTenantKey;
  const fingerprint = fingerprintFor(target, filter.value, (form) => ["watch", form]);
  const after =
    cursor === undefined || cursor === null
      ? ok({ viewSeq: 0, marks: [] })
      : decodeWatchCursor(fingerprint, cursor, target.hash);
  if (!after.ok) return after;
  return ok({
    op: "watch",
    deadlineMs: deadlineMs ?? limits.defaultDeadlineMs,
    after: after.value,
    ...(unmatched === true ? { unmatched } : {}),
    waitMs: Math.min(waitMs, deadlineMs ?? waitMs),
    limit,
    filter: filter.value,
    fingerprint,
  });
}

function fingerprintFor(target: Target, filter: Filter | undefined, queryWith: (form: unknown) => unknown): Bytes {
  return fingerprintOfAny(target.table, filterForms(filter).map(queryWith), target.hash);
}

interface Reading {
  readonly deadlineMs: number;
  readonly read: ReadLevel;
  readonly fields: readonly FieldPath[] | undefined;
}

function decodeReading(asked: Fields<typeof shapes.get | typeof shapes.getMany | typeof shapes.scan>): Result<Reading> {
  const read = readLevelOf(asked);
  if (!read.ok) return read;
  const fields = asked.fields === undefined ? ok(undefined) : each(asked.fields, "fields", pathIn);
  return fields.ok ? ok({ deadlineMs: asked.deadlineMs, read: read.value, fields: fields.value }) : fields;
}

function readLevelOf(asked: {
  readonly level: ReadLevel["level"];
  readonly maxStaleMs?: number | undefined;
}): Result<ReadLevel> {
  const { level, maxStaleMs } = asked;
  if (level === "bounded") {
    if (maxStaleMs !== undefined) return ok({ level, maxStaleMs });
    return fail("BAD_REQUEST", 'level "bounded" needs maxStaleMs, the maximum staleness in milliseconds');
  }
  if (maxStaleMs === undefined) return ok({ level });
  return fail("BAD_REQUEST", `maxStaleMs requires level "bounded", not "${level}"`);
}

// The forms of a filter to which a cursor can be bound.

/** New cursors use the first form. Those of release 0.3 are bound to the filter with its members as written. */
function filterForms(filter: Filter | undefined): readonly unknown[] {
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
