// Batches operations into messages to nodes.
// - An operation first needs a slot in its node's send window. It holds the slot until its message is answered.
// - Operations added in one event-loop iteration for the same node and class (`Lane`) share a message, which may wait
//   for more (`batching.ts`).
// - A message has one reply, so a light flow does not share messages with the backlog that it overtakes. Nor do
//   weak reads share them with strong ones, which wait while a primary changes, or operations for a primary that is
//   serving with those for one that has yet to open.
// - After a reply, the next message is sent at the end of the iteration, so that the callers just answered can join it.

import { encodeExec } from "../../src/api/protocol/exec-codec.js";
import { usesTenantKey } from "../../src/api/tenant/planned-key.js";
import { clockJumpMs } from "../../src/base/kernel/cluster-clock.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { AskOutcome, Effect, Effects, OnBehalf, Ticket } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import type { Fault } from "../../src/base/kernel/fault.js";
import { IdMap } from "../../src/base/kernel/id-map.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import { type DirectAccess, type NodeId, subjects } from "../../src/base/names/subjects.js";
import type { FragmentView } from "../../src/control/ledger/view.js";
import type { FragmentOps, Op } from "../../src/data/query/exec.js";
import type { TenantKey } from "../../src/data/table/table.js";
import { backupGroup } from "../../src/prediction/load/group.js";
import { adaptTimeout, batchDelayMs, limitsOf, type Traffic } from "./batching.js";
import type { Call, Lane } from "./call.js";
import type { RouterConfig } from "./config.js";
import type { Locations } from "./locations.js";
import type { NodeWindow, NodeWindows } from "./overload/node-windows.js";
import type { ShedReports } from "./overload/shed-reports.js";
import { windowTuning } from "./overload/tuning.js";

interface Queue extends Traffic {
  readonly window: NodeWindow | undefined;
  readonly isOvertaking: boolean;
  readonly isOpening: boolean;
  readonly anyReplica: boolean;
  readonly node: NodeId;
  readonly lane: Lane;
  readonly access: DirectAccess;
  readonly subject: string;
  /** The table named in the subject. In a router inside the cluster, one queue serves all tables. */
  readonly table: string;
  open: Call[];
  /** When the open batch must be sent, if it is being delayed. */
  delayedUntilMs: number | undefined;
}

export interface SentBatch {
  readonly queue: Queue;
  readonly partition: number;
  /** In the order of the request's parts and ops. */
  readonly parts: readonly (readonly Call[])[];
  readonly count: number;
  readonly sentMs: number;
}

export interface NodeQueuePorts {
  readonly tickets: Tickets;
  readonly locations: Locations;
  readonly windows: NodeWindows;
  readonly reports: ShedReports;
}

/** Weight of the newest value in the moving averages. */
const newestWeight = 0.25;
/** The resolution of timers. */
const shortestWaitMs = 1;

export const flushTimer = "router/flush";
export const batchTimer = "router/gather";

export class NodeQueues {
  /** Nodes ignore groups sent by a client, and use the identity that the NATS server attached. */
  private readonly sendsGroups: boolean;
  private readonly queues = new Map<string, Queue>();
  /** The most recently used queue of each node, which avoids building a key for most operations. */
  private readonly lastQueues = new Map<NodeId, Queue>();
  private readonly batches = new IdMap<SentBatch>();
  /** Unanswered messages with batched gets and writes, across all queues. */
  private quickMessages = 0;
  /** The latest cluster time seen, by control partition. It keeps a lagging node from returning expired rows. */
  private readonly latestMs: number[] = [];
  /** Tables that this client may not write. */
  private readonly readOnly = new Set<string>();
  /** Send windows in which a call may have become ready since the last `refill`, or may when a pause ends. */
  private readonly changed = new Set<NodeWindow>();
  private readonly throttled = new Set<NodeWindow>();
  private flushArmed = false;
  private delayTimerMs = Number.POSITIVE_INFINITY;

  constructor(
    private readonly config: RouterConfig,
    private readonly ports: NodeQueuePorts,
  ) {
    this.sendsGroups = config.reach === "core";
  }

  /** Enqueues a call for its node. */
  add(call: Call, { nowMs }: Context): Effects {
    const queue = this.queueFor(call);
    const { window } = queue;
    call.queuedMs = 0;
    if (window?.offer(call, nowMs) === false) {
      call.queuedSinceMs ??= nowMs;
      this.changed.add(window);
      return none;
    }
    call.queuedSinceMs = undefined;
    (window?.isOvertaking(call, nowMs) ? this.queueFor(call, true) : queue).open.push(call);
    return this.armFlush();
  }

