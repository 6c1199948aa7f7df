// Scaling of nodes that run as the pods of a Kubernetes StatefulSet. A StatefulSet of n replicas runs the ordinals 0 to
// n - 1, so it can only stop its highest pods, and a pod that is down still occupies its ordinal.
// - The pod count exceeds the ordinal of every pod that has replicas or accepts them.
// - A release is final, because the autoscaler may act on it at any later time. The node stays drained and the count
//   stays below it until it has stopped. If it is needed again, it then starts and joins as a new node.

import type { NodeId } from "../../base/names/subjects.js";
import { activeNodes, type DrainChanges, isEmptied, type ScaledNode } from "./nodes.js";

interface Pod extends ScaledNode {
  readonly ordinal: number;
}

export interface StatefulSet {
  /** In ascending order of their ordinals. */
  readonly pods: readonly Pod[];
  /** The protected nodes outside the set. */
  readonly others: readonly ScaledNode[];
}

/** The node of a pod that is started with `--machine $(POD_NAME)`. */
export function podNode(set: string, ordinal: number): NodeId {
  return `${set}-${ordinal}-n1`;
}

function parsePod(id: NodeId): { readonly set: string; readonly ordinal: number } | undefined {
  const [, set, ordinal] = /^(.+)-(0|[1-9]\d{0,3})-n1$/.exec(id) ?? [];
  return set === undefined ? undefined : { set, ordinal: Number(ordinal) };
}

/**
 * Recognizes a StatefulSet by the node names: all unprotected nodes are pods of one set. Some node must have the
 * ordinal 0, which excludes machines that are merely numbered, such as `web-1` or `ip-10-0-0-17`.
 */
export function statefulSetOf(nodes: readonly ScaledNode[]): StatefulSet | undefined {
  const named = nodes.map((node) => ({ node, pod: parsePod(node.id) }));
  const [set, ...more] = new Set(named.filter(({ node }) => !node.isKept).map(({ pod }) => pod?.set));
  if (set === undefined || more.length > 0 || !named.some(({ pod }) => pod?.ordinal === 0)) return undefined;
  return {
    pods: named
      .flatMap(({ node, pod }) => (pod?.set === set ? [{ ...node, ordinal: pod.ordinal }] : []))
      .sort((a, b) => a.ordinal - b.ordinal),
    others: named.flatMap(({ node, pod }) => (pod?.set === set ? [] : [node])),
  };
}

/** The empty pods at the end of the set. */
export function releasedPods({ pods }: StatefulSet): readonly Pod[] {
  return pods.slice(pods.findLastIndex((pod) => !isEmptied(pod)) + 1);
}

/** The number of pods that should run for a cluster of `wanted` nodes. */
export function podCount(set: StatefulSet, wanted: number): number {
  const inUse = (set.pods.findLast((pod) => !isEmptied(pod))?.ordinal ?? -1) + 1;
  const firstReleased = releasedPods(set)[0]?.ordinal ?? Number.POSITIVE_INFINITY;
  return Math.max(inUse, Math.min(ordinalsFor(set, wanted), firstReleased));
}

/** Keeps the lowest usable pods in service, and drains the others. */
export function podDrains(set: StatefulSet, wanted: number): DrainChanges {
  const released = releasedPods(set);
  const usable = set.pods.filter((pod) => isUsable(pod) && !released.includes(pod));
  const staying = usable.slice(0, podsWanted(set, wanted));
  const end = ordinalsFor(set, wanted);
  const isSurplus = (pod: Pod): boolean => (pod.state === "lost" ? pod.ordinal >= end : !staying.includes(pod));
  // A pod that is away may turn out to be lost, and then a higher one is needed in its place.
  const isSettled = [...staying, ...set.others].every(({ state }) => state !== "away");
  const surplus = isSettled
    ? set.pods.filter((pod) => pod.drainedBy === "nobody" && !pod.isKept && isSurplus(pod))
    : [];
  return {
    drain: surplus.map(({ id }) => id).reverse(),
    // A node outside the set may have been drained before it was protected.
    undrain: [...staying, ...set.others].flatMap(({ id, drainedBy }) => (drainedBy === "order" ? [id] : [])),
  };
}

function isUsable({ state, drainedBy }: Pod): boolean {
  return state !== "lost" && drainedBy !== "person";
}

function podsWanted({ others }: StatefulSet, wanted: number): number {
  return Math.max(0, wanted - activeNodes(others).length);
}

/** The number of ordinals that provide the wanted pods, given that unusable pods keep theirs. */
function ordinalsFor(set: StatefulSet, wanted: number): number {
  let count = podsWanted(set, wanted);
  for (const pod of set.pods) if (pod.ordinal < count && !isUsable(pod)) count++;
  return count;
}
