// Admission control by queueing delay. A node starts a slice of work and then yields, so that heartbeats, log records
// and running operations come first. Requests wait meanwhile in a queue that is fair between client groups,
// and between the tenants of a group.
// - The queue never waits for a rate: a wrong capacity estimate changes the slice size, not the throughput.
// - A rejected operation has not been started. Commits and aborts are neither delayed nor rejected.
// - Scans and aggregates run for an unknown time, so each group runs a limited number of them at once.

import { limits } from "../../src/config/limits.js";
import { resolvesTransaction } from "../../src/fragment/participant.js";
import type { Context } from "../../src/kernel/context.js";
import { type Effect, type Effects, none } from "../../src/kernel/effect.js";
import { fault } from "../../src/kernel/fault.js";
import { DelayQueue } from "../../src/load/delay-queue.js";
import { noTenant, type TenantGroup } from "../../src/load/tenant-group.js";
import { estimatedWork } from "../../src/load/work.js";
import { deadlinePassed } from "../shard/answer.js";
import type { Done } from "../shard/jobs.js";
import { offerToGate } from "./gate.js";
import { dispatchPart, onDone } from "./jobs.js";
import type { AdmissionState, GroupRequest, Job, NodeConfig, NodeState } from "./state.js";

export const admissionTimer = "admission";
const firstPart = [0];
const scansPerGroup = 8;
const minSliceWork = 64;
/** Smaller slices waste CPU on small log records and system calls, so a slow node uses longer ones. */
const efficientSliceWork = 1024;
/** Durations as multiples of the latency objective. */
const ofObjective = { minSlice: 0.01, maxSlice: 0.08, target: 0.1, maxWait: 0.4, interval: 2 };

export function objectiveOf({ latencyObjectiveMs }: NodeConfig): number {
  return latencyObjectiveMs ?? limits.defaultLatencyObjectiveMs;
}

export function createAdmissionState(config: NodeConfig): AdmissionState {
  const objectiveMs = objectiveOf(config);
  const queue = new DelayQueue<GroupRequest>(objectiveMs * ofObjective.target, objectiveMs * ofObjective.interval);
  return { queue, sliceWork: 0, startedAtMs: 0, timer: "off", scans: [] };
}

/** `groups`: the client group of each part. */
export function admit(state: NodeState, id: number, job: Job, groups: readonly string[], context: Context): Effects {
  const effects: Effect[] = [];
  const { admission } = state;
  // A request that arrived after the last start shows that the node has yielded since.
  if (job.begunAtMs > admission.startedAtMs + (state.config.admissionSlice?.pauseMs ?? 0) && admission.queue.size === 0)
    admission.sliceWork = 0;
  if (
    admission.queue.size === 0 &&
    admission.timer !== "yield" &&
    isOneRowOperation(job) &&
    admission.sliceWork < maxSliceWork(state)
  ) {
    const [group = ""] = groups;
    const work = job.parts[0]?.ops.reduce((sum, op) => sum + estimatedWork(op), 0) ?? 0;
    start(state, { id, job, group, parts: firstPart, work }, context, effects);
    return effects;
  }
  for (const { group, tenant, own } of flowsOf(job, groups)) {
    const parts: number[] = [];
    let work = 0;
    let isScan = false;
    for (const part of own) {
      const ops = job.parts[part]?.ops ?? [];
      const places: number[] = [];
      ops.forEach((op, index) => {
        if (resolvesTransaction(op)) places.push(index);
        else work += estimatedWork(op);
        isScan ||= op.op === "scan" || op.op === "aggregate";
      });
      if (places.length > 0) effects.push(...dispatchPart(state, id, job, part, places, context.nowMs));
      if (places.length < ops.length) parts.push(part);
    }
    // Operations beyond a tenant's rate have been answered, and must not take the place of others in the queue.
    if (parts.length === 0 || (tenant !== noTenant && parts.every((part) => waitingIn(job, part).length === 0)))
      continue;
    const { begunAtMs: sinceMs, deadlineAtMs } = job;
    // One large query queues a scan for each fragment, which is no overload while its deadline is far.
    const maxWaitMs = isScan ? (deadlineAtMs - sinceMs) / 2 : objectiveOf(state.config) * ofObjective.maxWait;
    const request = { id, job, group, parts, isScan, work, sinceMs, maxWaitMs, deadlineAtMs };
    admission.queue.add(flowName(group, isScan), request, tenant);
  }
  return effects.concat(startQueued(state, context));
}

/** The usual request under light load. It bypasses an empty queue. */
function isOneRowOperation({ count, parts }: Job): boolean {
  const op = parts[0]?.ops[0];
  return count === 1 && (op?.op === "get" || (op?.op === "write" && !resolvesTransaction(op)));
}

interface Flow {
  readonly group: string;
  readonly tenant: TenantGroup;
  /** Indexes into the job's parts. */
  readonly own: number[];
}

