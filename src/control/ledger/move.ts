// Defines the strategies, phases and outcomes of moves, and the allowed transitions.
// `fold.ts` enforces these under any leader: the source is removed only after verification, and until then a handover
// can be rolled back.

import type { FragmentId, NodeId } from "../../base/names/subjects.js";

export const strategies = ["log-shipping", "copy-on-write", "leader-only"] as const;
export type Strategy = (typeof strategies)[number];

export const movePhases = [
  /** Rows are copied to the destination. With copy-on-write, it only starts following the log. */
  "copying",
  /** Source and destination compare their digests at one record. */
  "verifying",
  /** The primary role goes to the destination. */
  "handingOver",
  /** Copy-on-write: the destination is primary and still lacks rows. */
  "pulling",
  /** A second comparison after the handover. Until it passes, the move can be rolled back. */
  "verifyingAgain",
  /** The source deletes its replica. */
  "decommissioning",
  /** The primary role returns to the source, and the destination's replica is removed. */
  "rollingBack",
] as const;
export type MovePhase = (typeof movePhases)[number];

export const moveOutcomes = ["done", "cancelled", "rolledBack", "failed"] as const;
export type MoveOutcome = (typeof moveOutcomes)[number];

/** `split` places the empty range ahead of a growing key, and needs the feature `plannedSplits`. */
export const moveCauses = ["operator", "drain", "join", "plan", "merge", "split"] as const;
export type MoveCause = (typeof moveCauses)[number];

export interface Move {
  /** Consecutive within the control partition. */
  readonly id: number;
  readonly fragment: FragmentId;
  readonly strategy: Strategy;
  readonly from: NodeId;
  readonly to: NodeId;
  /** Whether the primary role moves too. */
  readonly role: boolean;
  readonly cause: MoveCause;
  /** The requester. */
  readonly by: string;
  readonly why: string;
  readonly startedMs: number;
  /** Wall-clock deadline of the copy; 0 = none. */
  readonly deadlineMs: number;
}

export interface PhaseEntry {
  readonly phase: MovePhase;
  /** Wall clock of the leader. */
  readonly atMs: number;
  /** The LSN when the phase began. Only a verification at a later LSN counts. */
  readonly lsn: number;
  /** Ledger sequence of the record that began the phase. */
  readonly seq: number;
  readonly note: string;
}

export interface MoveView extends Move {
  phase: MovePhase;
  /** The last entry is the current phase. */
  phases: PhaseEntry[];
}

export interface PastMove extends Move {
  readonly phases: readonly PhaseEntry[];
  readonly outcome: MoveOutcome;
  readonly endedMs: number;
  /** The reason for the outcome. */
  readonly end: string;
  /** For a planner move, an estimate of what would have happened without it; empty if unknown. */
  readonly verdict: string;
}

/** Maximum number of phases kept in a move's history. */
export const phasesKept = 24;
export const pastMovesKept = 200;

export function firstPhase(strategy: Strategy): MovePhase {
  return strategy === "leader-only" ? "handingOver" : "copying";
}

type Steps = Readonly<Record<MovePhase, readonly MovePhase[]>>;

const shipping: Steps = {
  copying: ["verifying"],
  // A replica that is not primary has no role to hand over.
  verifying: ["handingOver", "decommissioning"],
  // A failover can take the role from the destination, in which case the handover is repeated.
  handingOver: ["handingOver", "verifyingAgain", "rollingBack"],
  pulling: [],
  verifyingAgain: ["handingOver", "decommissioning", "rollingBack"],
  decommissioning: [],
  rollingBack: [],
};

const steps: Readonly<Record<Strategy, Steps>> = {
  "log-shipping": shipping,
  "copy-on-write": {
    ...shipping,
    copying: ["handingOver"],
    handingOver: ["handingOver", "pulling", "rollingBack"],
    pulling: ["handingOver", "verifying", "rollingBack"],
    verifying: ["handingOver", "decommissioning", "rollingBack"],
    verifyingAgain: [],
  },
  "leader-only": {
    ...shipping,
    copying: [],
    verifying: [],
    handingOver: ["handingOver", "rollingBack"],
    verifyingAgain: [],
  },
};

export function mayFollow(strategy: Strategy, phase: MovePhase, next: MovePhase): boolean {
  return steps[strategy][phase].includes(next);
}

interface Partitioned {
  readonly partition: number;
  readonly partitions: number;
}

/** The move number shown to users, which is unique in the cluster. With one partition it equals the id. */
export function moveNumber(id: number, { partition, partitions }: Partitioned): number {
  return (id - 1) * partitions + partition + 1;
}

/** Converts a cluster-wide move number to the move's id within its control partition. */
export function moveOfNumber(number: number, { partitions }: Pick<Partitioned, "partitions">): number {
  return Math.floor((number - 1) / partitions) + 1;
}

export function partitionOfMove(number: number, partitions: number): number {
  return (number - 1) % partitions;
}

/** Whether a move ends within moments, so that a conflicting request should be retried rather than fail. */
export function isAboutToEnd({ strategy, phase }: MoveView): boolean {
  return strategy === "leader-only" || phase === "decommissioning";
}
