// What the planner is told: nodes, fragments, running moves, and the loads to plan for.

import type { FragmentId, NodeId } from "../../base/names/subjects.js";
import type { Grid, Loads } from "./loads.js";

export interface PlanNode {
  readonly id: NodeId;
  /** Empty if the node has no zone. */
  readonly zone: string;
  /** In load units. Zero or out of range means unknown: the node is reported, and neither sheds nor receives load. */
  readonly capacity: number;
  /** Can accept load: up, neither draining nor leaving, and with free disk space. */
  readonly isOpen: boolean;
  /** The node has been observed to run out of its own CPU or disk. */
  readonly isSaturated?: boolean;
  /** The node's machine, while that machine's CPU is its bottleneck. */
  readonly exhaustedMachine?: string | undefined;
  /** One of its fragments is being surveyed or cut, so its relief is planned when that has ended. */
  readonly defersRelief?: boolean;
}

export interface PlanFragment {
  readonly id: FragmentId;
  readonly table?: string | undefined;
  /** Nodes with a ready replica, primary first. */
  readonly places: readonly NodeId[];
  /** Size of one replica. */
  readonly bytes: number;
  /** Fraction of the load that any replica can serve. Default: 0. */
  readonly spreadShare?: number | undefined;
  /** Fraction of the load that is writes. Default: half of the primary-only load. */
  readonly writeShare?: number | undefined;
  /** Measured fraction of the load that each follower repeats. Default: `writeShare` times `applyShare`. */
  readonly followerShare?: number | undefined;
  /** Number of read replicas added by the planner. Default: 0. */
  readonly spare?: number | undefined;
  /** Time of the last move, if any. */
  readonly movedMs?: number | undefined;
  /** Time of the last split or merge, if any. */
  readonly cutMs?: number | undefined;
  /** Moving, splitting or without a serving primary; the planner skips it. */
  readonly isBusy?: boolean;
  /** Why a split cannot divide its load, and what would help. */
  readonly splitObstacle?: string | undefined;
  /** The next fragment of the table, if the planner split it off. */
  readonly next?: FragmentId | undefined;
}

/** A move in progress. */
export interface PendingMove {
  readonly fragment: FragmentId;
  readonly from: NodeId;
  readonly to: NodeId;
  /** The primary role moves too. */
  readonly role: boolean;
  /** The move copies data, so it counts against the limit on concurrent moves. */
  readonly copies: boolean;
}

/** The loads of all fragments at a time that the forecast does not describe. */
export interface Scenario {
  /** `declared`: a window of a profile. `recurring` and `past`: a peak that was measured several times, or once. */
  readonly kind: "declared" | "recurring" | "past";
  readonly name: string;
  /** Relative to now. Both are 0 for a measured peak. */
  readonly beginMs: number;
  readonly endMs: number;
  /** Indexed by position in `fragments`. */
  readonly loads: ArrayLike<number>;
}

export interface PlanInput {
  readonly nowMs: number;
  readonly grid: Grid;
  readonly nodes: readonly PlanNode[];
  readonly fragments: readonly PlanFragment[];
  readonly moves: readonly PendingMove[];
  /** Indexed by position in `fragments`. */
  readonly loads: Loads;
  readonly scenarios?: readonly Scenario[];
  /** Whether the fragment may be copied to `to`, for example as far as its disk is concerned. Default: yes. */
  readonly mayCopy?: (fragment: FragmentId, from: NodeId | undefined, to: NodeId) => boolean;
  /** A join or drain is running or has just ended, which distorts the measured load and evens it out by itself. */
  readonly isResizing?: boolean;
  /** A declared window has just ended, and the measurements may still show its load. */
  readonly isAfterDeclaredPeak?: boolean;
  /** Bytes that the planner has begun to copy within the last `roundMs`. */
  readonly startedBytes?: number;
}

/** Replica placement after the move completes. */
export function placesAfter(places: readonly NodeId[], { from, to, role, copies }: PendingMove): readonly NodeId[] {
  const [primary] = places;
  const kept = places.filter((node) => node !== to && !(copies && node === from));
  return role || primary === from ? [to, ...kept] : [...kept, to];
}
