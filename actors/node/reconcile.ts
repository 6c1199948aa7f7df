// Keeps a node's shards and their assignments in line with the cluster view.
// - Rows are deleted only when their own cluster's ledger removes the replica. A new, forked or outdated ledger deletes
//   and starts nothing. The store records the view before any data that depends on it.
// - Local replicas of a table never overlap. A new replica waits while another one, with a pending split or merge,
//   holds its range.
// - The log may be ahead of the ledger. A child that the ledger does not show yet is kept while its parent is here.

import { awaitsRaise } from "../../src/base/config/versions.js";
import type { Effect, Effects, Level, StoreClear } from "../../src/base/kernel/effect.js";
import { fault } from "../../src/base/kernel/fault.js";
import { invariant } from "../../src/base/kernel/invariant.js";
import { childFailed } from "../../src/base/kernel/kernel.js";
import { type FragmentId, partitionOfFragment } from "../../src/base/names/subjects.js";
import { numberOf, replicaOn } from "../../src/control/ledger/fold.js";
import { logLocationOf } from "../../src/control/ledger/log-moves.js";
import { replicasOn } from "../../src/control/ledger/lookup.js";
import { lossOf, standingOf } from "../../src/control/ledger/standing.js";
import type { ClusterView, FragmentView } from "../../src/control/ledger/view.js";
import { defaultCopyBounds } from "../../src/data/fragment/copy-rate.js";
import {
  fragmentOfKey,
  isRowKey,
  metadataKey,
  metadataRange,
  tableOfPrefix,
  tablePrefix,
  windowRange,
} from "../../src/data/fragment/layout.js";
import { intersect } from "../../src/data/fragment/range.js";
import { decodeReplicaMetadata, emptyReplica, metadataWrite, type Replica } from "../../src/data/fragment/replica.js";
import { clearsAmong, clearsOf, readReplica } from "../../src/data/fragment/reshape.js";
import { isSuperseded } from "../../src/data/fragment/superseded.js";
import { prepareIndexes } from "../../src/data/indexes/entries.js";
import type { Assignment, ShardReport } from "../shard/core/messages.js";
import { createShard } from "../shard.js";
import { assignmentOf, sameAssignment } from "./assignment.js";
import { reportClosed, unregisterShard } from "./closed-replicas.js";
import { failPartsOf } from "./jobs.js";
import { sharedWritersIn, updateSharedWriters } from "./log.js";
import { isAssignedToOther } from "./name-owner.js";
import { clearDroppedIndexes, onForeignStore, parkRows, removeEntries, unparkRows } from "./parking.js";
import { applyQuotas } from "./quotas.js";
import type { NodeState, PartitionState, ShardSlot } from "./state.js";
import { isNew, subscribe } from "./subscriptions.js";

/** Starts, updates and stops shards after a partition's view has changed. `record` is the one that changed it. */
export function reconcile(state: NodeState, partition: number, record?: Uint8Array): Effects {
  const { tail, stored } = state.partitions[partition] as PartitionState;
  const { view } = tail;
  const standing = standingOf(stored.marks, view);
  // The ledger is being replayed and has not reached the store's position, so the view is outdated.
  if (view.createdMs === 0 || standing === "ahead") return [];
  if (standing === "forked" || lossOf(view) !== undefined) return suspend(state, view, "error", "ledgerLost");
  if (standing !== "member") return [...suspend(state, view, "error", "ledgerForeign"), ...onForeignStore(state, view)];
  if (isAssignedToOther(state.config, view)) return suspend(state, view, "warn", "nodeNameHeldByOther");
  if (awaitsRaise(view)) return suspend(state, view, "info", "clusterVersionNotRaised");
  // A prompt flush keeps the nodes' disks close to each other in case the log is lost in a crash.
  const soon = view.lastUse?.seq === view.seq;
  const saved: Effect = { kind: "commit", writes: stored.save(view, record), soon };
  takeIndexes(state, view);
  const quotas = applyQuotas(state, view);
  const own = replicasOn(view, state.config.id);
  state.services.parking.noteSoleReplicas(partition, own.some(hasOneReplica));
  const removal = removeOthers(state, view, new Set(own.map(({ id }) => id)));
  const prefixes = localPrefixes(state, removal.removed);
  const effects: Effect[] = [saved, ...quotas, ...removal.effects];
  for (const fragment of own)
    effects.push(...settle(state, view, fragment, assignmentOf(state, view, fragment), prefixes));
  updateSharedWriters(state);
  effects.push(...subscribe(state));
  const again = effects.findLast(isReconcileAgain);
  return effects.filter((effect) => effect === again || !isReconcileAgain(effect));
}

