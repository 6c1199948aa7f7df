// Gathers the inputs of the health verdict from the cluster view and the nodes' last heartbeats.

import type { NodeCapacity } from "../../prediction/load/capacity-report.js";
import { replicasOn } from "../ledger/lookup.js";
import type { ClusterView } from "../ledger/view.js";
import type { HealthReport } from "./report.js";
import type { HealthSignals } from "./signals.js";
import { assessHealth } from "./verdict.js";

interface LastHeartbeat {
  readonly power: NodeCapacity | undefined;
  readonly signals?: HealthSignals | undefined;
  readonly diskFull: boolean;
}

interface Heartbeats {
  get(node: string): LastHeartbeat | undefined;
}

export function clusterHealth(view: ClusterView, heartbeats: Heartbeats): HealthReport {
  return assessHealth(
    [...view.nodes.values()].flatMap(({ id, state, draining }) => {
      const last = state === "up" ? heartbeats.get(id) : undefined;
      return last?.power === undefined ? [] : { ...last.power, ...last.signals, id, draining, diskFull: last.diskFull };
    }),
    unavailableFragments(view),
  );
}

/** Counts the fragments whose primary is down. No node sees the requests that fail for them. */
export function unavailableFragments(view: ClusterView): number {
  const down = [...view.nodes.values()].filter(({ state }) => state === "down");
  return down.flatMap(({ id }) => replicasOn(view, id).filter(({ primary }) => primary === id)).length;
}
