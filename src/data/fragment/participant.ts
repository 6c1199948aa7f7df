// The per-row state machine of a transaction participant:
//
//   (nothing) ── prepare ──▶ held ── end ──▶ (nothing), remembered as committed or refused
//       │                      └─ end, at home ──▶ committed ── forget ──▶ (nothing), remembered
//       └── failed prepare, ask or end ──▶ remembered as refused: later prepares are rejected
//
// - A transaction is committed as soon as all of its rows are locked. Recovery must therefore query all of them.
//   The exception is one with `needsDecision`, which is committed only by the coordinator's proposal at the home.
// - A row stays locked until the outcome arrives. A rejection is logged before it is sent, so that a duplicate prepare
//   cannot get a different result.
// - The home row, whose lock entry records the decision, learns the outcome first and keeps a commit until all others
//   have learned it. A transaction unknown to the home row was aborted.
// - Outcomes are kept as long as request ids (`window.ts`), far longer than a prepare is retried.
// - Only a prepare can be refused. An end takes as many records as it needs (`phase-records.ts`).

import { limits } from "../../base/config/limits.js";
import { type Bytes, byteText, sameBytes } from "../../base/kernel/bytes.js";
import { type Fault, fault } from "../../base/kernel/fault.js";
import { invariant } from "../../base/kernel/invariant.js";
import { claimChangesRequired, sameClaimChanges } from "../query/claims.js";
import type { Op } from "../query/exec.js";
import type { IdempotencyKey, Phase, PhaseReply, Receipt, TransactionId } from "../query/phase.js";
import type { WriteStep } from "../query/query.js";
import type { Position } from "../table/table.js";
import { tooLarge } from "./batch-faults.js";
import type { ClaimRule } from "./claim-rule.js";
import {
  decodeLockEntry,
  encodeLockEntry,
  type LockEntry,
  lockModeOf,
  lockPosition,
  parseLockPosition,
} from "./lock-entry.js";
import { bytesOfChanges, nextLocks, nextUnlocks, outcomeBytes, type Unlock } from "./phase-records.js";
import { receiptReader, receiptsByRow } from "./receipts.js";
import { changeBytes, type RowChange } from "./record.js";
import { conflictingLocks, mayWait, type RowLock } from "./row-locks.js";
import { executeStep, type RowTime, type Stored } from "./step.js";
import type { RequestLookup } from "./window.js";

/** The fragment's state, including the batch so far. */
export interface ParticipantState {
  readonly lookup: RequestLookup;
  readonly time: RowTime;
  /** Greater than the version of every row. */
  readonly nextVersion: number;
  read(position: Position): Stored;
  locksOn(position: Position): readonly RowLock[];
  /** All write locks in the fragment. */
  writeLocks(): readonly RowLock[];
  /** The transaction's outcome, if the fragment still remembers it. */
  outcome(id: TransactionId): Outcome | undefined;
  /** Whether the request was already applied. Returns a fault if its id was used for a different request. */
  wasApplied(once: IdempotencyKey): boolean | Fault;
  /** New transactions are rejected. */
  readonly isPaused: boolean;
  /** Checks constraints across rows; undefined if the table has none. */
  readonly rule:
    | ((changes: readonly RowChange[], rowAt: (position: Position) => Bytes | undefined) => Fault | undefined)
    | undefined;
  /** Computes the unique values that a write claims or releases; undefined if no unique index spans fragments. */
  readonly exchanges: ClaimRule | undefined;
}

export type Outcome = "committed" | "refused";

export interface Plan {
  /** The lock entries to write or delete. */
  readonly changes: readonly RowChange[];
  /** For a prepare: the rows that a commit will write. */
  readonly intents?: readonly RowChange[];
  /** For a commit: the rows written in this record. */
  readonly rows?: readonly RowChange[];
  /** For a committed batch: the receipt for each of `rows`. */
  readonly receipts?: readonly (Receipt | undefined)[];
  /** The phase continues in the next record and must not be answered yet. */
  readonly isPartial?: boolean;
  /** The transaction outcome to remember for deduplication. */
  readonly outcome?: Outcome;
  /** The idempotency key to remember after a commit. */
  readonly once?: IdempotencyKey;
  readonly told: PhaseReply;
}

/** Returns `wait` if other transactions hold conflicting locks. */
export function planPhase(
  phase: Extract<Phase, { kind: "prepare" | "ask" | "end" | "forget" }>,
  steps: readonly WriteStep[],
  fragment: ParticipantState,
): Plan | "wait" {
  switch (phase.kind) {
    case "prepare":
      return prepare(phase, steps, fragment);
    case "ask":
      return ask(phase.id, steps, fragment);
    case "end":
      return end(phase, steps, fragment);
    case "forget":
      return forget(phase.id, steps, fragment);
  }
}

