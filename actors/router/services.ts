// The components shared by a router's query handlers, and functions for sending a request's operations.

import type { Context } from "../../src/base/kernel/context.js";
import { type Effects, none } from "../../src/base/kernel/effect.js";
import type { Fault } from "../../src/base/kernel/fault.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import type { FragmentView } from "../../src/control/ledger/view.js";
import type { Op } from "../../src/data/query/exec.js";
import type { Query, ReadLevel } from "../../src/data/query/query.js";
import { unnamedGroup } from "../../src/prediction/load/group.js";
import type { Call, Lane, Operation, Outcome } from "./call.js";
import type { RouterConfig } from "./config.js";
import type { Dispatcher } from "./dispatcher.js";
import type { Located, Locations } from "./locations.js";
import type { PendingRequest, RequestTracker } from "./request-tracker.js";
import type { ResolutionQueue } from "./transactions/resolution-queue.js";
import type { ViewBarrier } from "./view-barrier.js";

export interface Services {
  readonly config: RouterConfig;
  readonly dispatcher: Dispatcher;
  readonly tracker: RequestTracker;
  readonly locations: Locations;
  readonly barrier: ViewBarrier;
  readonly hash: Hash;
  /** Generates a globally unique request id. */
  requestId(context: Context): string;
  readonly telling: ResolutionQueue;
}

export type QueryOf<K extends Query["op"]> = Extract<Query, { op: K }>;
export type QueryHandler<K extends Query["op"]> = (
  services: Services,
  pending: PendingRequest,
  table: Located,
  query: QueryOf<K>,
  context: Context,
) => Effects;

/** The fields of an operation that cannot be derived from its request. */
export interface OperationSpec extends Pick<Operation, "onlyChecks" | "isCommitted" | "cannotCommit"> {
  readonly access: "read" | "write";
  readonly lane: Lane;
  readonly read: ReadLevel | undefined;
  readonly bytes: number;
  readonly find: () => FragmentView | undefined;
  readonly abandonReason?: (call: Call) => Fault | undefined;
  readonly opFor: (fragment: FragmentView) => Op;
  readonly done: (outcome: Outcome, context: Context) => Effects;
  /** Timeout of one attempt. The default is longer for scans and aggregates. */
  readonly attemptTimeoutMs?: number;
  /** The router chose the rows to maintain a unique index, so the caller's tenant credential does not apply. */
  readonly isMaintenance?: boolean | undefined;
}

export function send(
  services: Services,
  pending: PendingRequest,
  table: Located,
  spec: OperationSpec,
  context: Context,
): Effects {
  const operation: Operation = {
    table,
    access: spec.access,
    onlyChecks: spec.onlyChecks,
    isCommitted: spec.isCommitted,
    cannotCommit: spec.cannotCommit,
    // The write itself was charged to the group's rate already.
    group: spec.isCommitted === true ? unnamedGroup : pending.group,
    trace: pending.trace,
    lane: spec.lane,
    anyReplica: spec.read !== undefined && spec.read.level !== "strong",
    deadlineMs: pending.deadlineMs,
    attemptTimeoutMs: spec.attemptTimeoutMs ?? tryTime(services, pending, spec.lane),
    bytes: spec.bytes,
    find: spec.find,
    abandonReason: spec.abandonReason,
    opFor: spec.opFor,
    done: spec.done,
  };
  return sendOperation(services, pending, operation, context, spec.isMaintenance);
}

/** Replying to a request cancels its calls, so `done` is never called for a finished request. */
export function sendOperation(
  services: Services,
  pending: PendingRequest,
  operation: Operation,
  context: Context,
  isMaintenance = false,
): Effects {
  if (pending.finished) return none;
  // The entries of a unique index belong to no tenant. A request cannot name them, so the router chose these.
  const isRestricted = pending.isTenant && !isMaintenance && operation.table.def.valuesOf === undefined;
  const { call, effects } = services.dispatcher.submit(operation, context, isRestricted ? pending.user : undefined);
  if (!call.ended) pending.addCall(call);
  return effects;
}

/** One attempt at a scan may use most of the timeout, because a large fragment could otherwise never be read. */
function tryTime(services: Services, pending: PendingRequest, lane: Lane): number {
  const { askTimeoutMs } = services.config.timing;
  return lane === "slow" ? Math.max(askTimeoutMs, Math.floor(pending.timeoutMs * 0.6)) : askTimeoutMs;
}

/** Fails a request that spans fragments, naming the fragment that caused the error. */
export function rejectForFragment(
  services: Services,
  pending: PendingRequest,
  outcome: { readonly fault: Fault; readonly fragment: FragmentView | undefined },
): Effects {
  const { fault: why, fragment } = outcome;
  if (fragment === undefined) return services.tracker.reject(pending, why);
  return services.tracker.reject(pending, {
    ...why,
    message: `fragment ${fragment.id}: ${why.message}`,
    detail: { ...why.detail, fragment: fragment.id },
  });
}
