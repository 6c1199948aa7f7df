// Builds one log record from requests. Conditions are checked in order against the applied state plus the batch.
// - A request is atomic.
// - The caller withholds replies that depend on the batch until it is logged.
// - A known request id gets its original reply and changes nothing (I5). Reuse for another request is rejected.

import { limits } from "../../base/config/limits.js";
import type { Bytes } from "../../base/kernel/bytes.js";
import { byteText, sameBytes } from "../../base/kernel/bytes.js";
import type { Fault } from "../../base/kernel/fault.js";
import { invariant } from "../../base/kernel/invariant.js";
import { claimChangesRequired } from "../query/claims.js";
import { checkDocument } from "../query/document.js";
import type { OpResult } from "../query/exec.js";
import { type IdempotencyKey, isRangePhase, type Phase } from "../query/phase.js";
import type { WriteStep } from "../query/query.js";
import { hasDocument } from "../query/query.js";
import type { Position } from "../table/table.js";
import { nameStep, notApplied, requestIdReused, tooLarge } from "./batch-faults.js";
import type { BatchOptions, RowRule } from "./batch-options.js";
import { BatchRequests } from "./batch-requests.js";
import type { ClaimRule, RowTransition } from "./claim-rule.js";
import { expiryOf } from "./expiry.js";
import { readRow, rowKey } from "./layout.js";
import { isLockEntry, parseLockPosition } from "./lock-entry.js";
import {
  locksAfter,
  type Outcome,
  type ParticipantState,
  type Plan,
  planPhase,
  preparedDocuments,
  voteNo,
} from "./participant.js";
import { bytesOfChanges, outcomeBytes } from "./phase-records.js";
import { contains } from "./range.js";
import { noReceipt, readReceipts, recallFromReceipts, runsOf } from "./receipts.js";
import { changeBytes, type RowChange, versionOf } from "./record.js";
import { digestOf } from "./request-digest.js";
import { encodeOrReferToChanges, encodeResult, type RequestSet, receiptKey, requestBytes } from "./request-set.js";
import type { ReservationCheck } from "./reservations.js";
import { replyFull, returnedBytes, withUnchangedRows } from "./returned-documents.js";
import { growthOf, type Replacement } from "./row-growth.js";
import { conflictingLocks, noRowLocks, type RowLock, type RowLocks } from "./row-locks.js";
import { chargeIndexing, executeStep, type RowTime, type Stored } from "./step.js";
import type { RequestLookup } from "./window.js";

export interface Batch {
  readonly changes: readonly RowChange[];
  readonly requests: RequestSet;
  readonly rowsDelta: number;
  readonly bytesDelta: number;
  /** Nothing needs logging. An aborted transaction changes no row but must still be logged before the reply. */
  readonly isEmpty: boolean;
  /** The locks of rows whose locks this batch changed, by position. */
  readonly updatedLocks: RowLocks;
  /** A row as of this batch. */
  read(position: Position): Stored;
  /** The original reply, if the request is a retry of one that was applied. */
  findReply(request: WriteRequest): OpResult | undefined;
  /** Returns the reply, or `full` if the request needs the next record. The caller must check `isBlocked` first. */
  add(request: WriteRequest): OpResult | "full";
  /** Returns `held` if the request must wait for a reservation, and `replyFull` if it returns over `roomBytes`. */
  add(request: WriteRequest, reserved: ReservationCheck | undefined, roomBytes?: number): OpResult | "full" | "held";
  /** Whether the request must wait for locks. Most fragments have none most of the time. */
  isBlocked(request: WriteRequest): boolean;
  /**
   * Executes a transaction phase. Returns `held` if it must wait for locks or quota, and `partial` if it has filled
   * this batch and must be added to the next one again.
   */
  addPhase(phase: Phase, steps: readonly WriteStep[], reserved?: ReservationCheck): PhaseResult;
  /** Deletes the expired rows among these, as far as the record has room. */
  deleteExpired(positions: readonly Position[]): void;
}

