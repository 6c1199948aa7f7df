// Tracks a router's requests in flight and enforces their deadlines.
// - Every request gets exactly one reply. A single timer is set for the earliest deadline.
// - Requests and bytes are bounded, as are each user's share and rate. A query beyond them returns to the admission
//   queue. Any other request is rejected with OVERLOADED.
// - A write that may have been applied fails with UNKNOWN_OUTCOME, never with a timeout or a rejection.

import { isTenantKeyChanged } from "../../src/api/tenant/planned-key.js";
import { limits } from "../../src/base/config/limits.js";
import { RateLimiter } from "../../src/base/flow/rate-limiter.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effect, Effects, ReplyTo } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { type Fault, fault, ok, type Result } from "../../src/base/kernel/fault.js";
import { IdMap } from "../../src/base/kernel/id-map.js";
import { isTenantUser } from "../../src/base/names/users.js";
import type { Call } from "./call.js";
import type { Dispatcher } from "./dispatcher.js";
import { tableGone } from "./errors.js";
import { isShed } from "./overload/rejections.js";

/** Describes a query that has passed admission control. */
export interface Arrival {
  readonly arrivedMs: number;
  finished(wasDropped: boolean): void;
  /** Returns the query to the admission queue instead of finishing it. It must have had no effect. */
  defer(why: Fault): void;
}

/**
 * Objects that live as long as a request are class instances. When many requests are in flight, V8 starts to allocate
 * object literals of that lifetime in the old generation, where they retain all they refer to until a full collection.
 */
export class PendingRequest {
  readonly arrival: Arrival | undefined;
  /** The caller's client group. */
  readonly group: string;
  /** The caller, as identified by the NATS server. */
  readonly user: string;
  /** Whether `user` is a tenant credential. */
  readonly isTenant: boolean;
  /** Trace handle, if the request is traced. */
  readonly trace: string | undefined;
  /** Changes the reply just before it is sent. */
  amendReply: ((reply: object) => object) | undefined;
  timeoutMs: number = limits.defaultDeadlineMs;
  bytes = emptyRequestBytes;
  /** The last attempt to reserve memory failed. */
  lacksMemory = false;
  finished = false;
  /** Set for writes. The client needs it to retry after an unknown outcome. */
  requestId: string | undefined;
  /** The write is or may be applied, so any fault is reported as UNKNOWN_OUTCOME. */
  inDoubt = false;
  /** The fault to report at the deadline instead of a plain timeout. */
  obstacle: Fault | undefined;
  /** The number of administrative changes that were sent to a leader and may have taken effect. */
  adminChanges = 0;
  /** What the request is waiting for, to explain a timeout when no call is in flight. */
  waitingFor: string | undefined;
  /** Restarts the request after an error that a recreated or altered table may explain. */
  restart: ((why: Fault) => Effects) | undefined;
  /** The request did not fit its table's cached definition, and is decoded again after a refresh. */
  isRechecked = false;
  /** The request has begun a write, so it must not be started again. */
  hasWritten = false;
  /** How many more of its scans of a fragment count towards rates. */
  chargedScans = Number.POSITIVE_INFINITY;
  /** Most requests make a single call, which needs no list. */
  private firstCall: Call | undefined;
  private laterCalls: Call[] | undefined;

  constructor(
    readonly number: number,
    readonly from: ReplyTo,
    caller: Caller,
    /** The deadline, on this host's monotonic clock. */
    public deadlineMs: number,
  ) {
    this.arrival = caller.arrival;
    this.group = caller.group;
    this.user = caller.user;
    this.isTenant = isTenantUser(caller.user);
    this.trace = caller.trace;
  }

  /** Counts a scan of a fragment, and returns its `isPart`. */
  countScan(): true | undefined {
    return this.chargedScans-- > 0 ? undefined : true;
  }

  addCall(call: Call): void {
    this.hasWritten ||= call.operation.access === "write";
    if (this.firstCall === undefined) {
      this.firstCall = call;
      return;
    }
    this.laterCalls ??= [];
    if (this.laterCalls.length > longCallList) this.laterCalls = this.laterCalls.filter(({ ended }) => !ended);
    this.laterCalls.push(call);
  }

  /** The calls that have not ended, oldest first. */
  openCalls(): readonly Call[] {
    const { firstCall, laterCalls } = this;
    if (firstCall === undefined || (firstCall.ended && laterCalls === undefined)) return noCalls;
    return [firstCall, ...(laterCalls ?? [])].filter(({ ended }) => !ended);
  }

  cancelCalls(dispatcher: Dispatcher): void {
    for (const call of this.openCalls()) dispatcher.cancel(call);
    this.firstCall = undefined;
    this.laterCalls = undefined;
  }
}

export interface Caller extends Pick<PendingRequest, "user" | "group" | "trace" | "arrival"> {
  /** The part of the reserve beyond the limits that the request may use, from 0 to 1. */
  readonly reserveAccess: number;
}

