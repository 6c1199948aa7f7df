// Autoscaling: determines the target node count (`scaling/decision`) and drains, undrains or removes nodes to match it. The
// process that starts and stops nodes reads the target from the leader's plan.
// - It acts only after every node has reported its replicas.
// - The target is stored in the ledger. A new leader keeps it, and replays the load history.

import { fixedNodes, protectedNodes, type ScalingPolicy } from "../../src/base/config/policy.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { subjects } from "../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../src/control/ledger/event.js";
import type { ClusterView, NodeView } from "../../src/control/ledger/view.js";
import { endOf } from "../../src/prediction/scaling/history-feed.js";
import { activeNodes, type ScaledNode } from "../../src/prediction/scaling/nodes.js";
import { figuresOf, nextScalingStep, type ScalingOrder } from "../../src/prediction/scaling/order.js";
import { scalingStatusText, scalingWarnings } from "../../src/prediction/scaling/status-text.js";
import type { Draft } from "./draft.js";
import { policyOf } from "./planner.js";
import { expiredAbsent, isAbsent, releasedAbsent, scalerName } from "./scaling/absent-nodes.js";
import { boundsOf, createScalingMemory, decide, lateMs } from "./scaling/decision.js";
import type { LeaderState } from "./state.js";

const checkIntervalMs = 1000;
const settledMs = 5000;
/** Downtime before a node is replaced, in multiples of `rebuildAfterMs`. */
const lostAfter = 6;
const maxAdvisedNodes = 1000;

export function scaleNodes(state: LeaderState, draft: Draft, context: Context): void {
  const { scaling: memory, config, term, leadership } = state;
  if (context.nowMs < memory.nextAtMs || config.partition !== 0) return;
  const policy = policyOf(draft.view);
  const scaling = policy.scaling ?? { ...fixedNodes(), mostNodes: maxAdvisedNodes };
  memory.nextAtMs = context.nowMs + Math.min(checkIntervalMs, policy.roundMs);
  for (const node of expiredAbsent(draft.view, context.wallMs)) draft.emit({ kind: "nodeRemoved", node });
  if (policy.scaling === undefined) {
    cancelDrains(draft);
    if (memory.history === undefined) return;
  }
  if (memory.term !== term) {
    const inherited = draft.view.scaling === undefined ? {} : { inheritedAtMs: context.nowMs };
    state.scaling = { ...createScalingMemory(), ...inherited, term, history: memory.history };
  }
  const isSettled = leadership.kind === "leading" && context.nowMs - leadership.sinceMs >= settledMs;
  const nodes = scaledNodes(state, draft.view, scaling, context.wallMs);
  if (!isSettled || nodes === undefined) return;
  const before = draft.view.scaling ?? firstOrder(activeNodes(nodes).length, context.wallMs);
  const wanted = decide(state, draft.view, { policy, scaling, nodes, before }, context);
  // Without autoscaling, the decision serves only as advice.
  if (policy.scaling === undefined) return;
  const step = nextScalingStep(before, wanted, nodes, context.wallMs, lateMs(state, scaling, before));
  timeResize(state, draft.view, step.order, nodes, context);
  for (const node of step.undrain) draft.emit({ kind: "nodeDraining", node, draining: false, by: scalerName });
  for (const node of step.drain) draft.emit({ kind: "nodeDraining", node, draining: true, by: scalerName });
  for (const node of step.remove) if (!isAbsent(draft.view.nodes.get(node))) draft.emit({ kind: "nodeRemoved", node });
  if (!isSame(step.order, draft.view.scaling)) draft.emit({ kind: "nodeTargetChanged", target: step.order });
}

/** A plan begins where the history ends, so the time until the leader has acted on it is part of a scale-out. */
function timeResize(
  { scaling: memory, moves }: LeaderState,
  view: ClusterView,
  order: ScalingOrder,
  nodes: readonly ScaledNode[],
  { nowMs, wallMs }: Context,
): void {
  const { history } = memory;
  const ageMs = history === undefined ? 0 : wallMs - endOf(history) * history.slotMs;
  const staying = activeNodes(nodes);
  const isMoving = [...view.moves.values()].some(
    ({ cause, strategy }) => cause === "join" || cause === "drain" || strategy === "leader-only",
  );
  memory.resizes.observe(nowMs, {
    nodes: order.nodes,
    lagMs: order.nodes > staying.length && ageMs < (history?.slotMs ?? 0) ? Math.max(0, ageMs) : 0,
    isBusy:
      isMoving ||
      staying.length !== order.nodes ||
      staying.some(({ copies }) => copies === 0) ||
      figuresOf(order, nodes).emptying.length > 0 ||
      [...moves.warming.values()].some(({ isDone }) => !isDone),
    isNodeDown: nodes.some(({ state, copies }) => state !== "up" && copies > 0),
  });
}

