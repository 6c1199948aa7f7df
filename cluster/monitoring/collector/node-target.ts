// The leader's target node count, for autoscalers.

import { type Figures, figuresIn } from "../../scaling/scaler.js";
import type { ClusterMonitor } from "./monitor.js";

/**
 * Undefined if autoscaling is off or the cluster is unreachable. The poller keeps its last plan in that case, but an
 * outdated count could stop nodes that hold data.
 */
export function currentTarget(monitor: ClusterMonitor): Figures | undefined {
  const isCurrent = monitor.isConnected() && monitor.poller.partitions() !== undefined;
  return isCurrent ? figuresIn(monitor.poller.plan()) : undefined;
}
