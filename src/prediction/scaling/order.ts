// Carries out a change in the node count. Scale-out: requested → joined. Scale-in: selected → drained → released. Each
// step is a pure function of the current nodes and the target, so a new leader resumes where the last one stopped.
// - A node is released only if it is empty and was drained for scale-in.
// - A scale-in drain is cancelled before a new node is requested.
// - No drain starts while a node with replicas is down: it may hold the only other replicas.
// - Nodes drained by an operator are neither reactivated nor released.
// The pods of a StatefulSet follow the stricter rules of `stateful-set.ts`.

import * as z from "zod";
import type { NodeId } from "../../base/names/subjects.js";
import { activeNodes, type DrainChanges, isEmptied, type ScaledNode } from "./nodes.js";
import { podCount, podDrains, releasedPods, statefulSetOf } from "./stateful-set.js";

/** Scaling state that must survive a change of leader. */
export const orderSchema = z.object({
  /** Target node count. */
  nodes: z.int().min(0),
  /** When the target last changed. */
  atMs: z.number(),
  /** When the wait for requested nodes began; 0 if none are pending. */
  awaitedMs: z.number(),
  /** Last measured node start-up time; 0 if unknown. */
  startMs: z.number(),
  why: z.string().max(2048),
});
export type ScalingOrder = Readonly<z.output<typeof orderSchema>>;

export interface ScalingStep extends DrainChanges {
  readonly order: ScalingOrder;
  /** Drained nodes that have stopped and can be removed from the cluster. */
  readonly remove: readonly NodeId[];
}

/** Input for the autoscaler or operator that starts and stops nodes. */
export interface ScalingFigures {
  /** Number of nodes that should be running, including those still draining. */
  readonly running: number;
  /** `running` minus the protected nodes. For a StatefulSet, its number of replicas. */
  readonly scaled: number;
  /** Fully drained nodes. Only these may be stopped. */
  readonly release: readonly NodeId[];
  /** Requested nodes that have not joined yet. */
  readonly missing: number;
  readonly emptying: readonly NodeId[];
}

/** Computes the next scaling step. A start-up time counts as `lateMs` at most, since it may be an outlier. */
export function nextScalingStep(
  before: ScalingOrder,
  wanted: { readonly nodes: number; readonly why: string },
  nodes: readonly ScaledNode[],
  nowMs: number,
  lateMs: number,
): ScalingStep {
  const set = statefulSetOf(nodes);
  const { drain, undrain } = set === undefined ? nodeDrains(nodes, wanted.nodes) : podDrains(set, wanted.nodes);
  const lacking = wanted.nodes - activeNodes(nodes).length;
  const isWhole = nodes.every(({ state, copies }) => state === "up" || copies === 0);
  const isAwaited = lacking > undrain.length;
  const haveJoined = before.awaitedMs > 0 && !isAwaited && wanted.nodes >= before.nodes && undrain.length === 0;
  const tookMs = nowMs - before.awaitedMs;
  const isSame = wanted.nodes === before.nodes;
  return {
    order: {
      nodes: wanted.nodes,
      atMs: isSame ? before.atMs : nowMs,
      awaitedMs: isAwaited ? before.awaitedMs || nowMs : 0,
      startMs: haveJoined ? Math.min(tookMs, lateMs) : before.startMs,
      why: isSame ? before.why : wanted.why,
    },
    drain: isWhole ? drain : [],
    undrain,
    remove: nodes.flatMap((node) =>
      isEmptied(node) && node.state !== "up" && !undrain.includes(node.id) ? [node.id] : [],
    ),
  };
}

export function figuresOf({ nodes: wanted }: ScalingOrder, nodes: readonly ScaledNode[]): ScalingFigures {
  const set = statefulSetOf(nodes);
  const stay = activeNodes(nodes);
  const leaving = nodes.filter(({ drainedBy, state }) => drainedBy === "order" && state === "up");
  const emptying = leaving.filter(({ copies }) => copies > 0);
  const drained = nodes.filter(({ drainedBy, state }) => drainedBy === "person" && state === "up");
  const running =
    set === undefined
      ? Math.max(wanted, stay.length) + emptying.length + drained.length
      : podCount(set, wanted) + set.others.filter(({ state }) => state !== "lost").length;
  const released = set === undefined ? nodes.filter(isEmptied) : releasedPods(set);
  return {
    running,
    scaled: Math.max(0, running - nodes.filter(({ isKept, state }) => isKept && state !== "lost").length),
    release: released.flatMap(({ id, state }) => (state === "up" ? [id] : [])),
    missing: Math.max(0, wanted - stay.length),
    emptying: emptying.map(({ id }) => id),
  };
}

/** Drains surplus nodes, or cancels the drains of those with the most data. */
function nodeDrains(nodes: readonly ScaledNode[], wanted: number): DrainChanges {
  const stay = activeNodes(nodes);
  const lacking = wanted - stay.length;
  const undrain = nodes
    .filter(({ drainedBy, state }) => drainedBy === "order" && state === "up")
    .sort((a, b) => b.copies - a.copies || byName(a, b))
    .slice(0, Math.max(0, lacking))
    .map(({ id }) => id);
  return { drain: chosen(stay, -lacking), undrain };
}

/** Nodes of numbered machines, which are removed from the highest number down. */
const numberedNode = /^.+-\d+-n\d+$/;

/** Nearly empty nodes go first. Otherwise the same nodes leave every time, so that the others have their data parked. */
function chosen(stay: readonly ScaledNode[], count: number): NodeId[] {
  const removable = stay.filter(({ isKept }) => !isKept);
  const areNumbered = removable.every(({ id }) => numberedNode.test(id));
  const meanBytes = stay.reduce((sum, { bytes }) => sum + bytes, 0) / stay.length;
  const size = ({ bytes }: ScaledNode): number => (areNumbered ? 0 : Math.min(bytes, meanBytes / 2));
  return removable
    .sort((a, b) => size(a) - size(b) || -byName(a, b))
    .slice(0, Math.max(0, count))
    .map(({ id }) => id);
}

/** Compares node names in natural order, so that `n10` comes after `n9`. */
function byName(a: ScaledNode, b: ScaledNode): number {
  const [one, other] = [a, b].map(({ id }) => id.replace(/\d+/g, (digits) => digits.padStart(20, "0")));
  return (one ?? "") < (other ?? "") ? -1 : 1;
}