  /** Fills free slots with waiting calls. Calls that can no longer meet their deadline are passed to `drop`. */
  refill(context: Context, drop: (call: Call, obstacle: Fault | undefined) => Effects): Effects {
    if (this.changed.size === 0) return none;
    const { nowMs } = context;
    const effects: Effect[] = [];
    for (const window of this.changed) {
      for (let call = window.next(nowMs); call !== undefined; call = window.next(nowMs)) {
        call.queuedMs = nowMs - (call.queuedSinceMs ?? nowMs);
        call.queuedSinceMs = undefined;
        if (call.ended || window.isTooLate(call, nowMs)) {
          window.release(call);
          effects.push(...drop(call, window.obstacleOf(call)));
        } else {
          this.queueFor(call, window.isOvertaking(call, nowMs)).open.push(call);
          effects.push(...this.armFlush());
        }
      }
      this.changed.delete(window);
      if (window.isThrottled && window.waiting.length > 0) this.throttled.add(window);
    }
    return this.throttled.size === 0 ? effects : [...effects, ...this.armDelay(nowMs + windowTuning.pollMs, context)];
  }

  /** Sends or delays each open batch. Called at the end of an event-loop iteration. */
  flush(context: Context): Effects {
    this.flushArmed = false;
    const effects: Effect[] = [];
    for (const queue of this.queues.values())
      if (queue.open.length > 0) effects.push(...this.sendOrDelay(queue, context));
    return effects;
  }

  /** Sends the batches whose delay has elapsed, and has `refill` check the throttled flows. */
  sendDelayed(context: Context): Effects {
    for (const window of this.throttled) this.changed.add(window);
    this.throttled.clear();
    this.delayTimerMs = Number.POSITIVE_INFINITY;
    const effects: Effect[] = [];
    for (const queue of this.queues.values()) {
      if (queue.delayedUntilMs === undefined) continue;
      // Timers have millisecond resolution and may fire slightly early.
      if (queue.delayedUntilMs <= context.nowMs + 0.5) effects.push(...this.pump(queue, context));
      else effects.push(...this.armDelay(queue.delayedUntilMs, context));
    }
    return effects;
  }

  /** Returns the batch that a reply belongs to, or undefined if its correlation id is unknown. */
  answered(ticket: Ticket, outcome: AskOutcome, context: Context): SentBatch | undefined {
    const batch = this.batches.get(ticket);
    if (batch === undefined) return undefined;
    this.batches.delete(ticket);
    const { queue } = batch;
    queue.messagesInFlight--;
    if (queue.lane === "quick") this.quickMessages--;
    queue.opsInFlight -= batch.count;
    if (outcome.kind === "answer") queue.responseMs += (context.nowMs - batch.sentMs - queue.responseMs) * newestWeight;
    // A message that was rejected as a whole says nothing about the node's latency.
    if (outcome.kind === "timeout" || (outcome.kind === "answer" && Array.isArray(outcome.body)))
      queue.window?.measure(batch.count, batch.sentMs, context.nowMs);
    for (const calls of batch.parts) for (const call of calls) this.release(queue, call);
    return batch;
  }

  /** Records the cluster time reported by a node, by control partition. */
  noteTimes(timesMs: readonly number[]): void {
    timesMs.forEach((timeMs, partition) => {
      const knownMs = this.latestMs[partition] ?? 0;
      // 0 means that the node has no time yet. A much earlier time means that the cluster's clock was set back.
      this.latestMs[partition] = timeMs > 0 && timeMs < knownMs - clockJumpMs ? timeMs : Math.max(knownMs, timeMs);
    });
  }

  /** Schedules the next message after a reply. */
  sendNext({ queue }: SentBatch): Effects {
    return queue.open.length === 0 ? none : this.armFlush();
  }

  /** Records a permission error. Returns true if read locks on the message's table now use another subject. */
  forbidden({ queue, parts }: SentBatch): boolean {
    const isWrite = this.config.reach === "edge" && queue.access === "write";
    for (const { operation } of parts.flat()) {
      if (isWrite) this.readOnly.add(operation.table.def.name);
      else this.readOnly.delete(operation.table.def.name);
    }
    return isWrite;
  }

  unanswered(): readonly (readonly [Ticket, SentBatch])[] {
    return [...this.batches.entries()];
  }

