// Reports the history of the total load, for a backtest.

import type { LoadHistory } from "../../src/prediction/load/load-history.js";
import { capacityReports } from "./capacity.js";
import { effectivePolicy } from "./policy-trial.js";
import { measuredFillTime } from "./scaling/fill-time.js";
import { newNodeCapacity } from "./scaling/load.js";
import type { LeaderState } from "./state.js";

/** Null until a forecaster has published the history. */
export function loadHistoryReport(state: LeaderState): LoadHistory | null {
  const { view } = state.tail;
  const history = state.scaling.total?.history;
  if (history === undefined) return null;
  const nodes = [...view.nodes.values()].filter((node) => node.state === "up" && !node.draining).length;
  let [copies, bytes] = [0, 0];
  for (const { id, primary, replicas } of view.fragments.values()) {
    copies += replicas.length;
    bytes += replicas.length * (state.sessions.status(primary, id)?.bytes ?? 0);
  }
  return {
    startMs: history.first * history.slotMs,
    slotMs: history.slotMs,
    loads: Array.from(history.loads, (load) => (load >= 0 ? Number(load.toPrecision(5)) : null)),
    nodes,
    capacityQps: newNodeCapacity(state, [...capacityReports(state, view).values()], "qps"),
    replicas: Math.max(1, ...[...view.tables.values()].map(({ replicas }) => replicas)),
    bytes,
    moveMs: measuredFillTime(view.pastMoves, copies, bytes, nodes + 1, effectivePolicy(view)).moveMs,
  };
}
