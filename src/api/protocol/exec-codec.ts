// Encodes `ExecRequest` and `ExecReply` as nested arrays with numeric codes, which are compact and fast to validate.
//   request  [timeLeftMs, [[fragment, epoch, [op, …], group?, credential?, tenantKey?], …], groups?, options?]
//   reply    [[viewSeq, …], [[result, …], …], timesMs?]
// - Decoding never throws and validates shapes, numbers and lengths. The shard validates positions and documents.
// - Codes are never reused.
// - Unknown elements are rejected in requests, because a condition must not be skipped, and ignored in replies.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import type { Bytes } from "../../base/kernel/bytes.js";
import { type Detail, type Fault, fail, fault, isFaultCode, ok, type Result } from "../../base/kernel/fault.js";
import { maxReturnedDocumentBytes } from "../../data/fragment/message-sizes.js";
import { readTimeGroup } from "../../data/legacy/processes.js";
import { decodeChange, encodeChange } from "../../data/query/change.js";
import { maxRememberedMerges } from "../../data/query/cursor.js";
import { decodeAggregates } from "../../data/query/decode.js";
import type { Change, ExecReply, ExecRequest, FragmentOps, Op, OpResult, ScanRow } from "../../data/query/exec.js";
import { decodeExecOptions, encodeExecOptions } from "../../data/query/exec-options.js";
import { decodeFilter, encodeFilter } from "../../data/query/filter.js";
import { encodeGroupTerm, readGroupTerm } from "../../data/query/grouping.js";
import { sortKeyBytes } from "../../data/query/order.js";
import { parsePath, pathText } from "../../data/query/path.js";
import {
  decodePhase,
  decodePhaseReply,
  decodeReceipts,
  encodePhase,
  encodePhaseReply,
  encodeReceipts,
  isRangePhase,
} from "../../data/query/phase.js";
import type { Aggregate, Expiry, FieldPath, Filter, ReadLevel, WriteAct, WriteStep } from "../../data/query/query.js";
import { isRequestId } from "../../data/query/request.js";
import { decodeRangeFilter } from "../../data/query/tenant-filter.js";
import { positionBytesLimit } from "../../data/table/key.js";
import type { Position } from "../../data/table/table.js";
import { isTenantKey } from "../../data/table/tenant.js";
import { isGroup } from "../../prediction/load/group.js";
import { decodeScanExtras, decodeScanOptions, encodeScanExtras, encodeScanOptions } from "./scan-options.js";

export const opCode = { get: 0, write: 1, scan: 2, aggregate: 3, changes: 4, fault: 5 } as const;
const acts: readonly WriteAct[] = ["put", "insert", "update", "delete", "change", "check"];
const levelCode = { strong: 0, any: 1 } as const;

type Wire = readonly unknown[];
type Encoders<U extends { readonly op: string }> = {
  readonly [K in U["op"]]: (item: Extract<U, { op: K }>) => Wire;
};

export function encodeExec(request: ExecRequest, withOptions = true): unknown {
  const { timeLeftMs, parts, groups } = request;
  const wire = parts.map(encodePart);
  const options = withOptions ? encodeExecOptions(request) : undefined;
  if (options !== undefined) return [timeLeftMs, wire, groups ?? [], options];
  return groups === undefined ? [timeLeftMs, wire] : [timeLeftMs, wire, groups];
}