/** Whether `op` is a phase that takes no locks. Throttling it would only keep rows locked or reserved for longer. */
export function resolvesTransaction(op: Op): boolean {
  return op.op === "write" && op.phase !== undefined && op.phase.kind !== "prepare";
}

type Prepare = Extract<Phase, { kind: "prepare" }>;

function prepare(phase: Prepare, steps: readonly WriteStep[], fragment: ParticipantState): Plan | "wait" {
  const { id } = phase;
  if (isKnown(phase, steps, fragment)) return { changes: [], told: { state: "held" } };
  const outcome = fragment.outcome(id);
  if (outcome !== undefined) return { changes: [], told: { state: outcome } };
  if (fragment.isPaused) return voteNo({ state: "busy" });
  const holders = holdersOf(phase, steps, fragment);
  if (holders.length > 0) return mayWait(id, holders) ? "wait" : busyVote(id, steps, fragment);
  const wasApplied = phase.once === undefined ? false : fragment.wasApplied(phase.once);
  if (wasApplied === true) return voteNo({ state: "repeated" });
  if (wasApplied !== false) return voteNo({ state: "refused", why: wasApplied });
  const drafts = draftRows(steps, fragment);
  if ("code" in drafts) return voteNo({ state: "refused", why: drafts });
  const mismatch = claimFault(phase, drafts, fragment);
  if (mismatch !== undefined) return voteNo({ state: "refused", why: mismatch });
  const unlocked = [...drafts.values()].filter(({ position }) => !isLockedBy(id, position, fragment));
  const extrasAt = entryExtras(phase, steps);
  const entries = unlocked.map(({ position, document }) => {
    const entry = { state: "held", home: phase.home, document, ...extrasAt(position) } as const;
    return { position: lockPosition(position, id), document: encodeLockEntry(entry) };
  });
  const intents = rowsWritten(drafts);
  const size = phase.staged
    ? Math.max(bytesOfChanges(intents), ...entries.map(changeBytes))
    : bytesOfChanges(entries) + outcomeBytes();
  const changes = nextLocks(entries);
  const isPartial = changes.length < entries.length;
  if (size > limits.recordBytes || (isPartial && !phase.staged))
    return voteNo({ state: "refused", why: tooLarge(size) });
  return { changes, intents, isPartial, told: { state: "held" } };
}

function isLockedBy(id: TransactionId, position: Position, fragment: ParticipantState): boolean {
  return fragment.locksOn(position).some((hold) => hold.id === id);
}

/** The transaction's changes to unique values must be exactly those that its writes here require. */
function claimFault(
  { exchanges: done = [] }: Prepare,
  drafts: ReadonlyMap<string, Draft>,
  fragment: ParticipantState,
): Fault | undefined {
  if (fragment.exchanges === undefined && done.length === 0) return undefined;
  const rows = [...drafts.values()].flatMap(({ position, document }) =>
    document === undefined
      ? []
      : [{ position, before: fragment.read(position).document, after: document ?? undefined }],
  );
  const needed = fragment.exchanges?.(rows) ?? { ok: true, value: [] };
  if (!needed.ok) return needed.fault;
  return sameClaimChanges(needed.value, done) ? undefined : claimChangesRequired(needed.value);
}

/** Whether this prepare was logged completely before. */
function isKnown({ id, home, others }: Prepare, steps: readonly WriteStep[], fragment: ParticipantState): boolean {
  if (steps.every(({ position }) => isLockedBy(id, position, fragment))) return true;
  return others !== undefined && entryAt(fragment, home.position, id)?.state === "committed";
}

/** A lock entry's optional fields. The idempotency key goes with the primary lock, or else the first written row. */
function entryExtras({ home, others, once, receipts, needsDecision }: Prepare, steps: readonly WriteStep[]) {
  const keyRow = others === undefined ? steps.find(({ act }) => act !== "check")?.position : home.position;
  const byRow = receipts && receiptsByRow(receipts, steps);
  return (position: Position): Omit<Extract<LockEntry, { state: "held" }>, "state" | "home" | "document"> => {
    const receipt = byRow?.get(byteText(position));
    const isKeyRow = keyRow !== undefined && sameBytes(position, keyRow);
    if (!isKeyRow) return { ...(receipt && { receipt }) };
    const atHome = others && { others, ...(needsDecision && { needsDecision }) };
    return { ...atHome, ...(once && { once }), ...(receipt && { receipt }) };
  };
}

/**
 * For `returnDoc`: returns each prepared row's new document, at the first step that names the row. They are sent with
 * the vote because large documents are not cached at commit.
 */
