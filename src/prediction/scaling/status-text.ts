// Formats the scaling status for operators: the target and its reason, pending changes, and warnings.

import { formatDuration } from "../../base/text/duration.js";
import type { ScalingFigures, ScalingOrder } from "./order.js";

/** The next planned resize and when it will be requested. */
export interface NextResize {
  readonly nodes: number;
  readonly atMs: number;
}

export interface ScalingStatus {
  readonly order: ScalingOrder;
  readonly figures: ScalingFigures;
  readonly why: string;
  readonly next: NextResize | undefined;
  /** Nodes that the load requires; may exceed the maximum, `most`. */
  readonly needed: number;
  readonly most: number;
  /** Time after which requested nodes are reported as overdue. */
  readonly lateMs: number;
  /** Time since a drain last moved a replica. */
  readonly idleMs?: number;
}

export function scalingStatusText(status: ScalingStatus, nowMs: number): string {
  const { order, figures, why, next, lateMs } = status;
  const { emptying, release, missing } = figures;
  const isOnTheWay = missing > 0 && order.awaitedMs > 0 && nowMs - order.awaitedMs <= lateMs;
  return [
    `The target is ${order.nodes} ${order.nodes === 1 ? "node" : "nodes"} (${why})`,
    ...(isOnTheWay ? [`${missing} more starting for ${formatDuration(nowMs - order.awaitedMs)}`] : []),
    ...scalingWarnings(status, nowMs),
    ...(emptying.length > 0 ? [`${named(emptying)} being drained`] : []),
    ...(release.length > 0 ? [`${named(release)} empty and may be stopped`] : []),
    ...(next === undefined
      ? []
      : [`the target changes to ${next.nodes} at ${new Date(next.atMs).toISOString().slice(11, 16)}Z`]),
  ].join("; ");
}

/** Warnings that need an operator's attention. */
export function scalingWarnings(
  { order, figures, needed, most, lateMs, idleMs = 0 }: ScalingStatus,
  nowMs: number,
): readonly string[] {
  const waitedMs = nowMs - order.awaitedMs;
  const isLate = figures.missing > 0 && order.awaitedMs > 0 && waitedMs > lateMs;
  return [
    ...(isLate
      ? [
          `${figures.missing} more ${figures.missing === 1 ? "node was" : "nodes were"} requested ${formatDuration(waitedMs)} ago but did not join: check the supervisor's log or the scale command, or start nodes manually`,
        ]
      : []),
    ...(figures.emptying.length > 0 && Math.min(idleMs, nowMs - order.atMs) > lateMs
      ? [
          `the drain of ${figures.emptying.join(", ")} makes no progress: check the disk space and zones of the other nodes, or raise scaling.minNodes`,
        ]
      : []),
    ...(needed > most ? [`the cluster needs ${needed} nodes, but the maximum is ${most}: raise scaling.maxNodes`] : []),
  ];
}

function named(nodes: readonly string[]): string {
  return `${nodes.join(", ")} ${nodes.length === 1 ? "is" : "are"}`;
}
