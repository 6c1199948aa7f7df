// Counts running moves against the limits of their nodes and the cluster. A full copy counts as one. A light move, of
// a tiny fragment or onto parked rows, mostly waits for ledger records, and counts for less the more fragments there are.
// Invariant: a node without moves can start one, so a resize ends however slow the nodes are.

import type { NodeId } from "../../../src/base/names/subjects.js";
import type { MoveView } from "../../../src/control/ledger/move.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { sum } from "../../../src/control/placement/shares.js";
import { policyOf } from "../planner.js";
import type { LeaderState } from "../state.js";
import { moveTuning } from "../tuning.js";
import { concurrentMovesOf } from "./pace.js";

/** Light moves involve at most this fraction of an average node's replicas at once. */
const lightShare = 1 / 12;
const maxLightPerCopy = 8;
/** A light move that copies for longer had many changes to send, and counts as a full copy. */
const maxLightCopyMs = 3000;

/** The pause between ledger records during a resize, per replica of the fullest node. Shorter pauses are skipped. */
const recordPause = { perReplicaMs: 0.1, minMs: 10, maxMs: 150 };

/** Whether the next ledger record should wait for the steps of more moves. Each record makes nodes visit all replicas. */
export function isCollectingSteps({ tail: { view }, appendedAtMs, commands }: LeaderState, nowMs: number): boolean {
  if (view.moves.size <= 1 || commands.length > 0) return false;
  const pauseMs = recordPause.perReplicaMs * Math.max(...[...view.held.values()].map(({ size }) => size));
  return pauseMs >= recordPause.minMs && nowMs - appendedAtMs < Math.min(pauseMs, recordPause.maxMs);
}

export class MoveBudget {
  private readonly used = new Map<NodeId, number>();
  private left: number;
  private readonly lightCost: number;
  private readonly copyShare: number;

  constructor(
    private readonly state: LeaderState,
    view: ClusterView,
    wallMs: number,
  ) {
    const { partitions } = state.config;
    const replicas = (partitions * sum([...view.held.values()].map(({ size }) => size))) / Math.max(1, view.held.size);
    this.lightCost = 1 / Math.min(maxLightPerCopy, Math.max(1, (lightShare * replicas) / moveTuning.perNode));
    this.left = moveTuning.perCluster / partitions;
    this.copyShare = policyOf(view).prices.copyShare;
    const isLight = ({ id, phase, startedMs }: MoveView): boolean =>
      state.moves.light.has(id) && (phase !== "copying" || wallMs - startedMs < maxLightCopyMs);
    for (const move of view.moves.values()) this.spend(move.from, move.to, isLight(move));
  }

  readonly isBusy = (node: NodeId): boolean => {
    const { sessions, config } = this.state;
    const limit = concurrentMovesOf(sessions.get(node)?.power, this.copyShare) / config.partitions;
    return this.left <= 0 || (this.used.get(node) ?? 0) >= limit;
  };

  spend(from: NodeId, to: NodeId, isLight: boolean): void {
    const cost = isLight ? this.lightCost : 1;
    this.left -= cost;
    for (const node of [from, to]) this.used.set(node, (this.used.get(node) ?? 0) + cost);
  }
}
