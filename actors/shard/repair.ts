// Replaces a replica that differs from the majority, as soon as it is not the primary.
// - A repair request is accepted only if it refers to this replica's latest digests.
// - The source is a complete, trusted replica. Until the copy ends, this replica cannot serve reads, be a source or be
//   primary.

import type { PeerRequest } from "../../src/api/protocol/peer.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import { isCompleteReplica } from "../../src/data/fragment/replica.js";
import { resync } from "./follow.js";
import type { ShardState } from "./state.js";
import { incident } from "./status.js";

export function onRepairRequest(state: ShardState, { lsn, damage }: Extract<PeerRequest, { kind: "mend" }>): Effects {
  if (state.mode.kind === "serving" || state.mode.kind === "opening") return [];
  if (state.checks.damage !== undefined || state.checks.digest?.lsn !== lsn || !isCompleteReplica(state.replica))
    return [];
  state.checks.damage = { ...damage, begun: false };
  return resync(state);
}

/** Reports a finished repair. Called after each step. */
export function reportRepair(state: ShardState): void {
  const { replica, config } = state;
  const { damage } = state.checks;
  if (damage === undefined) return;
  if (replica.copying) damage.begun = true;
  if (!damage.begun || !isCompleteReplica(replica)) return;
  state.checks.damage = undefined;
  incident(
    state,
    "replicaRepaired",
    "healed",
    `the replica on ${config.node} was repaired from the majority (it differed ${damage.where})`,
  );
}
