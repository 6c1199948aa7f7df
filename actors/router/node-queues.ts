// Batches operations into messages to nodes.
// - An operation first needs a slot in its node's send window. It holds the slot until its message is answered.
// - Operations added in one event-loop iteration for the same node and class (`Lane`) share a message, which may wait
//   for more (`batching.ts`).
// - After a reply, the next message is sent at the end of the iteration, so that the callers just answered can join it.

import { supports } from "../../src/config/versions.js";
import { clockJumpMs } from "../../src/kernel/cluster-clock.js";
import type { Context } from "../../src/kernel/context.js";
import type { AskOutcome, Effect, Effects, OnBehalf, Ticket } from "../../src/kernel/effect.js";
import { none } from "../../src/kernel/effect.js";
import { IdMap } from "../../src/kernel/id-map.js";
import type { Tickets } from "../../src/kernel/tickets.js";
import { type DirectAccess, type NodeId, subjects } from "../../src/names/subjects.js";
import { encodeExec } from "../../src/protocol/exec-codec.js";
import type { FragmentOps } from "../../src/query/exec.js";
import { BatchParts, sentPart } from "./batch-parts.js";
import { adaptTimeout, batchDelayMs, limitsOf, overloadDelayMs, type Traffic } from "./batching.js";
import type { Call, Lane, Operation } from "./call.js";
import type { RouterConfig } from "./config.js";
import type { Locations } from "./locations.js";
import type { SendWindow, SendWindows } from "./overload/send-window.js";
import type { ShedReports } from "./overload/shed-reports.js";

export interface NodeQueues {
  /** Enqueues a call for its node. */
  add(call: Call, context: Context): Effects;
  /** Sends or delays each open batch. Called at the end of an event-loop iteration. */
  flush(context: Context): Effects;
  /** Sends the batches whose delay has elapsed. */
  sendDelayed(context: Context): Effects;
  /** Returns the batch that a reply belongs to, or undefined if its correlation id is unknown. */
  answered(ticket: Ticket, outcome: AskOutcome, context: Context): SentBatch | undefined;
  /** Fills free slots with waiting calls. Calls that can no longer meet their deadline are passed to `drop`. */
  refill(context: Context, drop: (call: Call) => Effects): Effects;
  /** Schedules the next message after a reply. */
  sendNext(batch: SentBatch): Effects;
  /** Records the cluster time reported by a node, by control partition. */
  noteTimes(timesMs: readonly number[]): void;
  /**
   * Records a permission error for this message's subject. Returns true if read locks on its table now use another
   * subject.
   */
  forbidden(batch: SentBatch): boolean;
  /** The unanswered messages that hold scans or aggregates. */
  sentScans(): readonly (readonly [Ticket, SentBatch])[];
  /** Removes and returns all unsent calls. */
  takeUnsent(): Call[];
}

interface Queue extends Traffic {
  readonly window: SendWindow | undefined;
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
  readonly windows: SendWindows;
  readonly reports: ShedReports;
  /** Whether this process is the bottleneck for the operation's client group. */
  isSenderOverloaded(operation: Operation, nowMs: number): boolean;
}

/** Weight of the newest value in the moving averages. */
const newestWeight = 0.25;
/** The resolution of timers. */
const shortestWaitMs = 1;

export const flushTimer = "router/flush";
export const batchTimer = "router/gather";

