// Gives nodes with the same resources the same capacity. An estimate depends on the load that a node was given, on its
// cache and on its neighbours, so load that followed the estimates would reinforce their differences.
// - A node keeps its own estimate once that has differed for two minutes under load, or it alone stays saturated.
// - An exhausted machine is no evidence about any of its nodes.
// - A different CPU quota, and a slowdown that the node has detected, take effect immediately.

import { type NodeCapacity, utilizationOf } from "../../prediction/load/capacity-report.js";
import { coresTolerance, ownSaturationMs, sustainedMs } from "./capacities.js";

const confirmMs = 120_000;
/** Below this utilization, estimates are extrapolated too far to be compared. */
const minUtilization = 0.4;

interface Difference {
  readonly sign: number;
  readonly sinceMs: number;
  readonly isConfirmed: boolean;
}

export class EqualNodes<Node> {
  private differences = new Map<Node, Difference>();

  /** Records the reports, and returns them with the median estimate of equal nodes in place of unconfirmed ones. */
  level(reports: ReadonlyMap<Node, NodeCapacity>, nowMs: number): ReadonlyMap<Node, NodeCapacity> {
    const measured = [...reports.values()].filter(({ capacityWork }) => capacityWork !== undefined);
    measured.sort((a, b) => healthyWork(a) - healthyWork(b));
    const differences = new Map<Node, Difference>();
    const levelled = new Map(reports);
    for (const [node, report] of reports) {
      const equals = measured.filter((other) => areEqual(report, other));
      const typical = equals[equals.length >> 1];
      if (typical === undefined || report.capacityWork === undefined) continue;
      const difference = differenceOf(report, typical, equals, this.differences.get(node), nowMs);
      if (difference !== undefined) differences.set(node, difference);
      if (difference?.isConfirmed || isSaturatedAlone(report, equals)) continue;
      const { workPerCore, isDiskBound, uncertainty } = typical;
      const capacityWork = (report.capacityWork * healthyWork(typical)) / healthyWork(report);
      levelled.set(node, { ...report, capacityWork, workPerCore, isDiskBound, uncertainty });
    }
    this.differences = differences;
    return levelled;
  }
}

function differenceOf(
  report: NodeCapacity,
  typical: NodeCapacity,
  equals: readonly NodeCapacity[],
  known: Difference | undefined,
  nowMs: number,
): Difference | undefined {
  if (isNear(healthyWork(report), healthyWork(typical))) return undefined;
  const sign = Math.sign(healthyWork(report) - healthyWork(typical));
  if (known?.sign === sign && known.isConfirmed) return known;
  const isShared = equals.some(
    ({ machine, pressure }) => machine === report.machine && pressure?.bottleneck === "machine",
  );
  if (isShared || Math.max(utilizationOf(report), utilizationOf(typical)) < minUtilization) return undefined;
  const sinceMs = known?.sign === sign ? known.sinceMs : nowMs;
  return { sign, sinceMs, isConfirmed: nowMs - sinceMs >= confirmMs || isSaturatedAlone(report, equals) };
}

function isSaturatedAlone(report: NodeCapacity, equals: readonly NodeCapacity[]): boolean {
  return (
    ownSaturationMs(report) >= sustainedMs &&
    2 * equals.filter(({ pressure }) => pressure?.saturatedMs).length <= equals.length
  );
}

/** Within a machine, the available CPU follows the load. Between machines, it shows their sizes. */
function areEqual({ machine, pressure }: NodeCapacity, other: NodeCapacity): boolean {
  if (pressure === undefined || other.pressure === undefined || pressure.cpuLimit !== other.pressure.cpuLimit)
    return false;
  return (
    (machine !== undefined && machine === other.machine) || isNear(pressure.cpuAvailable, other.pressure.cpuAvailable)
  );
}

function isNear(one: number, other: number): boolean {
  return Math.max(one, other) <= coresTolerance * Math.min(one, other);
}

/** The capacity without a temporary slowdown. */
function healthyWork({ capacityWork = 0, capacityQps, wellQps = capacityQps }: NodeCapacity): number {
  return (capacityWork * wellQps) / capacityQps;
}
