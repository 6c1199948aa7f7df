// The long poll of a table's change feed. The cursor holds one position per fragment log; `watch-marks.ts` orders the
// logs.
//
// - A cursor is interpreted only with a cluster view at least as new as the one that produced it.
// - Each position includes the hash of its record, which the primary compares with its log.
// - Each log is first read without waiting. If none has changes, a blocking read is sent to each fragment. The first
//   change answers the poll and abandons the other reads, so their timeouts start short and grow.
// - Logs that are read together share the room in the answer, because what does not fit must be read again.
// - An answer without `more` has read every log to its end.

import { limits } from "../../../src/base/config/limits.js";
import { type Bytes, emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import type { FragmentId } from "../../../src/base/names/subjects.js";
import { fromNow, markAt, otherHistory, planWatch, type WatchedLog } from "../../../src/control/ledger/watch-marks.js";
import type { JournalDetail } from "../../../src/data/fragment/journal.js";
import { encodeWatchCursor } from "../../../src/data/query/cursor.js";
import { decodeDocument } from "../../../src/data/query/document.js";
import type { Change, OpResult } from "../../../src/data/query/exec.js";
import { matches } from "../../../src/data/query/filter.js";
import type { WatchMark } from "../../../src/data/query/query.js";
import { tenantPart } from "../../../src/data/query/tenant-filter.js";
import type { Outcome } from "../call.js";
import { tableGone } from "../errors.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import { changeOf } from "../rows.js";
import { type QueryHandler, type QueryOf, rejectForFragment, type Services, send } from "../services.js";
import { noRoom } from "./page.js";
import { watchTuning } from "./tuning.js";

const maxAnswerBytes = limits.replyBytes / 2;

/** With `journal`, the poll returns pages of the journal instead of changes. */
type Poll = Pick<QueryOf<"watch">, "after" | "fingerprint" | "waitMs" | "limit" | "filter" | "unmatched"> & {
  readonly journal?: JournalDetail;
  /** Whether the cursor gets record hashes. Default: true. */
  readonly hashes?: boolean;
};

interface Watch {
  readonly services: Services;
  readonly pending: PendingRequest;
  readonly table: Located;
  readonly query: Poll;
  marks: Map<FragmentId, WatchMark>;
  readonly changes: Change[];
  readonly pages: Bytes[];
  bytes: number;
  /** `bytes` without the pages of logs that had nothing new. */
  newBytes: number;
  /** A page or some changes were left for the next poll. */
  isFull: boolean;
  /** Logs with a read in flight, and those among them whose read does not wait. */
  readonly reading: Set<FragmentId>;
  readonly immediate: Set<FragmentId>;
  /** Logs that this poll has read to their ends. */
  readonly caughtUp: Set<FragmentId>;
  /** Logs whose last read made no progress, with the number of merges that it was allowed to pass. */
  readonly stalled: Map<FragmentId, number>;
  /** Logs whose last read had only a share of the room, and found changes but not the end. */
  readonly cutShort: Set<FragmentId>;
  refills: number;
  /** The history of the view from which a client planned the poll, until a node has accepted that view. */
  unconfirmed: string | undefined;
  readonly waitUntilMs: number;
  /** Until then, a poll that has found nothing keeps reading logs that are not at their ends. */
  readonly readUntilMs: number;
}

/** What one read may return. */
interface Share {
  readonly limit: number;
  readonly pageBytes: number;
  readonly isWhole: boolean;
}

export const startWatch: QueryHandler<"watch"> = startPoll;

export function startPoll(
  services: Services,
  pending: PendingRequest,
  table: Located,
  query: Poll,
  context: Context,
): Effects {
  // In an older view, a fragment that was merged away would look like one that was never read.
  const isBehind = (): boolean => services.locations.seq(table) < query.after.viewSeq;
  // A client's view may also be from before a rollback, and lack fragments although its sequence is higher.
  const merged = new Set(services.locations.mergedFragments(table).map(({ right }) => right));
  const isKnown = ({ fragment }: WatchMark): boolean =>
    services.locations.fragment(table, fragment) !== undefined || merged.has(fragment);
  if (!isBehind() && query.after.marks.every(isKnown)) return begin(services, pending, table, query, context);
  const resume = (later: Context): Effects =>
    isBehind() ? services.tracker.reject(pending, otherHistory) : begin(services, pending, table, query, later);
  return services.barrier.wait(pending, table.partition, resume, query.after.viewSeq);
}

function begin(services: Services, pending: PendingRequest, table: Located, query: Poll, context: Context): Effects {
  const { askTimeoutMs } = services.config.timing;
  // The long poll's wait is added to the normal timeout.
  services.tracker.setDeadline(pending, Math.max(pending.timeoutMs, query.waitMs + askTimeoutMs * 2), context);
  const watch: Watch = {
    services,
    pending,
    table,
    query,
    marks: new Map(query.after.marks.map((mark) => [mark.fragment, mark])),
    changes: [],
    pages: [],
    bytes: 0,
    newBytes: 0,
    isFull: false,
    reading: new Set(),
    immediate: new Set(),
    caughtUp: new Set(),
    stalled: new Map(),
    cutShort: new Set(),
    refills: 0,
    unconfirmed: services.config.reach === "edge" ? services.locations.point(table.partition)?.history : undefined,
    waitUntilMs: context.nowMs + query.waitMs,
    readUntilMs: context.nowMs + Math.max(query.waitMs, askTimeoutMs),
  };
  return advance(watch, 0, context);
}

/** Answers the poll, or sends the next reads. */
function advance(watch: Watch, lastWaitMs: number, context: Context): Effects {
  const { services, pending, table } = watch;
  if (pending.finished || watch.immediate.size > 0) return none;
  const live = services.locations.fragmentsIn(table, emptyBytes, undefined);
  if (live.length === 0) return services.tracker.reject(pending, tableGone);
  const plan = planWatch(watch.marks, live, mergedFragments(watch));
  if (!plan.ok) return services.tracker.reject(pending, plan.fault);
  const { logs, marks } = plan.value;
  watch.marks = marks;
  const more = logs.some((log) => hasMore(watch, log));
  const isOver = context.nowMs >= (more ? watch.readUntilMs : watch.waitUntilMs);
  if (watch.isFull || isOver || lacksRoom(watch)) return answer(watch, more);

  const idle = logs.filter(({ mark, isBlocked }) => !isBlocked && !watch.reading.has(mark.fragment));
  if (watch.changes.length > 0) {
    const busy = idle.filter(({ mark }) => watch.cutShort.has(mark.fragment));
    return busy.length > 0 && watch.refills++ < watchTuning.maxRefills
      ? readAll(watch, busy, 0, context)
      : answer(watch, more);
  }
  const unread = idle.filter((log) => hasMore(watch, log));
  const ready = unread.filter(({ mark, ended }) => watch.stalled.get(mark.fragment) !== ended.length);
  if (ready.length > 0) return readAll(watch, ready, 0, context);
  const leftMs = Math.ceil(watch.waitUntilMs - context.nowMs);
  const waitMs = Math.min(leftMs, watchTuning.maxWaitMs, Math.max(watchTuning.firstWaitMs, 2 * lastWaitMs));
  if (waitMs > watchTuning.minWaitMs) return readAll(watch, idle, waitMs, context);
  if (unread.length > 0) return readAll(watch, unread, watchTuning.firstWaitMs, context);
  return watch.reading.size === 0 ? answer(watch, more) : none;
}

/** Further reads would mostly be discarded. */
function lacksRoom({ newBytes, changes, query }: Watch): boolean {
  return newBytes >= maxAnswerBytes / 2 || changes.length >= query.limit;
}

/** The journal includes splits, which may follow the last change of a merged fragment. */
function mergedFragments({ services, table, query }: Watch): ReturnType<Services["locations"]["mergedFragments"]> {
  const merged = services.locations.mergedFragments(table);
  return query.journal === undefined ? merged : merged.map((one) => ({ ...one, changedLsn: one.rightLsn }));
}

function hasMore({ caughtUp }: Watch, { mark, successor, ended }: WatchedLog): boolean {
  return !caughtUp.has(mark.fragment) || successor !== mark.fragment || ended.length > 0;
}

function readAll(watch: Watch, logs: readonly WatchedLog[], waitMs: number, context: Context): Effects {
  for (const { mark } of logs) {
    watch.reading.add(mark.fragment);
    if (waitMs === 0) watch.immediate.add(mark.fragment);
  }
  // Of the reads that wait, the first to find anything answers the poll.
  const readers = waitMs === 0 ? logs.length : 1;
  const share = {
    limit: Math.max(1, Math.floor((watch.query.limit - watch.changes.length) / readers)),
    pageBytes: Math.ceil((watchTuning.sharedPart * (maxAnswerBytes - watch.newBytes)) / readers),
    isWhole: readers === 1,
  };
  return logs.flatMap((log) => read(watch, log, waitMs, share, context));
}

function read(watch: Watch, log: WatchedLog, waitMs: number, share: Share, context: Context): Effects {
  const { services, pending, table, query } = watch;
  const { mark, successor, ended } = log;
  const find = () => services.locations.fragment(table, successor);
  const hashes = [mark.hash ?? null, ...ended.map((right) => watch.marks.get(right)?.hash ?? null)];
  return send(
    services,
    pending,
    table,
    {
      access: "read",
      // Reads that do not wait are batched per node.
      lane: waitMs === 0 ? "prompt" : "waiting",
      read: undefined,
      bytes: 256,
      attemptTimeoutMs: waitMs + services.config.timing.askTimeoutMs,
      find,
      abandonReason({ lastFault }) {
        if (find() === undefined) return fragmentGone;
        return isPushedBack(waitMs, lastFault) ? lastFault : undefined;
      },
      opFor: () => ({
        op: "changes",
        afterLsn: mark.lsn,
        afterSeq: mark.seq,
        waitMs,
        limit: share.limit,
        filter: query.unmatched === true ? tenantPart(query.filter) : query.filter,
        ...(hashes.some((hash) => hash !== null) && { hashes }),
        ...(ended.length === 0 ? {} : { ended }),
        ...(successor === mark.fragment ? {} : { merged: mark.fragment }),
        ...(query.journal === undefined ? {} : { journal: query.journal, pageBytes: share.pageBytes }),
      }),
      done: (outcome, at) => onRead(watch, log, waitMs, share, outcome, at),
    },
    context,
  );
}

/** Repeating a waiting read would restart its wait and miss the deadline, so the poll treats it as having no changes. */
function isPushedBack(waitMs: number, why: Fault | undefined): boolean {
  return waitMs > 0 && why?.code === "OVERLOADED";
}

function onRead(
  watch: Watch,
  log: WatchedLog,
  waitMs: number,
  share: Share,
  outcome: Outcome,
  context: Context,
): Effects {
  const { services, pending, table } = watch;
  // The plan may name fragments that a rollback has undone. This error restarts the request.
  if (watch.unconfirmed !== undefined && watch.unconfirmed !== services.locations.point(table.partition)?.history)
    return services.tracker.reject(pending, tableGone);
  if ("result" in outcome) watch.unconfirmed = undefined;
  watch.reading.delete(log.mark.fragment);
  watch.immediate.delete(log.mark.fragment);
  watch.cutShort.delete(log.mark.fragment);
  if ("fault" in outcome) {
    if (!isPushedBack(waitMs, outcome.fault) && services.locations.fragment(table, log.successor) !== undefined)
      return rejectForFragment(services, pending, outcome);
  } else if (outcome.result.op === "changes") {
    const refusal = collect(watch, log, outcome.result);
    if (refusal !== undefined) return services.tracker.reject(pending, refusal);
    const { more, changes } = outcome.result;
    if (more === true && changes.length > 0 && !share.isWhole) watch.cutShort.add(log.mark.fragment);
  }
  return advance(watch, waitMs, context);
}

function collect(
  watch: Watch,
  { mark, ended }: WatchedLog,
  result: Extract<OpResult, { op: "changes" }>,
): Fault | undefined {
  const { fragment } = mark;
  const { changes, lastLsn, lastSeq, lastHash, more, child, page } = result;
  // The fragment was merged during the read, and the plan has found that nothing in it is left to read.
  if (watch.marks.get(fragment) !== mark) return undefined;
  watch.caughtUp.delete(fragment);
  const bytes =
    page?.length ?? changes.reduce((sum, { position, document }) => sum + position.length + (document?.length ?? 0), 0);
  const isOver = watch.bytes + bytes > maxAnswerBytes || watch.changes.length + changes.length > watch.query.limit;
  if (page !== undefined && isOver && mark.lsn !== fromNow && !makeRoom(watch, lastLsn !== mark.lsn)) return undefined;
  const [first] = changes;
  if (first !== undefined && watch.changes.length > 0 && isOver) {
    // These changes are left for the next poll, which must not start after them.
    if (mark.lsn === fromNow) watch.marks.set(fragment, markAt(fragment, first.lsn - 1));
    watch.isFull = true;
    return undefined;
  }
  if (!watch.services.tracker.reserveBytes(watch.pending, bytes)) return noRoom;
  watch.bytes += bytes;
  if (lastLsn !== mark.lsn) watch.newBytes += bytes;
  watch.changes.push(...changes);
  if (page !== undefined) watch.pages.push(page);
  const hash = watch.query.hashes !== false || mark.hash !== undefined ? lastHash : undefined;
  watch.marks.set(fragment, { fragment, lsn: lastLsn, seq: lastSeq, ...(hash !== undefined && { hash }) });
  if (more !== true && (child === undefined || watch.marks.has(child))) watch.caughtUp.add(fragment);
  if (lastLsn === mark.lsn) watch.stalled.set(fragment, ended.length);
  else watch.stalled.delete(fragment);
  return undefined;
}

/**
 * Decides whether a page that exceeds the answer's size is included anyway. One record may be that large, so the first
 * page that advances the cursor replaces those that do not. Their logs are read again by the next poll.
 */
function makeRoom(watch: Watch, advances: boolean): boolean {
  if (!advances) return !watch.isFull;
  watch.isFull = true;
  if (watch.newBytes > 0) return false;
  watch.pages.length = 0;
  watch.bytes = 0;
  watch.caughtUp.clear();
  return true;
}

function answer(watch: Watch, more: boolean): Effects {
  const { services, pending, table, query } = watch;
  const place = { viewSeq: services.locations.seq(table), marks: [...watch.marks.values()] };
  const cursor = encodeWatchCursor(query.fingerprint, place, services.hash);
  if (query.journal !== undefined) return services.tracker.reply(pending, { pages: watch.pages, cursor, more });
  return services.tracker.reply(pending, {
    changes: watch.changes.map((change) => eventOf(watch, change)),
    cursor,
    ...(more ? { more } : {}),
  });
}

/** The log does not hold the previous document, so every write outside the filter counts as leaving it. */
function eventOf({ table, query: { filter, unmatched } }: Watch, change: Change): object {
  const { document } = change;
  if (unmatched !== true || filter === undefined || document === undefined || matches(filter, decodeDocument(document)))
    return changeOf(table.def, change);
  return { ...changeOf(table.def, { ...change, document: undefined }), unmatched };
}

const fragmentGone = fault("UNKNOWN_FRAGMENT", "the fragment was merged or dropped");
