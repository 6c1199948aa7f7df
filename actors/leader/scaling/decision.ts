// Chooses the target node count from the cluster's health assessment, the measured load and the forecast.
// - While the cluster is saturated, that assessment decides. Demand that more nodes could not serve is not remembered.
// - Otherwise the target is recomputed periodically, and at once for new history, new bounds or a load beyond it.
// - Scale-in assumes the low end of the capacity estimate, and does not follow closely on saturation.
// - The reactive policy scales like the Kubernetes autoscaler. The static and shadow policies keep the count.

import { fixedNodes, type ScalingPolicy } from "../../../src/base/config/policy.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { NodeId } from "../../../src/base/names/subjects.js";
import { clusterHealth } from "../../../src/control/health/cluster.js";
import type { HealthVerdict } from "../../../src/control/health/report.js";
import { isTroubled } from "../../../src/control/health/verdict.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { wantedReplicas } from "../../../src/control/placement/repair.js";
import { capacityUncertainty } from "../../../src/control/plan/capacities.js";
import { horizonSteps } from "../../../src/prediction/forecast/horizons.js";
import type { NodeCapacity } from "../../../src/prediction/load/capacity-report.js";
import { isShedding } from "../../../src/prediction/load/capacity-report.js";
import { nodesFor, withinBounds } from "../../../src/prediction/scaling/conditions.js";
import { activeNodes } from "../../../src/prediction/scaling/nodes.js";
import type { ScalingOrder } from "../../../src/prediction/scaling/order.js";
import { ResizeTimes } from "../../../src/prediction/scaling/resize-times.js";
import { safeNodes } from "../../../src/prediction/scaling/safety.js";
import { evaluationsPerSlot, reactiveTarget, startsPerSlot } from "../../../src/prediction/scaling/settings.js";
import { defaultTargetOptions, targetNodes } from "../../../src/prediction/scaling/target.js";
import { capacityReports } from "../capacity.js";
import type { LeaderState } from "../state.js";
import { storageFloor } from "../storage.js";
import { isSaturated, newNodeCapacity, recordLoad, steadyNodeLoad, totalLoad, unitOf, withoutExcess } from "./load.js";
import type { ScalingAnswer, ScalingMemory } from "./memory.js";
import { byController, type Facts, firstFillMs, type Inputs } from "./sizing.js";

/** A longer pause between the moves and handovers of a resize ends it. */
const resizeCalmMs = 4000;

export function createScalingMemory(): ScalingMemory {
  return {
    term: 0,
    history: undefined,
    nextAtMs: 0,
    recomputeAtMs: 0,
    loads: [],
    price: undefined,
    saturatedAtMs: Number.NEGATIVE_INFINITY,
    saturatedSinceMs: undefined,
    slowedAtMs: Number.NEGATIVE_INFINITY,
    inheritedAtMs: Number.NEGATIVE_INFINITY,
    growingAtMs: Number.NEGATIVE_INFINITY,
    answer: undefined,
    resizes: new ResizeTimes(resizeCalmMs),
    asked: [],
    needed: 0,
    announcedMs: 0,
  };
}

/** A requested node is overdue after this multiple of the usual start-up time. */
const lateStarts = 5;
/** Sample intervals until the nodes' reports reflect a change of placement. */
const settleSamples = 3;

type Wanted = { readonly nodes: number; readonly why: string };

