// Estimates the overload that remains in one step of the next day if primaries are handed over as well as possible,
// and how much of it another replica set for a fragment would remove.

import type { DayLoads } from "./loads.js";

/** The nodes of a fragment, primary first, and the shares of its load that the primary and each follower have. */
export interface Replicas {
  readonly places: readonly number[];
  readonly primaryShare: number;
  readonly followerShare: number;
}

const maxPasses = 8;
/** No placement is perfectly even, so a node may exceed the mean utilization by this factor. */
const unevenness = 1.1;

export class StepBalance {
  readonly meanUtilization: number;
  private readonly limit: number;
  private readonly loads: Float64Array;
  private readonly primaries: Int32Array;

  /** `capacities` must be positive for every node that has a replica. */
  constructor(
    private readonly day: DayLoads,
    readonly step: number,
    private readonly replicas: readonly Replicas[],
    private readonly capacities: readonly number[],
    fullShare: number,
  ) {
    this.loads = new Float64Array(capacities.length);
    this.primaries = new Int32Array(replicas.length);
    replicas.forEach(({ places }, fragment) => {
      this.primaries[fragment] = places[0] ?? 0;
      this.add(fragment, places, places[0] ?? 0, 1);
    });
    this.meanUtilization =
      this.loads.reduce((sum, load) => sum + load, 0) / capacities.reduce((sum, one) => sum + one, 0);
    this.limit = Math.max(fullShare, unevenness * this.meanUtilization);
    const nodes = [...capacities.keys()];
    for (let pass = 0; pass < maxPasses && this.excessOf(nodes) > 0; pass++) if (!this.handOver()) break;
  }

  utilization(node: number): number {
    return (this.loads[node] ?? 0) / (this.capacities[node] || 1);
  }

  /** The load above the limit, as a share of the node's capacity. */
  excess(node: number): number {
    return Math.max(0, this.utilization(node) - this.limit);
  }

  /** The part of the fragment's load that is on `node`, which must have a replica. */
  loadOn(fragment: number, node: number): number {
    const { primaryShare = 0, followerShare = 0 } = this.replicas[fragment] ?? {};
    return this.loadOf(fragment) * (this.primaries[fragment] === node ? primaryShare : followerShare);
  }

  /** How much the total excess falls if the fragment is on `next` and led by the best of those nodes. */
  gainOf(fragment: number, next: readonly number[]): number {
    const [places = [], primary = 0] = [this.replicas[fragment]?.places, this.primaries[fragment]];
    const nodes = [...places, ...next.filter((node) => !places.includes(node))];
    const before = this.excessOf(nodes);
    this.add(fragment, places, primary, -1);
    const successor = this.bestPrimary(fragment, next, next[0] ?? 0);
    this.add(fragment, next, successor, 1);
    const after = this.excessOf(nodes);
    this.add(fragment, next, successor, -1);
    this.add(fragment, places, primary, 1);
    return before - after;
  }

  /** Gives each fragment its best primary in turn. Returns whether any has changed. */
  private handOver(): boolean {
    let hasChanged = false;
    this.replicas.forEach(({ places }, fragment) => {
      if (this.loadOf(fragment) === 0) return;
      const primary = this.primaries[fragment] ?? 0;
      this.add(fragment, places, primary, -1);
      const successor = this.bestPrimary(fragment, places, primary);
      this.add(fragment, places, successor, 1);
      this.primaries[fragment] = successor;
      hasChanged ||= successor !== primary;
    });
    return hasChanged;
  }

  /** The node that is least utilized as the primary. The fragment's load must have been taken off. */
  private bestPrimary(fragment: number, places: readonly number[], preferred: number): number {
    const load = this.loadOf(fragment) * (this.replicas[fragment]?.primaryShare ?? 0);
    const asPrimary = (node: number): number => this.utilization(node) + load / (this.capacities[node] || 1);
    let best = preferred;
    for (const node of places) if (asPrimary(node) < asPrimary(best)) best = node;
    return best;
  }

  private excessOf(nodes: readonly number[]): number {
    return nodes.reduce((sum, node) => sum + this.excess(node), 0);
  }

  private loadOf(fragment: number): number {
    return this.day.loads[fragment * this.day.steps + this.step] ?? 0;
  }

  private add(fragment: number, places: readonly number[], primary: number, sign: 1 | -1): void {
    const { primaryShare = 0, followerShare = 0 } = this.replicas[fragment] ?? {};
    const load = sign * this.loadOf(fragment);
    for (const node of places)
      this.loads[node] = (this.loads[node] ?? 0) + load * (node === primary ? primaryShare : followerShare);
  }
}
