// Routes operations to nodes, interprets the replies and retries. `node-queues.ts` builds the messages.
// - Every operation ends exactly once: with a result, with a fault, or by cancellation.
// - A write that may have been applied is retried with the same request id, and is never reported as rejected.
// - An operation that cannot be sent or decoded fails alone: its message is split until it has one to itself.
// - Retries are bounded by the deadline and, under overload, by a retry budget (`throttle.ts`).

import { protocolVersion } from "../../src/config/versions.js";
import { sameRange } from "../../src/fragment/range.js";
import { isReplyFull } from "../../src/fragment/returned-documents.js";
import type { Context } from "../../src/kernel/context.js";
import type { AskOutcome, Effect, Effects, Ticket } from "../../src/kernel/effect.js";
import { none } from "../../src/kernel/effect.js";
import { type Fault, fault } from "../../src/kernel/fault.js";
import { rejected } from "../../src/kernel/rejected.js";
import { unsupportedByCluster } from "../../src/ledger/node-versions.js";
import type { FragmentView } from "../../src/ledger/view.js";
import { tenantOfOp } from "../../src/load/tenant-group.js";
import { decodeExecReply } from "../../src/protocol/exec-codec.js";
import type { ExecReply, OpResult } from "../../src/query/exec.js";
import { requirementOf } from "../../src/query/required-version.js";
import { limitsOf } from "./batching.js";
import { Call, flowOf, type Operation, type Outcome } from "./call.js";
import type { RouterConfig } from "./config.js";
import { tableGone } from "./errors.js";
import { faultIn } from "./faults.js";
import type { Locations, ViewSource } from "./locations.js";
import type { NodeQueues, SentBatch } from "./node-queues.js";
import type { OverloadDetector } from "./overload/detector.js";
import { isRateLimit, rejections } from "./overload/rejections.js";
import type { ShedReports } from "./overload/shed-reports.js";
import { type RetryDecision, retryAfterMsOf, retryDecisionOf } from "./retry-decision.js";
import { ScanWatchdog } from "./scan-watchdog.js";
import { createThrottle } from "./throttle.js";

export interface Dispatcher {
  submit(
    operation: Operation,
    context: Context,
    credential?: string,
    request?: Call["request"],
  ): { readonly call: Call; readonly effects: Effects };
  /** Abandons a call. A late reply is ignored. */
  cancel(call: Call): void;
  answered(ticket: Ticket, outcome: AskOutcome, context: Context): Effects | undefined;
  retry(context: Context): Effects;
  checkScans(context: Context): Effects;
  /** Advances the calls that wait for a send window. Call after every step. */
  refill(context: Context): Effects;
  /** Reroutes unsent calls, and immediately retries those whose fragment has changed and scans on failed nodes. */
  viewChanged(context: Context): Effects;
}

export interface DispatcherPorts {
  readonly queues: NodeQueues;
  readonly locations: Locations;
  readonly source: ViewSource;
  readonly reports: ShedReports;
  detectorOf(call: Call): OverloadDetector | undefined;
}

/** A call gives up only when it has made this many attempts and its deadline allows no more. */
const minTries = 64;
const maxOverloadPauseMs = 500;
const maxOverloads = 3;
const firstPauseMs = 4;
const maxPauseMs = 150;

const staleVersion = fault("UNAVAILABLE", "the cluster version could not be read; try again");

export const retryTimer = "router/retry";