function hasOneReplica({ replicas }: FragmentView): boolean {
  return replicas.filter(({ state }) => state !== "joining").length <= 1;
}

/** Requests a step that sees this one's commits. One serves all fragments of the partition. */
function reconcileAgain(fragment: FragmentId): Effect {
  const message: ShardReport = { kind: "reshaped", fragment, gone: [] };
  return { kind: "tell", to: "node", message };
}

function isReconcileAgain(effect: Effect): boolean {
  return effect.kind === "tell" && "kind" in effect.message && effect.message.kind === "reshaped";
}

export function takeIndexes({ services, wiring }: NodeState, { partition, tables }: ClusterView): void {
  for (const prefix of services.indexes.prefixes()) {
    const table = tableOfPrefix(prefix);
    if (table.partition === partition && !tables.has(table.tableId)) services.indexes.define(prefix, undefined);
  }
  for (const { id, indexes = [] } of tables.values()) {
    const prefix = tablePrefix(partition, id);
    const kept = indexes.filter(({ refused }) => refused === undefined);
    if (kept.length === 0) services.indexes.define(prefix, undefined);
    else if (services.indexes.of(prefix)?.of !== indexes) {
      for (const index of kept) wiring.store.declareIndex?.(prefix, index.id, index.fields.length);
      services.indexes.define(prefix, prepareIndexes(kept, indexes));
    }
  }
}

/** Local replicas by table prefix, loaded lazily. */
type Prefixes = (prefix: number) => readonly Replica[];

function localPrefixes({ wiring }: NodeState, removed: ReadonlySet<FragmentId>): Prefixes {
  let known: Map<number, Replica[]> | undefined;
  const read = (): Map<number, Replica[]> => {
    const prefixes = new Map<number, Replica[]>();
    for (const { key, value } of wiring.store.range(metadataRange.from, metadataRange.to, false)) {
      const replica = decodeReplicaMetadata(fragmentOfKey(key), value);
      if (replica === undefined || removed.has(replica.fragment)) continue;
      const mates = prefixes.get(replica.prefix);
      if (mates === undefined) prefixes.set(replica.prefix, [replica]);
      else mates.push(replica);
    }
    return prefixes;
  };
  return (prefix) => {
    known ??= read();
    return known.get(prefix) ?? [];
  };
}

/** Stops the partition's shards. The stored replicas stay. */
function suspend(state: NodeState, { partition, seq }: ClusterView, level: Level, event: string): Effects {
  const running = [...state.shards.keys()].filter((fragment) => partitionOfFragment(fragment) === partition);
  return [
    { kind: "log", level, event, fields: { partition, seq } },
    ...running.flatMap((one) => stopShard(state, one)),
  ];
}

function settle(
  state: NodeState,
  view: ClusterView,
  fragment: FragmentView,
  assignment: Assignment,
  prefixes: Prefixes,
): Effects {
  // Without its index definitions, the replica would accept writes that violate a unique index.
  if (view.unreadable.table.has(fragment.table)) return stopShard(state, fragment.id);
  const slot = state.shards.get(fragment.id);
  if (slot !== undefined && sameAssignment(slot.assignment, assignment)) return [];
  const replica =
    slot?.assignment.activatedEpoch === fragment.activatedEpoch
      ? undefined
      : readReplica(state.wiring.store, fragment.id);
  if (replica !== undefined && isSuperseded(replica, fragment)) return copyAgain(state, replica);
  if (slot === undefined)
    return mayStart(state, view, fragment, prefixes) ? start(state, view, fragment, assignment) : [];
  invariant(slot.table.id === fragment.table, "a fragment never changes its table");
  slot.assignment = assignment;
  slot.table = assignment.table ?? slot.table;
  state.services.leases.noteEpoch(fragment.id, assignment.epoch);
  const { segment } = slot.log;
  slot.log = logLocationOf(view, fragment.id, fragment.group);
  if (slot.isClosed) return reportClosed(state, slot);
  if (slot.log.segment !== segment) return restart(state, slot, view, fragment);
  return [{ kind: "tell", to: slot.actor, message: { kind: "assign", assignment } }];
}