export function createNodeQueues(config: RouterConfig, ports: NodeQueuePorts): NodeQueues {
  const { tickets, locations, windows, reports, isSenderOverloaded } = ports;
  /** Nodes ignore groups sent by a client, and use the identity that the NATS server attached. */
  const sendsGroups = config.reach === "core";
  const queues = new Map<string, Queue>();
  /** The most recently used queue of each node, which avoids building a key for most operations. */
  const lastQueues = new Map<NodeId, Queue>();
  const batches = new IdMap<SentBatch>();
  /** Unanswered messages with batched gets and writes, across all queues. */
  let quickMessages = 0;
  /** The latest cluster time seen, by control partition. It keeps a lagging node from returning expired rows. */
  const latestMs: number[] = [];
  /** Tables that this client may not write. */
  const readOnly = new Set<string>();
  /** Send windows that have regained capacity since the last call of `refill`. */
  const released: SendWindow[] = [];
  let flushArmed = false;
  let delayTimerMs = Number.POSITIVE_INFINITY;

  function queueFor(node: NodeId, operation: Operation): Queue {
    const { lane, table, onlyChecks } = operation;
    const access = onlyChecks === true && readOnly.has(table.def.name) ? "check" : operation.access;
    const last = lastQueues.get(node);
    if (last !== undefined && last.access === access && last.lane === lane && last.table === table.def.name)
      return last;
    const { name, valuesOf = name } = table.def;
    const subject = config.reach === "core" ? subjects.exec(node) : subjects.direct(valuesOf, access, node);
    const key = keyOf({ lane, access }, subject);
    let queue = queues.get(key);
    if (queue === undefined) {
      queue = {
        node,
        lane,
        access,
        subject,
        table: valuesOf,
        open: [],
        window: windows.of(node, operation),
        messagesInFlight: 0,
        opsInFlight: 0,
        responseMs: 0,
        batchOps: 0,
        sentMs: 0,
        delayedUntilMs: undefined,
      };
      queues.set(key, queue);
    }
    lastQueues.set(node, queue);
    return queue;
  }

  /** Schedules a flush at the end of this event-loop iteration. */
  function armFlush(): Effects {
    if (flushArmed) return none;
    flushArmed = true;
    return [{ kind: "wake", name: flushTimer, afterMs: 0 }];
  }

  function sendOrDelay(queue: Queue, context: Context): Effects {
    const usualMs = batchDelayMs(limitsOf(queue), queue, queue.open.length, quickMessages > 0, context.nowMs);
    const delayMs = Math.max(usualMs, overloadDelayOf(queue, context.nowMs));
    if (delayMs < shortestWaitMs) return pump(queue, context);
    queue.delayedUntilMs = Math.min(queue.delayedUntilMs ?? Number.POSITIVE_INFINITY, context.nowMs + delayMs);
    return armDelay(queue.delayedUntilMs, context);
  }

  /** A batch that contains an operation of a group that is not overloaded gets no extra delay. */
  function overloadDelayOf(queue: Queue, nowMs: number): number {
    let deadlineMs = Number.POSITIVE_INFINITY;
    let checkedGroup: string | undefined;
    for (const { operation } of queue.open) {
      if (operation.group !== checkedGroup && !isSenderOverloaded(operation, nowMs)) return 0;
      checkedGroup = operation.group;
      deadlineMs = Math.min(deadlineMs, operation.deadlineMs);
    }
    return overloadDelayMs(limitsOf(queue), queue.open.length, deadlineMs - nowMs);
  }

  function release({ window }: Queue, call: Call): void {
    if (window === undefined) return;
    window.release(call);
    if (released.at(-1) !== window) released.push(window);
  }

  function armDelay(atMs: number, context: Context): Effects {
    if (atMs >= delayTimerMs) return none;
    delayTimerMs = atMs;
    return [{ kind: "wake", name: batchTimer, afterMs: Math.max(shortestWaitMs, atMs - context.nowMs) }];
  }

  /** Sends the open calls, up to the limit on messages in flight. */
  function pump(queue: Queue, context: Context): Effects {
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
          release(queue, call);
          continue;
        }
        load.push(call);
        bytes += call.operation.bytes;
      }
      queue.open = taken === queue.open.length ? [] : queue.open.slice(taken);
      if (load.length > 0) effects.push(send(queue, load, context));
    }
    return effects;
  }

  function send(queue: Queue, load: readonly Call[], context: Context): Effect {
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
      call.sent = true;
      call.reachedNode = true;
      queuedMs = Math.max(queuedMs, call.queuedMs);
      const { trace } = call.operation;
      if (trace !== undefined) {
        behalf ??= [];
        behalf.push({ trace, place: [part.number, part.ops.length - 1] });
      }
      partition = call.operation.table.partition;
      // Each partition has its own clock, and only the earliest time is valid for all of them.
      if (call.operation.access === "read")
        seenMs = Math.min(seenMs ?? Number.POSITIVE_INFINITY, latestMs[partition] ?? 0);
      const leftMs = Math.max(1, Math.ceil(call.operation.deadlineMs - context.nowMs));
      timeLeftMs = Math.max(timeLeftMs, leftMs);
      tryMs = Math.max(tryMs, Math.min(leftMs, call.operation.attemptTimeoutMs));
    }
    const parts: FragmentOps[] = [];
    const calls: Call[][] = [];
    for (const part of batchParts.all) {
      parts.push(sentPart(part, sendsGroups));
      calls.push(part.calls);
    }
    const ticket = tickets.next();
    batches.set(ticket, { queue, partition, parts: calls, count: load.length, sentMs: context.nowMs });
    queue.messagesInFlight++;
    if (queue.lane === "quick") quickMessages++;
    queue.opsInFlight += load.length;
    queue.batchOps += (load.length - queue.batchOps) * newestWeight;
    queue.sentMs = context.nowMs;
    const shed = reports.take(queue.node, sendsGroups ? undefined : queue.table, load.length, context.nowMs);
    const router = sendsGroups && shed !== undefined ? config.id : undefined;
    const request = {
      timeLeftMs,
      parts,
      seenMs: seenMs || undefined,
      queuedMs: Math.round(queuedMs) || undefined,
      shed,
      router,
      point: config.reach === "edge" ? locations.point(partition) : undefined,
    };
    const body = encodeExec(
      sendsGroups ? { ...request, groups: batchParts.groups } : request,
      supports(locations.views()[0], "execOptions"),
    );
    const timeoutMs = queue.lane === "quick" ? Math.min(timeLeftMs, adaptTimeout(tryMs, queue)) : tryMs;
    const ask = { kind: "ask", subject: queue.subject, body, timeoutMs, ticket } as const;
    return behalf === undefined ? ask : { ...ask, behalf };
  }

  return {
    add(call, { nowMs }) {
      const queue = queueFor(call.node, call.operation);
      call.queuedMs = 0;
      if (queue.window?.enter(call) === false) {
        call.queuedSinceMs ??= nowMs;
        return none;
      }
      queue.open.push(call);
      return armFlush();
    },
    refill({ nowMs }, drop) {
      if (released.length === 0) return none;
      const effects: Effect[] = [];
      for (const window of released.splice(0)) {
        for (let call = window.next(); call !== undefined; call = window.next()) {
          call.queuedMs = nowMs - (call.queuedSinceMs ?? nowMs);
          call.queuedSinceMs = undefined;
          if (call.ended || isTooLate(call, window, nowMs)) {
            window.release(call);
            effects.push(...drop(call));
          } else {
            queueFor(call.node, call.operation).open.push(call);
            effects.push(...armFlush());
          }
        }
      }
      return effects;
    },
    flush(context) {
      flushArmed = false;
      const effects: Effect[] = [];
      for (const queue of queues.values()) if (queue.open.length > 0) effects.push(...sendOrDelay(queue, context));
      return effects;
    },
    sendDelayed(context) {
      delayTimerMs = Number.POSITIVE_INFINITY;
      const effects: Effect[] = [];
      for (const queue of queues.values()) {
        if (queue.delayedUntilMs === undefined) continue;
        // Timers have millisecond resolution and may fire slightly early.
        if (queue.delayedUntilMs <= context.nowMs + 0.5) effects.push(...pump(queue, context));
        else effects.push(...armDelay(queue.delayedUntilMs, context));
      }
      return effects;
    },
    answered(ticket, outcome, context) {
      const batch = batches.get(ticket);
      if (batch === undefined) return undefined;
      batches.delete(ticket);
      const { queue } = batch;
      queue.messagesInFlight--;
      if (queue.lane === "quick") quickMessages--;
      queue.opsInFlight -= batch.count;
      if (outcome.kind === "answer")
        queue.responseMs += (context.nowMs - batch.sentMs - queue.responseMs) * newestWeight;
      // A message that was rejected as a whole says nothing about the node's latency.
      if (outcome.kind === "timeout" || (outcome.kind === "answer" && Array.isArray(outcome.body)))
        queue.window?.limit.record(batch.count, queue.window.inFlight, batch.sentMs, context.nowMs);
      for (const calls of batch.parts) for (const call of calls) release(queue, call);
      return batch;
    },
    noteTimes(timesMs) {
      timesMs.forEach((timeMs, partition) => {
        const knownMs = latestMs[partition] ?? 0;
        // 0 means that the node has no time yet. A much earlier time means that the cluster's clock was set back.
        latestMs[partition] = timeMs > 0 && timeMs < knownMs - clockJumpMs ? timeMs : Math.max(knownMs, timeMs);
      });
    },
    sendNext: ({ queue }) => (queue.open.length === 0 ? none : armFlush()),
    forbidden({ queue, parts }) {
      const isWrite = config.reach === "edge" && queue.access === "write";
      for (const { operation } of parts.flat()) {
        if (isWrite) readOnly.add(operation.table.def.name);
        else readOnly.delete(operation.table.def.name);
      }
      return isWrite;
    },
    sentScans: () => [...batches.entries()].filter(([, { queue }]) => queue.lane === "slow" && queue.access === "read"),
    takeUnsent() {
      const taken: Call[] = [];
      for (const queue of queues.values()) {
        for (const call of queue.open) {
          release(queue, call);
          taken.push(call);
        }
        queue.open = [];
        queue.delayedUntilMs = undefined;
        if (queue.messagesInFlight === 0) queues.delete(keyOf(queue, queue.subject));
      }
      lastQueues.clear();
      const waiting = windows.takeWaiting((node) => locations.views().some(({ nodes }) => nodes.has(node)));
      return [...taken, ...waiting].filter((call) => !call.ended);
    },
  };
}

/** Whether a call has waited so long that its reply would probably miss the deadline. */
function isTooLate({ maybeDone, queuedMs, operation }: Call, { limit }: SendWindow, nowMs: number): boolean {
  return !maybeDone && operation.deadlineMs - nowMs < Math.min(queuedMs, 1.5 * limit.latencyMs);
}

function keyOf({ lane, access }: Pick<Queue, "lane" | "access">, subject: string): string {
  return `${lane} ${access} ${subject}`;
}