export function preparedDocuments(
  phase: Phase,
  steps: readonly WriteStep[],
  fragment: ParticipantState,
): readonly (Bytes | null)[] | undefined {
  if (phase.kind !== "prepare" || (phase.receipts?.returnDoc ?? phase.once?.returnDoc) !== true) return undefined;
  const rowsLeft = new Set(steps.map(({ position }) => byteText(position)));
  return steps.map(({ position }) => {
    const entry = rowsLeft.delete(byteText(position)) ? entryAt(fragment, position, phase.id) : undefined;
    return entry?.state === "held" ? (entry.document ?? null) : null;
  });
}

export function voteNo(told: PhaseReply): Plan {
  return { changes: [], outcome: "refused", told };
}

/** Names the first step whose row an older transaction has locked. */
function busyVote(id: TransactionId, steps: readonly WriteStep[], fragment: ParticipantState): Plan {
  const step = steps.findIndex((one) => !mayWait(id, holdersOfRow(id, one, fragment)));
  return voteNo(step < 0 ? { state: "busy" } : { state: "busy", step });
}

function holdersOfRow(id: TransactionId, { act, position }: WriteStep, fragment: ParticipantState): readonly RowLock[] {
  return conflictingLocks(fragment.locksOn(position), act !== "check", id);
}

/** The home of `updateFirst` has a shared lock, so attempts of the same request must exclude each other explicitly. */
function duplicatesOf({ id, home, once }: Prepare, fragment: ParticipantState): readonly RowLock[] {
  if (once?.chosen === undefined) return [];
  return fragment.locksOn(home.position).filter((lock) => {
    const entry = lock.id === id ? undefined : entryAt(fragment, home.position, lock.id);
    return entry?.state === "held" && entry.once?.requestId === once.requestId;
  });
}

function holdersOf(phase: Prepare, steps: readonly WriteStep[], fragment: ParticipantState): readonly RowLock[] {
  const { id } = phase;
  const holders = [...steps.flatMap((step) => holdersOfRow(id, step, fragment)), ...duplicatesOf(phase, fragment)];
  // With a local unique index, any write intent in the fragment may conflict: see `unique.ts`.
  return fragment.rule === undefined ? holders : [...holders, ...conflictingLocks(fragment.writeLocks(), true, id)];
}

interface Draft {
  readonly position: Position;
  /** The new document, null for a deletion, or undefined if the row is only read. */
  readonly document: Bytes | null | undefined;
}

/** Evaluates the steps in order and returns the resulting rows, or the first failure. */
function draftRows(steps: readonly WriteStep[], fragment: ParticipantState): ReadonlyMap<string, Draft> | Fault {
  const drafts = new Map<string, Draft>();
  const before = (position: Position): Stored => {
    const draft = drafts.get(byteText(position));
    if (draft?.document === undefined) return fragment.read(position);
    // As in a batch, later steps see a row that exists and no longer has its old version.
    return { version: fragment.nextVersion, document: draft.document ?? undefined };
  };
  for (const [index, step] of steps.entries()) {
    const result = executeStep(step, before(step.position), fragment.time);
    if (!result.ok) return steps.length === 1 ? result.fault : inStep(result.fault, index);
    const name = byteText(step.position);
    const first = drafts.get(name);
    const position = first?.position ?? step.position;
    drafts.set(name, { position, document: step.act === "check" ? first?.document : (result.value ?? null) });
  }
  const violation = fragment.rule?.(rowsWritten(drafts), (position) => before(position).document);
  return violation ?? drafts;
}

function rowsWritten(drafts: ReadonlyMap<string, Draft>): readonly RowChange[] {
  return [...drafts.values()].flatMap(({ position, document }) =>
    document === undefined ? [] : [{ position, document: document ?? undefined }],
  );
}

function inStep({ code, message, detail }: Fault, index: number): Fault {
  return fault(code, message, { ...detail, step: index });
}

function ask(id: TransactionId, steps: readonly WriteStep[], fragment: ParticipantState): Plan {
  const entries = steps.map(({ position }) => entryAt(fragment, position, id));
  const committed = entries.find((entry) => entry?.state === "committed");
  if (committed !== undefined) return { changes: [], told: { state: "committed", others: committed.others ?? [] } };
  if (entries.every((entry) => entry !== undefined)) {
    const others = entries.flatMap((entry) => entry?.others ?? []);
    const isHome = entries.some((entry) => entry?.others !== undefined);
    const needsDecision = entries.some((entry) => entry?.state === "held" && entry.needsDecision);
    const atHome = isHome && { others, ...(needsDecision && { needsDecision }) };
    return { changes: [], told: { state: "held", ...atHome } };
  }
  const outcome = fragment.outcome(id);
  return outcome === undefined ? voteNo({ state: "refused" }) : { changes: [], told: { state: outcome } };
}