/** UNDECODABLE when `body` is not an exec request; TOO_LARGE when it holds more operations than a node takes. */
export function decodeExec(body: unknown): Result<ExecRequest> {
  if (!Array.isArray(body) || body.length > 4 || !isAmount(body[0]) || !Array.isArray(body[1])) return notARequest;
  const names = body.length > 2 ? readGroupNames(body[2]) : [];
  const options = body.length > 3 ? decodeExecOptions(body[3]) : null;
  if (names === undefined || options === undefined) return notARequest;
  const seenMs = options === null ? readTimeGroup(names) : undefined;
  const groups = seenMs === undefined ? names : names.slice(0, -1);
  const parts: FragmentOps[] = [];
  let ops = 0;
  for (const given of body[1] as Wire) {
    const part = readPart(given);
    if (part === undefined) return notARequest;
    ops += part.ops.length;
    if (ops > limits.nodeOps) return fail("TOO_LARGE", `a message is limited to ${limits.nodeOps} operations`);
    if (part.group !== undefined && part.group >= groups.length) return notARequest;
    parts.push(part);
  }
  const request = groups.length === 0 ? { timeLeftMs: body[0], parts } : { timeLeftMs: body[0], parts, groups };
  return ok(Object.assign(request, seenMs === undefined ? options : { seenMs }));
}

export function encodeExecReply({ viewSeq, results, timesMs }: ExecReply): unknown {
  const wire = results.map((part) => part.map(encodeResult));
  return timesMs === undefined ? [viewSeq, wire] : [viewSeq, wire, timesMs];
}

/** UNDECODABLE when `body` is not an exec reply. */
export function decodeExecReply(body: unknown): Result<ExecReply> {
  if (!Array.isArray(body)) return notAReply;
  const [viewSeq, given, timesMs]: Wire = body;
  if (!areCounts(viewSeq) || !Array.isArray(given)) return notAReply;
  const results: (readonly OpResult[])[] = [];
  for (const part of given as Wire) {
    const read = readAll(part, readResult);
    if (read === undefined) return notAReply;
    results.push(read);
  }
  return ok(areAmounts(timesMs) ? { viewSeq, results, timesMs } : { viewSeq, results });
}

const notARequest = fail("UNDECODABLE", "the body is not an exec request, or contains more than this version supports");
const notAReply = fail("UNDECODABLE", "the body is not an exec reply");

const opEncoders: Encoders<Op> = {
  get: ({ position, read }) => [opCode.get, position, encodeLevel(read)],
  write: ({ requestId, steps, returnDoc, phase }) => {
    const wire = [opCode.write, requestId, steps.map(encodeStep)];
    if (phase === undefined) return returnDoc === undefined ? wire : [...wire, returnDoc];
    // Receipts are encoded outside the phase, so that version 0.2 rejects them instead of ignoring them.
    const receipts = "receipts" in phase ? [encodeReceipts(phase.receipts)] : [];
    return [...wire, returnDoc ?? null, encodePhase(phase), ...receipts];
  },
  scan: (op) => [
    opCode.scan,
    op.from,
    op.to ?? null,
    op.reverse,
    op.limit,
    op.maxBytes,
    filterOut(op.filter),
    op.fields?.map(pathText) ?? null,
    encodeLevel(op.read),
    ...encodeScanOptions(op),
  ],
  aggregate: (op) => [
    opCode.aggregate,
    op.from,
    op.to ?? null,
    filterOut(op.filter),
    op.groupBy.map(encodeGroupTerm),
    op.aggregates.map(encodeAggregate),
    encodeLevel(op.read),
    ...(op.isResumable ? [true] : []),
  ],
  changes: (op) => [
    opCode.changes,
    op.afterLsn,
    op.afterSeq,
    op.waitMs,
    op.limit,
    filterOut(op.filter),
    ...encodeFeedOptions(op),
  ],
};

function encodeFeedOptions({ ended, merged, journal, pageBytes, hashes }: Extract<Op, { op: "changes" }>): Wire {
  if (journal !== undefined || hashes !== undefined)
    return [ended ?? [], merged ?? null, journal ?? null, pageBytes ?? null, ...(hashes ? [hashes] : [])];
  if (merged !== undefined) return [ended ?? [], merged];
  return ended === undefined ? [] : [ended];
}

function encodePart({ fragment, epoch, ops, group, credential, tenantKey }: FragmentOps): Wire {
  if (credential !== undefined || tenantKey !== undefined)
    return [fragment, epoch, ops.map(encodeOp), group ?? null, credential ?? null, tenantKey ?? null];
  return group === undefined ? [fragment, epoch, ops.map(encodeOp)] : [fragment, epoch, ops.map(encodeOp), group];
}

