// Notices when a node has made up for the writes that its store lost in a crash. Until then they are only in the log.

import { replicasOn } from "../../src/ledger/lookup.js";
import { standingOf } from "../../src/ledger/standing.js";
import type { ReplicaStatus } from "../../src/protocol/control.js";
import type { NodeState, PartitionState } from "./state.js";

const atLogEnd: readonly (ReplicaStatus["state"] | undefined)[] = ["serving", "following", "attached"];

export function noteReplay({ config, shared }: NodeState, { stored, tail: { view } }: PartitionState): void {
  if (!stored.awaitsReplay || view.createdMs === 0 || standingOf(stored.marks, view) !== "member") return;
  if (replicasOn(view, config.id).every(({ id }) => atLogEnd.includes(shared.statuses.get(id)?.state)))
    stored.replayed();
}
