// The change feed of one fragment: long polls, answered from recent records in memory or from the log.
//
// - A watcher gets every change after its LSN, in LSN order, or TRIMMED; never a gap.
// - A watcher whose position is not on this log's hash chain gets BAD_CURSOR.
// - It passes a merge only after it has read the merged fragment to its end. That fragment's log is served here too.
// - When a fragment is closed for a merge, watchers at its end are answered at once.

import { limits } from "../../../src/base/config/limits.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effect, type Effects, none, type ReadOutcome, type Ticket } from "../../../src/base/kernel/effect.js";
import { fault } from "../../../src/base/kernel/fault.js";
import { rejected } from "../../../src/base/kernel/rejected.js";
import type { FragmentId } from "../../../src/base/names/subjects.js";
import type { AbsorbedFragment } from "../../../src/control/ledger/reshape.js";
import { mergeForgotten, otherHistory } from "../../../src/control/ledger/watch-marks.js";
import { idleSkip } from "../../../src/data/fragment/idle-runs.js";
import { JournalBuffer } from "../../../src/data/fragment/journal.js";
import { decodeRecord, type FragmentRecord, lsnBefore } from "../../../src/data/fragment/record.js";
import { type ShortHash, shortHash } from "../../../src/data/fragment/short-hash.js";
import { visibleChanges } from "../../../src/data/fragment/visible-changes.js";
import { Budget } from "../../../src/data/query/budget.js";
import type { Change, Op } from "../../../src/data/query/exec.js";
import { FieldExtract, fieldsOf } from "../../../src/data/query/extract.js";
import { matches } from "../../../src/data/query/filter.js";
import type { Filter } from "../../../src/data/query/query.js";
import { tenantTest } from "../../../src/data/query/tenant-filter.js";
import type { KeyedTable } from "../../../src/data/table/key.js";
import type { TenantTable } from "../../../src/data/table/tenant.js";
import { SequenceSearch } from "../../../src/replication/log/sequence-search.js";
import { answer, refuse } from "../core/answer.js";
import { wake } from "../core/messages.js";
import { applyRules, keep, type Owner, type Rules } from "../core/owner.js";
import { recordTimeMs } from "../core/time.js";
import {
  hasNoSuccessor,
  inFlight,
  isWithinRange,
  mayServe,
  recentRecords,
  type WithLog,
  withoutHarmfulDeletions,
} from "../log/index.js";
import type { Slot } from "../services/index.js";
import { shardTuning } from "../tuning.js";

const $feed = Symbol("feed");

export interface WithFeed extends WithLog {
  readonly [$feed]: Feed;
}

interface Feed {
  watchedAtMs: number;
  /** The same, without the readers of the journal. */
  changesWatchedAtMs: number;
  readonly watchers: Set<Watcher>;
}

interface Watcher {
  readonly slot: Slot;
  readonly table: KeyedTable & TenantTable;
  readonly limit: number;
  readonly filter: Filter | undefined;
  /** Merged fragments whose logs the watcher has read completely. */
  readonly ended: readonly FragmentId[];
  /** Set if the watcher reads the log of a fragment that was merged into this one. */
  readonly merged: AbsorbedFragment | undefined;
  /** Set if the watcher reads the journal instead of changes. */
  readonly journal: JournalBuffer | undefined;
  readonly sinceMs: number;
  untilMs: number;
  afterLsn: number;
  afterSeq: number;
  /** The hashes at `afterLsn` and at the ends of the `ended` logs, where the watcher knows them. */
  afterHash: ShortHash | undefined;
  readonly endedHashes: readonly (ShortHash | undefined)[];
  search: SequenceSearch;
  /** The outstanding log read for changes that are no longer cached. */
  ticket: Ticket;
  /** Consecutive reads that did not find the next record. */
  misses: number;
  readonly found: Change[];
  foundBytes: number;
}

function createFeed(): Feed {
  return { watchedAtMs: Number.NEGATIVE_INFINITY, changesWatchedAtMs: Number.NEGATIVE_INFINITY, watchers: new Set() };
}

/** Watchers follow the log, which contains the splits and merges. */
const rules: Rules<WithFeed, Feed> = { watchedAtMs: keep, changesWatchedAtMs: keep, watchers: keep };

export const feedOwner = {
  create: () => ({ [$feed]: createFeed() }),
  transition: (state, event) => applyRules(state, event, rules, state[$feed], createFeed()),
  timers: { pausedWatches: serveWatchers },
  logReads: { watch: onWatcherRead },
} satisfies Owner<WithFeed>;

export function hasWatchers(state: WithFeed): boolean {
  return state[$feed].watchers.size > 0;
}