/** Restarts the replica as an incomplete one. Its rows stay until a copy has compared them. */
function copyAgain(state: NodeState, replica: Replica): Effects {
  const { fragment, prefix, range, lsn, indexes } = replica;
  const node = state.config.id;
  const note = `the replica on ${node} had reached LSN ${lsn}, but the log lost its last writes and was continued without them; it will be copied from another replica`;
  state.services.reports.addIncident({
    node,
    what: "replicaDiverged",
    outcome: "noticed",
    fragments: [fragment],
    note,
  });
  const clears = clearsOf(state.wiring.store, replica, range).filter(({ from }) => !isRowKey(from));
  return [
    ...stopShard(state, fragment),
    {
      kind: "commit",
      writes: [metadataWrite({ ...emptyReplica(fragment, prefix, range), copying: true, indexes })],
      clears,
    },
    reconcileAgain(fragment),
  ];
}

/** A shard works on one log segment, so it is replaced when the log has moved. */
function restart(state: NodeState, slot: ShardSlot, view: ClusterView, fragment: FragmentView): Effects {
  unregisterShard(state, fragment.id);
  const why = fault("NOT_PRIMARY", `the log of fragment ${fragment.id} has moved to another stream`);
  return [
    { kind: "stop", id: slot.actor },
    ...failPartsOf(state, fragment.id, why),
    ...spawn(state, slot, view, fragment),
  ];
}

/** True if the replica is already stored, or no local replica overlaps it. */
function mayStart(state: NodeState, view: ClusterView, fragment: FragmentView, prefixes: Prefixes): boolean {
  if (state.wiring.store.get(metadataKey(fragment.id)) !== undefined) return true;
  return prefixes(tablePrefix(view.partition, fragment.table)).every(
    ({ range }) => intersect(range, fragment) === undefined,
  );
}

function start(state: NodeState, view: ClusterView, fragment: FragmentView, assignment: Assignment): Effects {
  const table = view.tables.get(fragment.table);
  if (table === undefined) return [];
  const dropped = clearDroppedIndexes(state, tablePrefix(view.partition, table.id));
  const unparking = unparkRows(state, view, fragment, assignment);
  if (unparking !== undefined) return [...dropped, ...unparking, reconcileAgain(fragment.id)];
  const slot: ShardSlot = {
    fragment: fragment.id,
    actor: `shard/${fragment.id}`,
    log: logLocationOf(view, fragment.id, fragment.group),
    prefix: tablePrefix(view.partition, table.id),
    table,
    assignment,
    port: undefined,
    isClosed: false,
    failures: 0,
    failedAtMs: Number.NEGATIVE_INFINITY,
    needsCopy: false,
    promisedEpoch: 0,
  };
  state.shards.set(fragment.id, slot);
  // The present primary scrubs the log in this round. Doing so again after a move would transfer all of it once more.
  if (isNew(state)(slot)) state.scrub.done.add(fragment.id);
  return [...dropped, ...spawn(state, slot, view, fragment)];
}

function spawn(state: NodeState, slot: ShardSlot, view: ClusterView, fragment: FragmentView): Effects {
  try {
    return load(state, slot, view, fragment);
  } catch (error) {
    return [{ kind: "tell", to: "node", message: childFailed(slot.actor, error) }];
  }
}

function load(state: NodeState, slot: ShardSlot, view: ClusterView, fragment: FragmentView): Effects {
  const table = view.tables.get(fragment.table);
  if (table === undefined) return [];
  const { config, wiring, services, tickets } = state;
  const actor = createShard(
    {
      fragment: fragment.id,
      table,
      node: config.id,
      writer: `${config.id}/${config.incarnation}`,
      log: slot.log,
      parent: "node",
      self: slot.actor,
      timing: config.timing,
      copyBounds: config.copyBounds ?? defaultCopyBounds,
      promisedEpoch: slot.promisedEpoch,
    },
    {
      ...services,
      store: wiring.store,
      hash: wiring.hash,
      tickets,
      sharedWriter: sharedWritersIn(state, slot.log.group),
    },
    slot.prefix,
    { from: fragment.from, to: fragment.to },
  );
  slot.port = actor.port;
  return [
    { kind: "spawn", id: slot.actor, actor },
    { kind: "tell", to: slot.actor, message: { kind: "start" } },
    { kind: "tell", to: slot.actor, message: { kind: "assign", assignment: slot.assignment } },
  ];
}

