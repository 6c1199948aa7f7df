// Starts the moves that fill and drain the nodes of a simulated cluster. The production placement code chooses them,
// from a cluster view in which running moves count as completed.

import { emptyView, hold } from "../../src/ledger/fold.js";
import type { ClusterView, FragmentView } from "../../src/ledger/view.js";
import { drainTransfers } from "../../src/placement/drain.js";
import { balancePrimaries } from "../../src/placement/handovers.js";
import type { LoadOf } from "../../src/placement/layout.js";
import { countOn, countsOf, leadsTooMany } from "../../src/placement/load.js";
import { choosePrimary } from "../../src/placement/promote.js";
import { rebalance } from "../../src/placement/rebalance.js";
import { swapPrimaries } from "../../src/placement/swaps.js";
import { placesAfter } from "../../src/plan/load-model.js";
import type { Ring } from "../../src/ring/ring.js";
import { moveTuning } from "../leader/tuning.js";
import type { CountMove, SimulatedCluster, StartedAction } from "./simulated-cluster.js";

export interface JoinedNode {
  readonly id: string;
  isDraining: boolean;
  isFilling: boolean;
}

/** The leader plans further ahead, which is too slow for weeks of resizes. */
const plannedMoves = 2 * moveTuning.perCluster;

export interface CountMoveOptions {
  /** The nodes that are not draining. */
  readonly ring: Ring;
  /** The load that was measured last. */
  readonly loadOf: LoadOf;
  /** How many moves the node may take part in at that load. Default: the maximum. */
  readonly maxMovesOn?: ((node: string) => number) | undefined;
}

export function startCountMoves(
  cluster: SimulatedCluster,
  nodes: readonly JoinedNode[],
  { ring, loadOf, maxMovesOn = () => moveTuning.perNode }: CountMoveOptions,
  nowMs: number,
): StartedAction[] {
  const view = viewOf(cluster, nodes);
  const counts = countsOf(view);
  const open = nodes.filter(({ isDraining }) => !isDraining);
  const parked = parkedByNode(cluster);
  const started: StartedAction[] = [];
  const start = (move: CountMove): number => started.push(cluster.transfer(move, nowMs));
  const isMovable = ({ id }: FragmentView): boolean => !cluster.moves().some(({ fragment }) => fragment === id);
  const isBusy = (node: string): boolean => {
    const moves = cluster.moves();
    return (
      moves.length >= moveTuning.perCluster ||
      moves.filter(({ from, to }) => from === node || to === node).length >= maxMovesOn(node)
    );
  };

  // Like the leader, hand over a draining node's primaries in step with its replicas.
  const isOpen = (node: string): boolean => open.some(({ id }) => id === node);
  for (const fragment of view.fragments.values()) {
    const { id, primary: from } = fragment;
    if (isOpen(from) || !isMovable(fragment)) continue;
    if (!leadsTooMany(countOn(counts, from), fragment.replicas.length)) continue;
    const to = choosePrimary(view, fragment, counts, { able: isOpen, lsnOf: () => 0 });
    if (to === undefined || !isOpen(to)) continue;
    countOn(counts, from).primaries--;
    countOn(counts, to).primaries++;
    start({ fragment: id, from, to, copies: false, cause: "drain" });
  }
  if (started.length > 0) return started;

  for (const { fragment, from, to } of drainTransfers(view, counts, { ring, isMovable, mayTake, isBusy, loadOf }))
    start({ fragment: fragment.id, from, to, copies: true, cause: "drain" });
  const transfers = rebalance(view, counts, {
    ...{ ring, limit: plannedMoves, mayTake, isBusy, loadOf },
    mayGive: (_, fragment) => isMovable(fragment),
    isFilling: (node) => nodes.some(({ id, isFilling }) => id === node && isFilling),
    evensAll: cluster.moves().length === 0 && open.length === nodes.length,
    formerlyOn: (node) => parked.get(node),
  });
  for (const { fragment, from, to } of transfers)
    if (!isBusy(from) && !isBusy(to)) start({ fragment: fragment.id, from, to, copies: true, cause: "join" });
  // A node that is being filled gets primaries with its replicas, and the rest afterwards.
  if (cluster.moves().some(({ copies }) => copies) && nodes.some(({ isFilling }) => isFilling)) return started;

  const movable = (fragment: FragmentView, to: string): boolean => isMovable(fragment) && isOpen(to);
  const [limit, moved] = [view.fragments.size, started.length === 0 ? view : viewOf(cluster, nodes)];
  let shifts = balancePrimaries(moved, countsOf(moved), limit, movable, { mayGain: isOpen, loadOf });
  if (shifts.length === 0 && cluster.moves().length === 0) shifts = swapPrimaries(moved, limit, movable, loadOf);
  for (const { fragment, to } of shifts)
    start({ fragment: fragment.id, from: fragment.primary, to, copies: false, cause: "join" });
  return started;
}

/** Simulated disks never fill. */
function mayTake(): boolean {
  return true;
}

function parkedByNode({ fragments }: SimulatedCluster): ReadonlyMap<string, ReadonlyMap<number, string>> {
  const byNode = new Map<string, Map<number, string>>();
  for (const { id, parked } of fragments)
    for (const [node, { successor }] of parked) byNode.set(node, (byNode.get(node) ?? new Map()).set(id, successor));
  return byNode;
}

function viewOf(cluster: SimulatedCluster, nodes: readonly JoinedNode[]): ClusterView {
  const view = emptyView(0);
  const identity = { zone: "", weight: 1, storeId: "", bootCount: 0, incarnation: "", drainedBy: "", downSinceMs: 0 };
  for (const { id, isDraining } of nodes) view.nodes.set(id, { ...identity, id, state: "up", draining: isDraining });
  const moves = new Map(cluster.moves().map((move) => [move.fragment, move]));
  const range = { table: 1, from: new Uint8Array(), to: undefined, group: 0, base: undefined, reshaped: false };
  const log = { epoch: 1, activatedEpoch: 1, activatedLsn: 0 };
  for (const { id, places, spare } of cluster.fragments) {
    const move = moves.get(id);
    const holders = move === undefined ? places : placesAfter(places, move);
    const replicas = holders.map((node) => ({ node, state: "ready" as const }));
    const wanted = { replicasWanted: 0, replicasSpare: spare };
    view.fragments.set(id, { ...range, ...log, ...wanted, id, primary: holders[0] ?? "", replicas });
    for (const node of holders) hold(view, node, id);
  }
  return view;
}
