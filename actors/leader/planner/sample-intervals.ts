// Delays a planning round until all nodes have reported the same sample interval. Each reports with its next heartbeat,
// so after a change of the total load, the first node to report looks much busier or idler than the others.

import type { LeaderState } from "../state.js";

/** The wait is limited, because a node may have stopped or its clock may be wrong. */
export function awaitsSamples({ config: { timing }, sessions, planner }: LeaderState, nowMs: number): boolean {
  const reports = [...sessions.entries()].flatMap(([, { signals }]) =>
    signals?.interval === undefined ? [] : signals,
  );
  const maxWaitMs = Math.min(timing.nodeLeaseMs, ...reports.map(({ intervalMs }) => intervalMs / 2));
  // With such short intervals, the next sample is due before all nodes have reported the last one.
  if (maxWaitMs < timing.heartbeatMs) return false;
  return nowMs < planner.nextAtMs + maxWaitMs && reports.some(({ interval }) => interval !== reports[0]?.interval);
}
