// Appends a primary's records to its log, one at a time, and determines the outcome.
// Data records go to the fragment's own NATS subject, or to the node's shared subject, on which one message carries
// records of several fragments.
// - The shared subject is used only after an anchor: a last record on the fragment's subject that says where the log
//   continues. A new primary finds the anchor and closes that continuation before appending (I3), if necessary with a
//   barrier, an empty message that fences the shared subject.
// - Any other record on the fragment's subject also closes the continuation.
// - A primary uses the shared subject only while it may serve strong reads, so that it does not race with a successor's
//   barrier.

import { limits } from "../../../src/base/config/limits.js";
import type { AppendResult } from "../../../src/base/kernel/appender.js";
import { emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, type LogRecord, none, type ReadOutcome, type Ticket } from "../../../src/base/kernel/effect.js";
import { invariant } from "../../../src/base/kernel/invariant.js";
import { recordsSince } from "../../../src/base/kernel/lost-versions.js";
import { streamSeqOf } from "../../../src/base/names/log-segments.js";
import {
  decodeRecord,
  encodeRecord,
  type FragmentRecord,
  lsnBefore,
  noChanges,
  type RecordBody,
  type RecordKind,
  recordSize,
  withHash,
} from "../../../src/data/fragment/record.js";
import type { Replica } from "../../../src/data/fragment/replica.js";
import { allSets } from "../../../src/replication/log/replica-set.js";
import { released } from "../../../src/replication/log/shared-message.js";
import {
  largestSharedRecordBytes,
  type SharedAppended,
  type SharedWriter,
} from "../../../src/replication/log/shared-writer.js";
import type { ShardMessage, ShardReport } from "../core/messages.js";
import { recordTimeMs } from "../core/time.js";
import { shardTuning } from "../tuning.js";
import { withHorizon } from "./applied.js";
import { hasNoSuccessor } from "./lease.js";
import { isWithinRange } from "./stale-deletions.js";
import { $appender, $log, type Flight, type Log, type WithLog } from "./state.js";

const { anchorTtlMs } = shardTuning.writes;

/** Starts appending a record of writes. */
export function submitWrites(
  state: WithLog,
  epoch: number,
  context: Context,
  batch: Pick<FragmentRecord, "requests" | "changes" | "rowsDelta" | "bytesDelta">,
  { answers, jobs, onEnd }: Pick<Flight, "answers" | "jobs" | "onEnd">,
): Effects {
  const { anchor } = state[$log];
  const { config, replica, wiring, stepAtMs } = state;
  const stampMs = nextStampMs(state, context);
  const plain = {
    kind: "data" as const,
    fragment: config.fragment,
    epoch,
    lsn: replica.lsn + 1,
    stampMs,
    timeMs: recordTimeMs(state, context.nowMs, context.wallMs),
    writer: config.writer,
    previousHash: replica.hash,
    rowsDelta: batch.rowsDelta,
    bytesDelta: batch.bytesDelta,
    requests: withHorizon(state, batch.requests, stampMs),
    changes: batch.changes,
  };
  checkOutgoing(state, plain);
  const writer = mayShare(state, plain) ? writerOf(state) : undefined;
  const isShared = anchor !== undefined && stepAtMs < anchor.expiresAtMs && writer?.accepts(anchor.grant) === true;
  const grant = isShared ? undefined : writer?.grant(stepAtMs);
  const body = grant === undefined ? plain : Object.assign(plain, { continuation: grant });
  const { bytes, hash } = encodeRecord(body, wiring.hash);
  state[$log].throttle.charge(body.lsn, bytes.length, stepAtMs);
  const behind = isShared ? anchor : undefined;
  state[$log].flight = {
    record: withHash(body, hash),
    bytes,
    answers,
    jobs,
    onEnd,
    grant,
    behind,
    expectedSeq: 0,
    confirmTicket: 0,
  };
  if (!isShared) return [...submitAlone(state, state[$log].flight, state.replica.seq), ...flushSoon(state, writer)];
  const { fragment, self: from } = config;
  writer.offer({ fragment, anchorSeq: anchor.seq, lsn: body.lsn, bytes, from, grant: anchor.grant }, stepAtMs);
  return flushSoon(state, writer);
}