  /** Removes and returns all unsent calls. */
  takeUnsent(): Call[] {
    const taken: Call[] = [];
    for (const [key, queue] of this.queues) {
      for (const call of queue.open) {
        this.release(queue, call);
        taken.push(call);
      }
      queue.open = [];
      queue.delayedUntilMs = undefined;
      if (queue.messagesInFlight === 0) this.queues.delete(key);
    }
    this.lastQueues.clear();
    const waiting = this.ports.windows.takeWaiting((node) =>
      this.ports.locations.views().some(({ nodes }) => nodes.has(node)),
    );
    return [...taken, ...waiting].filter((call) => !call.ended);
  }

  private queueFor(call: Call, isOvertaking = false): Queue {
    const { node, operation, isOpening } = call;
    const { lane, table, onlyChecks, anyReplica } = operation;
    const access = onlyChecks === true && this.readOnly.has(table.def.name) ? "check" : operation.access;
    const last = this.lastQueues.get(node);
    if (
      last?.isOvertaking === isOvertaking &&
      last.isOpening === isOpening &&
      last.access === access &&
      last.anyReplica === anyReplica &&
      last.lane === lane &&
      last.table === table.def.name
    )
      return last;
    const { name, valuesOf = name } = table.def;
    const subject = this.config.reach === "core" ? subjects.exec(node) : subjects.direct(valuesOf, access, node);
    const key = `${lane} ${access} ${isOvertaking} ${isOpening} ${anyReplica} ${subject}`;
    let queue = this.queues.get(key);
    if (queue === undefined) {
      queue = {
        isOvertaking,
        isOpening,
        anyReplica,
        node,
        lane,
        access,
        subject,
        table: valuesOf,
        open: [],
        window: this.ports.windows.of(call),
        messagesInFlight: 0,
        opsInFlight: 0,
        responseMs: 0,
        batchOps: 0,
        sentMs: 0,
        delayedUntilMs: undefined,
      };
      this.queues.set(key, queue);
    }
    this.lastQueues.set(node, queue);
    return queue;
  }

  /** Schedules a flush at the end of this event-loop iteration. */
  private armFlush(): Effects {
    if (this.flushArmed) return none;
    this.flushArmed = true;
    return [{ kind: "wake", name: flushTimer, afterMs: 0 }];
  }

  private sendOrDelay(queue: Queue, context: Context): Effects {
    const delayMs = batchDelayMs(limitsOf(queue), queue, queue.open.length, this.quickMessages > 0, context.nowMs);
    if (delayMs < shortestWaitMs) return this.pump(queue, context);
    queue.delayedUntilMs = Math.min(queue.delayedUntilMs ?? Number.POSITIVE_INFINITY, context.nowMs + delayMs);
    return this.armDelay(queue.delayedUntilMs, context);
  }

  private release({ window }: Queue, call: Call): void {
    if (window === undefined) return;
    window.release(call);
    if (window.waiting.length > 0) this.changed.add(window);
  }

  private armDelay(atMs: number, context: Context): Effects {
    if (atMs >= this.delayTimerMs) return none;
    this.delayTimerMs = atMs;
    return [{ kind: "wake", name: batchTimer, afterMs: Math.max(shortestWaitMs, atMs - context.nowMs) }];
  }

  /** Sends the open calls, up to the limit on messages in flight. */
  private pump(queue: Queue, context: Context): Effects {
    const effects: Effect[] = [];
    const lane = limitsOf(queue);
    queue.delayedUntilMs = undefined;
    while (queue.open.length > 0 && queue.messagesInFlight < lane.messages) {
      const load: Call[] = [];
      let bytes = 0;
      let taken = 0;
      let maxOps = lane.ops;
      for (const call of queue.open) {
        maxOps = Math.min(maxOps, call.maxBatchOps);
        if (load.length >= maxOps || (load.length > 0 && bytes + call.operation.bytes > lane.bytes)) break;
        taken++;
        if (call.ended) {
          this.release(queue, call);
          continue;
        }
        load.push(call);
        bytes += call.operation.bytes;
      }
      queue.open = taken === queue.open.length ? [] : queue.open.slice(taken);
      if (load.length > 0) effects.push(this.send(queue, load, context));
    }
    return effects;
  }