function encodeOp(op: Op): Wire {
  const encode = opEncoders[op.op] as (op: Op) => Wire;
  return encode(op);
}

export function encodeStep(step: WriteStep): Wire {
  const { act, position, document, ifVersion } = step;
  const wire = [acts.indexOf(act), position, document];
  const terms = encodeStepOptions(step);
  if (terms !== undefined) return [...wire, ifVersion ?? null, terms];
  return ifVersion === undefined ? wire : [...wire, ifVersion];
}

function encodeAggregate({ fn, field, as }: Aggregate): unknown {
  return field === undefined ? { fn, as } : { fn, field: pathText(field), as };
}

function encodeLevel(read: ReadLevel): unknown {
  return read.level === "bounded" ? [read.maxStaleMs] : levelCode[read.level];
}

function filterOut(filter: Filter | undefined): unknown {
  return filter === undefined ? null : encodeFilter(filter);
}

const resultEncoders: Encoders<OpResult> = {
  get: ({ row }) => (row === undefined ? [opCode.get] : [opCode.get, row.version, row.document]),
  write: ({ versions, documents, vote, isUnverified }) => {
    if (isUnverified) return [opCode.write, versions, documents ?? null, null, true];
    if (vote !== undefined) return [opCode.write, versions, documents ?? null, encodePhaseReply(vote)];
    return documents === undefined ? [opCode.write, versions] : [opCode.write, versions, documents];
  },
  scan: (result) => [opCode.scan, result.rows.map(encodeScanRow), result.next ?? null, ...encodeScanExtras(result)],
  aggregate: ({ groups, rowsSeen, next }) => [opCode.aggregate, groups, rowsSeen, ...(next ? [next] : [])],
  changes: ({ changes, lastLsn, lastSeq, more, child, page, lastHash }) => [
    opCode.changes,
    changes.map(({ lsn, position, version, document }) => [lsn, position, version, document ?? null]),
    lastLsn,
    lastSeq,
    ...((more ?? child ?? page ?? lastHash) === undefined ? [] : [more === true, child ?? null]),
    ...((page ?? lastHash) === undefined ? [] : [page ?? null]),
    ...(lastHash === undefined ? [] : [lastHash]),
  ],
  fault: ({ fault: { code, message, detail } }) => [opCode.fault, code, message, detail ?? null],
};

function encodeScanRow({ position, version, document, sortKey }: ScanRow): Wire {
  return sortKey === undefined ? [position, version, document] : [position, version, document, sortKey];
}

function encodeResult(result: OpResult): Wire {
  const encode = resultEncoders[result.op] as (result: OpResult) => Wire;
  return encode(result);
}

// The readers below return undefined for malformed input.

function readPart(given: unknown): FragmentOps | undefined {
  if (!isWire(given, 3) && !isWire(given, 4) && !isWire(given, 6)) return undefined;
  const [fragment, epoch, , group] = given;
  const ops = readAll(given[2], readOp);
  if (!isCount(fragment) || !isCount(epoch) || ops === undefined) return undefined;
  if (given.length === 6) return withTenancy({ fragment, epoch, ops }, given);
  if (group === undefined) return { fragment, epoch, ops };
  return isCount(group) ? { fragment, epoch, ops, group } : undefined;
}

function withTenancy(part: FragmentOps, [, , , group, credential, tenantKey]: Wire): FragmentOps | undefined {
  if ((group !== null && !isCount(group)) || (credential !== null && typeof credential !== "string")) return undefined;
  if (tenantKey !== null && !isTenantKey(tenantKey)) return undefined;
  return {
    ...part,
    ...(group === null ? {} : { group }),
    credential: credential ?? undefined,
    tenantKey: tenantKey ?? undefined,
  };
}