/** Whether a poll is waiting or probably on its way. */
export function isWatched(state: WithFeed): boolean {
  return hasWatchers(state) || state.stepAtMs - state[$feed].watchedAtMs < shardTuning.recentRecords.watchedForMs;
}

/** Whether a bulk load would end a running watch. */
export function hasChangeFeed({ [$feed]: feed, stepAtMs }: WithFeed): boolean {
  return stepAtMs - feed.changesWatchedAtMs < 2 * limits.watchWaitMs;
}

const watchersLimit = 1024;
const answerBytes = 256 * 1024;
/** Time budget for log reads. A poll queries all fragments, and would time out if each one read a full page. */
const readingMs = 50;
/** Each poll first finds its position in the log again. A backup that is catching up must spend little time on that. */
const journalReadingMs = 250;
const maxMisses = 8;
const stepsPerChange = 2;

const stillOpening = fault("UNAVAILABLE", "the primary of this fragment is still opening; try again");

export function takeWatcher(
  state: WithFeed,
  slot: Slot,
  op: Extract<Op, { op: "changes" }>,
  context: Context,
): Effects {
  if (state[$feed].watchers.size >= watchersLimit) {
    return [
      refuse(
        state,
        slot,
        fault("OVERLOADED", "too many watchers on this fragment; try again later", { retryAfterMs: 1000 }),
      ),
    ];
  }
  // Clients choose the id, so it is only accepted for a fragment that the ledger shows as merged into this one.
  const merged = state.assignment.merged?.find(({ right }) => right === op.merged);
  if (op.merged !== undefined && merged === undefined) {
    const notYet = fault("UNAVAILABLE", `the merge of fragment ${op.merged} is not known here yet; try again`);
    return [refuse(state, slot, notYet)];
  }
  state[$feed].watchedAtMs = context.nowMs;
  if (op.journal === undefined) state[$feed].changesWatchedAtMs = context.nowMs;
  const { replica } = state;
  const fromNow = op.afterLsn < 0;
  // Only a leased primary knows where the log ends. A backup that ended earlier would miss acknowledged writes.
  const permission = fromNow ? mayServe(state, context.nowMs) : "now";
  if (permission !== "now") return [refuse(state, slot, permission === "wait" ? stillOpening : permission)];
  const isJournal = op.journal !== undefined;
  const [afterHash, ...endedHashes] = (op.hashes ?? []).map((hash) => hash ?? undefined);
  if (
    isJournal &&
    afterHash === undefined &&
    merged === undefined &&
    op.afterLsn > replica.lsn &&
    hasNoSuccessor(state)
  )
    return [refuse(state, slot, fault("TRIMMED", `the log of fragment ${replica.fragment} has lost its last records`))];
  const watcher: Watcher = {
    slot,
    table: state.config.table,
    limit: Math.min(op.limit, limits.watchChanges),
    filter: op.filter,
    ended: op.ended ?? [],
    // The journal includes splits, which may follow the last change. A hash is followed up to the merge.
    merged:
      (isJournal || afterHash !== undefined) && merged !== undefined
        ? { ...merged, changedLsn: merged.rightLsn }
        : merged,
    journal: op.journal && new JournalBuffer(state.config.table, op.journal, op.pageBytes),
    untilMs: context.nowMs + Math.min(op.waitMs, limits.watchWaitMs),
    sinceMs: context.nowMs,
    afterLsn: fromNow ? replica.lsn : op.afterLsn,
    afterSeq: fromNow ? replica.seq : op.afterSeq,
    afterHash,
    endedHashes,
    search: new SequenceSearch(fromNow ? replica.seq : op.afterSeq),
    ticket: 0,
    misses: 0,
    found: [],
    foundBytes: 0,
  };
  state[$feed].watchers.add(watcher);
  const effects = serveOne(state, watcher, new Map());
  // A poll that does not wait gets an empty reply at once.
  const isDone = op.waitMs <= 0 && watcher.ticket === 0 && state[$feed].watchers.has(watcher);
  return isDone ? [...effects, ...finish(state, watcher)] : effects;
}

function hasFound({ found, journal }: Watcher): boolean {
  return found.length > 0 || journal?.isEmpty === false;
}

/** Unfiltered changes by record, computed once for all watchers served in a step. */
type Shared = Map<FragmentRecord, readonly Change[]>;

/** Serves waiting watchers after new records were applied. */
export function serveWatchers(state: WithFeed): Effects {
  if (state[$feed].watchers.size === 0) return [];
  const shared: Shared = new Map();
  return [...state[$feed].watchers].flatMap((watcher) =>
    watcher.ticket === 0 && watcher.misses === 0 ? serveOne(state, watcher, shared) : [],
  );
}