export function decide(state: LeaderState, view: ClusterView, facts: Facts, context: Context): Wanted {
  const { scaling: memory } = state;
  const { policy, scaling, nodes, before } = facts;
  const byNode = capacityReports(state, view);
  const reports = [...byNode.values()];
  const active = new Set(activeNodes(nodes).map(({ id }) => id));
  const staying = [...byNode].filter(([id]) => active.has(id));
  const warming = warmingNodes(
    state,
    staying.map(([id]) => id),
    context.nowMs,
  );
  const warm = staying.flatMap(([id, report]) => (warming.has(id) ? [] : report));
  const expected = staying.map(([id, report]) => (warming.has(id) ? whenWarm(report, warm) : report));
  const causes = new Set([...view.moves.values()].map(({ cause }) => cause));
  const { direction } = memory.resizes;
  const [isGrowing, isShrinking] = [
    causes.has("join") || direction === "out",
    causes.has("drain") || direction === "in",
  ];
  const unit = unitOf(reports);
  const estimate = newNodeCapacity(state, expected, unit) * policy.fullShare;
  const nodeLoad = steadyNodeLoad(memory, estimate, unit, isGrowing || isShrinking);
  const slotMs = slotOf(state, policy.scaling);
  const inputs: Inputs = {
    ...{ ...facts, ...boundsOf(view, scaling), state, view, context, reports, nodeLoad, slotMs },
    startMs: startMsOf(state, policy.scaling, before),
    storage: storageFloor(state, view, context),
  };
  const acts = policy.mode === "reactive" || policy.mode === "predictive";
  if (nodeLoad === 0) {
    const kept = answerOf(inputs, before.nodes, "no node has reported its capacity");
    const { wanted, why } = (acts && withStorage(inputs, kept)) || kept;
    return { nodes: wanted, why };
  }
  const { verdict } = clusterHealth(view, state.sessions);
  const isWarmingUp = verdict.affected.length > 0 && verdict.affected.every((id) => warming.has(id));
  if (before.awaitedMs > 0 || isGrowing || isWarmingUp) memory.growingAtMs = context.nowMs;
  if (isTroubled(verdict)) memory.saturatedAtMs = context.nowMs;
  // A scale-in's own copies and handovers can delay requests. Cancelling it for that would only cause more of them.
  if (isShrinking && !reports.some(isShedding)) memory.slowedAtMs = context.nowMs;
  memory.saturatedSinceMs = verdict.state === "saturated" ? (memory.saturatedSinceMs ?? context.nowMs) : undefined;
  const answer = withStorage(inputs, verdict.state === "saturated" ? underSaturation(inputs, verdict) : byLoad(inputs));
  if (answer === undefined) return before;
  if (acts && answer.wanted > before.nodes) memory.growingAtMs = context.nowMs;
  memory.answer = acts
    ? answer
    : { ...answer, next: undefined, why: `policy ${policy.mode} changes nothing; ${answer.why}` };
  return { nodes: acts ? answer.wanted : before.nodes, why: memory.answer.why };
}

/** Raises an answer, or the standing target if there is none, to what the disks and the working set need. */
function withStorage(inputs: Inputs, answer: ScalingAnswer | undefined): ScalingAnswer | undefined {
  const { storage, before, state } = inputs;
  if (storage === undefined) return answer;
  const floor = storage.nodesAt(firstFillMs(inputs));
  const kept = Math.min(before.nodes, storage.keep.nodes);
  state.scaling.needed = Math.max(inputs.nodeLoad > 0 ? state.scaling.needed : 0, floor);
  // A maximum below what the disks hold would start a drain that cannot finish.
  const holders = inputs.nodes.filter(
    (node) => node.copies > 0 && node.state !== "lost" && node.drainedBy !== "person",
  );
  const indispensable = Math.min(holders.length, storage.nodesAt(0));
  if (indispensable > inputs.most) return { wanted: indispensable, next: undefined, why: storage.why };
  const raised = floor >= kept ? answerOf(inputs, floor, storage.why) : answerOf(inputs, kept, storage.keep.why);
  return raised.wanted > (answer?.wanted ?? before.nodes) ? raised : answer;
}

/** A scaling decision that is not based on the forecast. */
function answerOf(inputs: Inputs, nodes: number, why: string): ScalingAnswer {
  const wanted = withinBounds(inputs, nodes);
  return { wanted, next: undefined, why: wanted > nodes ? `${wanted} is the minimum` : why };
}

function underSaturation(inputs: Inputs, verdict: HealthVerdict): ScalingAnswer {
  const { state, context, reports, policy, before } = inputs;
  const { scaling: memory, sessions } = state;
  const intervalMs = Math.max(0, ...[...sessions.entries()].map(([, { signals }]) => signals?.intervalMs ?? 0));
  const machines = new Set(reports.flatMap(({ machine }) => machine ?? []));
  const saturatedMs = Math.max(
    context.nowMs - (memory.saturatedSinceMs ?? context.nowMs),
    ...reports.map(({ pressure }) => pressure?.saturatedMs ?? 0),
  );
  const { nodes, why } = nodesUnderSaturation({
    verdict,
    present: before.nodes,
    joined: activeNodes(inputs.nodes).length,
    needed: nodesFor(inputs, totalLoad(reports, unitOf(reports))),
    sinceGrowthMs: context.nowMs - memory.growingAtMs,
    reportMs: policy.roundMs + settleSamples * intervalMs,
    saturatedMs: Math.min(saturatedMs, context.nowMs - memory.slowedAtMs),
    hasOwnMachines: machines.size > 1 && machines.size === reports.length,
  });
  // The load and its forecast may call for more nodes than the saturation does.
  const planned = verdict.addNodes === "yes" ? byLoad(inputs) : undefined;
  memory.recomputeAtMs = 0;
  memory.needed = planned === undefined ? nodes : Math.max(nodes, memory.needed);
  if (planned !== undefined) memory.answer = planned;
  if (planned === undefined) return withPlannedGrowth(inputs, nodes, why);
  return planned.wanted > nodes ? planned : answerOf(inputs, nodes, why);
}