function readGroupNames(given: unknown): readonly string[] | undefined {
  return Array.isArray(given) && given.length <= limits.nodeOps && given.every(isGroup) ? given : undefined;
}

/** Maximum number of elements of an operation, by operation code. */
const longestOps: readonly number[] = [3, 6, 10, 8, 11];
const longestStep = 5;

function readOp(given: unknown): Op | undefined {
  if (!Array.isArray(given)) return undefined;
  const wire: Wire = given;
  if (!isWithin(wire[0], 0, opCode.changes) || wire.length > (longestOps[wire[0]] ?? 0)) return undefined;
  switch (wire[0]) {
    case opCode.get:
      return readGet(wire);
    case opCode.write:
      return readWrite(wire);
    case opCode.scan:
      return readScan(wire);
    case opCode.aggregate:
      return readAggregate(wire);
    case opCode.changes:
      return readChanges(wire);
    default:
      return undefined;
  }
}

function readGet([, position, level]: Wire): Op | undefined {
  const read = readLevel(level);
  return isPosition(position) && read !== undefined ? { op: "get", position, read } : undefined;
}

function readWrite([, requestId, given, returnDoc, asked, givenReceipts]: Wire): Op | undefined {
  if (!isRequestId(requestId) || !Array.isArray(given) || given.length > limits.batchOps) return undefined;
  const steps = readAll(given, readStep);
  if (steps === undefined) return undefined;
  if (asked !== undefined) {
    const receipts = decodeReceipts(givenReceipts);
    if (givenReceipts !== undefined && (receipts === undefined || receipts.rows.length > steps.length))
      return undefined;
    const phase = returnDoc === null ? decodePhase(asked, receipts) : undefined;
    if (phase === undefined || (steps.length === 0) !== isRangePhase(phase)) return undefined;
    return { op: "write", requestId, steps, phase };
  }
  if (steps.length === 0) return undefined;
  if (returnDoc === undefined) return { op: "write", requestId, steps };
  return returnDoc === true ? { op: "write", requestId, steps, returnDoc } : undefined;
}

function readStep(given: unknown): WriteStep | undefined {
  if (!Array.isArray(given) || given.length > longestStep) return undefined;
  const [code, position, document, ifVersion, terms] = given as Wire;
  const act = isCount(code) ? acts[code] : undefined;
  if (act === undefined || !isPosition(position) || !isBytes(document, limits.documentBytes)) return undefined;
  const version = ifVersion ?? undefined;
  if (version !== undefined && !isCount(version)) return undefined;
  const step = version === undefined ? { act, position, document } : { act, position, document, ifVersion: version };
  if (terms === undefined) return ifVersion === null || act === "change" ? undefined : step;
  const read = decodeStepOptions(terms);
  return read === undefined || (act === "change") !== (read.change !== undefined) ? undefined : { ...step, ...read };
}

function readScan([, from, to, reverse, limit, maxBytes, filter, fields, level, more]: Wire): Op | undefined {
  const range = readRange(from, to);
  const rest = readFiltered(filter, level);
  const paths = fields === null ? { paths: undefined } : readPaths(fields, limits.projectionFields);
  if (range === undefined || rest === undefined || paths === undefined) return undefined;
  if (typeof reverse !== "boolean" || !isWithin(limit, 1, limits.scanLimit)) return undefined;
  if (!isWithin(maxBytes, 1, limits.replyBytes)) return undefined;
  const options = decodeScanOptions(more);
  return options && { op: "scan", ...range, reverse, limit, maxBytes, fields: paths.paths, ...rest, ...options };
}

function readAggregate([, from, to, filter, groupBy, aggregates, level, isResumable]: Wire): Op | undefined {
  const range = readRange(from, to);
  const rest = readFiltered(filter, level);
  const groups =
    Array.isArray(groupBy) && groupBy.length <= limits.groupByFields ? readAll(groupBy, readGroupTerm) : undefined;
  if (range === undefined || rest === undefined || groups === undefined) return undefined;
  if (!Array.isArray(aggregates) || aggregates.length > limits.aggregates) return undefined;
  const read = decodeAggregates(aggregates);
  if (!read.ok || (isResumable !== undefined && isResumable !== true)) return undefined;
  const op = { op: "aggregate", ...range, groupBy: groups, aggregates: read.value, ...rest } as const;
  return isResumable ? { ...op, isResumable } : op;
}

