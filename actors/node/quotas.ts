// Passes the quota definitions to a node's meter, and reports demand and storage use to the leader.

import type { QuotaReport } from "../../src/api/protocol/quota-shares.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { layoutOf } from "../../src/control/ledger/layout.js";
import { quotasFingerprint } from "../../src/control/ledger/settings.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import type { Marks } from "../../src/control/quota/meter.js";
import { usageOf } from "../../src/control/quota/reservations.js";
import type { NodeState } from "./state.js";

/** Quotas are stored in the first partition's ledger. A change makes each shard recheck row ownership. */
export function applyQuotas(state: NodeState, view: ClusterView): Effects {
  if (view.partition !== 0) return none;
  const text = quotasFingerprint(view);
  if (text === state.quotasFingerprint) return none;
  state.quotasFingerprint = text;
  state.services.quotas.declare([...view.quotas.values()]);
  return [...state.shards.values()].map(({ actor }) => ({ kind: "tell", to: actor, message: { kind: "pump" } }));
}

/** Returns undefined if there are no quotas. `all` requests a full report for a new leader. */
export function reportQuotas(
  state: NodeState,
  all: boolean,
): { readonly report: QuotaReport; readonly marks: Marks } | undefined {
  const { quotas, reports } = state.services;
  quotas.isUrgent = false;
  if (!quotas.isActive) return undefined;
  const { stored, freeing } = usageOf(reports.quotaUsage);
  const { groups, marks } = quotas.report(stored, all, freeing);
  const layout = layoutOf(state.partitions.map(({ tail }) => tail.view));
  return { report: { isCounted: layout !== undefined && isCounted(state), layout, groups }, marks };
}

function isCounted({ shards, services, config }: NodeState): boolean {
  for (const { fragment, assignment, table } of shards.values()) {
    const ownership = services.quotas.ownershipOf(table);
    if (assignment.primary !== config.id || ownership === undefined) continue;
    const rows = services.reports.quotaUsage.get(fragment);
    if (rows?.ownership !== ownership || rows.cursor !== undefined) return false;
  }
  return true;
}