function submitAlone(state: WithLog, flight: Flight, expectedSeq: number): Effects {
  flight.expectedSeq = expectedSeq;
  state[$log].anchor = undefined;
  return state[$appender].submit(flight.bytes, expectedSeq);
}

/** Switches to the shared subject if the stored record announces that the log continues there. */
export function takeAnchor(state: WithLog, { grant, record }: Flight, seq: number): Effects {
  if (grant === undefined) return none;
  state[$log].anchor = { grant, seq, lsn: record.lsn, expiresAtMs: state.stepAtMs + anchorTtlMs };
  return state.mode.kind === "serving" ? none : releaseAnchor(state);
}

/**
 * Logs the end of this fragment's records on the shared subject. Otherwise the next primary would have to fence that
 * subject, which interrupts its use by all other fragments too.
 */
export function releaseAnchor(state: WithLog): Effects {
  const { anchor } = state[$log];
  const { config } = state;
  if (anchor === undefined) return none;
  state[$log].anchor = undefined;
  const entry = { fragment: config.fragment, anchorSeq: anchor.seq, lsn: released, bytes: emptyBytes };
  const writer = state.wiring.sharedWriter?.(anchor.grant.replicaSet ?? allSets);
  writer?.offer({ ...entry, from: config.self, grant: anchor.grant }, state.stepAtMs);
  return flushSoon(state, writer);
}

/**
 * Whether the log must end with an ordinary record: the replicas have changed and may have stopped receiving the
 * shared subject. That record reveals to them what they have missed.
 */
function mustEndAnchor({ [$log]: { anchor }, assignment }: WithLog): boolean {
  return anchor !== undefined && anchor.grant.replicaSet !== assignment.replicaSet;
}

function writerOf({ wiring, assignment }: WithLog): SharedWriter | undefined {
  return wiring.sharedWriter?.(assignment.replicaSet ?? allSets);
}

function mayShare(state: WithLog, body: RecordBody): boolean {
  return hasNoSuccessor(state) && recordSize(body) <= largestSharedRecordBytes;
}

function flushSoon({ config }: WithLog, writer: SharedWriter | undefined): Effects {
  if (writer?.claimFlush() !== true) return none;
  const message: ShardReport = { kind: "flushShared", subject: writer.log.subject };
  return [{ kind: "tell", to: config.parent, message }];
}

/**
 * The next record's timestamp: the previous one plus elapsed monotonic time. Request ids expire by this time, so it
 * must not jump with the wall clock, which only a fragment's first record uses.
 */
function nextStampMs({ replica, [$log]: log }: WithLog, { nowMs, wallMs }: Context): number {
  // If this primary built the previous record, the time that its append took counts too.
  const sinceMs = log.builtStampMs === replica.stampMs ? log.builtAtMs : log.stampedAtMs;
  log.builtStampMs = replica.lsn === 0 ? wallMs : replica.stampMs + Math.max(0, nowMs - sinceMs);
  log.builtAtMs = nowMs;
  return log.builtStampMs;
}

/** The LSN that follows `lsn` unless some are skipped. */
export function lsnAfter({ config }: WithLog, lsn: number): number {
  return lsn === 0 ? (config.table.firstLsn ?? 1) : lsn + 1;
}

/** Appends an epoch's first record after a loss, beyond every LSN that the lost records can have had. */
export function submitSkip(state: WithLog, epoch: number, expectedSeq: number, context: Context): Effects {
  const { replica } = state;
  const lsn = lsnAfter(state, replica.lsn) + recordsSince(replica.stampMs, context.wallMs);
  return replica.lsn === 0
    ? submitMark(state, "epoch", epoch, expectedSeq, context, { lsn })
    : submitMark(state, "rebase", epoch, expectedSeq, context, { lsn, skipsFrom: replica.lsn });
}

