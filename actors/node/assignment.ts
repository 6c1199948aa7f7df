// Extracts the part of the cluster view that a shard needs, so that most view changes do not reach it.

import type { FragmentId } from "../../src/base/names/subjects.js";
import { type MergedFragment, mergedInto } from "../../src/control/ledger/lineage.js";
import { logLocationOf } from "../../src/control/ledger/log-moves.js";
import type { MovePhase } from "../../src/control/ledger/move.js";
import type { ClusterView, FragmentView, NodeView } from "../../src/control/ledger/view.js";
import { replicaSetId } from "../../src/replication/log/replica-set.js";
import type { Assignment } from "../shard/core/messages.js";
import type { NodeState } from "./state.js";

const sparsePhases: ReadonlySet<MovePhase> = new Set(["copying", "handingOver", "pulling"]);

function isAwaited(node: NodeView | undefined): boolean {
  return node?.state === "down" && node.bootCount > 0;
}

export function assignmentOf(state: NodeState, view: ClusterView, fragment: FragmentView): Assignment {
  const peers = fragment.replicas.map(({ node }) => node).filter((node) => node !== state.config.id);
  const merged = fragment.reshaped ? mergesOf(state, view, fragment) : [];
  const history = view.logHistories.get(fragment.id);
  return {
    clusterVersion: view.clusterVersion,
    epoch: fragment.epoch,
    primary: fragment.primary,
    activatedEpoch: fragment.activatedEpoch,
    activatedLsn: fragment.activatedLsn,
    peers,
    livePeers: peers.filter((node) => view.nodes.get(node)?.state === "up"),
    downPeers: peers.filter((node) => isAwaited(view.nodes.get(node))),
    copyDeadlineMs: copyDeadlineOf(state, view, fragment),
    sparse: sparseOf(state, view, fragment),
    pair: pairOf(view, fragment),
    base: fragment.base,
    reshaped: fragment.reshaped,
    split: view.splits.get(fragment.id),
    absorb: view.merges.get(fragment.id)?.right,
    merged,
    mergedLogs:
      merged.length === 0
        ? undefined
        : new Map(merged.map(({ right, group }) => [right, logLocationOf(view, right, group)])),
    segmentStart: history?.start,
    movesLog: history?.next !== undefined,
    replicaSet: replicaSetOf(state, fragment, peers),
    seal: view.merging.has(fragment.id),
    table: view.tables.get(fragment.table),
    indexes: view.tables.get(fragment.table)?.indexes,
  };
}

/** Computed for all fragments at once, because each lookup passes over all remembered merges. */
function mergesOf(state: NodeState, view: ClusterView, { id }: FragmentView): readonly MergedFragment[] {
  if (state.lineage?.view !== view || state.lineage.seq !== view.seq) {
    const merges = new Map<FragmentId, MergedFragment[]>();
    for (const merge of mergedInto(view.taken, [...view.fragments.keys()]))
      if (!merges.get(merge.successor)?.push(merge)) merges.set(merge.successor, [merge]);
    state.lineage = { view, seq: view.seq, merges };
  }
  return state.lineage.merges.get(id) ?? [];
}

/** This runs for every replica at every ledger record, so an unchanged set is not hashed again. */
function replicaSetOf({ shards, config, wiring }: NodeState, { id }: FragmentView, peers: readonly string[]): number {
  const known = shards.get(id)?.assignment;
  const kept = known !== undefined && sameNodes(known.peers, peers) ? known.replicaSet : undefined;
  return kept ?? replicaSetId([config.id, ...peers], wiring.hash);
}

function sameNodes(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((node, at) => node === b[at]);
}

function copyDeadlineOf(state: NodeState, view: ClusterView, fragment: FragmentView): number {
  const move = view.moves.get(view.moving.get(fragment.id) ?? 0);
  return move?.to === state.config.id ? move.deadlineMs : 0;
}

/** An operator's move compares all replicas. */
function pairOf(view: ClusterView, fragment: FragmentView): Assignment["pair"] {
  const move = view.moves.get(view.moving.get(fragment.id) ?? 0);
  if (move?.phase !== "verifying" || move.cause === "operator") return undefined;
  const nodes = [move.from, move.to];
  return nodes.every((node) => view.nodes.get(node)?.state === "up") ? { move: move.id, nodes } : undefined;
}

/** Sources for a copy-on-write destination. The move's source comes last, because the move is to relieve it. */
function sparseOf(state: NodeState, view: ClusterView, fragment: FragmentView): Assignment["sparse"] {
  const move = view.moves.get(view.moving.get(fragment.id) ?? 0);
  if (move?.strategy !== "copy-on-write" || move.to !== state.config.id || !sparsePhases.has(move.phase))
    return undefined;
  const ready = fragment.replicas.filter(({ node, state: is }) => is === "ready" && node !== move.to);
  const sources = ready.map(({ node }) => node).sort((a, b) => Number(a === move.from) - Number(b === move.from));
  return { sources };
}

export function sameAssignment(a: Assignment, b: Assignment): boolean {
  return (
    a.clusterVersion === b.clusterVersion &&
    a.epoch === b.epoch &&
    a.primary === b.primary &&
    a.activatedEpoch === b.activatedEpoch &&
    a.activatedLsn === b.activatedLsn &&
    a.copyDeadlineMs === b.copyDeadlineMs &&
    sameNodes(a.peers, b.peers) &&
    sameNodes(a.livePeers, b.livePeers) &&
    sameNodes(a.downPeers ?? [], b.downPeers ?? []) &&
    a.sparse?.sources.join() === b.sparse?.sources.join() &&
    a.pair?.move === b.pair?.move &&
    a.reshaped === b.reshaped &&
    a.split?.child === b.split?.child &&
    a.absorb === b.absorb &&
    a.merged?.length === b.merged?.length &&
    a.merged?.[0]?.right === b.merged?.[0]?.right &&
    a.seal === b.seal &&
    a.movesLog === b.movesLog &&
    a.table === b.table
  );
}