type PhaseResult = OpResult | "full" | "held" | "partial";

export type { BatchOptions, RowRule, WriteRequest };

export function createBatch(options: BatchOptions): Batch {
  return new RecordBatch(options);
}

/** A class, because with many fragments most writes have their own batch and closures would dominate the cost. */
class RecordBatch implements Batch, ParticipantState {
  readonly changes: RowChange[] = [];
  rowsDelta = 0;
  bytesDelta = 0;
  private bytes = 0;
  private readonly lsn: number;
  readonly lookup: BatchRequests;
  /** The rows read or written by this batch, in their latest state, by position. */
  private readonly rows = new Map<string, Stored>();
  /** Rows that this batch locked or unlocked. */
  private changedLocks: Map<string, readonly RowLock[]> | undefined;

  constructor(private readonly options: BatchOptions) {
    this.lsn = options.replica.lsn + 1;
    this.lookup = new BatchRequests(options.window, this.lsn);
  }

  get time(): RowTime {
    return this.options.time;
  }
  get rule(): RowRule | undefined {
    return this.options.rule;
  }
  get exchanges(): ClaimRule | undefined {
    return this.options.exchanges;
  }
  get isPaused(): boolean {
    return this.options.isPaused;
  }
  get nextVersion(): number {
    return versionOf(this.lsn, this.changes.length);
  }
  get requests(): RequestSet {
    return this.lookup.toSet();
  }
  get isEmpty(): boolean {
    return this.changes.length === 0 && !this.lookup.hasOutcomes;
  }
  get updatedLocks(): RowLocks {
    return this.changedLocks ?? noRowLocks;
  }

  read(position: Position, name = byteText(position)): Stored {
    const known = this.rows.get(name);
    if (known !== undefined) return known;
    const value = this.options.store.get(rowKey(this.options.replica.prefix, position));
    const found = value === undefined ? absentRow : readRow(value);
    this.rows.set(name, found);
    return found;
  }

  findReply(request: WriteRequest): OpResult | undefined {
    return repeatedReply(request, this.lookup, this.options);
  }

  wasApplied({ requestId, digest, writes }: IdempotencyKey): boolean | Fault {
    const found = this.lookup.find(requestId);
    if (found === undefined) return false;
    return this.lookup.excludes(requestId, digest) || found.count !== writes ? requestIdReused(requestId).fault : true;
  }

  locksOn(position: Position): readonly RowLock[] {
    const name = byteText(position);
    return this.changedLocks?.get(name) ?? this.options.holds.get(name) ?? [];
  }

  writeLocks(): readonly RowLock[] {
    return [...new Map([...this.options.holds, ...this.updatedLocks]).values()].flat().filter(({ writes }) => writes);
  }

  isBlocked(request: WriteRequest): boolean {
    if ((this.options.holds.size === 0 && this.changedLocks === undefined) || this.findReply(request) !== undefined)
      return false;
    if (request.steps.some(({ act, position }) => conflictingLocks(this.locksOn(position), act !== "check").length > 0))
      return true;
    return this.rule !== undefined && this.writeLocks().length > 0;
  }

  outcome(id: string): Outcome | undefined {
    const found = this.lookup.findOutcome(id);
    return found && (found.isCommitted ? "committed" : "refused");
  }