/** Appends a record without rows, which starts an epoch, continues a truncated log, or serves as a checkpoint. */
export function submitMark(
  state: WithLog,
  kind: Exclude<RecordKind, "data">,
  epoch: number,
  expectedSeq: number,
  context: Context,
  overrides: Partial<FragmentRecord> = {},
): Effects {
  const body = {
    kind,
    fragment: state.config.fragment,
    epoch,
    lsn: lsnAfter(state, state.replica.lsn),
    stampMs: nextStampMs(state, context),
    timeMs: state.replica.lsn === 0 ? recordTimeMs(state, context.nowMs, context.wallMs) : undefined,
    writer: state.config.writer,
    previousHash: state.replica.hash,
    ...noChanges,
    ...overrides,
  };
  checkOutgoing(state, body);
  const encoded = encodeRecord(body, state.wiring.hash);
  const record: FragmentRecord = { ...body, hash: encoded.hash };
  state[$log].flight = { record, bytes: encoded.bytes, answers: [], jobs: [] };
  state[$log].anchor = undefined;
  return state[$appender].submit(encoded.bytes, expectedSeq);
}

/** Appends a record whose storage proves that this replica is still primary; see `Flight.expectedSeq`. */
export function submitProof(state: WithLog, epoch: number, context: Context): Effects {
  const { seq } = state.replica;
  const effects = submitMark(state, "checkpoint", epoch, seq, context);
  Object.assign(state[$log].flight ?? {}, { expectedSeq: seq } satisfies Partial<Flight>);
  return effects;
}

export function requestCheckpoint(state: WithLog): void {
  state[$log].wantCheckpoint = true;
}

/** Queued writes make a checkpoint unnecessary, unless they go to the shared subject instead of the fragment's own. */
export function needsCheckpoint(state: WithLog, hasWrites: boolean): boolean {
  const { wantCheckpoint, anchor } = state[$log];
  return (wantCheckpoint && (!hasWrites || anchor !== undefined)) || mustEndAnchor(state);
}

export function submitCheckpoint(state: WithLog, epoch: number, context: Context): Effects {
  state[$log].wantCheckpoint = false;
  return submitMark(state, "checkpoint", epoch, state.replica.seq, context);
}

/** Checked before a record is appended: once it is in the log, every replica has to apply it. */
function checkOutgoing(state: WithLog, record: RecordBody): void {
  const { replica } = state;
  const { kind, changes, rowsDelta, bytesDelta } = record;
  invariant(state[$log].flight === undefined, "only one record is in flight");
  invariant(!replica.sealed, "no record follows a seal");
  checkOrder(replica, record);
  invariant(isWithinRange(replica, record), "a record changes only rows in its fragment's range");
  invariant(changes.length <= limits.recordWrites, "every change of a record has its own version");
  invariant(Number.isSafeInteger(rowsDelta) && Number.isSafeInteger(bytesDelta), "counts are integers");
  invariant(kind !== "data" || Math.abs(rowsDelta) <= changes.length, "a change adds or removes at most one row");
  invariant(kind !== "split" || (rowsDelta <= 0 && bytesDelta <= 0), "a new fragment's counts are not negative");
}

export function checkOrder(replica: Replica, record: RecordBody): void {
  invariant(lsnBefore(record) === replica.lsn && record.lsn > replica.lsn, "records follow each other in LSN order");
  invariant(record.epoch >= replica.epoch, "epochs do not decrease");
}

export function inFlight(state: WithLog): Pick<Flight, "record" | "answers" | "jobs"> | undefined {
  return state[$log].flight;
}

/** What limits the next record. */
export function appendLimits(state: WithLog): Readonly<Pick<Log, "isFull" | "recordBytes">> {
  return state[$log];
}

/** NATS has rejected a record of this size. */
export function shrinkRecords(state: WithLog, bytes: number): void {
  state[$log].recordBytes = Math.ceil(bytes / 2);
}

// The outcome of the append in flight.

export interface AppendStep {
  readonly effects: Effects;
  /** Set if the append has ended. */
  readonly ended?: { readonly flight: Flight; readonly result: AppendResult | { readonly kind: "unknown" } };
  /** The log has no room. The append stays in flight until the log stores or rejects it. */
  readonly isFull?: true;
}

const idle: AppendStep = { effects: none };

export function onAppenderMessage(
  state: WithLog,
  message: Extract<ShardMessage, { kind: "appended" | "logRead" | "woke" }>,
): AppendStep {
  const progress = state[$appender].on(message);
  if (progress === undefined) return idle;
  if (progress.waiting === "full") return onFull(state, progress.effects);
  return progress.result === undefined ? progress : after(progress.effects, onAppended(state, progress.result));
}

/**
 * Delivery of a primary's own record proves that it is stored, even if the acknowledgement was lost. Returns undefined
 * for any other record.
 */
