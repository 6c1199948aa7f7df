// Records membership changes: nodes that join, come up, go down, or return with a different or older disk.
// - A process is recorded before it gets a lease, and only after its predecessor exited or lost its lease (I7).
// - A restarted primary always gets a new epoch, whose first log record fences the old process's unfinished work.

import type { Heartbeat } from "../../src/api/protocol/control.js";
import { limits } from "../../src/base/config/limits.js";
import { baseClusterVersion } from "../../src/base/config/versions.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { FragmentId, NodeId } from "../../src/base/names/subjects.js";
import { replicasOn } from "../../src/control/ledger/lookup.js";
import { versionOf } from "../../src/control/ledger/node-versions.js";
import type { ClusterView, NodeView } from "../../src/control/ledger/view.js";
import { isSmallQuota } from "../../src/prediction/load/pressure.js";
import type { Draft } from "./draft.js";
import type { Arrival } from "./sessions.js";
import type { LeaderState } from "./state.js";
import { leaseTuning } from "./tuning.js";

export interface Returns {
  /** Fragments whose primary restarted: they need a new epoch wherever they go. */
  readonly restarted: ReadonlySet<FragmentId>;
  /** Nodes that came back with an empty disk. */
  readonly replaced: ReadonlySet<NodeId>;
}

export function recordMembers(state: LeaderState, draft: Draft, context: Context): Returns {
  for (const node of [...draft.view.nodes.values()]) {
    if (node.state === "down" || !isGone(state, node, context)) continue;
    const down = { kind: "nodeDown", node: node.id, incarnation: node.incarnation, atMs: context.wallMs } as const;
    draft.emit(isLoss(state, draft.view, node) ? { ...down, unexpected: true } : down);
    state.sessions.end(node.id);
  }
  const restarted = new Set<FragmentId>();
  const replaced = new Set<NodeId>();
  for (const [id, arrival] of state.recovery.isChecked(context.nowMs) ? [...state.sessions.arrivals] : []) {
    const known = draft.view.nodes.get(id);
    const recorded = known?.state === "up" && known.incarnation === arrival.heartbeat.incarnation;
    if (!recorded && known?.state === "up" && !isStale(state, arrival, context)) continue;
    state.sessions.arrivals.delete(id);
    if (recorded || isStale(state, arrival, context) || isOutdated(draft.view, arrival.heartbeat)) continue;
    if (known !== undefined && known.incarnation !== arrival.heartbeat.incarnation)
      for (const { id: fragment, primary } of replicasOn(draft.view, id)) if (primary === id) restarted.add(fragment);
    if (known !== undefined && known.storeId !== arrival.heartbeat.storeId) replaced.add(id);
    state.sessions.expect(id, context.nowMs);
    recordUp(draft, known, arrival.heartbeat, context);
  }
  recordVersions(state, draft);
  return { restarted, replaced };
}

/** Adds the protocol versions that a leader of release 0.2 did not record. */
function recordVersions({ sessions }: LeaderState, draft: Draft): void {
  for (const [node, { incarnation, protocolVersion }] of sessions.entries()) {
    const known = draft.view.nodes.get(node);
    if (known?.state === "up" && known.incarnation === incarnation && known.protocolVersion !== protocolVersion)
      draft.emit({ kind: "nodeUp", node, incarnation, bootCount: known.bootCount, protocolVersion });
  }
}

export function isOutdated({ clusterVersion }: ClusterView, heartbeat: Heartbeat): boolean {
  return clusterVersion > baseClusterVersion && versionOf(heartbeat) < clusterVersion;
}

/** Whether the node sent heartbeats in this term and did not announce that it was leaving. A drained one need not. */
function isLoss({ sessions }: LeaderState, view: ClusterView, { id, incarnation, draining }: NodeView): boolean {
  if (draining && replicasOn(view, id).length === 0) return false;
  const session = sessions.get(id);
  return session?.incarnation === incarnation && !session.leaving;
}

/**
 * A node that may merely be stalled gets more time, because a failover would add its load to equally busy peers. Its
 * last load sample is irrelevant: load can rise or the quota can drop before the next one.
 */
export function goneAtMs({ sessions, config }: LeaderState, id: NodeId): number {
  const graceMs = isSmallQuota(sessions.get(id)?.power?.cpuLimit)
    ? leaseTuning.stallLeases * config.timing.nodeLeaseMs
    : 0;
  return sessions.leaseUntilMs(id) + graceMs;
}

function isGone(state: LeaderState, { id, incarnation }: NodeView, { nowMs }: Context): boolean {
  return state.sessions.isDead(id, incarnation) || nowMs >= goneAtMs(state, id);
}

function isStale({ sessions, config }: LeaderState, { heartbeat, atMs }: Arrival, { nowMs }: Context): boolean {
  return sessions.isDead(heartbeat.node, heartbeat.incarnation) || nowMs - atMs > config.timing.nodeLeaseMs;
}

function recordUp(draft: Draft, known: NodeView | undefined, heartbeat: Heartbeat, { wallMs }: Context): void {
  const { node, zone, weight, storeId, bootCount, incarnation, protocolVersion } = heartbeat;
  const otherDisk = known !== undefined && known.storeId !== storeId;
  // Each process increments the store's boot count, so a count that has not grown indicates an older copy.
  const isRestarted = known !== undefined && known.incarnation !== incarnation;
  const olderCopy = isRestarted && !otherDisk && bootCount <= known.bootCount;
  const fragments = fragmentsOn(draft.view, node);
  if (known === undefined || otherDisk || olderCopy || known.zone !== zone || known.weight !== weight)
    draft.emit({ kind: "nodeJoined", node, zone, weight, storeId, bootCount });
  if ((otherDisk || olderCopy) && fragments.length > 0) {
    const note = otherDisk
      ? `${node} came back with another disk; its ${fragments.length} replicas are being rebuilt from other nodes`
      : `${node} came back with an older copy of its disk (boot count ${bootCount}, expected more than ${known.bootCount}); its replicas catch up from the log or the others`;
    const what = otherDisk ? "storeReplaced" : "storeRolledBack";
    draft.emit({
      kind: "incidentReported",
      incident: { atMs: wallMs, node, what, outcome: "noticed", fragments, note },
    });
  }
  draft.emit({
    kind: "nodeUp",
    node,
    incarnation,
    bootCount,
    ...(protocolVersion !== undefined && { protocolVersion }),
  });
}

function fragmentsOn(view: ClusterView, node: NodeId): FragmentId[] {
  return replicasOn(view, node)
    .slice(0, limits.fragmentsPerTable)
    .map(({ id }) => id);
}
