// The conditions of the scaling experiment, and the load of its day: a recorded total, with or without scheduled jobs.

import { hourMs } from "../../../actors/backtest/nodes/model.js";
import { dayMs } from "../../../src/base/text/time-zone.js";
import { quantile } from "../live/figures.js";
import { createDemand, type Demand, type Recorded } from "../replay/demand.js";
import { maxSpeed } from "../replay/speed.js";

export const speed = maxSpeed;
/** Requests per second. Nodes with provisioned throughput behave the same at any speed, whereas disks and caches do not. */
export const nodeCapacity = 50;
export const [minNodes, maxNodes] = [3, 12];
export const fragments = 40;
/** The share of the seconds that may be violations, and of a second's requests that may be slow or fail. */
export const maxViolatedShare = 0.01;
/** In the time of the trace. The forecaster reads its history meanwhile. */
export const warmUpMs = 2 * hourMs;

const peakQps = 470;
/** With jobs, the trace peaks lower. Each job lasts an hour, and begins at full rate. */
const jobs = { tracePeakQps: 280, qps: 300, hours: [13, 20] };

export interface Periods {
  /** From the start of the trace until the warm-up. All of it is the cluster's history. */
  readonly pastHours: number;
  readonly hours: number;
}

export interface Day {
  readonly name: string;
  readonly demand: Demand;
  /** The scored period, in the time of the trace. */
  readonly fromMs: number;
  readonly toMs: number;
  /** The fewest nodes whose capacity the load exceeds in at most `maxViolatedShare` of that period. */
  readonly fixedNodes: number;
  rateAt(atMs: number): number;
}

export function dayOf(series: Recorded, { pastHours, hours }: Periods, hasJobs: boolean): Day {
  const fromMs = pastHours * hourMs + warmUpMs;
  const toMs = fromMs + hours * hourMs;
  const [days, needed] = [(series.values.length * series.intervalMs) / dayMs, Math.max(toMs, fromMs + dayMs) / dayMs];
  if (days < needed)
    throw new Error(
      `${series.name} covers ${days.toFixed(1)} days, but ${needed.toFixed(1)} are needed; lower --past-hours`,
    );
  const base = createDemand([series], {
    ...{ fromMs, toMs: fromMs + dayMs, fragmentsPerSeries: fragments, regions: 1, lagMs: 0 },
    peakQps: hasJobs ? jobs.tracePeakQps : peakQps,
  });
  const jobQps = (atMs: number): number =>
    hasJobs && jobs.hours.includes(Math.floor(atMs / hourMs) % 24) ? jobs.qps : 0;
  const demand: Demand = { ...base, rate: (stream, atMs) => base.rate(stream, atMs) + jobQps(atMs) / fragments };
  const rateAt = (atMs: number): number => demand.streams.reduce((sum, stream) => sum + demand.rate(stream, atMs), 0);
  const rates = Array.from({ length: (toMs - fromMs) / 60_000 }, (_, minute) =>
    rateAt(fromMs + (minute + 0.5) * 60_000),
  );
  const fixedNodes = Math.max(minNodes, Math.ceil((quantile(rates, 1 - maxViolatedShare) ?? 0) / nodeCapacity));
  return { name: hasJobs ? `${series.name} with jobs` : series.name, demand, fromMs, toMs, fixedNodes, rateAt };
}