function serveOne(state: WithFeed, watcher: Watcher, shared: Shared): Effects {
  if (watcher.merged !== undefined)
    return watcher.afterLsn < watcher.merged.changedLsn ? readOlder(state, watcher) : finish(state, watcher);
  if (hasNoSuccessor(state) && isOutsideLog(state, watcher)) return refuseForeign(state, watcher);
  const recent = recentRecords(state);
  const [oldest] = recent;
  const before = oldest === undefined ? state.replica.lsn : lsnBefore(oldest.record);
  if (watcher.afterLsn < before) return readOlder(state, watcher);
  // Search backwards, because a waiting watcher lacks only the latest records.
  const first = recent.findLastIndex(({ record }) => record.lsn <= watcher.afterLsn) + 1;
  for (const { record, seq } of recent.slice(first)) {
    if (contradicts(record, watcher)) return refuseForeign(state, watcher);
    const pauseMs = pauseOf(state, watcher);
    if (pauseMs > 0) return hasFound(watcher) ? finish(state, watcher) : [wake("pausedWatches", pauseMs)];
    if (!collect(state, watcher, record, seq, shared)) return stopBefore(state, watcher, record);
  }
  // Reply to an expired poll now, because the next timer may be much later.
  return hasFound(watcher) || watcher.untilMs <= state.stepAtMs ? finish(state, watcher) : [];
}

/** Each watcher applies its own filter to every change. */
function pauseOf({ wiring, config, stepAtMs }: WithFeed, { filter }: Watcher): number {
  return filter === undefined ? 0 : wiring.turns.pacers.watches.pauseMs(config.table.name, stepAtMs);
}

function isOutsideLog(state: WithFeed, { afterLsn, afterHash }: Watcher): boolean {
  const { replica } = state;
  if (afterLsn === replica.lsn) return differs(afterHash, shortHash(replica.hash));
  // Another replica may have served the record whose acknowledgement is still on its way.
  return afterLsn > Math.max(replica.lsn, inFlight(state)?.record.lsn ?? 0);
}

/** Whether the first record after the watcher's LSN continues something other than what the watcher has read. */
function contradicts(record: FragmentRecord, { afterLsn, afterHash, ended, endedHashes }: Watcher): boolean {
  const { previousHash, mark } = record;
  if (lsnBefore(record) < afterLsn || differs(afterHash, shortHash(previousHash))) return true;
  return mark?.kind === "absorb" && differs(endedHashes[ended.indexOf(mark.right)], shortHash(mark.rightHash));
}

function differs(expected: ShortHash | undefined, found: ShortHash): boolean {
  return expected !== undefined && expected !== found;
}

/** Only a leased primary may end a watch, because any other replica may itself have diverged. */
function refuseForeign(state: WithFeed, watcher: Watcher): Effects {
  state[$feed].watchers.delete(watcher);
  const permission = mayServe(state, state.stepAtMs);
  if (permission === "now") return [refuse(state, watcher.slot, otherHistory)];
  return [refuse(state, watcher.slot, permission === "wait" ? stillOpening : permission)];
}

/** The reply is full, or `record` is a load or a merge that the watcher may not pass. */
function stopBefore(state: WithFeed, watcher: Watcher, { kind, mark, fragment }: FragmentRecord): Effects {
  if (kind === "load" && !hasFound(watcher)) {
    state[$feed].watchers.delete(watcher);
    const note = `an import or a restore has loaded rows into fragment ${fragment} without the log; scan the table and watch from now`;
    return [refuse(state, watcher.slot, fault("TRIMMED", note, { fragment, wasLoaded: true }))];
  }
  if (hasFound(watcher) || mark?.kind !== "absorb") return finish(state, watcher);
  const { absorb, merged = [] } = state.assignment;
  const isKnown = absorb === mark.right || merged.some(({ right }) => right === mark.right);
  if (!isKnown && state.mode.kind === "serving") {
    state[$feed].watchers.delete(watcher);
    return [refuse(state, watcher.slot, mergeForgotten(mark.right))];
  }
  return stopSoon(state, watcher);
}

/** No progress is possible now. A short wait keeps the router from polling in a tight loop. */
function stopSoon(state: WithFeed, watcher: Watcher): Effects {
  watcher.misses = 0;
  watcher.untilMs = Math.min(watcher.untilMs, watcher.sinceMs + readingMs);
  return watcher.untilMs <= state.stepAtMs ? finish(state, watcher) : [];
}