/** Removes running and stored replicas that the view no longer assigns to this node. */
function removeOthers(
  state: NodeState,
  view: ClusterView,
  wanted: ReadonlySet<FragmentId>,
): { readonly effects: Effects; readonly removed: ReadonlySet<FragmentId> } {
  const effects: Effect[] = [];
  const removed = new Set<FragmentId>();
  const cleared = new Map<number, StoreClear[]>();
  const kept = new Set<FragmentId>();
  for (const { key } of state.wiring.store.range(metadataRange.from, metadataRange.to, false)) {
    const fragment = fragmentOfKey(key);
    if (partitionOfFragment(fragment) !== view.partition || wanted.has(fragment)) continue;
    if (isPendingChild(view, wanted, fragment)) continue;
    if (awaitsMerge(state, view, wanted, fragment)) {
      kept.add(fragment);
      state.services.merges.retire(fragment);
      continue;
    }
    removed.add(fragment);
  }
  const remaining = localPrefixes(state, removed);
  for (const fragment of removed) {
    const replica = readReplica(state.wiring.store, fragment);
    const removal = remove(state, view, fragment, replica, remaining);
    effects.push(...stopShard(state, fragment), removal);
    if (replica === undefined) continue;
    if (!cleared.has(replica.prefix)) cleared.set(replica.prefix, []);
    cleared.get(replica.prefix)?.push(...(removal.clears ?? []));
  }
  for (const [prefix, clears] of cleared)
    effects.push(...removeEntries(state, prefix, clears, remaining(prefix).length > 0));
  for (const fragment of [...state.shards.keys()]) {
    if (partitionOfFragment(fragment) === view.partition && !wanted.has(fragment) && !kept.has(fragment))
      effects.push(...stopShard(state, fragment));
  }
  return { effects, removed };
}

/**
 * Whether the fragment comes from a split that the ledger has not recorded yet. False if the parent has left this node:
 * the child would block the parent's return, and the split might never be recorded.
 */
function isPendingChild(view: ClusterView, wanted: ReadonlySet<FragmentId>, fragment: FragmentId): boolean {
  if (numberOf(fragment) >= view.nextFragment) return true;
  for (const split of view.splits.values()) if (split.child === fragment) return wanted.has(split.fragment);
  return false;
}

/** Whether the local left neighbour has yet to apply the merge, and so still needs these rows. */
function awaitsMerge(
  state: NodeState,
  view: ClusterView,
  wanted: ReadonlySet<FragmentId>,
  fragment: FragmentId,
  depth = 0,
): boolean {
  const taken = view.taken.find(({ right }) => right === fragment);
  if (taken === undefined || depth > view.taken.length) return false;
  const left = readReplica(state.wiring.store, taken.left);
  if (left === undefined || left.lsn >= taken.lsn) return false;
  return wanted.has(taken.left) || awaitsMerge(state, view, wanted, taken.left, depth + 1);
}

function remove(
  state: NodeState,
  view: ClusterView,
  fragment: FragmentId,
  replica: Replica | undefined,
  remaining: Prefixes,
): Extract<Effect, { kind: "commit" }> {
  invariant(
    state.partitions[view.partition]?.stored.marks?.point.seq === view.seq,
    "a replica is deleted only under the stored view",
  );
  invariant(
    replicaOn(view.fragments.get(fragment), state.config.id) === undefined,
    "an assigned replica is not deleted",
  );
  const clears =
    replica === undefined ? [windowRange(fragment)] : clearsAmong(remaining(replica.prefix), replica, replica.range);
  const writes = [{ key: metadataKey(fragment), value: undefined }];
  return parkRows(state, view, replica, { kind: "commit", writes, clears });
}

/** After a range change, stops the absorbed shards and starts those that were blocked. */
export function onReshaped(state: NodeState, fragment: FragmentId, gone: readonly FragmentId[]): Effects {
  return [...gone.flatMap((one) => stopShard(state, one)), ...reconcile(state, partitionOfFragment(fragment))];
}

function stopShard(state: NodeState, fragment: FragmentId): Effects {
  const slot = state.shards.get(fragment);
  if (slot === undefined) return [];
  state.shards.delete(fragment);
  state.services.reports.remove(fragment);
  state.services.merges.remove(fragment);
  unregisterShard(state, fragment);
  const why = fault("NOT_PRIMARY", `fragment ${fragment} is no longer on ${state.config.id}`);
  return [{ kind: "stop", id: slot.actor }, ...failPartsOf(state, fragment, why)];
}

/** Starts a closed replica again from the store. */
export function reopenReplica(state: NodeState, fragment: FragmentId): Effects {
  const slot = state.shards.get(fragment);
  const view = state.partitions[partitionOfFragment(fragment)]?.tail.view;
  const known = view?.fragments.get(fragment);
  if (slot?.isClosed !== true || view === undefined || known === undefined) return [];
  slot.isClosed = false;
  const effects = spawn(state, slot, view, known);
  // Copy only from a primary that has opened, so that two replicas never replace each other.
  if (!slot.needsCopy || known.activatedEpoch !== known.epoch) return effects;
  return [...effects, { kind: "tell", to: slot.actor, message: { kind: "rebuild" } }];
}