/** Autoscaling is off, so the drains that it started are cancelled. */
function cancelDrains(draft: Draft): void {
  for (const { id, draining, drainedBy } of [...draft.view.nodes.values()])
    if (draining && drainedBy === scalerName)
      draft.emit({ kind: "nodeDraining", node: id, draining: false, by: scalerName });
}

function firstOrder(nodes: number, atMs: number): ScalingOrder {
  return { nodes, atMs, awaitedMs: 0, startMs: 0, why: "the initial node count" };
}

function isSame(a: ScalingOrder, b: ScalingOrder | undefined): boolean {
  return (
    a.nodes === b?.nodes &&
    a.atMs === b.atMs &&
    a.awaitedMs === b.awaitedMs &&
    a.startMs === b.startMs &&
    a.why === b.why
  );
}

/** Returns undefined until every node has reported its replicas. */
function scaledNodes(
  { sessions, config }: LeaderState,
  view: ClusterView,
  { keep }: ScalingPolicy,
  wallMs: number,
): readonly ScaledNode[] | undefined {
  const kept = new Set(protectedNodes(keep));
  const nodes: ScaledNode[] = [];
  for (const node of view.nodes.values()) {
    const session = sessions.get(node.id);
    if (node.state === "up" && session?.hasFullReport !== true) return undefined;
    let bytes = 0;
    for (const status of session?.statuses.values() ?? []) bytes += status.bytes;
    nodes.push({
      id: node.id,
      state: stateOf(node, wallMs, lostAfter * config.timing.rebuildAfterMs),
      drainedBy: node.draining ? (node.drainedBy === scalerName ? "order" : "person") : "nobody",
      copies: view.held.get(node.id)?.size ?? 0,
      bytes,
      isKept: kept.has(node.id),
    });
  }
  return nodes;
}

function stateOf({ state, downSinceMs }: NodeView, wallMs: number, lostMs: number): ScaledNode["state"] {
  if (state === "up") return "up";
  return wallMs - downSinceMs > lostMs ? "lost" : "away";
}

/** The report for users and for the process that starts nodes. Undefined if autoscaling is off. */
export function scalingReport(state: LeaderState, wallMs: number): object | undefined {
  const { view } = state.tail;
  const scaling = policyOf(view).scaling;
  if (scaling === undefined || state.config.partition !== 0) return undefined;
  const nodes = scaledNodes(state, view, scaling, wallMs);
  const order = view.scaling;
  if (nodes === undefined || order === undefined) return { silence: "waiting for all nodes to report their replicas" };
  const { answer, needed } = state.scaling;
  const figures = figuresOf(order, nodes);
  const { least, most } = boundsOf(view, scaling);
  const isUnderWay = figures.missing + figures.emptying.length > 0;
  const why = isUnderWay ? order.why : (answer?.why ?? order.why);
  const isDrain = ({ cause }: { readonly cause: string }): boolean => cause === "drain";
  const status = {
    ...{ order, figures, why, next: answer?.next, needed, most },
    lateMs: lateMs(state, scaling, order),
    idleMs: [...view.moves.values()].some(isDrain) ? 0 : wallMs - (view.pastMoves.findLast(isDrain)?.endedMs ?? 0),
  };
  return {
    nodes: order.nodes,
    sinceMs: order.atMs,
    least,
    most,
    ...figures,
    release: [...figures.release, ...releasedAbsent(view, wallMs)],
    next: answer?.next ?? null,
    why,
    changedWhy: order.why,
    text: scalingStatusText(status, wallMs),
    troubles: scalingWarnings(status, wallMs),
  };
}

/** Publishes a new target node count once it is in the ledger. */
export function announceScaling({ config, scaling }: LeaderState, events: readonly LedgerEvent[]): Effects {
  const order = events.findLast((event) => event.kind === "nodeTargetChanged")?.target;
  if (order === undefined || order.atMs <= scaling.announcedMs) return none;
  scaling.announcedMs = order.atMs;
  const { nodes, why, atMs } = order;
  return [
    { kind: "log", level: "info", event: "nodesWanted", fields: { nodes, why } },
    {
      kind: "publish",
      subject: subjects.moveEvents,
      body: { partition: config.partition, kind: "nodesWanted", nodes, why, atMs },
    },
  ];
}