export interface RequestTracker {
  hasRoom(user: string): boolean;
  /** The share that is in use of whichever limit the user's requests would reach first. */
  usedShare(user: string): number;
  admit(from: ReplyTo, caller: Caller, context: Context): Result<PendingRequest>;
  /** Sets the timeout. For a query, it includes the time spent in the admission queue. */
  setDeadline(pending: PendingRequest, grantedMs: number, context: Context): void;
  /** Reserves memory for a request. Returns false if the router's limit would be exceeded. */
  reserveBytes(pending: PendingRequest, bytes: number): boolean;
  reply(pending: PendingRequest, body: object): Effects;
  reject(pending: PendingRequest, why: Fault): Effects;
  sweep(context: Context): Effects;
  /** Fails all requests, because the router is stopping. */
  rejectAll(): Effects;
  /** Sets the timer for the earliest deadline, unless it is already set. */
  arm(context: Context): Effects;
  waiting(): number;
}

export const sweepTimer = "router/sweep";
export const memoryLimitReached = fault("OVERLOADED", "this router has reached its memory limit; try again later", {
  retryAfterMs: 20,
});
export const routerStopping = fault(
  "UNAVAILABLE",
  "this router is stopping and did not execute the request; try again to reach another router",
);
const emptyRequestBytes = 256;
const longCallList = 2 * limits.getManyKeys;
const noCalls: readonly Call[] = [];
const reserveShare = 1 / 16;
/** A sweep visits every request, so the minimum time between sweeps grows with their number. */
const requestsPerSweepMs = 128;

export interface TrackerLimits {
  readonly maxRequests?: number;
  readonly bufferBytes?: number;
  /** Rate limit per user. */
  readonly userPerSecond?: number;
}

export function createRequestTracker(dispatcher: Dispatcher, rules: TrackerLimits = {}): RequestTracker {
  const { maxRequests = limits.routerRequests, bufferBytes = limits.routerBytes, userPerSecond } = rules;
  const maxInFlight = Math.max(1, Math.floor(maxRequests * limits.userShare));
  /** Requests in flight by user. Those without a user come from the cluster or from within a client. */
  const held = new Map<string, number>();
  const rates = new RateLimiter();
  const open = new IdMap<PendingRequest>();
  let admitted = 0;
  let bytes = 0;
  /** When the next sweep is due. The request that set this time may have finished. */
  let earliestMs = Number.POSITIVE_INFINITY;
  let armedMs = Number.POSITIVE_INFINITY;

  function overloaded(what: string): { ok: false; fault: Fault } {
    return {
      ok: false,
      fault: fault("OVERLOADED", `this router has reached its limit of ${what} in flight; try again later`, {
        retryAfterMs: 20,
      }),
    };
  }

  /** Counts a request for its user, or returns the limit that it would exceed. */
  function chargeUser(user: string, reserve: number, nowMs: number): Fault | undefined {
    const own = held.get(user) ?? 0;
    if (own >= maxInFlight + reserve) {
      const note = `this user has reached the limit of ${maxInFlight} concurrent requests per router; try again later`;
      return fault("OVERLOADED", note, { retryAfterMs: 20 });
    }
    if (userPerSecond !== undefined) {
      const rate = { name: user, perSecond: userPerSecond };
      const retryAfterMs = rates.waitMs(rate, 1, nowMs);
      const note = `this user exceeds the limit of ${userPerSecond} requests per second per router`;
      if (retryAfterMs > 0) return fault("OVERLOADED", note, { retryAfterMs, limit: userPerSecond });
      rates.charge(rate, 1, nowMs);
    }
    held.set(user, own + 1);
    return undefined;
  }

  function remove(pending: PendingRequest): void {
    pending.finished = true;
    open.delete(pending.number);
    const own = held.get(pending.user) ?? 0;
    if (own <= 1) held.delete(pending.user);
    else held.set(pending.user, own - 1);
    bytes -= pending.bytes;
    pending.cancelCalls(dispatcher);
  }

  function close(pending: PendingRequest, body: { readonly fault?: Fault }): Effects {
    if (pending.finished) return none;
    remove(pending);
    pending.arrival?.finished(body.fault !== undefined && isShed(body.fault));
    return [{ kind: "reply", to: pending.from, body: pending.amendReply?.(body) ?? body }];
  }

  return {
    hasRoom: (user) =>
      open.size < maxRequests && bytes + limits.requestBytes <= bufferBytes && (held.get(user) ?? 0) < maxInFlight,
    usedShare: (user) => Math.max(open.size / maxRequests, bytes / bufferBytes, (held.get(user) ?? 0) / maxInFlight),
    admit(from, caller, context) {
      const reserve = maxRequests * reserveShare * caller.reserveAccess;
      if (open.size >= maxRequests + reserve) return overloaded("requests");
      if (bytes + emptyRequestBytes > bufferBytes) return overloaded("bytes");
      const refused = caller.user === "" ? undefined : chargeUser(caller.user, reserve, context.nowMs);
      if (refused !== undefined) return { ok: false, fault: refused };
      const pending = new PendingRequest(admitted++, from, caller, context.nowMs + limits.defaultDeadlineMs);
      bytes += pending.bytes;
      open.set(pending.number, pending);
      earliestMs = Math.min(earliestMs, pending.deadlineMs);
      return ok(pending);
    },
    setDeadline(pending, grantedMs, context) {
      pending.timeoutMs = grantedMs;
      pending.deadlineMs = (pending.arrival?.arrivedMs ?? context.nowMs) + grantedMs;
      earliestMs = Math.min(earliestMs, pending.deadlineMs);
    },
    reserveBytes(pending, more) {
      pending.lacksMemory = bytes + more > bufferBytes;
      if (pending.finished || pending.lacksMemory) return false;
      pending.bytes += more;
      bytes += more;
      return true;
    },
    reply: close,
    reject(pending, why) {
      if (pending.inDoubt) return close(pending, { fault: unknownWrite(pending, `no result (${why.code})`) });
      if (why.code === "OVERLOADED" && canWaitForMemory(pending)) {
        remove(pending);
        pending.arrival?.defer(why);
        return none;
      }
      const isRecheck = isTenantKeyChanged(why) || (!pending.isRechecked && dependsOnDefinition(why));
      if ((why !== tableGone && !isRecheck) || pending.restart === undefined || pending.finished)
        return close(pending, { fault: why });
      pending.isRechecked ||= isRecheck;
      pending.cancelCalls(dispatcher);
      return pending.restart(why);
    },
    sweep(context) {
      const effects: Effect[] = [];
      armedMs = Number.POSITIVE_INFINITY;
      earliestMs = Number.POSITIVE_INFINITY;
      for (const [, pending] of open.entries()) {
        if (context.nowMs >= pending.deadlineMs)
          effects.push(...close(pending, { fault: timeoutFault(pending, dispatcher) }));
        else earliestMs = Math.min(earliestMs, pending.deadlineMs);
      }
      earliestMs = Math.max(earliestMs, context.nowMs + Math.floor(open.size / requestsPerSweepMs));
      return effects;
    },
    rejectAll: () => open.entries().flatMap(([, pending]) => close(pending, { fault: shutdownFault(pending) })),
    arm(context) {
      if (earliestMs >= armedMs || open.size === 0) return none;
      armedMs = earliestMs;
      return [{ kind: "wake", name: sweepTimer, afterMs: Math.max(0, earliestMs - context.nowMs) }];
    },
    waiting: () => open.size,
  };
}

