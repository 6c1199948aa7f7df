// The state that a coordinator keeps for a request and for each attempt to commit it.

import type { Bytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import type { Fault } from "../../../src/base/kernel/fault.js";
import { invariant } from "../../../src/base/kernel/invariant.js";
import type { TableRange, TableStep } from "../../../src/data/query/decode-transaction.js";
import type { IdempotencyKey, Receipts, TransactionId } from "../../../src/data/query/phase.js";
import type { Position } from "../../../src/data/table/table.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import type { Services } from "../services.js";
import type { ClaimStep, IndexMaintenance, StepPlan } from "./claims.js";
import type { Part, Participants } from "./parts.js";
import type { Callback } from "./read-rows.js";

export interface TransactionSpec {
  /**
   * `steps`: the caller listed the steps. `write`: a write or batch on one table. `backfill`: adds rows to a new unique
   * index. `release`: deletes stale index entries on behalf of another transaction, whose tenant need not own the rows.
   */
  readonly purpose: "steps" | "write" | "backfill" | "release";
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
  /** For a write to one table: makes the fragments remember the versions of its rows. */
  readonly receipts?: Receipts | undefined;
}

/** How a transaction ends. There is no outcome if its request ends first, as at its deadline. */
export type TransactionOutcome =
  | Commit
  /** Only for a `write`: it needs no transaction, and nothing was written. */
  | { readonly kind: "unnecessary" }
  /** The row `owner` already has a unique value that the transaction needs. */
  | { readonly kind: "duplicate"; readonly why: Fault; readonly wanted: ClaimStep; readonly owner: Position }
  | { readonly kind: "failed"; readonly why: Fault };

/** A caller that does not reply at once must set `pending.inDoubt` if its client's own steps were committed. */
export interface Commit {
  readonly kind: "committed";
  /** The transaction was already committed by an earlier request with the same id. */
  readonly isRepeat: boolean;
  /** With `returnDoc`: the rows as they were prepared, by position, as far as they are known. */
  readonly documents: ReadonlyMap<string, Bytes | null>;
}

/** The reply of `transact`, and the error of any other request whose transaction did not commit. */
export function replyWithOutcome({ tracker }: Services, pending: PendingRequest, outcome: TransactionOutcome): Effects {
  invariant(outcome.kind !== "unnecessary", "a write that needs no transaction is sent by its caller");
  return outcome.kind === "committed"
    ? tracker.reply(pending, { committed: true })
    : tracker.reject(pending, outcome.why);
}

export interface Request extends TransactionSpec {
  readonly done: Callback<TransactionOutcome>;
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
  confirm(then: Callback<Fault | undefined>, context: Context): Effects;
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
