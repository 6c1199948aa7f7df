// Applies a change to a table's default TTL, replica count, tenant key, schema and partition splits.
// An operator's override of a fragment's replica count stays. Replicas that the planner added for reads count towards a
// higher table setting, and stay in addition to a lower one.

import type { LedgerEvent } from "./event.js";
import type { ClusterView, FragmentView } from "./view.js";

export function alterTable(view: ClusterView, event: Extract<LedgerEvent, { kind: "tableAltered" }>): void {
  const before = view.tables.get(event.table);
  if (before === undefined) return;
  const { ttlMs: _ttlMs, tenantKey: _tenantKey, schema: _schema, partitionSplits: _splits, ...kept } = before;
  const { replicas, ttlMs, tenantKey, schema, partitionSplits } = event;
  view.tables.set(before.id, {
    ...kept,
    replicas,
    ...(ttlMs !== undefined && { ttlMs }),
    ...(tenantKey !== undefined && { tenantKey }),
    ...(schema !== undefined && { schema }),
    ...(partitionSplits && { partitionSplits }),
  });
  for (const id of view.order.get(before.id) ?? []) {
    const fragment = view.fragments.get(id);
    if (fragment === undefined || !hasOnlySpares(fragment, before.replicas)) continue;
    fragment.replicasSpare = Math.max(0, Math.min(fragment.replicasSpare, fragment.replicasWanted - replicas));
    fragment.replicasWanted = fragment.replicasSpare === 0 ? 0 : replicas + fragment.replicasSpare;
  }
}

/** Whether an operator has set the fragment's replica count. `replicas` is the table's. */
export function isOverridden(fragment: FragmentView, replicas: number): boolean {
  return fragment.replicasWanted > 0 && !hasOnlySpares(fragment, replicas);
}

function hasOnlySpares({ replicasWanted, replicasSpare }: FragmentView, replicas: number): boolean {
  return replicasSpare > 0 && replicasWanted - replicasSpare === replicas;
}
