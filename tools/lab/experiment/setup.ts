// The trial before the runs of the scaling experiment. It finds the capacity, the cheapest fixed cluster that holds the
// peak, and the duration of a resize, which determines the speed.

import type { Cleanup } from "../live/cleanup.js";
import { printProgress } from "../live/figures.js";
import { type Summary, sum, summarize, summaryText } from "../load/statistics.js";
import { maxSpeed, speedUpTo } from "../replay/speed.js";
import { type Conditions, maxResizeMs, minNodes, type Setup } from "./conditions.js";
import { LimitedCluster } from "./limited-cluster.js";
import { findCapacity } from "./ramp.js";

/** The timed resizes remove and add this many nodes, at this utilization of the smaller cluster. */
const timedResize = { nodes: 2, utilization: 0.6 };
const rampStepSeconds = 5;

export async function measureSetup(cleanup: Cleanup, folder: string, conditions: Conditions): Promise<Setup> {
  const { nodes, extraNodes, nodeReads, trialSeconds, latencyObjective: objectiveMs } = conditions;
  const limited = await LimitedCluster.start(cleanup, folder, conditions, maxSpeed);
  const generator = await limited.generator();
  const measure = async (rate: number, seconds: number): Promise<Summary> => {
    const summary = summarize(await generator.run(limited.mix, { rate, seconds }));
    printProgress(`  ${summaryText(summary)}`);
    return summary;
  };
  printProgress(`measuring the capacity of ${nodes} nodes`);
  await limited.resize(nodes);
  const ramp = { startRate: (nodes * nodeReads) / 2, objectiveMs, resolution: 1.08, finalSteps: 4 };
  await measure(ramp.startRate, 2 * trialSeconds);
  const nodeCapacity =
    conditions.nodeCapacity ?? (await findCapacity((rate) => measure(rate, rampStepSeconds), ramp)).capacity / nodes;
  const peakQps = Math.round(conditions.fill * nodes * nodeCapacity);

  printProgress(`looking for the smallest cluster that serves ${peakQps} requests/s`);
  const reads = (): number => limited.cluster.limiter?.usage().reads ?? 0;
  const fixed = await smallestHolding(nodes, nodes + extraNodes, async (count) => {
    await limited.resize(count);
    await measure(peakQps, trialSeconds);
    const before = reads();
    if ((await measure(peakQps, trialSeconds)).overallP99Ms > objectiveMs) return undefined;
    const readShare = (reads() - before) / (trialSeconds * count * nodeReads);
    const reports = (await limited.running()).flatMap((node) => limited.heartbeats.reports.get(node) ?? []);
    const estimatedQps = sum(reports.map(({ capacityQps }) => capacityQps)) / reports.length;
    const nodeBytes = ((await limited.client.cluster.health()).storage?.dataBytes ?? 0) / count;
    return { fixedNodes: count, readShare, estimatedQps, nodeBytes };
  });

  const fewer = Math.max(minNodes, fixed.fixedNodes - timedResize.nodes);
  const more = Math.max(fewer + 1, fixed.fixedNodes);
  printProgress(`timing resizes between ${fewer} and ${more} nodes`);
  const rate = timedResize.utilization * fewer * nodeCapacity;
  const [, times] = await generator.during(limited.mix, { rate }, async () => {
    await limited.resize(more);
    return { scaleInMs: await limited.resize(fewer), scaleOutMs: await limited.resize(more) };
  });
  const speed = speedUpTo(conditions.speed ?? maxResizeMs / Math.max(times.scaleInMs, times.scaleOutMs));
  return { nodeCapacity, peakQps, ...fixed, ...times, speed };
}

/** Tries sizes from `first`, downwards while they hold and otherwise upwards. `attempt` is undefined if a size fails. */
export async function smallestHolding<T>(
  first: number,
  most: number,
  attempt: (nodes: number) => Promise<T | undefined>,
): Promise<T> {
  let held = await attempt(first);
  for (let nodes = first - 1; held !== undefined && nodes >= minNodes; nodes--) {
    const smaller = await attempt(nodes);
    if (smaller === undefined) break;
    held = smaller;
  }
  for (let nodes = first + 1; held === undefined && nodes <= most; nodes++) held = await attempt(nodes);
  if (held === undefined) throw new Error(`not even ${most} nodes hold the peak; lower --fill, or use an idle machine`);
  return held;
}
