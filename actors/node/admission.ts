// A node's admission control. The node starts a slice of work and then yields, so that heartbeats, log records and
// running operations come first. Operations wait meanwhile in a fair queue.
// - They also wait for a configured capacity, writes for the store's backlog, and scans for other scans of their group.
// - An operation that would outlast its sender's attempt is pushed back with OVERLOADED, and waits at the sender.
// - Such an operation has not been started. Commits and aborts are neither delayed nor pushed back.
// - A wrong estimate of the capacity changes the slice size, not the throughput.

import { limits } from "../../src/base/config/limits.js";
import { FairQueue, type Flow, isWithinShare } from "../../src/base/flow/fair-queue.js";
import { type Rate, RateLimiter } from "../../src/base/flow/rate-limiter.js";
import type { Context } from "../../src/base/kernel/context.js";
import { type Effect, type Effects, none } from "../../src/base/kernel/effect.js";
import { fault } from "../../src/base/kernel/fault.js";
import { resolvesTransaction } from "../../src/data/fragment/participant.js";
import type { Op } from "../../src/data/query/exec.js";
import type { ConfiguredCapacity } from "../../src/prediction/load/capacity-limit.js";
import { kindOf } from "../../src/prediction/load/kinds.js";
import { estimatedWork } from "../../src/prediction/load/work.js";
import { deadlinePassed } from "../shard/core/answer.js";
import { dispatchPart, onDone } from "./jobs.js";
import type { AdmissionState, Job, NodeConfig, NodeState, QueuedOps } from "./state.js";

export const admissionTimer = "admission";

const tuning = {
  /** Smaller slices waste CPU on small log records and system calls, so a slow node uses longer ones. */
  slice: { minWork: 64, efficientWork: 1024, minMs: 10, maxMs: 80 },
  /** The longest wait, as a share of the attempt's timeout. For a scan, it is a share of the time to its deadline. */
  rowWaitShare: 0.75,
  scanWaitShare: 0.5,
  retryAfterMs: 100,
  /** How often the queue is checked while it waits for something other than the CPU. */
  pollMs: 5,
  capacityBurstMs: 100,
  scansPerFlow: 8,
} as const;

const kinds = ["read", "write", "scan"] as const;

export function createAdmissionState(): AdmissionState {
  return {
    queue: new FairQueue<QueuedOps>(({ price, work }) => price || work),
    capacity: new RateLimiter(tuning.capacityBurstMs),
    rates: new RateLimiter(),
    sliceWork: 0,
    startedAtMs: 0,
    expireAtMs: Number.POSITIVE_INFINITY,
    timer: "off",
    scans: [],
  };
}

export function admit(state: NodeState, id: number, job: Job, context: Context): Effects {
  const { admission, config } = state;
  const { queue } = admission;
  const { nowMs } = context;
  // A request that arrived after the last start shows that the node has yielded since.
  if (job.begunAtMs > admission.startedAtMs + (config.admissionSlice?.pauseMs ?? 0) && queue.length === 0)
    admission.sliceWork = 0;
  const hasTurn = admission.sliceWork < maxSliceWork(state);
  const effects: Effect[] = [];
  for (let part = 0; part < job.parts.length; part++) {
    const { resolving, entries } = entriesOf(state, id, job, part);
    if (resolving.length > 0) effects.push(...dispatchPart(state, id, job, part, resolving, nowMs));
    for (const entry of entries) {
      if (hasTurn && queue.length === 0 && hasCapacity(state, nowMs) && isReady(state, entry))
        effects.push(...start(state, entry, nowMs));
      else if (entry.price > 0 && !queue.hasRoom(entry, limits.nodeOpsWaiting / 2))
        effects.push(...pushBack(state, entry, nowMs));
      else {
        queue.push(entry);
        admission.expireAtMs = Math.min(admission.expireAtMs, entry.untilMs);
      }
    }
  }
  return queue.length === 0 ? effects : effects.concat(startQueued(state, context));
}