function readChanges(wire: Wire): Op | undefined {
  const [, afterLsn, afterSeq, waitMs, limit, given, ended, merged, journal, pageBytes, hashes] = wire;
  const filter = readFilter(given);
  if (filter === undefined || !isWithin(afterLsn, -1, Number.MAX_SAFE_INTEGER) || !isCount(afterSeq)) return undefined;
  if (!isAmount(waitMs) || waitMs > limits.watchWaitMs || !isWithin(limit, 1, limits.watchChanges)) return undefined;
  const op = { op: "changes", afterLsn, afterSeq, waitMs, limit, filter: filter.filter } as const;
  if (ended === undefined) return op;
  if (!Array.isArray(ended) || ended.length > maxRememberedMerges || !ended.every(isCount)) return undefined;
  if (merged === undefined) return { ...op, ended };
  if (journal === undefined) return isCount(merged) ? { ...op, ended, merged } : undefined;
  if (hashes !== undefined && !areHashes(hashes, ended.length + 1)) return undefined;
  if (merged !== null && !isCount(merged)) return undefined;
  const feed = { ...op, ended, ...(hashes && { hashes }), ...(merged !== null && { merged }) };
  if (journal === null) return hashes && feed;
  if ((journal !== "rows" && journal !== "locks") || (pageBytes != null && !isCount(pageBytes))) return undefined;
  return { ...feed, journal, ...(pageBytes != null && { pageBytes }) };
}

function areHashes(given: unknown, count: number): given is (number | null)[] {
  return Array.isArray(given) && given.length === count && given.every((hash) => hash === null || isCount(hash));
}

function readRange(from: unknown, to: unknown): { from: Position; to: Position | undefined } | undefined {
  if (!isPosition(from)) return undefined;
  if (to === null) return { from, to: undefined };
  return isPosition(to) ? { from, to } : undefined;
}

function readFiltered(given: unknown, level: unknown): { filter: Filter | undefined; read: ReadLevel } | undefined {
  const filter = readFilter(given);
  const read = readLevel(level);
  return filter === undefined || read === undefined ? undefined : { ...filter, read };
}

function readFilter(given: unknown): { filter: Filter | undefined } | undefined {
  if (given === null) return { filter: undefined };
  const filter = decodeRangeFilter(given);
  return filter.ok ? { filter: filter.value } : undefined;
}

function readPaths(given: unknown, max: number): { paths: readonly FieldPath[] } | undefined {
  if (!Array.isArray(given) || given.length > max) return undefined;
  const paths = readAll(given, readPath);
  return paths === undefined ? undefined : { paths };
}

function readPath(given: unknown): FieldPath | undefined {
  const parsed = typeof given === "string" ? parsePath(given) : undefined;
  return parsed !== undefined && "path" in parsed ? parsed.path : undefined;
}

function readLevel(given: unknown): ReadLevel | undefined {
  if (given === levelCode.strong) return { level: "strong" };
  if (given === levelCode.any) return { level: "any" };
  return isWire(given, 1) && isAmount(given[0]) ? { level: "bounded", maxStaleMs: given[0] } : undefined;
}

function readResult(given: unknown): OpResult | undefined {
  if (!Array.isArray(given)) return undefined;
  const wire: Wire = given;
  switch (wire[0]) {
    case opCode.get:
      return readRow(wire);
    case opCode.write:
      return readWritten(wire);
    case opCode.scan:
      return readRows(wire);
    case opCode.aggregate:
      return readGroups(wire);
    case opCode.changes:
      return readChanged(wire);
    case opCode.fault:
      return { op: "fault", fault: readFault(wire) };
    default:
      return undefined;
  }
}