export function createDispatcher(config: RouterConfig, ports: DispatcherPorts): Dispatcher {
  const { queues, locations, source, reports, detectorOf } = ports;
  const paused = new Set<Call>();
  const throttle = createThrottle();
  const scans = new ScanWatchdog(config, queues, source);
  let retryAtMs = Number.POSITIVE_INFINITY;

  /** Chooses the node for a call and enqueues it. */
  function place(call: Call, context: Context): Effects {
    const { operation } = call;
    const fragment = operation.find();
    const why = operation.abandonReason?.(call);
    if (why !== undefined) return end(call, { fault: why, fragment: call.fragment }, context);
    call.fragment = fragment;
    if (fragment === undefined && isGone(operation)) return end(call, { fault: tableGone, fragment }, context);
    if (fragment === undefined)
      return pause(
        call,
        0,
        fault("UNAVAILABLE", `no fragment of table ${operation.table.def.name} is known to hold this key yet`),
        context,
      );
    const tooNew = unsupported(operation, fragment);
    if (tooNew !== undefined) return awaitVersion(call, tooNew, context);
    const node =
      operation.anyReplica && !call.toPrimary
        ? locations.readerOf(operation.table, fragment, context.random)
        : fragment.primary;
    call.node = node;
    if (operation.table.def.tenantKey !== undefined)
      call.tenant ??= tenantOfOp(operation.table.def, operation.opFor(fragment));
    call.epochTried = fragment.epoch;
    call.sent = false;
    const isThrottled = call.attempts === 0 || (call.overloads > 0 && !call.maybeDone && waitsOutOverload(call));
    if (operation.lane === "quick" && isThrottled) {
      const rejection = throttle.refusal(node, flowOf(call), context.nowMs, context.random);
      if (rejection !== undefined) return overloaded(call, rejection, false, context);
    }
    const effects = queues.add(call, context);
    return operation.lane === "slow" && operation.access === "read" ? [...effects, ...scans.arm()] : effects;
  }

  function unsupported(operation: Operation, fragment: FragmentView): Fault | undefined {
    const view = source.view(operation.table.partition);
    if (view === undefined || view.clusterVersion === protocolVersion) return undefined;
    const required = requirementOf(operation.opFor(fragment));
    return required && unsupportedByCluster(view, ...required)?.fault;
  }

  /** A client's view may predate the raise of the cluster version, so it is refreshed before the call is rejected. */
  function awaitVersion(call: Call, why: Fault, context: Context): Effects {
    const { partition } = call.operation.table;
    const { begun, ended } = source.refreshes(partition);
    call.awaitedRefresh ??= begun + 1;
    if (ended >= call.awaitedRefresh) return end(call, { fault: why, fragment: undefined }, context);
    return [...pause(call, 0, staleVersion, context), ...source.hint(partition, 0)];
  }

  /**
   * Whether the call waits for overload to pass. Calls in the client library do. A cluster router returns OVERLOADED for
   * its caller to retry, unless the request has several reads: if it restarted all of them, it might never fit a rate
   * limit. A prepare never waits, so that its transaction releases its locks.
   */
  function waitsOutOverload({ operation: { lane, access }, request }: Call): boolean {
    if (config.reach === "edge") return access === "read" || lane === "quick";
    return access === "read" && request?.hasSeveralCalls === true;
  }

  /** Retries within the retry budget. A client also retries beyond it, unless the overload is sustained. */
  function overloaded(call: Call, why: Fault, hasBudget: boolean, context: Context): Effects {
    const { nowMs, random } = context;
    const retryAfterMs = retryAfterMsOf(why);
    call.overloads++;
    // If an earlier attempt may have been applied, a rejection does not settle the outcome.
    if (call.maybeDone || (hasBudget && call.overloads <= maxOverloads)) return pause(call, retryAfterMs, why, context);
    const isSustained = detectorOf(call)?.isOverloaded(nowMs) === true;
    if (!isSustained && !waitsOutOverload(call)) return shed(call, why, context);
    const backoffMs = Math.min(maxOverloadPauseMs, retryAfterMs * 2 ** Math.min(call.overloads - 1, 5));
    const pauseMs = backoffMs * (0.5 + random.next());
    if (!isSustained && nowMs + pauseMs < call.operation.deadlineMs) return pause(call, pauseMs, why, context);
    return shed(call, { ...why, detail: { ...why.detail, shed: "node" } }, context);
  }

  function shed(call: Call, why: Fault, context: Context): Effects {
    // A call that was cancelled before its deadline is not unserved demand.
    if (call.ended && context.nowMs < call.operation.deadlineMs) return none;
    reports.addCall(call, context.nowMs);
    detectorOf(call)?.prolong(context.nowMs);
    return end(call, { fault: why, fragment: call.fragment }, context);
  }

  function isGone({ table }: Operation): boolean {
    return locations.ready() && !locations.has(table);
  }

  function pause(call: Call, atLeastMs: number, why: Fault, context: Context): Effects {
    call.lastFault = why;
    call.sent = false;
    call.attempts++;
    const backoffMs = Math.min(maxPauseMs, firstPauseMs * 2 ** Math.min(call.attempts - 1, 6));
    call.dueMs = context.nowMs + Math.max(atLeastMs, backoffMs * (0.5 + context.random.next() / 2));
    const hasTime = (call.maybeDone ? context.nowMs : call.dueMs) < call.operation.deadlineMs;
    if (call.attempts > minTries && !hasTime) return end(call, { fault: why, fragment: call.fragment }, context);
    paused.add(call);
    return armRetry(call.dueMs, context);
  }

  function armRetry(dueMs: number, context: Context): Effects {
    if (dueMs >= retryAtMs) return none;
    retryAtMs = dueMs;
    return [{ kind: "wake", name: retryTimer, afterMs: Math.max(1, Math.ceil(dueMs - context.nowMs)) }];
  }

  function end(call: Call, outcome: Outcome, context: Context): Effects {
    if (call.ended) return none;
    call.ended = true;
    return call.operation.done(
      call.maybeDone && "fault" in outcome ? { ...outcome, maybeDone: true } : outcome,
      context,
    );
  }

  function settle(call: Call, batch: SentBatch, result: OpResult, context: Context): Effects {
    if (result.op !== "fault") throttle.accepted(call.node, flowOf(call), context.nowMs);
    if (call.ended) return none;
    if (result.op !== "fault") {
      if (call.fragment === undefined) return none;
      return end(call, { result, fragment: call.fragment }, context);
    }
    if (batch.count > 1 && isReplyFull(result.fault)) return resendInSmallerBatch(call, batch, context);
    return refused(call, result.fault, retryDecisionOf(result.fault), context);
  }

  function refused(call: Call, why: Fault, decision: RetryDecision, context: Context): Effects {
    if (call.ended) return none;
    switch (decision.kind) {
      case "final":
        throttle.accepted(call.node, flowOf(call), context.nowMs);
        return end(call, { fault: why, fragment: call.fragment }, context);
      case "stale": {
        if (call.toPrimary) return pause(call, 0, why, context);
        call.toPrimary = true;
        return place(call, context);
      }
      case "overloaded": {
        const group = flowOf(call);
        const limited = call.tenant && why.detail?.group === call.tenant ? call.tenant : call.operation.group;
        if (isRateLimit(why)) reports.noteRateLimit(limited, context.nowMs);
        return overloaded(call, why, throttle.refused(call.node, group, retryAfterMsOf(why), context.nowMs), context);
      }
      case "unknown":
        if (call.operation.access === "write") call.maybeDone = true;
        return pause(call, 0, why, context);
      case "elsewhere":
        return [...pause(call, 0, why, context), ...source.hint(call.operation.table.partition, 0)];
    }
  }

  function failBatch(batch: SentBatch, why: Fault, decision: RetryDecision, context: Context): Effects {
    const effects: Effect[] = [];
    for (const calls of batch.parts) for (const call of calls) effects.push(...refused(call, why, decision, context));
    return effects;
  }

  function splitBatch(batch: SentBatch, maybeExecuted: boolean, context: Context): Effects {
    return batch.parts.flat().flatMap((call) => {
      if (call.ended) return none;
      call.maybeDone ||= maybeExecuted && call.operation.access === "write";
      return resendInSmallerBatch(call, batch, context);
    });
  }

  function resendInSmallerBatch(call: Call, batch: SentBatch, context: Context): Effects {
    call.maxBatchOps = Math.max(1, Math.floor(batch.count / 8));
    return place(call, context);
  }

  /**
   * Handles a permission error. A client does not know its permissions, and may be allowed to take read locks on a
   * table that it cannot write, so those are retried.
   */
  function forbidden(batch: SentBatch, why: Fault, context: Context): Effects {
    const mayCheck = queues.forbidden(batch);
    return batch.parts
      .flat()
      .flatMap((call) =>
        mayCheck && call.operation.onlyChecks === true && !call.ended
          ? place(call, context)
          : refused(call, why, { kind: "final" }, context),
      );
  }

  function delivered(batch: SentBatch, reply: ExecReply, context: Context): Effects {
    const effects: Effect[] = [];
    if (reply.timesMs !== undefined) queues.noteTimes(reply.timesMs);
    const missing: OpResult = {
      op: "fault",
      fault: fault("INTERNAL", `node ${batch.queue.node} returned no result for an operation`),
    };
    for (let part = 0; part < batch.parts.length; part++) {
      const calls = batch.parts[part] as readonly Call[];
      const results = reply.results[part];
      for (let index = 0; index < calls.length; index++)
        for (const effect of settle(calls[index] as Call, batch, results?.[index] ?? missing, context))
          effects.push(effect);
    }
    const known = reply.viewSeq[batch.partition];
    if (known !== undefined && known > 0) effects.push(...source.hint(batch.partition, known));
    return effects;
  }

  function onAnswer(batch: SentBatch, outcome: AskOutcome, context: Context): Effects {
    const { node } = batch.queue;
    switch (outcome.kind) {
      case "nobody":
        return failBatch(batch, fault("UNAVAILABLE", `node ${node} is unreachable`), { kind: "elsewhere" }, context);
      case "timeout":
        return [
          ...failBatch(
            batch,
            fault("UNKNOWN_OUTCOME", `node ${node} did not reply in time`),
            { kind: "unknown" },
            context,
          ),
          ...source.hint(batch.partition, 0),
        ];
      case "answer": {
        const refusal = faultIn(outcome.body);
        if (refusal?.code === "TOO_LARGE" && batch.count > 1) return splitBatch(batch, true, context);
        if (refusal?.code === "UNDECODABLE" && batch.count > 1) return splitBatch(batch, false, context);
        if (refusal?.code === "FORBIDDEN") return forbidden(batch, refusal, context);
        if (refusal !== undefined) return failBatch(batch, refusal, retryDecisionOf(refusal), context);
        const reply = decodeExecReply(outcome.body);
        if (reply.ok) return delivered(batch, reply.value, context);
        return [
          rejected("exec reply", reply.fault.message),
          ...(batch.count > 1
            ? splitBatch(batch, true, context)
            : failBatch(batch, reply.fault, { kind: "unknown" }, context)),
        ];
      }
    }
  }

  function answered(ticket: Ticket, outcome: AskOutcome, context: Context): Effects | undefined {
    const batch = queues.answered(ticket, outcome, context);
    if (batch === undefined) return undefined;
    const effects = onAnswer(batch, outcome, context);
    const next = queues.sendNext(batch);
    return next.length === 0 ? effects : [...effects, ...next];
  }

  return {
    submit(operation, context, credential, request) {
      const call = new Call(operation, limitsOf(operation).ops);
      call.credential = credential;
      call.request = request;
      return { call, effects: place(call, context) };
    },
    cancel(call) {
      call.ended = true;
      paused.delete(call);
    },
    answered,
    checkScans: ({ nowMs }) => scans.check(nowMs),
    refill: (context) => queues.refill(context, (call) => shed(call, rejections.node.fault, context)),
    retry(context) {
      retryAtMs = Number.POSITIVE_INFINITY;
      const effects: Effect[] = [];
      let nextMs = Number.POSITIVE_INFINITY;
      for (const call of [...paused]) {
        if (call.dueMs > context.nowMs) {
          nextMs = Math.min(nextMs, call.dueMs);
          continue;
        }
        paused.delete(call);
        effects.push(...place(call, context));
      }
      if (nextMs < Number.POSITIVE_INFINITY) effects.push(...armRetry(nextMs, context));
      return effects;
    },
    viewChanged(context) {
      const effects: Effect[] = [];
      const moved = queues.takeUnsent();
      for (const call of [...paused]) {
        if (!hasMoved(call)) continue;
        paused.delete(call);
        moved.push(call);
      }
      for (const call of moved) effects.push(...place(call, context));
      for (const ticket of scans.lost()) effects.push(...(answered(ticket, { kind: "nobody" }, context) ?? none));
      return effects;
    },
  };
}

/** Whether the call's fragment, or that fragment's bounds or primary, changed since the call was routed. */
function hasMoved(call: Call): boolean {
  const fragment = call.operation.find();
  const tried = call.fragment;
  if (fragment === undefined) return tried !== undefined || call.operation.abandonReason?.(call) !== undefined;
  return (
    tried === undefined || fragment.id !== tried.id || fragment.epoch !== call.epochTried || !sameRange(fragment, tried)
  );
}
