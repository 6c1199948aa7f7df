// Routes operations to nodes, interprets the replies and retries. `node-queues.ts` builds the messages.
// - Every operation ends exactly once: with a result, with a fault, or by cancellation.
// - A write that may have been applied is retried with the same request id, and is never reported as rejected.
// - An operation that cannot be sent or decoded fails alone: its message is split until it has one to itself.
// - Retries are bounded by the deadline alone. An operation that a node pushes back waits in its send window.

import { decodeExecReply } from "../../src/api/protocol/exec-codec.js";
import { protocolVersion } from "../../src/base/config/versions.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { AskOutcome, Effect, Effects, Ticket } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../src/base/kernel/fault.js";
import { rejected } from "../../src/base/kernel/rejected.js";
import type { NodeId } from "../../src/base/names/subjects.js";
import { unsupportedByCluster } from "../../src/control/ledger/node-versions.js";
import type { FragmentView } from "../../src/control/ledger/view.js";
import { sameRange } from "../../src/data/fragment/range.js";
import { isReplyFull } from "../../src/data/fragment/returned-documents.js";
import type { ExecReply, OpResult } from "../../src/data/query/exec.js";
import { requirementOf } from "../../src/data/query/required-version.js";
import { tenantOfOp } from "../../src/prediction/load/tenant-group.js";
import { retryWindowMs } from "../../src/prediction/load/unserved.js";
import { limitsOf } from "./batching.js";
import { Call, type Operation, type Outcome } from "./call.js";
import type { RouterConfig } from "./config.js";
import { tableGone } from "./errors.js";
import { faultIn } from "./faults.js";
import type { Located, Locations, ViewSource } from "./locations.js";
import { LostMessages } from "./lost-messages.js";
import type { NodeQueues, SentBatch } from "./node-queues.js";
import type { NodeWindows } from "./overload/node-windows.js";
import { isRateLimit, rejectionFor } from "./overload/rejections.js";
import type { ShedReports } from "./overload/shed-reports.js";
import { windowTuning } from "./overload/tuning.js";
import { type RetryDecision, retryAfterMsOf, retryDecisionOf } from "./retry-decision.js";

export interface DispatcherPorts {
  readonly queues: NodeQueues;
  readonly locations: Locations;
  readonly source: ViewSource;
  readonly reports: ShedReports;
  readonly windows: NodeWindows;
}

/** A call gives up only when it has made this many attempts and its deadline allows no more. */
const minTries = 64;
/** A transaction phase gives up after this many refusals, so that its transaction releases its locks. */
const maxOverloads = 3;
const firstPauseMs = 4;
const maxPauseMs = 150;

const staleVersion = fault("UNAVAILABLE", "the cluster version could not be read; try again");

export const retryTimer = "router/retry";

export class Dispatcher {
  /** Calls that wait for their next attempt, and the time for which the timer is set. */
  private readonly paused = new Set<Call>();
  private retryAtMs = Number.POSITIVE_INFINITY;
  private readonly messages: LostMessages;
  private readonly silent: SilentNodes;

  constructor(
    config: RouterConfig,
    private readonly ports: DispatcherPorts,
  ) {
    this.messages = new LostMessages(config, ports.queues, ports.source);
    this.silent = new SilentNodes(ports.locations);
  }

  submit(
    operation: Operation,
    context: Context,
    credential?: string,
  ): { readonly call: Call; readonly effects: Effects } {
    const call = new Call(operation, limitsOf(operation).ops);
    call.credential = credential;
    return { call, effects: this.place(call, context) };
  }

  /** Abandons a call. A late reply is ignored. */
  cancel(call: Call): void {
    call.ended = true;
    this.paused.delete(call);
  }

  /** What has kept the call from succeeding so far, if that is known. */
  obstacleOf(call: Call): Fault | undefined {
    const window = call.queuedSinceMs === undefined ? undefined : this.ports.windows.of(call);
    const obstacle = window?.obstacleOf(call);
    return obstacle === undefined ? call.lastFault : rejectionFor("node", obstacle).fault;
  }

  answered(ticket: Ticket, outcome: AskOutcome, context: Context): Effects | undefined {
    const batch = this.ports.queues.answered(ticket, outcome, context);
    if (batch === undefined) return undefined;
    this.silent.note(batch.queue.node, outcome, context.nowMs);
    const effects = this.onAnswer(batch, outcome, context);
    const next = this.ports.queues.sendNext(batch);
    return next.length === 0 ? effects : [...effects, ...next];
  }