  add(request: WriteRequest): OpResult | "full";
  add(request: WriteRequest, reserved: ReservationCheck | undefined, roomBytes?: number): OpResult | "full" | "held";
  add(
    request: WriteRequest,
    reserved?: ReservationCheck,
    roomBytes = Number.POSITIVE_INFINITY,
  ): OpResult | "full" | "held" {
    const repeated = this.findReply(request);
    if (repeated !== undefined)
      return repeated.op === "write" && returnedBytes(repeated.documents) > roomBytes ? replyFull : repeated;
    const { requestId, steps } = request;
    const updates = this.evaluate(steps);
    if (!Array.isArray(updates)) return { op: "fault", fault: updates };
    const why = this.ruleFault(updates) ?? this.claimFault(updates);
    if (why !== undefined) return { op: "fault", fault: why };
    if (reserved?.(updates) !== undefined) return "held";
    const documents = request.returnDoc === true ? updates.map(({ change }) => change.document ?? null) : undefined;
    const result = documents && encodeOrReferToChanges(documents);
    let size = requestBytes(requestId.length, result);
    for (const { change } of updates) size += changeBytes(change);
    if (size > limits.recordBytes) return { op: "fault", fault: tooLarge(size) };
    if (returnedBytes(documents) > roomBytes) return replyFull;
    if (!this.hasRoom(size, updates.length)) return "full";
    const overQuota = this.options.watch?.admit(requestId, updates);
    if (overQuota !== undefined) return { op: "fault", fault: overQuota };
    this.bytes += size;
    const write = { requestId, first: this.changes.length, count: updates.length, digest: digestOf(requestId, steps) };
    for (const update of updates) this.append(update);
    this.lookup.addWrite(result === undefined ? write : { ...write, result }, documents);
    const answer = replyOf(this.lsn, write.first, write.count);
    return documents === undefined ? answer : { ...answer, documents };
  }

  addPhase(phase: Phase, steps: readonly WriteStep[], reserved?: ReservationCheck): PhaseResult {
    invariant(!isRangePhase(phase) && phase.kind !== "pick", "the shard answers the phases that use no log record");
    if (phase.kind === "recall") return this.recall(phase.once);
    if (phase.kind === "result") {
      const isLocked = steps.some(({ position }) => this.locksOn(position).length > 0);
      const found = readReceipts(phase.receipts, this.lookup);
      if (found !== undefined) return withUnchangedRows(found, steps, this.options);
      return isLocked ? "held" : { op: "fault", fault: noReceipt };
    }
    const planned = planPhase(phase, steps, this);
    if (planned === "wait") return "held";
    // A prepare may hold locks elsewhere that the owner of the reservation waits for, so it must not wait in turn.
    const row = planned.intents && reserved?.(planned.intents.map((change) => this.updateOf(change)));
    const plan =
      row === undefined
        ? planned
        : voteNo({ state: "busy", step: steps.findIndex(({ position }) => sameBytes(position, row)) });
    if (!this.hasRoom(sizeOf(plan), plan.changes.length + (plan.rows?.length ?? 0))) return "full";
    const overQuota =
      plan.intents &&
      this.options.watch?.reserve(
        phase.id,
        plan.intents.map((change) => this.updateOf(change)),
      );
    if (overQuota === "wait") return "held";
    const taken = overQuota === undefined ? plan : voteNo({ state: "refused", why: overQuota });
    this.appendPlan(phase, taken);
    if (taken.isPartial === true) return "partial";
    const documents = preparedDocuments(phase, steps, this);
    return { op: "write", versions: [], vote: taken.told, ...(documents && { documents }) };
  }

  private recall(once: IdempotencyKey): OpResult {
    const wasApplied = this.wasApplied(once);
    if (wasApplied !== true) return { op: "fault", fault: wasApplied || notApplied };
    const documents = this.lookup.find(once.requestId)?.documents;
    return { op: "write", versions: [], vote: { state: "repeated" }, ...(documents && { documents }) };
  }

