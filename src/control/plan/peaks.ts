// Remembers the distinct peaks of the last day, so that the layout which served one is kept for its return.
// - No remembered peak is covered by another. A peak that returns follows its latest measurements.
// - Loads are kept as shares of an average node's capacity, because that depends on the mix of requests at the time.
// - Loads are compared fragment by fragment, and only large differences count, so noise does not add up.

import type { Policy } from "../../base/config/policy.js";
import type { FragmentId } from "../../base/names/subjects.js";
import type { PlanInput, Scenario } from "./input.js";

type FragmentLoads = Map<FragmentId, number>;

interface Peak {
  loads: FragmentLoads;
  total: number;
  seenMs: number;
  isPresent: boolean;
  hasRecurred: boolean;
}

const maxPeaks = 8;
/** With the default horizon, a daily peak returns in time. */
const keptHorizons = 25;
/** A fragment's load differs if it is this many times the other, plus a share of an average node's capacity. */
const differentRatio = 1.5;
const negligibleShare = 0.01;
/** Loads differ if their fragments differ by this share of an average node's capacity in all. */
const differentShare = 0.3;
/** A peak follows the load only near its height, or it would fade with the load. */
const heightShare = 0.95;
/** A peak is an average over about this many rounds. */
const averagedRounds = 4;

export function peakKeptMs({ horizonMs }: Policy): number {
  return keptHorizons * horizonMs;
}

export class PeakMemory {
  private peaks: Peak[] = [];
  private observedMs = -Infinity;

  /** Notes the current load. Call once per round. */
  observe({ nowMs, nodes, fragments, loads }: PlanInput, policy: Policy): void {
    const capacity = meanCapacity(nodes);
    if (!(capacity > 0)) return;
    const now: FragmentLoads = new Map(fragments.map(({ id }, at) => [id, loads.now(at) / capacity]));
    const total = totalOf(now);
    const gain = 1 - Math.exp(-Math.abs(nowMs - this.observedMs) / (averagedRounds * policy.roundMs));
    this.observedMs = nowMs;
    const exceeds = (one: FragmentLoads, other: FragmentLoads, share = differentShare): boolean => {
      let excess = 0;
      for (const id of now.keys()) {
        const [load, base] = [one.get(id) ?? 0, other.get(id) ?? 0];
        if (load > differentRatio * base + negligibleShare) excess += load - base;
      }
      return excess > share;
    };
    this.peaks = this.peaks.filter(({ seenMs }) => nowMs - seenMs < peakKeptMs(policy));
    for (const peak of this.peaks) peak.isPresent &&= !exceeds(peak.loads, now, 2 * differentShare);
    const covering = this.peaks.filter((peak) => !exceeds(now, peak.loads));
    const same = covering.find((peak) => !exceeds(peak.loads, now));
    if (same !== undefined) {
      if (!same.isPresent) same.total = 0;
      if (total >= heightShare * same.total) {
        const earlier = same.loads;
        same.loads = new Map([...now].map(([id, load]) => [id, gain * load + (1 - gain) * (earlier.get(id) ?? 0)]));
        same.total = Math.max(same.total, Math.min(total, totalOf(same.loads)));
      }
      Object.assign(same, { seenMs: nowMs, isPresent: true, hasRecurred: same.hasRecurred || !same.isPresent });
    } else if (covering.length === 0 && exceeds(now, new Map())) {
      const [higher, lower] = partition(this.peaks, (peak) => exceeds(peak.loads, now));
      const hasRecurred = lower.some((peak) => peak.hasRecurred || !peak.isPresent);
      const latest = higher.sort((a, b) => b.seenMs - a.seenMs).slice(0, maxPeaks - 1);
      this.peaks = [...latest, { loads: now, total, seenMs: nowMs, isPresent: true, hasRecurred }];
    }
  }

  /** A peak that is going on for the first time is left out, because it is the present. */
  scenariosFor({ nodes, fragments }: Pick<PlanInput, "nodes" | "fragments">): Scenario[] {
    const capacity = meanCapacity(nodes) || 0;
    return this.peaks
      .filter(({ isPresent, hasRecurred }) => hasRecurred || !isPresent)
      .map(({ loads, hasRecurred }) => ({
        ...{ kind: hasRecurred ? "recurring" : "past", name: "", beginMs: 0, endMs: 0 },
        loads: fragments.map(({ id }) => capacity * (loads.get(id) ?? 0)),
      }));
  }

  /** Gives `share` of the parent's load to the child. */
  split(parent: FragmentId, child: FragmentId, share: number): void {
    for (const { loads } of this.peaks) {
      const load = loads.get(parent) ?? 0;
      loads.set(parent, load * (1 - share)).set(child, load * share);
    }
  }

  merge(left: FragmentId, right: FragmentId): void {
    for (const { loads } of this.peaks) {
      loads.set(left, (loads.get(left) ?? 0) + (loads.get(right) ?? 0));
      loads.delete(right);
    }
  }
}

function totalOf(loads: FragmentLoads): number {
  return [...loads.values()].reduce((sum, load) => sum + load, 0);
}

function meanCapacity(nodes: PlanInput["nodes"]): number {
  const known = nodes.filter(({ capacity }) => capacity > 0);
  return known.reduce((sum, { capacity }) => sum + capacity, 0) / known.length;
}

function partition<T>(items: readonly T[], isFirst: (item: T) => boolean): [T[], T[]] {
  return [items.filter(isFirst), items.filter((item) => !isFirst(item))];
}
