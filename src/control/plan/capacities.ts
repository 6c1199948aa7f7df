// Removes noise from the nodes' capacity estimates, so that equal nodes have equal capacity and exchange no load.
// An estimate is the product of the available cores, which are known well, and the work per core, which is not. Nodes
// with about the same cores form a size class. A node's work per core is replaced by that of its class, and that of a
// class by the cluster's, unless it differs by more than its uncertainty. A limiting disk counts as one core.

import type { NodeCapacity } from "../../prediction/load/capacity-report.js";

/** Values within these factors always count as equal. JIT compilation and garbage collection vary the work per core. */
export const coresTolerance = 1.24;
const minTolerance = 1.4;
/** Minimum duration of saturation that proves a node slower. Shorter periods may be due to JIT compilation or GC. */
export const sustainedMs = 30_000;

interface Estimate {
  readonly cores: number;
  readonly perCore: number;
  readonly tolerance: number;
}

/** Returns the capacity in work per second of each node that measures it. */
export function pooledCapacities<Node>(reports: ReadonlyMap<Node, NodeCapacity>): ReadonlyMap<Node, number> {
  const nodes = [...reports].flatMap(([id, report]) => {
    const { capacityWork, workPerCore, uncertainty = 1, isDiskBound } = report;
    if (capacityWork === undefined) return [];
    const perCore = isDiskBound ? capacityWork : (workPerCore ?? capacityWork);
    const saturatedMs = ownSaturationMs(report);
    return { id, perCore, cores: capacityWork / perCore, tolerance: Math.max(minTolerance, uncertainty), saturatedMs };
  });
  const cluster = typicalOf(nodes);
  const isMinority = 2 * nodes.filter(({ saturatedMs }) => saturatedMs > 0).length <= nodes.length;
  const capacities = new Map<Node, number>();
  for (const members of sizeClasses(nodes)) {
    const typical = typicalOf(members);
    const base = typical.cores * cluster.perCore * significantRatio(typical, cluster);
    for (const node of members) {
      const pooled = base * significantRatio(node, typical);
      // A node that saturates before the others has shown that it is not as fast as they are.
      const isSlower = isMinority && node.saturatedMs >= sustainedMs;
      capacities.set(node.id, isSlower ? Math.min(pooled, node.cores * node.perCore) : pooled);
    }
  }
  return capacities;
}

/** How long the node has exhausted the resource that determines its capacity. */
export function ownSaturationMs({ pressure, isDiskBound }: NodeCapacity): number {
  return pressure?.bottleneck === (isDiskBound ? "disk" : "cpu") ? pressure.saturatedMs : 0;
}

function sizeClasses<T extends Estimate>(nodes: readonly T[]): T[][] {
  const classes: T[][] = [];
  for (const node of [...nodes].sort((a, b) => a.cores - b.cores)) {
    const last = classes.at(-1) ?? [];
    if (node.cores <= coresTolerance * (last[0]?.cores ?? 0)) last.push(node);
    else classes.push([node]);
  }
  return classes;
}

/** Medians, weighted by size and certainty. */
function typicalOf(nodes: readonly Estimate[]): Estimate {
  const median = (name: keyof Estimate): number =>
    weightedMedian(nodes.map((node) => [node[name], node.cores / Math.log(node.tolerance) ** 2]));
  return { cores: median("cores"), perCore: median("perCore"), tolerance: median("tolerance") };
}

/** The ratio of the work per core: 1 within the tolerance and unchanged beyond its square, with no jump in between. */
function significantRatio({ perCore, tolerance }: Estimate, typical: Estimate): number {
  const ratio = perCore / typical.perCore;
  const distance = Math.abs(Math.log(ratio)) / Math.log(tolerance);
  return ratio ** Math.min(1, Math.max(0, distance - 1));
}

function weightedMedian(entries: readonly (readonly [value: number, weight: number])[]): number {
  let remaining = entries.reduce((sum, [, weight]) => sum + weight, 0) / 2;
  for (const [value, weight] of [...entries].sort(([a], [b]) => a - b)) {
    remaining -= weight;
    if (remaining <= 0) return value;
  }
  return 0;
}

/** The factor by which the nodes' total capacity may be lower than estimated. */
export function capacityUncertainty(reports: readonly NodeCapacity[]): number {
  const lowEnd = reports.reduce((sum, { uncertainty = 1 }) => sum + 1 / Math.max(1, uncertainty), 0);
  return lowEnd === 0 ? 1 : reports.length / lowEnd;
}