/** Divides the open operations of a part. Under a configured capacity, an entry takes about one poll's budget. */
function entriesOf(
  state: NodeState,
  id: number,
  job: Job,
  part: number,
): { resolving: number[]; entries: QueuedOps[] } {
  const { configured } = state.power;
  const maxPrice = ((configured?.budgetPerSecond ?? Number.POSITIVE_INFINITY) * tuning.pollMs) / 1000;
  const resolving: number[] = [];
  const entries: QueuedOps[] = [];
  let entry: QueuedOps | undefined;
  for (const [index, op] of (job.parts[part]?.ops ?? []).entries()) {
    if (job.results[part]?.[index] !== undefined) continue;
    if (resolvesTransaction(op)) {
      resolving.push(index);
      continue;
    }
    const kind = queueKindOf(op);
    if (entry?.kind !== kind || entry.price >= maxPrice) {
      const { group, member } = lineOf(job.flows[part] as Flow, kind);
      const untilMs = waitsUntilMs(state.config, job, kind);
      entry = { group, member, kind, id, job, part, places: [], work: 0, price: 0, untilMs };
      entries.push(entry);
    }
    entry.places.push(index);
    entry.work += estimatedWork(op);
    entry.price += configured?.price(kindOf(op)) ?? 0;
  }
  return { resolving, entries };
}

function queueKindOf({ op }: Op): QueuedOps["kind"] {
  if (op === "scan" || op === "aggregate") return "scan";
  return op === "write" ? "write" : "read";
}

/** Each kind waits for something else, so it must not block the other kinds of its flow. */
function lineOf(flow: Flow, kind: QueuedOps["kind"]): Flow {
  return kind === "read" ? flow : { group: flow.group, member: `${flow.member} ${kind}` };
}

function waitsUntilMs({ timing }: NodeConfig, { begunAtMs, deadlineAtMs }: Job, kind: QueuedOps["kind"]): number {
  const leftMs = deadlineAtMs - begunAtMs;
  if (kind === "scan") return begunAtMs + leftMs * tuning.scanWaitShare;
  return begunAtMs + Math.min(leftMs, timing.askTimeoutMs) * tuning.rowWaitShare;
}

export function isQueued({ admission: { queue } }: NodeState, flow: Flow): boolean {
  return kinds.some((kind) => queue.lengthOf(lineOf(flow, kind)) > 0);
}

export function onAdmissionTimer(state: NodeState, context: Context): Effects {
  state.admission.timer = "off";
  state.admission.sliceWork = 0;
  return startQueued(state, context);
}

/** Starts operations until the slice is full, and pushes back those that have waited too long. */
export function startQueued(state: NodeState, { nowMs }: Context): Effects {
  const { admission, config } = state;
  const { queue } = admission;
  if (queue.length === 0 || admission.timer === "yield") return none;
  const maxWork = maxSliceWork(state);
  const effects: Effect[] = [];
  while (admission.sliceWork < maxWork && hasCapacity(state, nowMs)) {
    const entry = queue.shift((first) => isReady(state, first));
    if (entry === undefined) break;
    effects.push(...(nowMs < entry.job.deadlineAtMs ? start(state, entry, nowMs) : pushBack(state, entry, nowMs)));
  }
  for (const entry of takeExpired(admission, nowMs)) effects.push(...pushBack(state, entry, nowMs));
  if (queue.length === 0) return effects;
  if (admission.sliceWork >= maxWork) {
    admission.timer = "yield";
    effects.push({ kind: "wake", name: admissionTimer, afterMs: config.admissionSlice?.pauseMs ?? 0 });
  } else if (admission.timer === "off") {
    admission.timer = "poll";
    effects.push({ kind: "wake", name: admissionTimer, afterMs: tuning.pollMs });
  }
  return effects;
}

