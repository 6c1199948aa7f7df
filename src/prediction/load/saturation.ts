// Decides whether a node was saturated in an interval, and by what. That takes both a symptom (shed demand or a missed
// latency objective) and an exhausted resource: a failover causes only the first, and small batches only the second.

import type { DelaySummary } from "./delays.js";
import type { Pressure } from "./pressure.js";
import type { AvailableCpu, ResourceUse } from "./resources.js";

export interface SaturationEvidence {
  readonly use: ResourceUse;
  readonly available: AvailableCpu;
  readonly waits: Omit<DelaySummary, "failures">;
  readonly objectiveMs: number;
  /** Queries in the interval. */
  readonly served: number;
  readonly unserved: number;
  /** Work done, as a fraction of the current capacity estimate. */
  readonly load: number;
  /** Demand reached the configured capacity. */
  readonly isAtLimit: boolean;
  readonly isDiskExhausted?: boolean;
}

export const maxShedShare = 0.01;
/** With less load, slow requests have another cause, such as start-up or a copy. */
const minLoad = 0.05;
/** At a moderate load, delays are attributed to compilation if other threads take much of the CPU. */
const maxCompilingLoad = 0.6;
const minThreadShare = 0.7;

export function bottleneckOf(evidence: SaturationEvidence): Pressure["bottleneck"] {
  const { use, available, waits, objectiveMs, served, unserved } = evidence;
  if (use.isDiskBehind) return "disk";
  const isShedding = unserved > maxShedShare * served;
  const isLate = Math.max(waits.latencyP99Ms, waits.queueP99Ms) > objectiveMs;
  if (evidence.isAtLimit && (isShedding || isLate)) return "limit";
  if (evidence.isDiskExhausted && (isShedding || isLate)) return "disk";
  const isSlow = isLate && evidence.load > minLoad;
  const isCompiling =
    available.isExhausted && evidence.load < maxCompilingLoad && use.cpu.thread < minThreadShare * use.cpu.own;
  if (!isShedding && (!isSlow || isCompiling)) return undefined;
  if (available.isExhausted) return available.isShared ? "machine" : "cpu";
  if (use.appendMs > objectiveMs / 4) return "nats";
  return undefined;
}