/** Unknown elements after the versions come from a newer node and are ignored. */
function readWritten([, versions, documents, given, isUnverified]: Wire): OpResult | undefined {
  if (!areCounts(versions)) return undefined;
  const vote = given === undefined ? undefined : decodePhaseReply(given, readFault);
  const hasDocuments = Array.isArray(documents) && documents.every((one) => one === null || isReturned(one));
  if (vote !== undefined) return { op: "write", versions, vote, ...(hasDocuments && { documents }) };
  const isKnown = hasDocuments && documents.length === versions.length;
  if (isUnverified === true) return { op: "write", versions, isUnverified, ...(isKnown && { documents }) };
  return isKnown ? { op: "write", versions, documents } : { op: "write", versions };
}

function readRow(wire: Wire): OpResult | undefined {
  if (wire.length === 1) return { op: "get", row: undefined };
  const [, version, document] = wire;
  if (!isCount(version) || !isReturned(document)) return undefined;
  return { op: "get", row: { version, document } };
}

function readRows([, given, next, more]: Wire): OpResult | undefined {
  const rows = readAll(given, readScanRow);
  const extras = decodeScanExtras(more);
  if (rows === undefined || extras === undefined) return undefined;
  if (next === null) return { op: "scan", rows, next: undefined, ...extras };
  return isPosition(next) ? { op: "scan", rows, next, ...extras } : undefined;
}

function readScanRow(given: unknown): ScanRow | undefined {
  if (!isWire(given, 3) && !isWire(given, 4)) return undefined;
  const [position, version, document, sortKey] = given;
  if (!isPosition(position) || !isCount(version) || !isReturned(document)) return undefined;
  if (sortKey === undefined) return { position, version, document };
  return isBytes(sortKey, sortKeyBytes) ? { position, version, document, sortKey } : undefined;
}

function readGroups([, groups, rowsSeen, next]: Wire): OpResult | undefined {
  if (!isBytes(groups, limits.replyBytes) || !isCount(rowsSeen)) return undefined;
  if (!(next instanceof Uint8Array)) return { op: "aggregate", groups, rowsSeen };
  return isPosition(next) ? { op: "aggregate", groups, rowsSeen, next } : undefined;
}

function readChanged([, given, lastLsn, lastSeq, more, child, page, lastHash]: Wire): OpResult | undefined {
  const changes = readAll(given, readChange);
  if (changes === undefined || !isCount(lastLsn) || !isCount(lastSeq)) return undefined;
  return {
    op: "changes",
    changes,
    lastLsn,
    lastSeq,
    ...(more === true ? { more } : {}),
    ...(isCount(child) ? { child } : {}),
    ...(page instanceof Uint8Array ? { page } : {}),
    ...(isCount(lastHash) && { lastHash }),
  };
}

function readChange(given: unknown): Change | undefined {
  if (!isWire(given, 4)) return undefined;
  const [lsn, position, version, document] = given;
  if (!isCount(lsn) || !isPosition(position) || !isCount(version)) return undefined;
  if (document === null) return { lsn, position, version, document: undefined };
  return isReturned(document) ? { lsn, position, version, document } : undefined;
}

/** An unknown code becomes INTERNAL, so that the caller retries. */
function readFault([, code, message, detail]: Wire): Fault {
  return fault(
    isFaultCode(code) ? code : "INTERNAL",
    typeof message === "string" ? message : "the node gave no reason",
    readDetail(detail),
  );
}

function readDetail(given: unknown): Record<string, Detail> | undefined {
  if (typeof given !== "object" || given === null || Array.isArray(given)) return undefined;
  return Object.fromEntries(Object.entries(given).filter((entry): entry is [string, Detail] => isDetail(entry[1], 0)));
}

/** A detail may be a row key. */
const detailDepth = limits.keyDepth + 2;