function takeExpired(admission: AdmissionState, nowMs: number): readonly QueuedOps[] {
  if (nowMs < admission.expireAtMs) return [];
  let nextMs = Number.POSITIVE_INFINITY;
  const expired = admission.queue.extract(({ untilMs }) => {
    if (untilMs > nowMs) nextMs = Math.min(nextMs, untilMs);
    return untilMs <= nowMs;
  });
  admission.expireAtMs = Math.max(nextMs, nowMs + tuning.pollMs);
  return expired;
}

function maxSliceWork({ config, power }: NodeState): number {
  if (config.admissionSlice !== undefined) return config.admissionSlice.work;
  const { minWork, efficientWork, minMs, maxMs } = tuning.slice;
  const workPerMs = power.workPerSecond / 1000;
  return Math.max(minWork, workPerMs * minMs, Math.min(efficientWork, workPerMs * maxMs));
}

function rateOf({ budgetPerSecond }: ConfiguredCapacity): Rate {
  return { name: "capacity", perSecond: budgetPerSecond };
}

function hasCapacity({ admission, power: { configured } }: NodeState, nowMs: number): boolean {
  return configured === undefined || admission.capacity.waitMs(rateOf(configured), 0, nowMs) === 0;
}

function isReady({ admission, jobs, wiring }: NodeState, { kind, id, group, member }: QueuedOps): boolean {
  if (kind !== "scan") return kind === "read" || wiring.store.needsBackpressure?.() !== true;
  admission.scans = admission.scans.filter((scan) => jobs.has(scan.id));
  // The scans of one message count as one, because none of them is answered before the last.
  if (admission.scans.some((scan) => scan.id === id)) return true;
  const ofGroup = admission.scans.filter((scan) => scan.group === group);
  return isWithinShare(ofGroup.filter((scan) => scan.member === member).length, ofGroup.length, tuning.scansPerFlow);
}

function start(state: NodeState, entry: QueuedOps, nowMs: number): Effects {
  const { admission, power, sampling } = state;
  const { id, job, part } = entry;
  const places = openPlacesOf(entry);
  if (places.length === 0) return none;
  admission.sliceWork += entry.work;
  admission.startedAtMs = nowMs;
  if (entry.kind === "scan" && admission.scans.every((scan) => scan.id !== id)) admission.scans.push(entry);
  if (power.configured !== undefined) admission.capacity.charge(rateOf(power.configured), entry.price, nowMs);
  power.delays.admitted(nowMs - job.waitingSinceMs);
  // An operation that was pushed back earlier must not also count as unserved demand.
  for (const index of places) sampling?.unserved.served(job.parts[part]?.ops[index] as Op, nowMs);
  return dispatchPart(state, id, job, part, places, nowMs);
}

function pushBack(state: NodeState, entry: QueuedOps, nowMs: number): Effects {
  const { id, job, part } = entry;
  const { retryAfterMs } = tuning;
  const message = `node ${state.config.id} ${obstacleOf(state, entry)}; try again later`;
  const why = nowMs >= job.deadlineAtMs ? deadlinePassed() : fault("OVERLOADED", message, { retryAfterMs });
  const places = openPlacesOf(entry);
  const cell = job.cells[part]?.cell;
  if (cell !== undefined)
    for (const index of places)
      state.sampling?.unserved.refused(job.parts[part]?.ops[index] as Op, cell, retryAfterMs, nowMs);
  state.sampling?.refused(places.length);
  state.power.delays.admitted(nowMs - job.waitingSinceMs);
  return onDone(
    state,
    places.map((index) => ({ slot: { job: id, part, index }, result: { op: "fault", fault: why } })),
  );
}

function obstacleOf(state: NodeState, entry: QueuedOps): string {
  if (entry.kind === "write" && !isReady(state, entry)) return "delays writes because its disk cannot keep up";
  return entry.price > 0 ? "has reached its configured capacity" : "is overloaded";
}

/** An operation is answered while it waits if its shard stops. */
function openPlacesOf({ job, part, places }: QueuedOps): number[] {
  return places.filter((index) => job.results[part]?.[index] === undefined);
}
