// Estimates the work per second that one core sustains within the latency objective.
// CPU per request falls with load, because batches grow: a node may use all of its CPU at a fifth of its capacity.
// - While the node is saturated, the estimate follows the throughput that it achieves.
// - Otherwise the CPU spent per wake-up and log append, which larger batches would save, is separated from that spent
//   per unit of work.
// - The estimate is never below a load that the node has served within the objective. Only a similar load or a missed
//   objective revises that proof, so a quiet night does not undo what a busy day has shown.
// - Intervals weigh by their load.
// - Copies take CPU only for a while. Learning from those intervals would make each resize call for another one.

import type { CpuUse } from "./resources.js";

export interface Efficiency {
  readonly workPerCore: number;
  readonly source: "assumed" | "peers" | "stored" | "extrapolated" | "saturation";
  /** The true value is expected within this factor. */
  readonly uncertainty: number;
}

export interface Estimate extends Efficiency {
  /** The evidence behind the estimate, as time at full load. */
  readonly evidenceMs: number;
  /** The highest load so far, as a fraction of the capacity. */
  readonly peakLoad: number;
  /** The work per core that the node has served within the objective, and the cores that it had then. */
  readonly proven: { readonly workPerCore: number; readonly cores: number };
  /** At capacity, the share of the CPU that goes to work. Each saturation calibrates it. */
  readonly usefulShare: number;
}

/** Rates are per second. */
export interface Observation {
  readonly spanMs: number;
  readonly work: number;
  readonly turns: number;
  readonly appends: number;
  /** The p99 latency as a fraction of the objective, in this interval and the previous one. */
  readonly latency: number;
  readonly previousLatency: number;
  readonly cpu: Pick<CpuUse, "own" | "thread">;
  readonly coresAvailable: number;
  /** How long the node has been saturated, including this interval. */
  readonly saturatedMs: number;
  readonly isCopying?: boolean;
}

/** The cost of a turn of the event loop in work: a wake-up, its system calls and cold caches. */
const turnWork = 65;
/** The cost of a log append in work: encoding it, its acknowledgement, and its delivery to the followers. */
const appendWork = 50;
/** Latency exceeds the objective somewhat below the peak throughput. */
const sustainedShare = 0.9;
/** A shorter saturation may be a pause for garbage collection or compilation. */
const minSaturatedMs = 3000;
/** If the event loop gets less of the node's CPU than this, the rest is assumed to go to compilation. */
const usualThreadShare = 0.8;
/** The weight of an interval with copies. It is not zero, because they may go on for hours. */
const copyingWeight = 0.05;
/** A node that uses less of its CPU is delayed by something else, such as a busy neighbour, and not by its load. */
const minBusyShare = 0.5;
const maxEvidenceMs = 10_000;
const minLoad = 0.01;
/** From this fraction of the proven load on, an interval can revise it. */
const similarLoad = 0.7;
const noProof = { workPerCore: 0, cores: 0 };
const saturatedUncertainty = 1.25;
/** The min uncertainty of an estimate that was measured under other conditions. */
const priorUncertainty = 2;

/** An estimate that was not measured by this process. */
export interface Prior {
  readonly workPerCore: number;
  readonly uncertainty?: number | undefined;
}

export const assumedEstimate: Estimate = {
  ...priorEstimate({ workPerCore: 100_000, uncertainty: 4 }, "assumed"),
  evidenceMs: 0,
  peakLoad: 0,
};

/** A prior holds until there is a substantial load. */
export function priorEstimate(prior: Prior, source: Efficiency["source"]): Estimate {
  const { workPerCore } = prior;
  const uncertainty = Math.max(priorUncertainty, prior.uncertainty ?? 0);
  return { workPerCore, source, uncertainty, evidenceMs: 1000, peakLoad: 0.5, proven: noProof, usefulShare: 0.65 };
}

/** Work per core depends on the CPU limit, because a throttled node works in larger batches. */
export function afterLimitChange(before: Estimate): Estimate {
  const { uncertainty, evidenceMs } = priorEstimate(before, before.source);
  return { ...before, uncertainty, proven: noProof, evidenceMs: Math.min(before.evidenceMs, evidenceMs) };
}

export function observe(before: Estimate, seen: Observation): Estimate {
  const { spanMs, work, turns, appends, cpu, coresAvailable } = seen;
  if (!(work > 0 && cpu.thread > 0)) return before;
  const achieved = work / cpu.own;
  const isSaturated = seen.saturatedMs >= minSaturatedMs;
  // The event loop's CPU time leaves out compilation, which is temporary.
  const fullyBatched = (work + turnWork * turns + appendWork * appends) / cpu.thread;
  const extrapolated = Math.max(achieved, before.usefulShare * fullyBatched);
  // Larger batches take longer to fill and to run, so there must be latency to spare. A pause for garbage collection or
  // compilation raises the latency of one interval at any load.
  const lastingLatency = cpu.own < minBusyShare * coresAvailable ? 0 : Math.min(1, seen.latency, seen.previousLatency);
  const workPerCore = isSaturated
    ? sustainedShare * Math.min(achieved, work / coresAvailable)
    : Math.min(extrapolated, achieved / lastingLatency);
  // A stalled node looks fully loaded by its own figures, so the earlier estimate gets equal weight.
  const reference = Math.sqrt(extrapolated * Math.max(extrapolated, before.workPerCore));
  const load = Math.min(1, work / (reference * coresAvailable));
  if (load < Math.max(minLoad, before.peakLoad / 5)) return before;
  const demonstrated = seen.saturatedMs === 0 && seen.latency <= 1 ? work / Math.max(coresAvailable, cpu.own) : 0;
  const weightMs = spanMs * load ** 2 * (seen.isCopying === true ? copyingWeight : 1);
  const compilation = Math.max(1, (usualThreadShare * cpu.own) / cpu.thread);
  const blend = (old: number, now: number): number => old + ((now - old) * weightMs) / (before.evidenceMs + weightMs);
  const blended = blend(before.workPerCore, workPerCore);
  // More cores do not prove more work, because batches are then smaller.
  const earlier = before.proven.workPerCore * Math.min(1, before.proven.cores / coresAvailable);
  const isRevised = isSaturated || lastingLatency === 1 || work / coresAvailable >= similarLoad * earlier;
  const floor = Math.max(demonstrated, isRevised ? Math.min(earlier, blended) : earlier);
  const estimate = Math.max(floor, blended);
  const doubt = isSaturated ? saturatedUncertainty : Math.min(3, saturatedUncertainty / load ** 0.4);
  const provenDoubt = Math.max(saturatedUncertainty, estimate / floor);
  return {
    workPerCore: estimate,
    proven: isRevised ? { workPerCore: floor, cores: coresAvailable } : before.proven,
    source: isSaturated ? "saturation" : "extrapolated",
    uncertainty: blend(before.uncertainty, Math.min(doubt, provenDoubt)),
    evidenceMs: Math.min(maxEvidenceMs, before.evidenceMs + weightMs),
    usefulShare: isSaturated
      ? blend(before.usefulShare, (workPerCore * compilation) / fullyBatched)
      : before.usefulShare,
    peakLoad: Math.max(before.peakLoad, load),
  };
}
