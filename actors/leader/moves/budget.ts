// Counts running moves against the limits of their nodes, their machines and the cluster. A full copy counts as one. A
// light move, of a tiny fragment or onto parked rows, mostly waits for ledger records, and counts for less the more
// fragments there are.
// Invariant: a machine without moves can start one unless a node is starting on it, so a resize ends however slow the nodes are.

import type { Context } from "../../../src/base/kernel/context.js";
import type { NodeId } from "../../../src/base/names/subjects.js";
import type { MoveView } from "../../../src/control/ledger/move.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { sum } from "../../../src/control/placement/shares.js";
import { policyOf } from "../planner.js";
import type { LeaderState } from "../state.js";
import { moveTuning } from "../tuning.js";
import { concurrentMovesOf, hasFewCores, type SharedMachine, sharedMachines } from "./pace.js";

/** Light moves involve at most this fraction of an average node's replicas at once. */
const lightShare = 1 / 12;
const maxLightPerCopy = 8;
/** A light move that copies for longer had many changes to send, and counts as a full copy. */
const maxLightCopyMs = 3000;

/**
 * The pause between ledger records during a resize: per replica of the fullest node, or per node of a machine whose
 * requests are slowed. Shorter pauses are skipped.
 */
const recordPause = { perReplicaMs: 0.1, perNodeMs: 8, minMs: 10, maxMs: 150 };

/** Whether the next ledger record should wait for the steps of more moves. Each record makes nodes visit all replicas. */
export function isCollectingSteps(
  { tail: { view }, sessions, appendedAtMs, commands }: LeaderState,
  nowMs: number,
): boolean {
  if (view.moves.size === 0 || commands.length > 0) return false;
  const replicas = view.moves.size === 1 ? 0 : Math.max(...[...view.held.values()].map(({ size }) => size));
  const slowed = [...sharedMachines(sessions).values()].filter(({ pace }) => pace < 1);
  const nodes = Math.max(0, ...slowed.map((machine) => machine.nodes));
  const pauseMs = Math.max(recordPause.perReplicaMs * replicas, recordPause.perNodeMs * nodes);
  return pauseMs >= recordPause.minMs && nowMs - appendedAtMs < Math.min(pauseMs, recordPause.maxMs);
}

/** Nodes that are starting take the cores that the machine can spare. */
function allowedEnds(machine: SharedMachine, isStarting: boolean): number {
  if (isStarting && hasFewCores(machine)) return 0;
  const { pace, maxEnds } = machine;
  return pace < 1 ? Math.min(maxEnds, pace * moveTuning.perCluster) : maxEnds;
}

export class MoveBudget {
  private readonly used = new Map<NodeId, number>();
  /** The ends of moves that each shared machine can still take. */
  private readonly leftOnMachine = new Map<string, number>();
  private left: number;
  private readonly lightCost: number;
  private readonly copyShare: number;

  constructor(
    private readonly state: LeaderState,
    view: ClusterView,
    { nowMs, wallMs }: Context,
  ) {
    const { partitions } = state.config;
    const replicas = (partitions * sum([...view.held.values()].map(({ size }) => size))) / Math.max(1, view.held.size);
    this.lightCost = 1 / Math.min(maxLightPerCopy, Math.max(1, (lightShare * replicas) / moveTuning.perNode));
    this.left = moveTuning.perCluster / partitions;
    this.copyShare = policyOf(view).prices.copyShare;
    const isStarting = state.moves.arrivals.isNextStarting(view, nowMs);
    for (const [machine, shared] of sharedMachines(state.sessions))
      this.leftOnMachine.set(machine, allowedEnds(shared, isStarting) / partitions);
    const isLight = ({ id, phase, startedMs }: MoveView): boolean =>
      state.moves.light.has(id) && (phase !== "copying" || wallMs - startedMs < maxLightCopyMs);
    for (const move of view.moves.values()) {
      const cost = this.costOf(isLight(move));
      this.spendOnNodes(move.from, move.to, cost);
      // A copy that is stretched until its deadline needs little CPU, and would hold up a resize for that long.
      if (move.deadlineMs <= wallMs) this.spendOnMachines(move.from, move.to, cost);
    }
  }

  readonly isBusy = (node: NodeId): boolean => {
    const { sessions, config } = this.state;
    const power = sessions.get(node)?.power;
    const limit = concurrentMovesOf(power, this.copyShare) / config.partitions;
    const onMachine = this.leftOnMachine.get(power?.machine ?? "") ?? 1;
    return this.left <= 0 || onMachine <= 0 || (this.used.get(node) ?? 0) >= limit;
  };

  spend(from: NodeId, to: NodeId, isLight: boolean): void {
    this.spendOnNodes(from, to, this.costOf(isLight));
    this.spendOnMachines(from, to, this.costOf(isLight));
  }

  private costOf(isLight: boolean): number {
    return isLight ? this.lightCost : 1;
  }

  private spendOnNodes(from: NodeId, to: NodeId, cost: number): void {
    this.left -= cost;
    for (const node of [from, to]) this.used.set(node, (this.used.get(node) ?? 0) + cost);
  }

  private spendOnMachines(from: NodeId, to: NodeId, cost: number): void {
    for (const node of [from, to]) {
      const machine = this.state.sessions.get(node)?.power?.machine ?? "";
      const left = this.leftOnMachine.get(machine);
      if (left !== undefined) this.leftOnMachine.set(machine, left - cost);
    }
  }
}