/** Replies at once to watchers that have read everything, because the fragment was closed for a merge. */
export function dismissWatchers(state: WithFeed): Effects {
  const done = [...state[$feed].watchers].filter(
    ({ ticket, afterLsn }) => ticket === 0 && afterLsn >= state.replica.lsn,
  );
  return done.flatMap((watcher) => finish(state, watcher));
}

/** Adds all of the record's changes to the reply. Returns false, adding none, if they must wait for the next poll. */
function collect(state: WithFeed, watcher: Watcher, record: FragmentRecord, seq: number, shared: Shared): boolean {
  if (record.mark?.kind === "absorb" && !watcher.ended.includes(record.mark.right)) return false;
  if (record.kind === "load" && watcher.journal?.detail !== "locks") return false;
  const budget = new Budget();
  const isAdded = watcher.journal?.add(record) ?? addChanges(watcher, changesFor(watcher, record, shared, budget));
  state.wiring.turns.pacers.watches.charge(state.config.table.name, budget.steps, state.stepAtMs);
  // A costly watcher goes to the end of the line.
  if (budget.shouldYield && state[$feed].watchers.delete(watcher)) state[$feed].watchers.add(watcher);
  if (!isAdded) return false;
  watcher.afterLsn = record.lsn;
  watcher.afterSeq = seq;
  watcher.afterHash = shortHash(record.hash);
  watcher.search.continueAfter(seq);
  return true;
}

function addChanges(watcher: Watcher, found: readonly Change[]): boolean {
  const bytes = found.reduce((sum, { document, position }) => sum + (document?.length ?? 0) + position.length, 0);
  const isOver = watcher.found.length + found.length > watcher.limit || watcher.foundBytes + bytes > answerBytes;
  if (watcher.found.length > 0 && isOver) return false;
  watcher.found.push(...found);
  watcher.foundBytes += bytes;
  return true;
}

/** The record's visible changes that match the filter. A deletion needs to match only its tenant. */
function changesFor(
  { filter, table }: Watcher,
  record: FragmentRecord,
  shared: Shared,
  budget: Budget,
): readonly Change[] {
  const changes = shared.get(record) ?? visibleChanges(record, table);
  shared.set(record, changes);
  if (filter === undefined) return changes;
  const isOwn = tenantTest(table, filter);
  const extract = new FieldExtract(fieldsOf(filter));
  budget.charge(stepsPerChange * changes.length);
  return changes.filter(
    ({ position, document }) =>
      isOwn?.(position) !== false &&
      (document === undefined || matches(filter, extract.from(document, 0, budget), budget)),
  );
}

function readOlder(state: WithFeed, watcher: Watcher): Effects {
  watcher.ticket = state.tickets.reads.issue("watch");
  const { ticket, afterLsn, merged } = watcher;
  const { afterSeq } = watcher.search;
  if (merged === undefined) return state.logReader.next(ticket, afterSeq, afterLsn);
  const log = state.assignment.mergedLogs?.get(merged.right) ?? { segment: 0, group: merged.group, earlier: [] };
  return state.logReader.next(ticket, afterSeq, afterLsn, { fragment: merged.right, log });
}

/** Handles a watcher's log read. */
function onWatcherRead(state: WithFeed, ticket: Ticket, outcome: ReadOutcome): Effects {
  const watcher = [...state[$feed].watchers].find((candidate) => candidate.ticket === ticket);
  if (watcher === undefined) return none;
  watcher.ticket = 0;
  if (outcome.kind === "unknown" || outcome.kind === "gone") return stopSoon(state, watcher);
  const record = outcome.kind === "record" ? decodeRecord(outcome.record.bytes, state.wiring.hash) : undefined;
  if (record?.ok === false) state.deferred.push(rejected("log record", record.fault.message));
  const { search, afterLsn } = watcher;
  // A damaged record is passed over. If the watcher needs it, the next one reveals the gap.
  if (outcome.kind === "record" && (record?.ok ? record.value.lsn <= afterLsn : outcome.record.seq > search.afterSeq)) {
    if (record?.ok) watcher.afterSeq = outcome.record.seq;
    search.tooEarly(outcome.record.seq);
    return readOlder(state, watcher);
  }
  if (search.tooLate()) return readOlder(state, watcher);
  if (!record?.ok || outcome.kind !== "record" || lsnBefore(record.value) > afterLsn) return onMissing(state, watcher);
  if (contradicts(record.value, watcher)) return refuseForeign(state, watcher);
  watcher.misses = 0;
  const pauseMs = pauseOf(state, watcher);
  if (pauseMs > 0) return hasFound(watcher) ? finish(state, watcher) : [wake("pausedWatches", pauseMs)];
  if (!collect(state, watcher, asApplied(state, watcher, record.value), outcome.record.seq, new Map()))
    return stopBefore(state, watcher, record.value);
  // A long run of records without a match must be answered before the router times out, or its progress is lost.
  const pageMs = watcher.journal === undefined ? readingMs : journalReadingMs;
  const budgetMs = hasFound(watcher) ? pageMs : state.config.timing.askTimeoutMs / 2;
  const isFull = watcher.journal?.isFull ?? watcher.found.length >= watcher.limit;
  if (isFull || state.stepAtMs - watcher.sinceMs > budgetMs) return finish(state, watcher);
  return serveOne(state, watcher, new Map());
}

