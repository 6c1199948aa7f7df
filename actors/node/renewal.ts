// Decides whether a node may send a renewal, which is a heartbeat that only says that nothing has changed.
// Invariant: the leader has acknowledged everything that a renewal omits, except free disk space.

import { partitionOfFragment } from "../../src/base/names/subjects.js";
import { stallOf } from "../../src/prediction/load/disk.js";
import type { NodeState, PartitionState, Reported } from "./state.js";

/** Refreshes free disk space, the capacity of peers, and monitors that have just started. */
const fullEveryMs = { active: 2000, idle: 5000 };

/** The values whose change requires a full heartbeat. They are compared by identity. */
export function reportedOf(state: NodeState, own: PartitionState, nowMs: number): Reported {
  const { capacityQps, cpuLimit } = state.power.power;
  const { recentSamples, parking, wiring } = state;
  const values = [own.tail.view.seq, recentSamples.signals, capacityQps, cpuLimit, parking.ranges.length];
  return { atMs: nowMs, values: [...values, wiring.store.space?.(), stallOf(wiring.store.io?.())] };
}

export function isFullHeartbeatDue({ wasIdle }: NodeState, { reported }: PartitionState, nowMs: number): boolean {
  return reported === undefined || nowMs - reported.atMs >= fullEveryMs[wasIdle ? "idle" : "active"];
}

export function mayRenew(state: NodeState, own: PartitionState, now: Reported): boolean {
  const { leaving } = state;
  const { reports, quotas } = state.services;
  const { reported, tail } = own;
  if (reported === undefined || isFullHeartbeatDue(state, own, now.atMs)) return false;
  if (leaving || own.reportAll || own.unreported.size > 0 || reports.incidents.length > 0 || quotas.isActive)
    return false;
  for (const fragment of reports.changed)
    if (partitionOfFragment(fragment) === tail.view.partition && reports.statuses.has(fragment)) return false;
  return now.values.every((value, at) => value === reported.values[at]);
}
