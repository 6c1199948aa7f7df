// Records the replica states that nodes report, and rebuilds lost replicas.

import type { ReplicaStatus } from "../../src/api/protocol/control.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { FragmentId, NodeId } from "../../src/base/names/subjects.js";
import { replicaOn } from "../../src/control/ledger/fold.js";
import type { FragmentView } from "../../src/control/ledger/view.js";
import type { FormerlyOn, LoadOf } from "../../src/control/placement/layout.js";
import { countsOf } from "../../src/control/placement/load.js";
import { repair } from "../../src/control/placement/repair.js";
import { createRing, type Ring } from "../../src/control/placement/ring.js";
import { isFull } from "./capacity.js";
import { DiskRoom } from "./disk-room.js";
import type { Draft } from "./draft.js";
import { isCurrent, takesWork } from "./sessions.js";
import type { LeaderState } from "./state.js";
import { leaderTuning } from "./tuning.js";

/** Records activated epochs and replicas that caught up. Returns true if more remain. */
export function recordReports(state: LeaderState, draft: Draft): boolean {
  const activations: { fragment: FragmentId; epoch: number; lsn: number }[] = [];
  const ready: { fragment: FragmentId; node: NodeId }[] = [];
  const mayOpenTables = isDropKnown(state, draft);
  for (const [node, { statuses, incarnation }] of state.sessions.entries()) {
    if (draft.view.nodes.get(node)?.incarnation !== incarnation) continue;
    for (const status of statuses.values()) {
      if (activations.length + ready.length >= leaderTuning.reportsAtOnce) break;
      const fragment = draft.view.fragments.get(status.fragment);
      if (fragment === undefined) continue;
      const isOfNewTable = fragment.activatedEpoch === 0 && fragment.base === undefined;
      if (hasOpened(status, node, fragment) && (mayOpenTables || !isOfNewTable))
        activations.push({ fragment: fragment.id, epoch: status.epoch, lsn: status.markerLsn });
      // A copy-on-write primary becomes a ready replica once it has all rows.
      if (replicaOn(fragment, node)?.state === "joining" && isCurrent(state.sessions, node, fragment.id))
        ready.push({ fragment: fragment.id, node });
    }
  }
  if (activations.length > 0) draft.emit({ kind: "fragmentsActivated", activations });
  if (ready.length > 0) draft.emit({ kind: "replicasReady", replicas: ready });
  return activations.length + ready.length >= leaderTuning.reportsAtOnce;
}

/**
 * Whether all live nodes have read the latest table drop. Until then, a node accepts writes from clients that have
 * cached the old table's location, so `createTable`, which waits for its fragments to open, must not return.
 */
function isDropKnown({ sessions }: LeaderState, { view }: Draft): boolean {
  const seq = view.dropped?.seq ?? 0;
  return [...view.nodes.values()].every(({ id, state }) => state !== "up" || (sessions.get(id)?.viewSeq ?? 0) >= seq);
}

function hasOpened(
  status: ReplicaStatus,
  node: NodeId,
  fragment: { readonly primary: NodeId; readonly epoch: number; readonly activatedEpoch: number },
): boolean {
  return (
    status.state === "serving" &&
    fragment.primary === node &&
    status.epoch === fragment.epoch &&
    fragment.activatedEpoch < fragment.epoch
  );
}

/** Adds missing replicas and removes surplus ones, a bounded number at a time. */
export function repairReplicas(state: LeaderState, draft: Draft, { nowMs, wallMs }: Context): void {
  if (nowMs < state.repairAtMs) return;
  state.repairAtMs = nowMs + leaderTuning.repairPauseMs;
  const { rebuildAfterMs } = state.config.timing;
  const room = new DiskRoom(state, draft);
  const { add, remove } = repair(draft.view, countsOf(draft.view), {
    ring: ringOf(state, draft),
    lost: (node) => {
      const known = draft.view.nodes.get(node);
      return known === undefined || (known.state === "down" && wallMs - known.downSinceMs > rebuildAfterMs);
    },
    lags: (node, fragment) => !isCurrent(state.sessions, node, fragment),
    inFlight: leaderTuning.rebuildsPerNode,
    limit: leaderTuning.repairsAtOnce,
    isFull: (node) => isFull(state, node, 0),
    hasRoom: (node, fragment) => room.fits(node, fragment, "max"),
    formerlyOn: parkedOf(state),
    loadOf: loadsOf(state),
  });
  if (add.length > 0) draft.emit({ kind: "replicasAdded", replicas: add, cause: "repair" });
  if (remove.length > 0) draft.emit({ kind: "replicasRemoved", replicas: remove, cause: "repair" });
  for (const { fragment, node } of [...add, ...remove]) state.sessions.get(node)?.statuses.delete(fragment);
}

/** The hash ring of nodes that accept replicas, cached until they change. */
export function ringOf(state: LeaderState, { view }: Draft): Ring {
  const nodes = [...view.nodes.values()]
    .filter(({ id, state: up, draining }) => up === "up" && !draining && takesWork(state.sessions.get(id)))
    .map(({ id, weight, zone }) => ({ id, weight, zone }))
    .sort((a, b) => (a.id < b.id ? -1 : 1));
  const key = JSON.stringify(nodes);
  if (state.ring?.key !== key) state.ring = { key, ring: createRing(nodes, state.hash) };
  return state.ring.ring;
}

/** Each fragment's size and work, as last reported by its primary. */
export function loadsOf({ sessions, planner }: LeaderState): LoadOf {
  return ({ id, primary }) => {
    const status = sessions.status(primary, id);
    // A new primary has not measured the demand yet.
    const { work = 0, followerShare = 0 } = status?.demand ?? planner.demands.get(id) ?? {};
    return { bytes: status?.bytes ?? 0, work, followerWork: work * followerShare };
  };
}

/** What the nodes report as parked, which also holds after splits, merges and elections. Valid for one round. */
export function parkedOf({ moves, sessions }: LeaderState): FormerlyOn {
  const known = new Map<NodeId, ReadonlyMap<FragmentId, NodeId>>();
  return (node) => {
    const successors = moves.formerlyOn.get(node);
    if (!known.has(node))
      known.set(node, new Map(sessions.get(node)?.parked?.map((id) => [id, successors?.get(id) ?? ""])));
    return known.get(node);
  };
}

/** The highest epoch that any replica has seen in the log: the ledger may have lost the record that made it. */
export function furthestEpoch({ sessions }: LeaderState, { id, replicas }: FragmentView): number {
  return Math.max(0, ...replicas.map(({ node }) => sessions.status(node, id)?.epoch ?? 0));
}