  checkScans({ nowMs }: Context): Effects {
    return this.messages.check(nowMs);
  }

  /** Advances the calls that wait for a send window. Call after every step. */
  refill(context: Context): Effects {
    return this.ports.queues.refill(context, (call, obstacle) => this.shed(call, obstacle, context));
  }

  retry(context: Context): Effects {
    this.retryAtMs = Number.POSITIVE_INFINITY;
    const effects: Effect[] = [];
    let nextMs = Number.POSITIVE_INFINITY;
    for (const call of [...this.paused]) {
      if (call.dueMs > context.nowMs) {
        nextMs = Math.min(nextMs, call.dueMs);
        continue;
      }
      this.paused.delete(call);
      effects.push(...this.place(call, context));
    }
    if (nextMs < Number.POSITIVE_INFINITY) effects.push(...this.armRetry(nextMs, context));
    return effects;
  }

  /** Reroutes unsent calls, and immediately retries those whose fragment has changed or whose node has failed. */
  viewChanged(context: Context): Effects {
    const effects: Effect[] = [];
    const moved = this.ports.queues.takeUnsent();
    for (const call of [...this.paused]) {
      if (!hasMoved(call)) continue;
      this.paused.delete(call);
      moved.push(call);
    }
    for (const call of moved) effects.push(...this.place(call, context));
    for (const [ticket, outcome] of this.messages.lost())
      effects.push(...(this.answered(ticket, outcome, context) ?? none));
    return effects;
  }

  /** Chooses the node for a call and enqueues it. */
  private place(call: Call, context: Context): Effects {
    const { operation } = call;
    const fragment = operation.find();
    const why = operation.abandonReason?.(call);
    if (why !== undefined) return this.end(call, { fault: why, fragment: call.fragment }, context);
    call.fragment = fragment;
    if (fragment === undefined && this.isGone(operation))
      return this.end(call, { fault: tableGone, fragment }, context);
    if (fragment === undefined)
      return this.pause(
        call,
        0,
        fault("UNAVAILABLE", `no fragment of table ${operation.table.def.name} is known to hold this key yet`),
        context,
      );
    const tooNew = this.unsupported(operation, fragment);
    if (tooNew !== undefined) return this.awaitVersion(call, tooNew, context);
    const node =
      operation.anyReplica && !call.toPrimary
        ? this.silent.readerOf(operation.table, fragment, context)
        : fragment.primary;
    call.node = node;
    call.isOpening = fragment.activatedEpoch !== fragment.epoch && (!operation.anyReplica || call.toPrimary);
    if (operation.table.def.tenantKey !== undefined)
      call.tenant ??= tenantOfOp(operation.table.def, operation.opFor(fragment));
    if (call.tenant) call.member = call.tenant;
    call.epochTried = fragment.epoch;
    call.sent = false;
    const effects = this.ports.queues.add(call, context);
    return operation.lane === "slow" && operation.access === "read" ? [...effects, ...this.messages.arm()] : effects;
  }

  private unsupported(operation: Operation, fragment: FragmentView): Fault | undefined {
    const view = this.ports.source.view(operation.table.partition);
    if (view === undefined || view.clusterVersion === protocolVersion) return undefined;
    const required = requirementOf(operation.opFor(fragment));
    return required && unsupportedByCluster(view, ...required)?.fault;
  }

  /** A client's view may predate the raise of the cluster version, so it is refreshed before the call is rejected. */
  private awaitVersion(call: Call, why: Fault, context: Context): Effects {
    const { partition } = call.operation.table;
    const { begun, ended } = this.ports.source.refreshes(partition);
    call.awaitedRefresh ??= begun + 1;
    if (ended >= call.awaitedRefresh) return this.end(call, { fault: why, fragment: undefined }, context);
    return [...this.pause(call, 0, staleVersion, context), ...this.ports.source.hint(partition, 0)];
  }