function isDetail(given: unknown, depth: number): given is Detail {
  if (given === null || typeof given === "string" || typeof given === "number" || typeof given === "boolean")
    return true;
  if (given instanceof Date || given instanceof Uint8Array) return true;
  return depth < detailDepth && Array.isArray(given) && given.every((inner) => isDetail(inner, depth + 1));
}

function readAll<T>(given: unknown, read: (element: unknown) => T | undefined): readonly T[] | undefined {
  if (!Array.isArray(given)) return undefined;
  const all: T[] = [];
  for (const element of given as Wire) {
    const one = read(element);
    if (one === undefined) return undefined;
    all.push(one);
  }
  return all;
}

function isWire(given: unknown, length: number): given is Wire {
  return Array.isArray(given) && given.length === length;
}

function isPosition(given: unknown): given is Position {
  return isBytes(given, positionBytesLimit);
}

function isReturned(document: unknown): document is Bytes {
  return isBytes(document, maxReturnedDocumentBytes());
}

function isBytes(given: unknown, max: number): given is Bytes {
  return given instanceof Uint8Array && given.length <= max;
}

function isCount(given: unknown): given is number {
  return isWithin(given, 0, Number.MAX_SAFE_INTEGER);
}

function areAmounts(given: unknown): given is readonly number[] {
  return Array.isArray(given) && given.every(isAmount);
}

function areCounts(given: unknown): given is readonly number[] {
  return Array.isArray(given) && given.every(isCount);
}

function isWithin(given: unknown, min: number, max: number): given is number {
  return typeof given === "number" && Number.isSafeInteger(given) && given >= min && given <= max;
}

/** A non-negative, possibly fractional number of milliseconds. */
function isAmount(given: unknown): given is number {
  return typeof given === "number" && given >= 0 && given <= Number.MAX_SAFE_INTEGER;
}

// Encodes the optional parts of a write step: conditions, field operators and expiry.
// They follow the usual elements, so that an older node rejects the step instead of ignoring them.

type Terms = Pick<WriteStep, "condition" | "change" | "expiry" | "upsert">;

const shape = z.strictObject({
  if: z.unknown().optional(),
  change: z.unknown().optional(),
  afterMs: z.number().min(0).optional(),
  /** Null means that the row never expires. */
  atMs: z.number().nullable().optional(),
  upsert: z.literal(true).optional(),
});

/** Returns undefined if the step has no optional parts. */
function encodeStepOptions({ condition, change, expiry, upsert }: Terms): object | undefined {
  if (condition === undefined && change === undefined && expiry === undefined && upsert === undefined) return undefined;
  return {
    ...(condition === undefined ? {} : { if: encodeFilter(condition) }),
    ...(change === undefined ? {} : { change: encodeChange(change) }),
    ...(expiry === undefined ? {} : encodeExpiry(expiry)),
    ...(upsert === undefined ? {} : { upsert }),
  };
}

function encodeExpiry(expiry: Expiry): object {
  if ("afterMs" in expiry) return { afterMs: expiry.afterMs };
  return { atMs: expiry.atMs === Number.POSITIVE_INFINITY ? null : expiry.atMs };
}

/** Returns undefined if `given` is malformed or has unknown fields. */
function decodeStepOptions(given: unknown): Terms | undefined {
  const read = shape.safeParse(given);
  if (!read.success) return undefined;
  const { if: rawFilter, change: changes, afterMs, atMs, upsert } = read.data;
  const condition = rawFilter === undefined ? undefined : decodeFilter(rawFilter);
  const change = changes === undefined ? undefined : decodeChange(changes);
  if (condition?.ok === false || change?.ok === false) return undefined;
  return {
    ...(condition === undefined ? {} : { condition: condition.value }),
    ...(change === undefined ? {} : { change: change.value }),
    ...(afterMs === undefined ? {} : { expiry: { afterMs } }),
    ...(atMs === undefined ? {} : { expiry: { atMs: atMs ?? Number.POSITIVE_INFINITY } }),
    ...(upsert === undefined ? {} : { upsert }),
  };
}
