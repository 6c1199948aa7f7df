// Checks that each replica's indexes match its rows.

import type { ClusterView } from "../../../src/control/ledger/view.js";
import { metadataKey } from "../../../src/data/fragment/layout.js";
import { decodeReplicaMetadata, isCompleteReplica } from "../../../src/data/fragment/replica.js";
import type { CheckResult } from "../../../tools/lab/workload/verdict.js";
import { indexFaults } from "../../src/data/indexes/agree.js";
import type { World } from "../world.js";

export function checkIndexes(world: World, views: readonly ClusterView[]): CheckResult {
  const violations: string[] = [];
  let judged = 0;
  for (const view of views)
    for (const fragment of view.fragments.values()) {
      const defs = view.tables.get(fragment.table)?.indexes?.filter(({ refused }) => refused === undefined) ?? [];
      for (const { node } of fragment.replicas) {
        const store = world.seats.find((seat) => seat.name === node)?.store?.bare;
        const kept = store?.get(metadataKey(fragment.id));
        const replica = kept === undefined ? undefined : decodeReplicaMetadata(fragment.id, kept);
        if (store === undefined || replica === undefined || !isCompleteReplica(replica) || defs.length === 0) continue;
        judged++;
        violations.push(
          ...indexFaults(store, replica, defs).map((fault) => `fragment ${fragment.id} on ${node}: ${fault}`),
        );
      }
    }
  return { checker: "indexes agree", unit: "copies", judged, needed: 1, violations };
}
