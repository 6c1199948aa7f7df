// Tells whether an imbalance, or the load that a transfer would move, is too small to be told from noise.

import { capacityOf, changesBy, type LoadModel } from "./load-model.js";
import type { Option } from "./options.js";
import { utilization } from "./transfer-order.js";

/** Differences in utilization below this are errors of measurement, and have no effect on latency. */
export const noiseShare = 0.03;
/** The period over which demand is averaged. */
const measuredSeconds = 30;
const deviations = 2;
/** Minimum load worth a transfer, as a fraction of that of the source's average replica. */
const minReliefShare = 0.1;

/** Whether the node is not idle, and exceeds the mean by more than `margin` and than random arrivals would explain. */
export function isClearlyAbove(model: LoadModel, node: number, mean: number, margin: number = noiseShare): boolean {
  const arrivals = (deviations * Math.sqrt((model.now[node] ?? 0) / measuredSeconds)) / capacityOf(model, node);
  const own = utilization(model, node);
  return own > noiseShare && own - mean > Math.max(margin, model.input.isMeasured === true ? arrivals : 0);
}

/** The current load that the transfer takes off its source; 0 if that is negligible. */
export function reliefOf(model: LoadModel, { fragment, from, next }: Option): number {
  const delta = changesBy(model, fragment, next).find(({ node }) => node === from)?.delta ?? 0;
  const relief = -delta * model.input.loads.now(fragment);
  return relief > (minReliefShare * (model.now[from] ?? 0)) / (model.held[from]?.length ?? 1) ? relief : 0;
}