function canWaitForMemory({ lacksMemory, arrival, finished, hasWritten }: PendingRequest): boolean {
  return lacksMemory && arrival !== undefined && !finished && !hasWritten;
}

function dependsOnDefinition(why: Fault): boolean {
  return why.code === "BAD_KEY" || why.code === "BAD_CURSOR" || why.detail?.needs === "tenantKey";
}

function shutdownFault(pending: PendingRequest): Fault {
  const why = "the router stopped before the reply arrived";
  if (mayHaveWritten(pending)) return unknownWrite(pending, why);
  if (pending.adminChanges > 0) return fault("UNKNOWN_OUTCOME", `${why}: the operation ${outcomeUnknown}`);
  return routerStopping;
}

function timeoutFault(pending: PendingRequest, dispatcher: Dispatcher): Fault {
  const { timeoutMs, adminChanges, waitingFor } = pending;
  if (mayHaveWritten(pending)) return unknownWrite(pending, `no reply within ${timeoutMs} ms`);
  const obstacle = pending.openCalls().flatMap((call) => dispatcher.obstacleOf(call) ?? [])[0];
  if (obstacle !== undefined && isWorthReporting(obstacle)) return obstacle;
  if (pending.obstacle !== undefined) return pending.obstacle;
  const why = obstacle?.message ?? waitingFor;
  const reason = why === undefined ? "" : ` (${why})`;
  return fault(
    "DEADLINE_EXCEEDED",
    adminChanges > 0
      ? `not completed within ${timeoutMs} ms${reason}: the operation ${outcomeUnknown}, or increase deadlineMs`
      : `not executed within ${timeoutMs} ms${reason}; try again, or increase deadlineMs`,
    obstacle === undefined ? undefined : { cause: obstacle.code },
  );
}

/** Whether the fault tells the caller more than the timeout that it led to. */
export function isWorthReporting({ code }: Fault): boolean {
  return code === "FRAGMENT_FAULTED" || code === "OVERLOADED";
}

const outcomeUnknown = "may have completed or still be running; check before repeating it";

function mayHaveWritten(pending: PendingRequest): boolean {
  if (pending.inDoubt) return true;
  return pending
    .openCalls()
    .some(
      ({ operation, maybeDone, sent }) =>
        operation.access === "write" && !operation.cannotCommit && (maybeDone || sent),
    );
}

function unknownWrite({ requestId }: PendingRequest, why: string): Fault {
  return fault(
    "UNKNOWN_OUTCOME",
    `${why}: the write may or may not have been applied; send it again with the same requestId to find out`,
    requestId === undefined ? undefined : { requestId },
  );
}