  /** The node has not executed the call, and asks for a pause. */
  private pushedBack(call: Call, why: Fault, context: Context): Effects {
    const { nowMs, random } = context;
    const isForGroup = isRateLimit(why) && !(call.tenant && why.detail?.group === call.tenant);
    if (isRateLimit(why)) this.ports.reports.noteRateLimit(isForGroup ? call.group : call.member, nowMs);
    call.overloads++;
    if (!isRateLimit(why)) call.retryByMs = nowMs + retryWindowMs(retryAfterMsOf(why));
    // The jitter keeps one sender from always being the first to return.
    const pauseMs = Math.max(windowTuning.pollMs, retryAfterMsOf(why)) * (1 + random.next() / 4);
    const window = this.ports.windows.of(call);
    window?.noteServed();
    if (window?.delaysCalls === true) {
      window.pushBack(call, { fault: why, untilMs: nowMs + pauseMs, isForGroup });
      call.lastFault = why;
      call.sent = false;
      call.attempts++;
      return this.place(call, context);
    }
    // If an earlier attempt may have been applied, a refusal does not settle the outcome.
    const givesUp = call.operation.access === "write" && !call.maybeDone && call.overloads > maxOverloads;
    return givesUp
      ? this.end(call, { fault: why, fragment: call.fragment }, context)
      : this.pause(call, pauseMs, why, context);
  }

  private shed(call: Call, obstacle: Fault | undefined, context: Context): Effects {
    // A call that was cancelled before its deadline is not unserved demand.
    if (call.ended && context.nowMs < call.operation.deadlineMs) return none;
    this.ports.reports.addCall(call, context.nowMs);
    return this.end(call, { ...rejectionFor("node", obstacle), fragment: call.fragment }, context);
  }

  private isGone({ table }: Operation): boolean {
    return this.ports.locations.ready() && !this.ports.locations.has(table);
  }

  private pause(call: Call, atLeastMs: number, why: Fault, context: Context): Effects {
    call.lastFault = why;
    call.sent = false;
    call.attempts++;
    const backoffMs = Math.min(maxPauseMs, firstPauseMs * 2 ** Math.min(call.attempts - 1, 6));
    call.dueMs = context.nowMs + Math.max(atLeastMs, backoffMs * (0.5 + context.random.next() / 2));
    const hasTime = (call.maybeDone ? context.nowMs : call.dueMs) < call.operation.deadlineMs;
    if (call.attempts > minTries && !hasTime) return this.end(call, { fault: why, fragment: call.fragment }, context);
    this.paused.add(call);
    return this.armRetry(call.dueMs, context);
  }

  private armRetry(dueMs: number, context: Context): Effects {
    if (dueMs >= this.retryAtMs) return none;
    this.retryAtMs = dueMs;
    return [{ kind: "wake", name: retryTimer, afterMs: Math.max(1, Math.ceil(dueMs - context.nowMs)) }];
  }

  private end(call: Call, outcome: Outcome, context: Context): Effects {
    if (call.ended) return none;
    call.ended = true;
    return call.operation.done(
      call.maybeDone && "fault" in outcome ? { ...outcome, maybeDone: true } : outcome,
      context,
    );
  }

  private settle(call: Call, batch: SentBatch, result: OpResult, context: Context): Effects {
    if (result.op !== "fault" || result.fault.code !== "OVERLOADED") batch.queue.window?.accepted(call);
    if (result.op !== "fault" || retryDecisionOf(result.fault).kind === "final") batch.queue.window?.noteServed();
    if (call.ended) return none;
    if (result.op !== "fault") {
      if (call.fragment === undefined) return none;
      return this.end(call, { result, fragment: call.fragment }, context);
    }
    if (batch.count > 1 && isReplyFull(result.fault)) return this.resendInSmallerBatch(call, batch, context);
    return this.refused(call, result.fault, retryDecisionOf(result.fault), context);
  }

  private refused(call: Call, why: Fault, decision: RetryDecision, context: Context): Effects {
    if (call.ended) return none;
    switch (decision.kind) {
      case "final":
        return this.end(call, { fault: why, fragment: call.fragment }, context);
      case "stale": {
        if (call.toPrimary) return this.pause(call, 0, why, context);
        call.toPrimary = true;
        return this.place(call, context);
      }
      case "overloaded":
        return this.pushedBack(call, why, context);
      case "unknown":
        if (call.operation.access === "write") call.maybeDone = true;
        return this.pause(call, 0, why, context);
      case "elsewhere":
        return [...this.pause(call, 0, why, context), ...this.ports.source.hint(call.operation.table.partition, 0)];
    }
  }

  private failBatch(batch: SentBatch, why: Fault, decision: RetryDecision, context: Context): Effects {
    const effects: Effect[] = [];
    for (const calls of batch.parts)
      for (const call of calls) effects.push(...this.refused(call, why, decision, context));
    return effects;
  }