/** Load that more nodes could not serve must not drive the count, but growth that was planned before it goes ahead. */
function withPlannedGrowth(inputs: Inputs, nodes: number, why: string): ScalingAnswer {
  const next = inputs.state.scaling.answer?.next;
  if (next === undefined || next.nodes <= nodes) return answerOf(inputs, nodes, why);
  return next.atMs > inputs.context.wallMs
    ? { ...answerOf(inputs, nodes, why), next }
    : answerOf(inputs, next.nodes, `the forecast calls for ${next.nodes} nodes`);
}

/** Returns undefined if no evaluation is due. */
function byLoad(inputs: Inputs): ScalingAnswer | undefined {
  const { state, context, reports, policy, before, slotMs } = inputs;
  const { scaling: memory } = state;
  const periodMs = slotMs / evaluationsPerSlot;
  const load = recordLoad(
    memory,
    reports.map((report) => withoutExcess(report, policy.fullShare)),
    context.nowMs,
    periodMs,
  );
  memory.needed = nodesFor(inputs, load);
  const fits = withinBounds(inputs, before.nodes) === before.nodes && memory.needed <= before.nodes;
  const isDue = context.nowMs >= memory.recomputeAtMs || !fits;
  if (!isDue && memory.feed?.isCurrent(memory.history) === true) return undefined;
  if (isDue) memory.recomputeAtMs = context.nowMs + periodMs;
  const planned = byController(inputs, load);
  if (policy.mode === "reactive" && !isDue) return undefined;
  const answer = policy.mode === "reactive" ? byUtilization(inputs, load) : planned;
  if (answer.wanted >= before.nodes) return answer;
  if (context.nowMs - memory.saturatedAtMs < slotMs || reports.some(isSaturated))
    return answerOf(inputs, before.nodes, "the cluster was saturated recently; keeping the node count");
  if (context.nowMs - memory.inheritedAtMs < slotMs)
    return answerOf(inputs, before.nodes, "the leader changed recently; keeping the node count");
  const safe = Math.min(before.nodes, nodesFor(inputs, load * capacityUncertainty(reports) * policy.fullShare));
  return safe > answer.wanted
    ? answerOf(inputs, safe, "the capacity estimate is too uncertain for fewer nodes")
    : answer;
}

function byUtilization(inputs: Inputs, load: number): ScalingAnswer {
  const { state, context, policy, scaling, nodes, before, nodeLoad, slotMs, least, most } = inputs;
  const use = (load * policy.fullShare) / nodeLoad;
  const target = scaling.targetShare ?? reactiveTarget;
  const shape = { ...defaultTargetOptions, target, stabilisationMs: slotMs / evaluationsPerSlot, least, most };
  const ready = Math.max(1, Math.min(before.nodes, activeNodes(nodes).length));
  const { wanted, asked } = targetNodes(shape, use, ready, before.nodes, context.wallMs, state.scaling.asked);
  state.scaling.asked = asked;
  const why = `utilisation is ${Math.round((100 * use) / ready)} %; the target is ${Math.round(100 * target)} %`;
  return answerOf(inputs, wanted, why);
}

/** The policy's bounds, with at least one node for each replica of a fragment. */
export function boundsOf(view: ClusterView, { leastNodes, mostNodes }: ScalingPolicy): { least: number; most: number } {
  let copies = 1;
  for (const fragment of view.fragments.values())
    copies = Math.max(copies, wantedReplicas(view, fragment) - fragment.replicasSpare);
  return { least: Math.min(mostNodes, Math.max(leastNodes, copies)), most: mostNodes };
}