  private send(queue: Queue, load: readonly Call[], context: Context): Effect {
    const batchParts = new BatchParts();
    let behalf: OnBehalf[] | undefined;
    let timeLeftMs = 1;
    let tryMs = 1;
    let partition = 0;
    let queuedMs = 0;
    let seenMs: number | undefined;
    for (const call of load) {
      const fragment = call.fragment;
      if (fragment === undefined) continue;
      const part = batchParts.add(call, fragment);
      if (context.nowMs > call.retryByMs) this.ports.reports.retractCall(call, context.nowMs);
      call.sent = true;
      call.reachedNode = true;
      queuedMs = Math.max(queuedMs, this.ports.reports.queuedMsOf(call, context.nowMs));
      const { trace } = call.operation;
      if (trace !== undefined) {
        behalf ??= [];
        behalf.push({ trace, place: [part.number, part.ops.length - 1] });
      }
      partition = call.operation.table.partition;
      // Each partition has its own clock, and only the earliest time is valid for all of them.
      if (call.operation.access === "read")
        seenMs = Math.min(seenMs ?? Number.POSITIVE_INFINITY, this.latestMs[partition] ?? 0);
      const leftMs = Math.max(1, Math.ceil(call.operation.deadlineMs - context.nowMs));
      timeLeftMs = Math.max(timeLeftMs, leftMs);
      tryMs = Math.max(tryMs, Math.min(leftMs, call.operation.attemptTimeoutMs));
    }
    const parts: FragmentOps[] = [];
    const calls: Call[][] = [];
    for (const part of batchParts.all) {
      parts.push(sentPart(part, this.sendsGroups));
      calls.push(part.calls);
    }
    const ticket = this.ports.tickets.next();
    this.batches.set(ticket, { queue, partition, parts: calls, count: load.length, sentMs: context.nowMs });
    queue.messagesInFlight++;
    if (queue.lane === "quick") this.quickMessages++;
    queue.opsInFlight += load.length;
    queue.batchOps += (load.length - queue.batchOps) * newestWeight;
    queue.sentMs = context.nowMs;
    queue.window?.noteSent(context.nowMs);
    const shed = this.ports.reports.take(
      queue.node,
      this.sendsGroups ? undefined : queue.table,
      load.length,
      context.nowMs,
    );
    const router = this.sendsGroups && shed !== undefined ? this.config.id : undefined;
    const request = {
      timeLeftMs,
      parts,
      seenMs: seenMs || undefined,
      queuedMs: Math.round(queuedMs) || undefined,
      shed,
      router,
      point: this.config.reach === "edge" ? this.ports.locations.point(partition) : undefined,
    };
    const groups = this.sendsGroups ? batchParts.groups : this.config.isBackup === true ? [backupGroup] : undefined;
    const body = encodeExec(groups === undefined ? request : { ...request, groups });
    const timeoutMs = queue.lane === "quick" ? Math.min(timeLeftMs, adaptTimeout(tryMs, queue)) : tryMs;
    const ask = { kind: "ask", subject: queue.subject, body, timeoutMs, ticket } as const;
    return behalf === undefined ? ask : { ...ask, behalf };
  }
}

// Groups the operations of one message to a node into parts. The operations of a part have the same fragment, epoch,
// client group, tenant credential and planned tenant key.

interface BatchPart {
  readonly fragment: FragmentView;
  readonly epoch: number;
  readonly group: number;
  readonly credential: string | undefined;
  readonly tenantKey: TenantKey | undefined;
  readonly number: number;
  readonly calls: Call[];
  readonly ops: Op[];
}

class BatchParts {
  readonly all: BatchPart[] = [];
  /** The names of the client groups, which parts refer to by index. */
  readonly groups: string[] = [];
  private readonly byFragment = new Map<FragmentView, BatchPart[]>();

  /** Returns the part that the call's operation was appended to. */
  add(call: Call, fragment: FragmentView): BatchPart {
    const { operation, credential } = call;
    const epoch = operation.anyReplica && !call.toPrimary ? 0 : call.epochTried;
    let group = this.groups.indexOf(operation.group);
    if (group < 0) group = this.groups.push(operation.group) - 1;
    const op = operation.opFor(fragment);
    const tenantKey = call.tenant !== undefined && usesTenantKey(op) ? operation.table.def.tenantKey : undefined;
    let same = this.byFragment.get(fragment);
    if (same === undefined) {
      same = [];
      this.byFragment.set(fragment, same);
    }
    let part = same.find(
      (one) =>
        one.epoch === epoch && one.group === group && one.credential === credential && one.tenantKey === tenantKey,
    );
    if (part === undefined) {
      part = { fragment, epoch, group, credential, tenantKey, number: this.all.length, calls: [], ops: [] };
      same.push(part);
      this.all.push(part);
    }
    part.calls.push(call);
    part.ops.push(op);
    return part;
  }
}

/** The part as a node receives it. */
function sentPart({ fragment, epoch, ops, group, credential, tenantKey }: BatchPart, withGroup: boolean): FragmentOps {
  const sent = withGroup ? { fragment: fragment.id, epoch, ops, group } : { fragment: fragment.id, epoch, ops };
  return credential === undefined && tenantKey === undefined ? sent : { ...sent, credential, tenantKey };
}