/** Omits the deletions that replicas skip: a log written by 0.2 may delete rows that a split had moved elsewhere. */
function asApplied(state: WithFeed, { merged }: Watcher, record: FragmentRecord): FragmentRecord {
  const { replica } = state;
  const isAfterSplit = merged === undefined && replica.cut !== undefined && record.lsn > replica.cut.lsn;
  return isAfterSplit && !isWithinRange(replica, record) ? withoutHarmfulDeletions(state, record) : record;
}

/** A lagging NATS server also reports a record as missing, so `expireWatchers` repeats the read a few times. */
function onMissing(state: WithFeed, watcher: Watcher): Effects {
  if (hasFound(watcher)) return finish(state, watcher);
  watcher.search = new SequenceSearch(watcher.afterSeq);
  // A reader of the journal that sends no hash compares those in the pages, and so could not verify a skip.
  const maySkip = watcher.journal === undefined || watcher.afterHash !== undefined;
  const skip = maySkip ? idleSkip(state.replica, watcher.afterLsn, watcher.merged?.right) : undefined;
  if (skip !== undefined && !differs(watcher.afterHash, skip.fromHash)) {
    watcher.afterLsn = skip.toLsn;
    watcher.afterHash = skip.toHash;
    watcher.misses = 0;
    return serveOne(state, watcher, new Map());
  }
  if (++watcher.misses < maxMisses) return [];
  const precedesTable = watcher.afterHash !== undefined && watcher.afterLsn < (state.config.table.firstLsn ?? 1);
  if (skip !== undefined || precedesTable) return refuseForeign(state, watcher);
  state[$feed].watchers.delete(watcher);
  const fragment = watcher.merged?.right ?? state.config.fragment;
  const note = `the log no longer holds the changes after LSN ${watcher.afterLsn} of fragment ${fragment}; scan the table and watch from now`;
  return [refuse(state, watcher.slot, fault("TRIMMED", note, { fragment }))];
}

function finish(state: WithFeed, watcher: Watcher): Effects {
  state[$feed].watchers.delete(watcher);
  const { found, afterLsn, afterSeq, merged, journal } = watcher;
  const { replica, mode, stepAtMs, wiring } = state;
  // Only a serving primary knows where the log ends. A backup relies on that, so it needs the lease too.
  const isSure = journal === undefined ? mode.kind === "serving" : hasNoSuccessor(state);
  const isAtEnd = merged === undefined && isSure && afterLsn >= replica.lsn && !isOutsideLog(state, watcher);
  const more = merged === undefined ? !isAtEnd : afterLsn < merged.changedLsn;
  const lastHash = watcher.afterHash ?? (isAtEnd && afterLsn === replica.lsn ? shortHash(replica.hash) : undefined);
  const page = journal?.encode(
    merged?.right ?? replica.fragment,
    recordTimeMs(state, stepAtMs, wiring.clock.wallMs(stepAtMs)),
    merged === undefined && afterLsn === replica.lsn ? replica : undefined,
    wiring.gates.tablePause(state.config.table) !== undefined,
  );
  const child = merged === undefined ? replica.cut?.child : undefined;
  return [
    answer(state, watcher.slot, {
      op: "changes",
      changes: found,
      lastLsn: afterLsn,
      lastSeq: afterSeq,
      ...(lastHash === undefined ? {} : { lastHash }),
      ...(more ? { more } : {}),
      ...(child === undefined ? {} : { child }),
      ...(page === undefined ? {} : { page }),
    }),
  ];
}

/** Replies to polls that timed out, and repeats reads that missed a record. */
export function expireWatchers(state: WithFeed, nowMs: number): Effects {
  const effects: Effect[] = [];
  for (const watcher of state[$feed].watchers) {
    if (watcher.ticket !== 0) continue;
    if (watcher.misses > 0) effects.push(...readOlder(state, watcher));
    else if (watcher.untilMs <= nowMs) effects.push(...finish(state, watcher));
  }
  return effects;
}