  private splitBatch(batch: SentBatch, maybeExecuted: boolean, context: Context): Effects {
    return batch.parts.flat().flatMap((call) => {
      if (call.ended) return none;
      call.maybeDone ||= maybeExecuted && call.operation.access === "write";
      return this.resendInSmallerBatch(call, batch, context);
    });
  }

  private resendInSmallerBatch(call: Call, batch: SentBatch, context: Context): Effects {
    call.maxBatchOps = Math.max(1, Math.floor(batch.count / 8));
    return this.place(call, context);
  }

  /**
   * Handles a permission error. A client does not know its permissions, and may be allowed to take read locks on a
   * table that it cannot write, so those are retried.
   */
  private forbidden(batch: SentBatch, why: Fault, context: Context): Effects {
    const mayCheck = this.ports.queues.forbidden(batch);
    return batch.parts
      .flat()
      .flatMap((call) =>
        mayCheck && call.operation.onlyChecks === true && !call.ended
          ? this.place(call, context)
          : this.refused(call, why, { kind: "final" }, context),
      );
  }

  private delivered(batch: SentBatch, reply: ExecReply, context: Context): Effects {
    const effects: Effect[] = [];
    if (reply.timesMs !== undefined) this.ports.queues.noteTimes(reply.timesMs);
    const missing: OpResult = {
      op: "fault",
      fault: fault("INTERNAL", `node ${batch.queue.node} returned no result for an operation`),
    };
    for (let part = 0; part < batch.parts.length; part++) {
      const calls = batch.parts[part] as readonly Call[];
      const results = reply.results[part];
      for (let index = 0; index < calls.length; index++)
        for (const effect of this.settle(calls[index] as Call, batch, results?.[index] ?? missing, context))
          effects.push(effect);
    }
    const known = reply.viewSeq[batch.partition];
    if (known !== undefined && known > 0) effects.push(...this.ports.source.hint(batch.partition, known));
    return effects;
  }

  private onAnswer(batch: SentBatch, outcome: AskOutcome, context: Context): Effects {
    const { node } = batch.queue;
    switch (outcome.kind) {
      case "nobody":
        return this.failBatch(
          batch,
          fault("UNAVAILABLE", `node ${node} is unreachable`),
          { kind: "elsewhere" },
          context,
        );
      case "timeout":
        return [
          ...this.failBatch(
            batch,
            fault("UNKNOWN_OUTCOME", `node ${node} did not reply in time`),
            { kind: "unknown" },
            context,
          ),
          ...this.ports.source.hint(batch.partition, 0),
        ];
      case "answer": {
        const refusal = faultIn(outcome.body);
        if (refusal?.code === "TOO_LARGE" && batch.count > 1) return this.splitBatch(batch, true, context);
        if (refusal?.code === "UNDECODABLE" && batch.count > 1) return this.splitBatch(batch, false, context);
        if (refusal?.code === "FORBIDDEN") return this.forbidden(batch, refusal, context);
        if (refusal !== undefined) return this.failBatch(batch, refusal, retryDecisionOf(refusal), context);
        const reply = decodeExecReply(outcome.body);
        if (reply.ok) return this.delivered(batch, reply.value, context);
        return [
          rejected("exec reply", reply.fault.message),
          ...(batch.count > 1
            ? this.splitBatch(batch, true, context)
            : this.failBatch(batch, reply.fault, { kind: "unknown" }, context)),
        ];
      }
    }
  }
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

// Chooses the replica for a weak read, avoiding nodes that have stopped replying. The ledger marks such a node as down
// too, but not while JetStream elects a leader.

/** Longer than an election. Any reply ends it sooner. */
const avoidForMs = 10_000;

class SilentNodes {
  /** When each node last failed to reply, oldest first. */
  private readonly sinceMs = new Map<NodeId, number>();

  constructor(private readonly locations: Locations) {}

  note(node: NodeId, { kind }: AskOutcome, nowMs: number): void {
    this.sinceMs.delete(node);
    if (kind !== "answer") this.sinceMs.set(node, nowMs);
  }

  readerOf(table: Located, fragment: FragmentView, { nowMs, random }: Context): NodeId {
    const { sinceMs, locations } = this;
    for (const [node, atMs] of sinceMs) if (nowMs - atMs > avoidForMs) sinceMs.delete(node);
    const node = locations.readerOf(table, fragment, random, sinceMs);
    // If all replicas are silent, the connection was probably at fault.
    return sinceMs.has(node) ? locations.readerOf(table, fragment, random) : node;
  }
}