export function onOwnRecord(state: WithLog, record: LogRecord): AppendStep | undefined {
  const progress = record.isShared === true ? undefined : state[$appender].seen(record);
  return progress?.result === undefined ? undefined : after(progress.effects, onAppended(state, progress.result));
}

/** Whether a serving primary can ignore a delivered record. `SharedWriter` reports the outcome of a batched one. */
export function isKnownRecord({ [$appender]: appender, replica }: WithLog, record: LogRecord): boolean {
  return record.isShared === true || (!appender.busy && record.seq <= replica.seq);
}

function after(effects: Effects, step: AppendStep): AppendStep {
  return effects.length === 0 ? step : { ...step, effects: [...effects, ...step.effects] };
}

/** Handles the outcome of an append that was batched with other fragments' records. */
export function onSharedAppended(state: WithLog, { bytes, outcome }: SharedAppended): AppendStep {
  const { flight } = state[$log];
  if (flight?.bytes !== bytes || flight.behind === undefined) return idle;
  const { seq, lsn } = flight.behind;
  switch (outcome) {
    case "stored":
      if (hasNoSuccessor(state)) return end(state, { kind: "stored", seq });
      // A new primary might have skipped this record if the log lost the pointer to the shared subject or a fencing
      // message, so check the end of the fragment's own subject.
      flight.confirmTicket = state.tickets.reads.issue("confirmAppend");
      return { effects: [{ kind: "readLog", log: state.log, at: "last", seq: 0, ticket: flight.confirmTicket }] };
    case "returned":
      return { effects: submitAlone(state, flight, seq) };
    case "regressed":
      // If this is the fragment's first record since it switched to the shared subject, that subject may simply have
      // been trimmed.
      if (flight.record.lsn === lsn + 1) return { effects: submitAlone(state, flight, seq) };
      return end(state, { kind: "regressed", lastSeq: seq });
    case "unknown":
      return end(state, { kind: "unknown" });
    case "full":
      return onFull(state, none);
  }
}

/**
 * Handles the outcome of an append to the fragment's own subject. A truncated log reuses sequences, so the fence may
 * have matched a successor's record. A primary that may have one reads that record before it acknowledges any write.
 */
function onAppended(state: WithLog, result: AppendResult): AppendStep {
  const { flight } = state[$log];
  if (result.kind !== "stored" || flight?.expectedSeq === undefined || hasNoSuccessor(state)) return end(state, result);
  flight.storedSeq = result.seq;
  flight.confirmTicket = state.tickets.reads.issue("confirmAppend");
  const seq = streamSeqOf(flight.expectedSeq);
  return { effects: [{ kind: "readLog", log: state.log, at: "exact", seq, ticket: flight.confirmTicket }] };
}

export function onConfirmRead(state: WithLog, ticket: Ticket, outcome: ReadOutcome): AppendStep {
  const { flight } = state[$log];
  if (flight?.confirmTicket !== ticket) return idle;
  const seq = outcome.kind === "record" ? confirmedSeq(state, flight, outcome.record) : undefined;
  return end(state, seq === undefined ? { kind: "unknown" } : { kind: "stored", seq });
}

/**
 * A batched append stands if the fragment's own subject still ends with the record that points to the shared subject: no
 * new primary has opened, and any later one will find it. Any other append stands unless a successor's record precedes it.
 */
function confirmedSeq(state: WithLog, { record, behind, storedSeq }: Flight, found: LogRecord): number | undefined {
  if (storedSeq === undefined) return found.seq === behind?.seq ? found.seq : undefined;
  const previous = decodeRecord(found.bytes, state.wiring.hash);
  return previous.ok && previous.value.epoch <= record.epoch ? storedSeq : undefined;
}

function onFull(state: WithLog, effects: Effects): AppendStep {
  state[$log].isFull = true;
  return { effects, isFull: true };
}

function end({ [$log]: log }: WithLog, result: AppendResult | { readonly kind: "unknown" }): AppendStep {
  const { flight } = log;
  if (flight === undefined) return idle;
  log.flight = undefined;
  log.isFull = false;
  if (result.kind === "stored") log.recordBytes = Math.min(limits.recordBytes, log.recordBytes * 2);
  flight.onEnd?.(result.kind === "stored");
  return { effects: none, ended: { flight, result } };
}