/** A recorded outcome applies to all rows and overrides any later proposal. */
function end(phase: Extract<Phase, { kind: "end" }>, steps: readonly WriteStep[], fragment: ParticipantState): Plan {
  const { id, committed: proposed, isProposal } = phase;
  const positions = new Map(steps.map(({ position }) => [byteText(position), position]));
  const found = [...positions.values()].map((position) => ({ position, entry: entryAt(fragment, position, id) }));
  const remembered = fragment.outcome(id);
  const decided = found.some(({ entry }) => entry?.state === "committed") ? "committed" : remembered;
  // The outcome has been forgotten, and may have been an abort.
  if (isProposal && decided === undefined && found.every(({ entry }) => entry?.others === undefined))
    return { changes: [], told: { state: "done" } };
  const outcome = decided ?? (proposed ? "committed" : "refused");
  const isCommitted = outcome === "committed";
  const unlocks: Unlock[] = [];
  const receipts = new Map<RowChange, Receipt>();
  const readReceipt = receiptReader(fragment.lookup);
  let done: IdempotencyKey | undefined;
  for (const { position, entry } of found) {
    if (entry?.state !== "held") continue;
    const { document, others = [], once, home, receipt } = entry;
    const at = lockPosition(position, id);
    // A row that has expired meanwhile is still written: the change feed must show every acknowledged write.
    const row = isCommitted && document !== undefined ? { position, document: document ?? undefined } : undefined;
    if (row !== undefined && receipt !== undefined) receipts.set(row, receipt);
    // The deletion of an absent row looks already applied, but must still be logged to get a version.
    const lacksVersion = (): boolean =>
      row?.document === undefined && receipt !== undefined && readReceipt(receipt) === undefined;
    const isDue = row !== undefined && (decided === undefined || !isWritten(row, at, fragment) || lacksVersion());
    if (isCommitted) done ??= once;
    const remembers = isCommitted && others.length > 0;
    const left = remembers ? encodeLockEntry({ state: "committed", home, others }) : undefined;
    const isHome = entry.others !== undefined;
    unlocks.push({ isHome, row: isDue ? row : undefined, entry: { position: at, document: left } });
  }
  const { rows, entries } = nextUnlocks(unlocks);
  return {
    rows,
    ...(receipts.size === 0 ? {} : { receipts: rows.map((row) => receipts.get(row)) }),
    changes: entries,
    isPartial: entries.length < unlocks.length,
    told: { state: outcome },
    ...(remembered === undefined ? { outcome } : {}),
    ...(done === undefined ? {} : { once: done }),
  };
}

/** Whether an earlier record of the commit wrote the row. Only the lock's owner can make it newer than its entry. */
function isWritten(row: RowChange, entry: Position, fragment: ParticipantState): boolean {
  const { version, document } = fragment.read(row.position);
  return document === undefined ? row.document === undefined : version > fragment.read(entry).version;
}

function forget(id: TransactionId, steps: readonly WriteStep[], fragment: ParticipantState): Plan {
  const changes = steps
    .filter(({ position }) => entryAt(fragment, position, id)?.state === "committed")
    .map(({ position }) => ({ position: lockPosition(position, id), document: undefined }));
  return { changes, told: { state: "done" } };
}

const noLock = { isHeld: false, writes: false };

/** The resulting locks of the rows that a phase locked or unlocked. */
export function locksAfter(
  { id, kind }: Phase,
  changes: readonly RowChange[],
  locksOn: (row: Position) => readonly RowLock[],
): readonly (readonly [row: Position, holds: readonly RowLock[]])[] {
  return changes.map(({ position, document }) => {
    const { row, id: owner } = parseLockPosition(position);
    const others = locksOn(row).filter((hold) => hold.id !== id);
    const { isHeld, writes } = document === undefined ? noLock : lockModeOf(document);
    invariant(owner === id, "a transaction changes only its own locks");
    invariant(isHeld === (kind === "prepare"), "a prepare takes locks, and other phases release them");
    invariant(
      !isHeld || conflictingLocks(others, writes).length === 0,
      "a write lock excludes all other locks of its row",
    );
    return [row, isHeld ? [...others, { id, writes }] : others] as const;
  });
}

function entryAt(fragment: ParticipantState, position: Position, id: TransactionId): LockEntry | undefined {
  const { document } = fragment.read(lockPosition(position, id));
  return document === undefined ? undefined : decodeLockEntry(document);
}