/** A whole number of the history's slots. */
function slotOf({ scaling: { history } }: LeaderState, scaling: ScalingPolicy | undefined): number {
  const wantedMs = (scaling ?? fixedNodes()).horizonMs / horizonSteps;
  if (history === undefined) return wantedMs;
  return (
    history.slotMs * (scaling === undefined ? evaluationsPerSlot : Math.max(1, Math.round(wantedMs / history.slotMs)))
  );
}

function startMsOf(state: LeaderState, scaling: ScalingPolicy | undefined, { startMs }: ScalingOrder): number {
  return startMs > 0 ? startMs : slotOf(state, scaling) / startsPerSlot;
}

export function lateMs(state: LeaderState, scaling: ScalingPolicy, order: ScalingOrder): number {
  return Math.max(60_000, lateStarts * startMsOf(state, scaling, order));
}

// Applies the safety rule to a cluster whose health assessment shows saturation. It needs no forecast and no history.
// - Nodes are never removed, and are added only if the assessment says that they would help.
// - Saturation proves that capacity is short, whatever the estimate says. But the nodes added last get time to take
//   over load before that justifies another one, and if the demand seems to fit, the saturation must have lasted.

interface SaturationFacts {
  readonly verdict: HealthVerdict;
  /** The target node count, and the number of nodes that have joined. */
  readonly present: number;
  readonly joined: number;
  /** Nodes that the current demand needs according to the capacity estimate. */
  readonly needed: number;
  /** The time since the last scale-out was complete, and how long the samples take to show its effect. */
  readonly sinceGrowthMs: number;
  readonly reportMs: number;
  /** How long the cluster has been saturated without a break. */
  readonly saturatedMs: number;
  /** Whether each node has a machine of its own, so that a new one presumably will too. */
  readonly hasOwnMachines: boolean;
}

/** A shorter saturation may be due to a garbage collection or a handover. One default sample interval. */
const lastingMs = 10_000;
/** The backlog that clients have built up during a scale-out keeps the nodes saturated for some seconds after it. */
const backlogMs = 10_000;

/** Returns the target node count, which may exceed the policy's maximum. */
function nodesUnderSaturation(facts: SaturationFacts): { readonly nodes: number; readonly why: string } {
  const { verdict, present, joined, needed, sinceGrowthMs, reportMs, saturatedMs, hasOwnMachines } = facts;
  // A full disk is no shortage of capacity.
  const isShort = verdict.bottleneck === "machine" || needed > present;
  const helps = verdict.addNodes === "yes" || (verdict.addNodes === "elsewhere" && isShort && hasOwnMachines);
  if (!helps) return { nodes: present, why: `${verdict.summary}. ${verdict.remedy}` };
  if (sinceGrowthMs <= Math.max(reportMs, backlogMs))
    return { nodes: present, why: `${verdict.summary}; waiting for the new nodes to take over load` };
  if (needed <= present && saturatedMs < lastingMs)
    return { nodes: present, why: `${verdict.summary}; waiting to see whether that lasts` };
  return { nodes: Math.max(present + 1, safeNodes(needed, joined)), why: verdict.summary };
}

// Finds nodes that are still compiling their code. Under a small CPU quota that takes a minute or more, during which a
// node has a fraction of its capacity. Scaling must not take that for the capacity of every node.

/** The CPU time after which a loaded node has compiled most of its code. */
const warmUpCpuMs = 10_000;

/** Returns none if all nodes are new to this leader, because it then has nothing to compare them with. */
function warmingNodes({ sessions }: LeaderState, nodes: readonly NodeId[], nowMs: number): ReadonlySet<NodeId> {
  const warming = nodes.filter((id) => {
    const session = sessions.get(id);
    const cores = session?.power?.pressure?.cpuAvailable;
    return session !== undefined && cores !== undefined && (nowMs - session.sinceMs) * cores < warmUpCpuMs;
  });
  return new Set(warming.length < nodes.length ? warming : []);
}

/** The capacity that a warming node is expected to reach: its own cores at the mean speed of the `warm` nodes. */
export function whenWarm(report: NodeCapacity, warm: readonly NodeCapacity[]): NodeCapacity {
  if (report.isDiskBound === true) return report;
  const speeds = warm.flatMap(({ workPerCore }) => workPerCore ?? []);
  const { capacityWork, workPerCore } = report;
  if (capacityWork === undefined || workPerCore === undefined || speeds.length === 0) return report;
  const meanSpeed = speeds.reduce((sum, speed) => sum + speed, 0) / speeds.length;
  return { ...report, capacityWork: (capacityWork * meanSpeed) / workPerCore };
}
