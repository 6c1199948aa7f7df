// The commit decision: a pure function of the votes that the parts of a transaction have returned so far.

import type { Fault } from "../../../src/base/kernel/fault.js";
import { retryDecisionOf } from "../retry-decision.js";

export type Vote =
  | { readonly kind: "pending" }
  | { readonly kind: "prepared" }
  /** An earlier attempt of the same request committed. */
  | { readonly kind: "repeated" }
  /** Refused for now: a lock conflict, a pause, or a quota that is being redistributed. */
  | { readonly kind: "busy"; readonly why: Fault }
  /** The conditions hold, but the rows change other unique values than the attempt assumed. */
  | { readonly kind: "stale" }
  /** `step`: its index among all steps of the attempt. */
  | { readonly kind: "rejected"; readonly step: number; readonly why: Fault }
  /** No vote arrived. */
  | { readonly kind: "failed"; readonly why: Fault; readonly maybePrepared: boolean };

export interface Ballot {
  readonly vote: Vote;
  readonly firstStep: number;
  /** Whether this participant checks if the request id was committed before. */
  readonly deduplicates: boolean;
  /** Whether this participant belongs to the hidden table of a unique index. */
  readonly isIndex: boolean;
}

/** The vote that determines what becomes of the request after an abort. */
export type AbortCause = Exclude<Vote, { readonly kind: "pending" | "prepared" }>;

export type Decision =
  | { readonly kind: "wait" }
  | { readonly kind: "commit" }
  /** Unless `isCertain`, recovery may still commit the attempt, so the abort must be decided at the primary lock. */
  | { readonly kind: "abort"; readonly cause: AbortCause; readonly isCertain: boolean };

/** `requestedSteps`: how many steps the caller sent. Those after them maintain unique indexes. */
export function decide(ballots: readonly Ballot[], requestedSteps: number): Decision {
  if (ballots.every(({ vote }) => vote.kind === "prepared")) return { kind: "commit" };
  const cause = abortCause(ballots, requestedSteps);
  return cause === undefined ? { kind: "wait" } : { kind: "abort", cause, isCertain: ballots.some(preventsCommit) };
}

/** Whether another attempt would fail in the same way. */
export function isPermanent(why: Fault): boolean {
  return why.code !== "SPANS_FRAGMENTS" && retryDecisionOf(why).kind === "final";
}

function abortCause(ballots: readonly Ballot[], requestedSteps: number): AbortCause | undefined {
  const [repeated] = votesOf(ballots, "repeated");
  if (repeated !== undefined) return repeated;
  const [rejected] = votesOf(ballots, "rejected").sort((a, b) => a.step - b.step);
  if (rejected !== undefined && ballots.every((ballot) => confirms(ballot, rejected.step, requestedSteps)))
    return rejected;
  const failures = votesOf(ballots, "failed");
  const pending = ballots.filter(({ vote }) => vote.kind === "pending");
  const permanent = failures.find(({ why }) => isPermanent(why));
  if (permanent !== undefined) return pending.some(({ deduplicates }) => deduplicates) ? undefined : permanent;
  const [busy] = votesOf(ballots, "busy");
  if (busy !== undefined || pending.length > 0) return busy;
  return failures[0] ?? votesOf(ballots, "stale")[0];
}

/**
 * A rejection is reported only if the request is not a repeat (its own first execution may be why the condition fails)
 * and no earlier step fails, so that the error does not depend on where fragments are split.
 */
function confirms({ vote, firstStep, deduplicates }: Ballot, step: number, requestedSteps: number): boolean {
  if (vote.kind === "prepared" || vote.kind === "rejected") return true;
  if (step >= requestedSteps) return false;
  return vote.kind === "stale" || (!deduplicates && firstStep > step);
}

/** Whether this vote rules out a commit. An index's vote never does, because recovery ignores a dropped index. */
function preventsCommit({ vote, isIndex }: Ballot): boolean {
  if (isIndex || vote.kind === "pending" || vote.kind === "prepared") return false;
  return vote.kind !== "failed" || !vote.maybePrepared;
}

function votesOf<K extends Vote["kind"]>(ballots: readonly Ballot[], kind: K): Extract<Vote, { kind: K }>[] {
  return ballots.map(({ vote }) => vote).filter((vote): vote is Extract<Vote, { kind: K }> => vote.kind === kind);
}
