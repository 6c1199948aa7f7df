// Reads the leaders' plans from the monitor, and builds the heat map from them.

import type { PlanInfo } from "../client/index.js";
import type { ClusterMonitor } from "../monitoring/collector/monitor.js";
import { heatMapOf } from "./heat/heat-map.js";
import { withoutStarted } from "./outlook.js";
import type { Heat } from "./topics.js";

/** The plans come from this cluster, at the same or an adjacent version; missing fields are skipped. */
export function plansOf({ poller }: ClusterMonitor): readonly PlanInfo[] {
  const reply = poller.plan();
  if (typeof reply !== "object" || reply === null || !("plans" in reply) || !Array.isArray(reply.plans)) return [];
  const moves = [...poller.moves(), ...poller.pastMoves()];
  return reply.plans.map((plan) => withoutStarted(plan, moves));
}

export function heatOf(monitor: ClusterMonitor): Heat {
  const { poller } = monitor;
  const { nodes } = monitor.health();
  return heatMapOf({
    nowMs: Date.now(),
    nodeCapacity: Math.round(nodes.reduce((sum, { capacityQps }) => sum + capacityQps, 0) / Math.max(1, nodes.length)),
    views: [...poller.views().values()],
    history: monitor.fragmentHistory,
    plans: plansOf(monitor),
    moves: [...poller.pastMoves().filter(({ outcome }) => outcome === "done"), ...poller.moves()],
  });
}
