// Notices when a node has made up for the writes that its store lost in a crash. Until then they are only in the log.

import type { ReplicaStatus } from "../../src/api/protocol/control.js";
import { replicasOn } from "../../src/control/ledger/lookup.js";
import { standingOf } from "../../src/control/ledger/standing.js";
import type { NodeState, PartitionState } from "./state.js";

const atLogEnd: readonly (ReplicaStatus["state"] | undefined)[] = ["serving", "following", "attached"];

export function noteReplay({ config, services }: NodeState, { stored, tail: { view } }: PartitionState): void {
  if (!stored.awaitsReplay || view.createdMs === 0 || standingOf(stored.marks, view) !== "member") return;
  if (replicasOn(view, config.id).every(({ id }) => atLogEnd.includes(services.reports.statuses.get(id)?.state)))
    stored.replayed();
}