function flowsOf({ divided }: Job, groups: readonly string[]): Iterable<Flow> {
  const flows = new Map<string, Flow>();
  groups.forEach((group, part) => {
    const tenant = divided?.tenants[part] ?? noTenant;
    const key = divided === undefined ? group : `${tenant} ${group}`;
    const known = flows.get(key);
    if (known === undefined) flows.set(key, { group, tenant, own: [part] });
    else known.own.push(part);
  });
  return flows.values();
}

function flowName(group: string, isScan: boolean): string {
  return `${isScan ? "scan" : "row"} ${group}`;
}

export function isQueued({ admission: { queue } }: NodeState, group: string, tenant: TenantGroup): boolean {
  return queue.has(flowName(group, false), tenant) || queue.has(flowName(group, true), tenant);
}

export function onAdmissionTimer(state: NodeState, context: Context): Effects {
  state.admission.timer = "off";
  state.admission.sliceWork = 0;
  return startQueued(state, context);
}

/** Sheds what has waited too long, and starts requests until the slice is full. */
export function startQueued(state: NodeState, context: Context): Effects {
  const { admission, config, jobs } = state;
  const { queue } = admission;
  if (queue.size === 0 || admission.timer === "yield") return none;
  const { nowMs } = context;
  const objectiveMs = objectiveOf(config);
  const maxWork = maxSliceWork(state);
  const effects = queue.shed(nowMs).flatMap((request) => reject(state, request, nowMs));
  if (admission.scans.length > 0) admission.scans = admission.scans.filter(({ id }) => jobs.has(id));
  const canStart = ({ isScan, group }: GroupRequest): boolean =>
    !isScan || admission.scans.filter((scan) => scan.group === group).length < scansPerGroup;
  while (admission.sliceWork < maxWork) {
    const request = queue.take(nowMs, canStart);
    if (request === undefined) break;
    if (request.isScan) admission.scans.push({ id: request.id, group: request.group });
    start(state, request, context, effects);
  }
  if (queue.size === 0) return effects;
  if (admission.sliceWork >= maxWork) {
    admission.timer = "yield";
    effects.push({ kind: "wake", name: admissionTimer, afterMs: config.admissionSlice?.pauseMs ?? 0 });
  } else if (admission.timer === "off") {
    admission.timer = "poll";
    effects.push({ kind: "wake", name: admissionTimer, afterMs: objectiveMs * ofObjective.target });
  }
  return effects;
}

function maxSliceWork({ config, power }: NodeState): number {
  if (config.admissionSlice !== undefined) return config.admissionSlice.work;
  const workPerObjective = (power.workPerSecond * objectiveOf(config)) / 1000;
  const efficient = Math.min(efficientSliceWork, workPerObjective * ofObjective.maxSlice);
  return Math.max(minSliceWork, workPerObjective * ofObjective.minSlice, efficient);
}

function start(
  state: NodeState,
  { id, job, group, parts, work }: Pick<GroupRequest, "id" | "job" | "group" | "parts" | "work">,
  context: Context,
  effects: Effect[],
): void {
  state.admission.sliceWork += work;
  state.admission.startedAtMs = context.nowMs;
  state.power.delays.admitted(context.nowMs - job.waitingSinceMs);
  for (const part of parts) {
    const places = waitingIn(job, part);
    if (places.length === 0) continue;
    if (state.gate === undefined) noteRetries(state, job, part, context.nowMs);
    const started =
      state.gate === undefined
        ? dispatchPart(state, id, job, part, places, context.nowMs)
        : offerToGate(
            state,
            state.gate,
            group,
            places.map((index) => ({ job: id, part, index })),
            context,
          );
    for (const effect of started) effects.push(effect);
  }
}

/** An operation that was rejected earlier and runs now must not also count as unserved demand. */
function noteRetries({ sampling }: NodeState, job: Job, part: number, nowMs: number): void {
  for (const op of job.parts[part]?.ops ?? []) sampling?.unserved.served(op, nowMs);
}

function reject(state: NodeState, { id, job, parts, sinceMs }: GroupRequest, nowMs: number): Effects {
  const retryAfterMs = Math.ceil(objectiveOf(state.config) * ofObjective.target);
  const message = `node ${state.config.id} is overloaded; retry in ${retryAfterMs} ms`;
  const why = nowMs >= job.deadlineAtMs ? deadlinePassed() : fault("OVERLOADED", message, { retryAfterMs });
  const result = { op: "fault", fault: why } as const;
  const done: Done[] = [];
  for (const part of parts)
    for (const index of waitingIn(job, part)) {
      const op = job.parts[part]?.ops[index];
      const cell = job.cells[part]?.cell;
      if (op !== undefined && cell !== undefined) state.sampling?.unserved.refused(op, cell, retryAfterMs, nowMs);
      done.push({ slot: { job: id, part, index }, result });
    }
  state.sampling?.refused(done.length);
  state.power.delays.admitted(nowMs - sinceMs);
  return onDone(state, done);
}

/** Indexes of the operations that have been neither started nor answered (by a quota, or for a stopped shard). */
function waitingIn({ parts, results }: Job, part: number): number[] {
  const places: number[] = [];
  parts[part]?.ops.forEach((op, index) => {
    if (results[part]?.[index] === undefined && !resolvesTransaction(op)) places.push(index);
  });
  return places;
}
