// The state that a coordinator keeps for a request and for each attempt to commit it.

import type { Bytes } from "../../../src/kernel/bytes.js";
import type { Context } from "../../../src/kernel/context.js";
import { type Effects, none } from "../../../src/kernel/effect.js";
import type { Fault } from "../../../src/kernel/fault.js";
import { invariant } from "../../../src/kernel/invariant.js";
import type { TableRange, TableStep } from "../../../src/query/decode-transaction.js";
import type { IdempotencyKey, Receipts, TransactionId } from "../../../src/query/phase.js";
import type { Position } from "../../../src/table/table.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import type { ClaimStep, IndexMaintenance, StepPlan } from "./claims.js";
import type { Part, Participants } from "./parts.js";

export interface TransactionSpec {
  readonly pending: PendingRequest;
  readonly steps: readonly TableStep<Located>[];
  readonly once: IdempotencyKey;
  readonly maintenance: IndexMaintenance;
  readonly ranges?: readonly TableRange<Located>[];
  /** The index of each step in the caller's `ops`, for errors. */
  readonly opIndexes?: readonly number[];
  /** The id under which the caller has reserved or picked rows. All attempts have its age. */
  readonly age?: TransactionId | undefined;
  /** The index of the step that takes the primary lock, instead of the first write. */
  readonly anchor?: number;
  /** The router chose the rows to maintain a unique index. */
  readonly isMaintenance?: true;
  /** For a write to one table: makes the fragments remember the versions of its rows. */
  readonly receipts?: Receipts | undefined;
  /** Sends a single-table write directly if it turns out to need no transaction. */
  readonly direct?: (context: Context) => Effects;
  /** Replaces the default reply. It must set `pending.inDoubt` if the caller's own steps were committed. */
  readonly committed?: (commit: Commit, context: Context) => Effects;
  /** Called on a unique violation. By default the request fails. */
  readonly taken?: (wanted: ClaimStep, owner: Position, context: Context) => Effects;
  /** For a transaction inside another request: called instead of failing it when a row has changed or is dropped. */
  readonly obsolete?: (context: Context) => Effects;
  /** Called when the transaction has failed for good. The request fails too, unless this returns effects. */
  readonly failed?: (why: Fault, context: Context) => Effects | undefined;
}

export interface Commit {
  /** The transaction was already committed by an earlier request with the same id. */
  readonly isRepeat: boolean;
  /** With `returnDoc`: the rows as they were prepared, by position, as far as they are known. */
  readonly documents: ReadonlyMap<string, Bytes | null>;
}

export interface Request extends TransactionSpec {
  firstId: TransactionId | undefined;
  tries: number;
  /** The locks did not fit into one log record, so each prepare may use several. */
  isStaged: boolean;
}

const transitions = {
  /** Its ranges are being reserved and compared. */
  verifying: ["queued", "aborted"],
  /** Queued behind this router's other transactions on the same rows. */
  queued: ["preparing", "aborted"],
  preparing: ["committed", "aborted", "proposing"],
  /** An outcome was proposed at the primary lock, which may have recorded the other one already. */
  proposing: ["committed", "aborted"],
  committed: [],
  aborted: [],
} as const;

type AttemptState = keyof typeof transitions;

/** See `range-checks.ts`. */
export interface HeldRanges {
  confirm(then: (why: Fault | undefined, context: Context) => Effects, context: Context): Effects;
  release(context: Context): Effects;
}

export interface Attempt {
  readonly request: Request;
  readonly plan: StepPlan;
  readonly participants: Participants;
  readonly documents: Map<string, Bytes | null>;
  /** Set if the transaction has range conditions. */
  readonly ranges: HeldRanges | undefined;
  state: AttemptState;
}

export function moveTo(attempt: Attempt, next: AttemptState): void {
  const allowed: readonly AttemptState[] = transitions[attempt.state];
  invariant(allowed.includes(next), () => `a transaction that is ${attempt.state} cannot become ${next}`);
  attempt.state = next;
}

/**
 * Whether rows are committed in key order, which keeps the record of their versions compact. A batch within one
 * fragment keeps its own order, from which a primary of version 0.2 derives the versions for a retry. That is too
 * costly with `returnDoc`, where each run of consecutive rows would store its own documents.
 */
export function commitsInKeyOrder({ receipts }: Request, parts: readonly Part[]): boolean {
  if (receipts === undefined) return false;
  return receipts.returnDoc === true || parts.filter(({ table }) => table.def.valuesOf === undefined).length > 1;
}

export function releaseRanges({ ranges }: Attempt, context: Context): Effects {
  return ranges?.release(context) ?? none;
}

export function tablesOf({ steps, ranges = [] }: Request): readonly Located[] {
  return [...steps, ...ranges].map(({ table }) => table);
}
