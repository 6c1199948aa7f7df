// Decides whether a node may send a renewal, which is a heartbeat that only says that nothing has changed.
// Invariant: the leader has acknowledged everything that a renewal omits, except free disk space.

import { supports } from "../../src/config/versions.js";
import { partitionOfFragment } from "../../src/names/subjects.js";
import type { NodeState, PartitionState, Reported } from "./state.js";

/** Refreshes free disk space, the capacity of peers, and monitors that have just started. */
const fullEveryMs = 2000;

/** The values whose change requires a full heartbeat. They are compared by identity. */
export function reportedOf(state: NodeState, own: PartitionState, nowMs: number): Reported {
  const { capacityQps, cpuLimit } = state.power.power;
  const { recentSamples, parking, wiring } = state;
  const values = [own.tail.view.seq, recentSamples.signals, capacityQps, cpuLimit, parking.ranges.length];
  return { atMs: nowMs, values: [...values, wiring.store.space?.()] };
}

export function mayRenew({ shared, leaving }: NodeState, own: PartitionState, now: Reported): boolean {
  const { reported, tail } = own;
  if (reported === undefined || now.atMs - reported.atMs >= fullEveryMs || !supports(tail.view, "renewals"))
    return false;
  if (leaving || own.reportAll || own.unreported.size > 0 || shared.incidents.length > 0 || shared.quotas.isActive)
    return false;
  for (const fragment of shared.changed)
    if (partitionOfFragment(fragment) === tail.view.partition && shared.statuses.has(fragment)) return false;
  return now.values.every((value, at) => value === reported.values[at]);
}
