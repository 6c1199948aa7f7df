// Types for an operation on one fragment, and for the state of its attempts.

import type { Flow } from "../../src/base/flow/fair-queue.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import type { Fault } from "../../src/base/kernel/fault.js";
import type { NodeId } from "../../src/base/names/subjects.js";
import type { FragmentView } from "../../src/control/ledger/view.js";
import type { Op, OpResult } from "../../src/data/query/exec.js";
import type { TenantGroup } from "../../src/prediction/load/tenant-group.js";
import type { Located } from "./locations.js";

/**
 * `quick` operations are batched. `prompt` operations are batched without delay, because other requests wait for them.
 * `slow` operations (large replies) and `waiting` operations (late replies) each get their own message. `probe`
 * operations are scans that end after one slice with a small reply, so they are batched without delay.
 */
export type Lane = "quick" | "prompt" | "probe" | "slow" | "waiting";

export type Result = Exclude<OpResult, { readonly op: "fault" }>;
export type Outcome = { readonly result: Result; readonly fragment: FragmentView } | Failure;

export interface Failure {
  readonly fault: Fault;
  readonly fragment: FragmentView | undefined;
  /** An earlier attempt got no reply, so the write may have been applied. */
  readonly maybeDone?: true;
}

export interface Operation {
  readonly table: Located;
  readonly access: "read" | "write";
  /** A phase of a transaction that carries no writes, so it may use the subject for tables that the user only reads. */
  readonly onlyChecks?: boolean | undefined;
  /** The operation fetches the result of a committed write, so it is retried until the deadline. */
  readonly isCommitted?: boolean | undefined;
  /** A phase of a transaction that cannot make it commit, so its loss leaves no doubt about the outcome. */
  readonly cannotCommit?: boolean | undefined;
  /** The caller's client group. */
  readonly group: string;
  /** Trace handle, if the request is traced. */
  readonly trace?: string | undefined;
  readonly lane: Lane;
  /** Whether any ready replica may serve the operation, rather than only the primary. */
  readonly anyReplica: boolean;
  /** The deadline, on this host's monotonic clock. */
  readonly deadlineMs: number;
  /** Timeout of one attempt. */
  readonly attemptTimeoutMs: number;
  /** Approximate encoded size. */
  readonly bytes: number;
  /** Locates the fragment to which the operation is sent. Called for each attempt. */
  find(): FragmentView | undefined;
  /** Returns a fault if the operation should be abandoned. Called for each attempt. */
  abandonReason?: ((call: Call) => Fault | undefined) | undefined;
  opFor(fragment: FragmentView): Op;
  done(outcome: Outcome, context: Context): Effects;
}

/** An operation in progress. See `PendingRequest` for why this is a class. */
export class Call implements Flow {
  readonly group: string;
  member: string;
  /** Undefined until the call is routed, and for a table without a tenant key. */
  tenant: TenantGroup | undefined;
  /** The user name of the tenant credential that the node must check. */
  credential: string | undefined;
  /** An attempt got no reply, so the write may have been applied. */
  maybeDone: boolean;
  ended = false;
  sent = false;
  /** Some attempt was sent, so a node accounts for this demand. */
  reachedNode = false;
  /** When the current attempt began to wait for a slot in the send window, and how long it waited. */
  queuedSinceMs: number | undefined;
  queuedMs = 0;
  attempts = 0;
  /** How often a node pushed back. */
  overloads = 0;
  /** The node that pushed back counts the call as unserved, unless it is sent again by then. */
  retryByMs = Number.POSITIVE_INFINITY;
  /** Reduced after a message failed because of its size, or of another operation in it. */
  maxBatchOps: number;
  /** Set after a follower rejected the read as too stale. */
  toPrimary = false;
  fragment: FragmentView | undefined;
  /** The node to which the latest attempt was routed. */
  node: NodeId = "";
  epochTried = 0;
  /** That attempt needs a primary that has not opened yet, which can take as long as an election in JetStream. */
  isOpening = false;
  /** The view refresh after which an operation that needs a higher cluster version is rejected. */
  awaitedRefresh: number | undefined;
  dueMs = 0;
  lastFault: Fault | undefined;

  constructor(
    readonly operation: Operation,
    maxBatchOps: number,
  ) {
    this.group = operation.group;
    this.member = operation.table.def.valuesOf ?? operation.table.def.name;
    this.maybeDone = operation.isCommitted === true;
    this.maxBatchOps = maxBatchOps;
  }
}