  private appendPlan(phase: Phase, plan: Plan): void {
    const { rows = [], changes: entries, outcome, told } = plan;
    const { watch } = this.options;
    this.bytes += sizeOf(plan);
    // Rows precede lock entries, because the reply derives their versions from this index.
    const first = this.changes.length;
    const updates = rows.map((change) => this.updateOf(change));
    for (const update of updates) this.append(update);
    for (const { before, change } of updates) chargeIndexing(this.time, before, change.document);
    this.rule?.commit(rows);
    for (const { position, document } of entries)
      this.append(
        this.updateOf({ position, document, isLock: true }, phase.kind === "prepare" ? absentRow : undefined),
      );
    for (const [row, locks] of locksAfter(phase, entries, (position) => this.locksOn(position))) {
      this.changedLocks ??= new Map();
      this.changedLocks.set(byteText(row), locks);
    }
    if (watch !== undefined && phase.kind === "end") {
      const done = [
        ...rows.map(({ position }) => position),
        ...entries.map(({ position }) => parseLockPosition(position).row),
      ];
      watch.release(phase.id, told.state === "committed" ? done : "all");
      watch.count(updates);
    }
    if (outcome !== undefined) this.lookup.addOutcome({ id: phase.id, isCommitted: outcome === "committed" });
    this.rememberCommit(plan, first);
  }

  /** Adds the receipts and the request id of a commit whose rows start at index `first`. */
  private rememberCommit({ rows = [], receipts = [], once }: Plan, first: number): void {
    for (const run of runsOf(receipts, first)) {
      const start = run.first - first;
      const documents = receipts[start]?.returnDoc && documentsOf(rows.slice(start, start + run.count));
      const result = documents && encodeOrReferToChanges(documents);
      this.bytes += requestBytes(receiptKey(run).length, result);
      this.lookup.addReceipts({ ...run, ...(result && { result }) }, documents);
    }
    if (once === undefined) return;
    const { requestId, digest, writes: count, returnDoc, chosen } = once;
    const isCached = receipts.some((receipt) => receipt?.returnDoc);
    const returned = returnDoc && !isCached ? documentsOf(rows.slice(0, count)) : undefined;
    const documents = chosen === undefined ? returned : [chosen];
    // A library of release 0.2 sends no receipts. Fewer documents than writes tell a retry that the span is not exact.
    const inexact = rows.length < count && receipts.every((receipt) => receipt === undefined) ? [] : undefined;
    const result = (documents && encodeResult(documents)) ?? (inexact && encodeResult(inexact));
    if (result !== undefined) this.bytes += requestBytes(requestId.length, result);
    this.lookup.addWrite({ requestId, first, count, digest, ...(result && { result }) }, documents ?? inexact);
  }

  deleteExpired(positions: readonly Position[]): void {
    for (const position of positions) {
      // A split may have given the row to another fragment since it was found.
      if (!contains(this.options.replica.range, position)) continue;
      // Keep a locked row even if it has expired, because the lock holder relies on its existence.
      if (this.locksOn(position).length > 0) continue;
      const update = this.updateOf({ position, document: undefined });
      const size = changeBytes(update.change);
      if (this.bytes + size > limits.recordBytes || this.changes.length >= limits.recordWrites) return;
      if (update.before === undefined || isLockEntry(update.before) || expiryOf(update.before) > this.time.timeMs)
        continue;
      if (this.time.budget?.isExhausted) return;
      chargeIndexing(this.time, update.before);
      this.bytes += size;
      this.options.watch?.count([update]);
      this.append(update);
    }
  }

  /** Evaluates the steps in order without changing the batch. Each step sees the results of earlier ones. */
  private evaluate(steps: readonly WriteStep[]): RowUpdate[] | Fault {
    const updates: RowUpdate[] = [];
    const draft = steps.length > 1 ? new Map<string, Stored>() : undefined;
    for (const step of steps) {
      const { position } = step;
      const name = byteText(position);
      const before = draft?.get(name) ?? this.read(position, name);
      const changed = executeStep(step, before, this.time);
      if (!changed.ok) return nameStep(changed.fault, steps.indexOf(step), steps.length);
      if (step.act === "check") continue;
      draft?.set(name, { version: versionOf(this.lsn, this.changes.length + updates.length), document: changed.value });
      updates.push({ name, before: before.document, change: { position, document: changed.value } });
    }
    return updates;
  }

  private updateOf(change: RowChange, before?: Stored): RowUpdate {
    const name = byteText(change.position);
    return { name, before: (before ?? this.read(change.position, name)).document, change };
  }

