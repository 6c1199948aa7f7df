// Runs the scaling controller with the cluster's load history, capacity, storage and measured resize times. It runs
// under every policy, so that its plan can be shown before anyone relies on it.

import { defaultPolicy, type Policy, type ScalingPolicy } from "../../../src/base/config/policy.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { formatDuration } from "../../../src/base/text/duration.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { daySlots } from "../../../src/prediction/forecast/horizons.js";
import type { NodeCapacity } from "../../../src/prediction/load/capacity-report.js";
import { endOf, HistoryFeed } from "../../../src/prediction/scaling/history-feed.js";
import { activeNodes, type ScaledNode } from "../../../src/prediction/scaling/nodes.js";
import type { ScalingOrder } from "../../../src/prediction/scaling/order.js";
import { defaultOverloadBudget, evaluationsPerSlot } from "../../../src/prediction/scaling/settings.js";
import { scheduleOf, sizingReport } from "../../../src/prediction/scaling/sizing-report.js";
import { copyShareAt } from "../moves/pace.js";
import type { LeaderState } from "../state.js";
import type { StorageFloor } from "../storage.js";
import { hasMeasuredResize, measuredFillTime } from "./fill-time.js";
import { newNodeCapacity, unitOf } from "./load.js";
import type { ScalingAnswer } from "./memory.js";

export interface Facts {
  readonly policy: Policy;
  readonly scaling: ScalingPolicy;
  readonly nodes: readonly ScaledNode[];
  readonly before: ScalingOrder;
}

export interface Inputs extends Facts {
  readonly state: LeaderState;
  readonly view: ClusterView;
  readonly context: Context;
  readonly reports: readonly NodeCapacity[];
  readonly storage: StorageFloor | undefined;
  /** The load at which one node is full. */
  readonly nodeLoad: number;
  readonly slotMs: number;
  readonly startMs: number;
  readonly least: number;
  readonly most: number;
}

/** The share of its data that a returning node is assumed to lack, until a scale-in has been measured. */
const assumedChangedShare = 0.1;

/** `load` is the current load, in the unit of `nodeLoad`. */
export function byController(inputs: Inputs, load: number): ScalingAnswer {
  const { state, view, reports, policy, scaling, nodes, before, storage, startMs, least, most } = inputs;
  const { scaling: memory } = state;
  const { history } = memory;
  memory.feed ??= new HistoryFeed(inputs.slotMs / evaluationsPerSlot);
  memory.feed.take(history);
  const { controller } = memory.feed;
  const conditions = {
    ...{ startMs, least, most },
    nodeLoad: nodeQps(inputs),
    moveMs: moveMsOf(inputs),
    measured: memory.resizes.measured,
    copyShare: Math.max(...reports.map(({ cpuLimit }) => copyShareAt(policy.prices.copyShare, cpuLimit))),
    overloadBudget: scaling.overloadBudget ?? defaultOverloadBudget * (policy.risk / defaultPolicy().risk),
  };
  memory.conditions = conditions;
  const decision = controller.decide(conditions, {
    present: before.nodes,
    serving: activeNodes(nodes).length,
    isResizing: [...view.moves.values()].some(({ cause }) => cause === "join" || cause === "drain"),
    load: (load / inputs.nodeLoad) * conditions.nodeLoad,
    floors: storage && hourlyFloors(storage, controller.slotMs),
    expected: history?.expected && broughtForward(history.expected, preparationMs(inputs) / controller.slotMs),
    hold: holdReason(inputs),
  });
  const sizing = {
    ...{ atMs: inputs.context.wallMs, present: before.nodes, conditions, decision, review: controller.review },
    isActive: policy.mode === "predictive" && policy.scaling !== undefined,
    isResizeMeasured: memory.measuredMoveMs !== undefined,
  };
  memory.sizing = history && sizingReport(sizing, history, memory.feed.forecast());
  const next = scheduleOf(sizing, controller.slotMs).find(({ atMs }) => atMs > sizing.atMs);
  return { wanted: decision.wanted, why: decision.why, next: next && { nodes: next.nodes, atMs: next.atMs } };
}

/** The planner lays out a peak within its horizon, and can use only the nodes that have joined by then. */
function preparationMs(inputs: Inputs): number {
  return inputs.policy.horizonMs + firstFillMs(inputs);
}

/** Each slot gets the highest load that is expected in it or in the next `slots`. */
function broughtForward(expected: Float32Array, slots: number): Float32Array {
  return expected.map((own, slot) => {
    const known = expected.subarray(slot, slot + Math.ceil(slots) + 1).filter(Number.isFinite);
    return known.length === 0 ? own : Math.max(...known);
  });
}

/** The history is in queries per second. */
function nodeQps({ state, reports, nodeLoad, policy }: Inputs): number {
  const { price } = state.scaling;
  if (unitOf(reports) === "qps") return nodeLoad;
  return price !== undefined && price.weight > 0
    ? nodeLoad / price.workPerQuery
    : newNodeCapacity(state, reports, "qps") * policy.fullShare;
}

/** The first slot of each hour stands for all of it. */
function hourlyFloors(storage: StorageFloor, slotMs: number): Float64Array {
  const floors = new Float64Array(daySlots);
  for (let slot = 0; slot < daySlots; slot += daySlots / 24) floors.fill(storage.nodesAt(slot * slotMs), slot);
  return floors;
}

/**
 * Joins alone measure first copies, which are much slower than the daily resizes onto parked data. Judged by those, the
 * cluster would never scale in, and never learn better. A measurement is kept when other moves displace its records.
 */
function moveMsOf(inputs: Inputs): number {
  const { view } = inputs;
  const { scaling: memory } = inputs.state;
  const isMeasured =
    hasMeasuredResize(view.pastMoves, "drain") ||
    (memory.measuredMoveMs !== undefined && hasMeasuredResize(view.pastMoves, "join"));
  const fullMs = fillMs(inputs, view.pastMoves);
  if (isMeasured) memory.measuredMoveMs = fullMs;
  return memory.measuredMoveMs ?? fullMs * assumedChangedShare;
}

/** The time until a node without parked data could hold its share. */
export function firstFillMs(inputs: Inputs): number {
  return inputs.startMs + Math.max(fillMs(inputs, []), fillMs(inputs, inputs.view.pastMoves));
}

function fillMs({ nodes, before, policy }: Inputs, moves: ClusterView["pastMoves"]): number {
  const sum = (field: "copies" | "bytes"): number => nodes.reduce((all, node) => all + node[field], 0);
  return measuredFillTime(moves, sum("copies"), sum("bytes"), before.nodes + 1, policy).moveMs;
}

function holdReason({ state, view, nodes, before, policy, context }: Inputs): string | undefined {
  const { history } = state.scaling;
  if (before.awaitedMs > 0) return "requested nodes have not joined";
  const down = nodes.find((node) => node.state !== "up" && node.copies > 0);
  if (down !== undefined) return `${down.id} is down`;
  if (history === undefined) return "there is no load history";
  const age = context.wallMs / history.slotMs - endOf(history);
  if (age > policy.staleSlots + 1) return `the load history ended ${formatDuration(age * history.slotMs)} ago`;
  if (age < -1) return "the load history is dated in the future: clocks differ";
  if (view.calendar !== undefined && history.usual === undefined) return "the special days have not been forecast yet";
  return history.isGuess === true ? "a special day has no earlier one of its kind" : undefined;
}
