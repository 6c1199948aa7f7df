// Phantom detection for read-only transactions: was a row written at these keys, or in this range, since given log
// positions? Deletions do not count, because a row must have been written before it can be deleted.
//
// Without `since` the answer is {marks}, the current log positions: of all fragments in the range, or of none.
// With `since` it is {changed, key?}: false only if every log that has held the range since was read to its end.
// - The logs are followed across splits, merges and primaries. A trimmed or replaced log counts as a change.
// - A mark without a hash, from an earlier release, cannot show a replaced log, so it holds only on the same primary.
// - For a scan that was read only in part, `cursor` and `until` exclude the rows before and after that part.

import * as z from "zod";
import { limits } from "../../../src/base/config/limits.js";
import { afterBytes, emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import { fault, ok, type Result } from "../../../src/base/kernel/fault.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import type { FragmentId } from "../../../src/base/names/subjects.js";
import { type LaterLog, laterLogs } from "../../../src/control/ledger/later-logs.js";
import type { FragmentView } from "../../../src/control/ledger/view.js";
import { fromNow, markAt } from "../../../src/control/ledger/watch-marks.js";
import { contains } from "../../../src/data/fragment/range.js";
import { each, filterIn, positionAt, type Target } from "../../../src/data/query/decode-parts.js";
import type { Change, Op, OpResult } from "../../../src/data/query/exec.js";
import type { Filter, WatchMark } from "../../../src/data/query/query.js";
import { decodeRange } from "../../../src/data/query/range.js";
import { orderedRangeShape } from "../../../src/data/query/range-check.js";
import { type Fields, readFields, shapes } from "../../../src/data/query/request.js";
import type { PositionRange } from "../../../src/data/table/table.js";
import type { Call, Outcome } from "../call.js";
import { tableGone } from "../errors.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import { rejectForFragment, type Services, send } from "../services.js";
import { namedRow } from "../transactions/row-faults.js";
import { ownScan } from "../transactions/scan-page.js";
import { type CursorWindow, decodeCursorWindow } from "./cursor-window.js";

export const phantomsOp = "phantoms";

const markShape = z.object({
  fragment: z.int(),
  epoch: z.int(),
  lsn: z.int().min(0),
  seq: z.int().min(0),
  hash: z.int().min(0).max(0xffff_ffff).optional(),
});
export const phantomsShape = orderedRangeShape.extend({
  ...shapes.scan.pick({ cursor: true, deadlineMs: true }).shape,
  until: shapes.scan.shape.cursor,
  keys: z.array(z.unknown()).optional(),
  since: z.array(markShape).optional(),
});

type Mark = z.output<typeof markShape>;
type LogPage = Extract<OpResult, { op: "changes" }>;

interface Probe {
  readonly services: Services;
  readonly pending: PendingRequest;
  readonly table: Located;
  readonly filter: Filter | undefined;
  readonly isInWindow: CursorWindow;
  readonly ranges: readonly PositionRange[];
}

/** One attempt, with the fragments of one view. */
interface Plan extends Probe {
  /** The earlier attempts, each of which was followed by a refresh of the view. */
  readonly refreshes: number;
  readonly live: readonly FragmentView[];
  /** Includes the merged fragments. */
  readonly known: ReadonlySet<FragmentId>;
  /** The live fragments that the ranges touch. */
  readonly touched: ReadonlySet<FragmentId>;
}

type LogRead = Pick<LaterLog, "mark" | "successor" | "absorbed"> & {
  /** The read fails unless the primary of this epoch answers the first attempt. */
  readonly epoch?: number | undefined;
};

const maxRefreshes = 3;
const interrupted = fault("UNAVAILABLE", "the fragment or its primary changed");

export function startPhantoms(
  services: Services,
  pending: PendingRequest,
  table: Located,
  body: unknown,
  context: Context,
): Effects {
  const { tracker, hash } = services;
  const request = readFields(phantomsShape, body, "a read of a transaction");
  if (!request.ok) return tracker.reject(pending, request.fault);
  const filter = filterIn(request.value.filter);
  if (!filter.ok) return tracker.reject(pending, filter.fault);
  const wanted = rangesOf(request.value, { table: table.def, hash });
  if (!wanted.ok) return tracker.reject(pending, wanted.fault);
  const window = windowOf(services, pending, table, request.value);
  if (!window.ok) return tracker.reject(pending, window.fault);
  const { since, deadlineMs } = request.value;
  const probe = { services, pending, table, filter: filter.value, isInWindow: window.value, ranges: wanted.value };
  tracker.setDeadline(pending, deadlineMs, context);
  return attempt(probe, since, 0, context);
}

function attempt(probe: Probe, since: readonly Mark[] | undefined, refreshes: number, context: Context): Effects {
  const { services, pending, table, ranges } = probe;
  const { tracker, locations, barrier } = services;
  const live = locations.fragmentsIn(table, emptyBytes, undefined);
  if (live.length === 0) return tracker.reject(pending, tableGone);
  const known = new Set([...live.map(({ id }) => id), ...locations.mergedFragments(table).map(({ right }) => right)]);
  const touched = new Set(ranges.flatMap(({ from, to }) => locations.fragmentsIn(table, from, to).map(({ id }) => id)));
  if (touched.size === 0) return tracker.reply(pending, since === undefined ? { marks: [] } : { changed: false });
  const plan: Plan = { ...probe, refreshes, live, known, touched };
  const again = (): Effects =>
    refreshes < maxRefreshes
      ? barrier.wait(pending, table.partition, (later) => attempt(probe, since, refreshes + 1, later))
      : tracker.reply(pending, since === undefined ? { marks: [] } : { changed: true });
  return since === undefined ? takeMarks(plan, again, context) : findChanges(plan, since, again, context);
}

function windowOf(
  { hash }: Services,
  pending: PendingRequest,
  table: Located,
  { keys, until, since: _since, ...scan }: Fields<typeof phantomsShape>,
): Result<CursorWindow> {
  if (keys !== undefined) return ok(() => true);
  const own = ownScan(pending, table, scan);
  return own.ok ? decodeCursorWindow(fieldsOf(own.value), until ?? undefined, { table: table.def, hash }) : own;
}

function rangesOf(request: Fields<typeof phantomsShape>, target: Target): Result<readonly PositionRange[]> {
  if (request.keys === undefined) {
    const range = decodeRange(target.table, request, target.hash);
    return range.ok ? ok([range.value]) : range;
  }
  const positions = each(request.keys, "keys", (key) => positionAt(target, key));
  return positions.ok ? ok(positions.value.map((from) => ({ from, to: afterBytes(from) }))) : positions;
}

function takeMarks(plan: Plan, again: () => Effects, context: Context): Effects {
  const { services, pending, table, touched } = plan;
  const marks: Mark[] = [];
  let open = touched.size;
  return [...touched].flatMap((fragment) =>
    readLog(plan, { mark: markAt(fragment, fromNow), successor: fragment, absorbed: [] }, context, (end) => {
      const epoch = services.locations.fragment(table, fragment)?.epoch ?? 0;
      if (end !== undefined && !hasUnknownChild(plan, end)) marks.push({ ...markAfter(fragment, end), epoch });
      if (--open > 0) return none;
      return marks.length === touched.size ? services.tracker.reply(pending, { marks }) : again();
    }),
  );
}

function findChanges(plan: Plan, since: readonly Mark[], again: () => Effects, context: Context): Effects {
  const { services, pending, table, live, touched } = plan;
  const marks = since.map(({ fragment, lsn, seq, hash }) => ({
    fragment,
    lsn,
    seq,
    ...(hash !== undefined && { hash }),
  }));
  const logs = laterLogs(marks, live, services.locations.mergedFragments(table)) ?? [];
  if (!touched.isSubsetOf(new Set(logs.map(({ mark }) => mark.fragment)))) return again();
  const hasHashes = since.every(({ hash }) => hash !== undefined);
  const epochs = new Map(hasHashes ? [] : since.map(({ fragment, epoch }) => [fragment, epoch]));
  const answer = (changed: boolean): Effects => services.tracker.reply(pending, { changed });
  if (!hasHashes && logs.some(({ mark, endLsn }) => endLsn !== undefined || !epochs.has(mark.fragment)))
    return answer(true);

  let [open, isComplete] = [logs.length, true];
  function close(wasRead: boolean): Effects {
    isComplete &&= wasRead;
    if (--open > 0) return none;
    return isComplete ? answer(false) : again();
  }

  function readUpTo(endLsn: number, read: LogRead, now: Context): Effects {
    const { fragment, lsn } = read.mark;
    if (lsn >= endLsn) return close(true);
    return readLog(plan, read, now, (page, later) => {
      // A read stops before a merge that it does not know.
      if (page === undefined || page.lastLsn <= lsn) return close(false);
      const hit = page.changes.find((change) => isPhantom(plan, change));
      if (hit === undefined) return readUpTo(endLsn, { ...read, mark: markAfter(fragment, page) }, later);
      return services.tracker.reply(pending, { changed: true, key: namedRow(table.def, hit.position).detail.rowKey });
    });
  }

  return logs.flatMap(({ endLsn, ...log }) => {
    const { fragment, lsn, hash } = log.mark;
    const read = { ...log, epoch: epochs.get(fragment) };
    if (endLsn !== undefined)
      return hash !== undefined && lsn >= endLsn ? close(false) : readUpTo(endLsn, read, context);
    return readLog(plan, { ...read, mark: markAt(fragment, fromNow), absorbed: [] }, context, (end, later) => {
      // A child that a refreshed view lacks has had no writes before this request.
      if (end === undefined || (plan.refreshes === 0 && hasUnknownChild(plan, end))) return close(false);
      const isReplaced = end.lastLsn < lsn || (end.lastLsn === lsn && hash !== undefined && end.lastHash !== hash);
      return isReplaced ? answer(true) : readUpTo(end.lastLsn, read, later);
    });
  });
}

function isPhantom({ ranges, isInWindow }: Probe, { position, document }: Change): boolean {
  return document !== undefined && ranges.some((range) => contains(range, position)) && isInWindow(position, document);
}

function hasUnknownChild({ known }: Plan, { child }: LogPage): boolean {
  return child !== undefined && !known.has(child);
}

function markAfter(fragment: FragmentId, { lastLsn, lastSeq, lastHash }: LogPage): WatchMark {
  return { fragment, lsn: lastLsn, seq: lastSeq, ...(lastHash !== undefined && { hash: lastHash }) };
}

/** Reads deletions and matching writes after a log position. `then` gets undefined if they are not available. */
function readLog(
  { services, pending, table, filter }: Probe,
  { mark, successor, absorbed, epoch }: LogRead,
  context: Context,
  then: (page: LogPage | undefined, context: Context) => Effects,
): Effects {
  const find = () => services.locations.fragment(table, successor);
  const abandonReason = ({ attempts, overloads }: Call) =>
    find() === undefined || (epoch !== undefined && (attempts > overloads || find()?.epoch !== epoch))
      ? interrupted
      : undefined;
  const opFor = (): Op => ({
    op: "changes",
    afterLsn: mark.lsn,
    afterSeq: mark.seq,
    waitMs: 0,
    limit: limits.watchChanges,
    filter,
    ...(mark.hash !== undefined && { hashes: [mark.hash, ...absorbed.map(() => null)] }),
    ...(absorbed.length > 0 && { ended: absorbed }),
    ...(successor !== mark.fragment && { merged: mark.fragment }),
  });
  const done = (outcome: Outcome, later: Context): Effects => {
    if (!("fault" in outcome)) return then(outcome.result.op === "changes" ? outcome.result : undefined, later);
    if (outcome.fault === interrupted || find() === undefined) return then(undefined, later);
    const isLost = outcome.fault.code === "TRIMMED" || outcome.fault.code === "BAD_CURSOR";
    return isLost ? services.tracker.reply(pending, { changed: true }) : rejectForFragment(services, pending, outcome);
  };
  // Pages can be large, so only requests for the end of the log share a message.
  const lane = mark.lsn === fromNow ? "prompt" : "waiting";
  const spec = { access: "read", lane, read: undefined, bytes: 256, find, abandonReason, opFor, done } as const;
  return send(services, pending, table, spec, context);
}
