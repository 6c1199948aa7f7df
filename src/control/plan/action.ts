// The parts of a plan: actions with their cost, timing and reason; rejected options; and findings for operators.

import type { FragmentId, NodeId } from "../../base/names/subjects.js";
import type { Strategy } from "../ledger/move.js";

interface Reasoned {
  readonly fragment: FragmentId;
  /** Which piece of `fragment`, from 1, if the action follows a split of the same plan. */
  readonly piece?: number;
  /** The node that gives up its replica or the primary role. */
  readonly from: NodeId;
  /** Bytes copied. */
  readonly bytes: number;
  readonly lastsMs: number;
  /**
   * Wall-clock time. The action is due if this is at or before the plan's time; otherwise it is replanned each round.
   */
  readonly startMs: number;
  /** Start of the first forecast step at risk of overload; 0 if there is no deadline. */
  readonly deadlineMs: number;
  /** The action finishes after its deadline, because no instant alternative was left. */
  readonly isLate: boolean;
  /** The trigger: a forecast, the current load, or low load. */
  readonly cause: "forecast" | "present" | "calm";
  /** Requests are about to be shed, or declared load would overload the node, so no cooldown applies. */
  readonly isUrgent?: boolean;
  /** How much the action lowers the objective. */
  readonly gain: number;
  /** Highest overload probability in any period: of the relieved node before and after the plan, and of `to` after it. */
  readonly riskBefore: number;
  readonly riskAfter: number;
  readonly riskTo: number;
  /** Human-readable reason, at most 256 characters. */
  readonly why: string;
}

export type Action = Reasoned &
  (
    | { readonly kind: "handOver"; readonly to: NodeId; readonly strategy: "leader-only"; readonly role: true }
    | { readonly kind: "moveReplica"; readonly to: NodeId; readonly strategy: Strategy; readonly role: boolean }
    /** Adds a read replica on `to`, or wherever placement puts it. */
    | { readonly kind: "addReplica"; readonly to: NodeId; readonly count: number }
    /** Removes the read replica on `from`. */
    | { readonly kind: "removeReplica"; readonly count: number }
    /** Cuts the fragment into `pieces` (default: two) of about equal load. */
    | { readonly kind: "split"; readonly pieces?: number }
    /** Merges with `right`, the next fragment, which was split off earlier. */
    | { readonly kind: "merge"; readonly right: FragmentId }
  );

export interface Rejected {
  readonly fragment: FragmentId;
  readonly from: NodeId;
  readonly to: NodeId | "";
  readonly what: Action["kind"];
  readonly why: string;
}

export type FindingKind =
  "allOverloaded" | "cannotSplit" | "nowhere" | "noCapacity" | "noForecast" | "budgetSpent" | "tooHot";

/** A condition to report to operators, whether or not an action addresses it. */
export interface Finding {
  readonly kind: FindingKind;
  readonly node: NodeId | "";
  readonly fragment: FragmentId | -1;
  readonly text: string;
}

const whyLength = 256;

/** Truncates a reason so that it fits together with `suffix`. */
export function shorten(why: string, suffix = ""): string {
  const room = whyLength - suffix.length;
  return (why.length <= room ? why : `${why.slice(0, room - 1)}…`) + suffix;
}