  private append(update: RowUpdate): void {
    invariant(
      contains(this.options.replica.range, update.change.position),
      "a record changes only rows in its fragment's range",
    );
    invariant(this.changes.length < limits.recordWrites, "a record has a version for each of its changes");
    const { rows, bytes } = growthOf(update);
    this.rowsDelta += rows;
    this.bytesDelta += bytes;
    this.rows.set(update.name, { version: this.nextVersion, document: update.change.document });
    this.changes.push(update.change);
  }

  private hasRoom(size: number, changes: number): boolean {
    const fits = this.bytes === 0 || this.bytes + size <= this.options.maxBytes;
    return fits && this.changes.length + changes <= limits.recordWrites;
  }

  private ruleFault(updates: readonly RowUpdate[]): Fault | undefined {
    if (this.rule === undefined) return undefined;
    const last = new Map(updates.map(({ name, change }) => [name, change]));
    const changes = updates.map(({ change }) => change);
    return this.rule(changes, (position) => (last.get(byteText(position)) ?? this.read(position)).document);
  }

  /** Rejects a write that changes unique values stored in other fragments. */
  private claimFault(updates: readonly RowUpdate[]): Fault | undefined {
    if (this.exchanges === undefined) return undefined;
    const rows = new Map<string, RowTransition>();
    for (const { name, change } of updates) {
      const { position, document: after } = change;
      rows.set(name, { position, before: this.read(position, name).document, after });
    }
    const needed = this.exchanges([...rows.values()]);
    if (!needed.ok) return needed.fault;
    return needed.value.length === 0 ? undefined : claimChangesRequired(needed.value);
  }
}

interface RowUpdate extends Replacement {
  /** The row's position as text. */
  readonly name: string;
}

const absentRow: Stored = { version: 0, document: undefined };

function documentsOf(rows: readonly RowChange[]): readonly (Bytes | null)[] {
  return rows.map(({ document }) => document ?? null);
}

function sizeOf({ rows = [], changes }: Plan): number {
  return bytesOfChanges(rows) + bytesOfChanges(changes) + outcomeBytes();
}

// Derives the reply to a write from its place in a log record, for the first attempt and for retries (I5).

interface WriteRequest {
  readonly requestId: string;
  readonly steps: readonly WriteStep[];
  /** Return the resulting documents. */
  readonly returnDoc?: true;
}

/** Undefined if the request id is unknown. */
function repeatedReply(request: WriteRequest, lookup: RequestLookup, options: BatchOptions): OpResult | undefined {
  const { requestId, steps, returnDoc } = request;
  const found = lookup.find(requestId);
  if (found === undefined) return undefined;
  // A request with an invalid document cannot have been executed before.
  const isOther = !steps.every(isValid) || lookup.excludes(requestId, digestOf(requestId, steps));
  if (isOther || found.count !== writesIn(steps)) return requestIdReused(requestId);
  const carried = recallFromReceipts(request, lookup);
  if (carried !== undefined) return withUnchangedRows(carried, steps, options);
  const isInexact = (found.documents?.length ?? found.count) < found.count;
  const repeated = {
    ...replyOf(found.lsn, found.first, found.count),
    ...((found.mayBeLegacyCommit || isInexact) && { isUnverified: true as const }),
  };
  if (returnDoc === undefined) return repeated;
  return withUnchangedRows(
    { ...repeated, documents: found.documents?.length ? found.documents : steps.map(() => null) },
    steps,
    options,
  );
}

function isValid({ act, document }: WriteStep): boolean {
  return !hasDocument(act) || checkDocument(document).ok;
}

function writesIn(steps: readonly WriteStep[]): number {
  return steps.reduce((sum, { act }) => (act === "check" ? sum : sum + 1), 0);
}

function replyOf(lsn: number, first: number, count: number): Extract<OpResult, { op: "write" }> {
  const versions: number[] = [];
  for (let index = first; index < first + count; index++) versions.push(versionOf(lsn, index));
  return { op: "write", versions };
}
