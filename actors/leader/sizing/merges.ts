// Merges neighbours that have stayed small and quiet, after moving the smaller one to the other's nodes.
// - Only a bound that the cluster chose is removed.
// - The empty range ahead of a growing key stays.
// - One replica moves at a time, and only while nothing else moves.

import { splitThresholds } from "../../../src/base/config/policy.js";
import { requesters } from "../../../src/control/ledger/reshape.js";
import { peakKeptMs } from "../../../src/control/plan/peaks.js";
import { mergeFragments } from "../reshape.js";
import { moveTuning, sizingTuning } from "../tuning.js";
import { attempt, attemptMove, awaitsWrites, isBusy, mayMove, nodesOf, type Sized, type SizingRound } from "./round.js";

const { smallShare, maxConcurrentMerges, nextMoveMs } = sizingTuning;

export function mergeSmall(round: SizingRound, left: Sized, right: Sized): void {
  const { state, draft, context, policy } = round;
  const { memory, fragment, table } = right;
  memory.smallSinceMs = isMergeable(round, left, right) ? (memory.smallSinceMs ?? context.nowMs) : undefined;
  const waitMs = Math.max(policy.splitCoolDownMs, fragment.splitCause === "load" ? peakKeptMs(policy) : 0);
  if (memory.smallSinceMs === undefined || context.nowMs - memory.smallSinceMs < waitMs) return;
  if (draft.view.merges.size >= maxConcurrentMerges || isBusy(round, left) || isBusy(round, right)) return;
  const request = { table: table.name, left: left.fragment.id, right: fragment.id, by: requesters.size };
  if (onlyOn(left, right).length === 0)
    attempt(round, mergeFragments(state, draft, { kind: "mergeFragments", ...request }, context.wallMs));
  else if (left.status.bytes < right.status.bytes) bringTogether(round, left, right);
  else bringTogether(round, right, left);
}

function isMergeable(round: SizingRound, left: Sized, right: Sized): boolean {
  const { splitCause, replicasWanted } = right.fragment;
  if (splitCause === undefined || replicasWanted !== left.fragment.replicasWanted) return false;
  if (awaitsWrites(left, right)) return false;
  return (
    left.status.bytes + right.status.bytes <= smallShare * Math.min(left.maxBytes, right.maxBytes) &&
    loadShareOf(round, left) + loadShareOf(round, right) < splitThresholds(round.policy).join
  );
}

/** The highest share of its primary's capacity that the planner expects the fragment to use; 0 without a plan. */
function loadShareOf({ state }: SizingRound, { fragment }: Sized): number {
  const model = state.planner.last?.model;
  const part = model?.partOf(fragment.id);
  if (model === undefined || part === undefined) return 0;
  return model.peakOf(part) / (model.capacityOf(part.places[0] ?? -1) || Infinity);
}

function onlyOn(one: Sized, other: Sized): string[] {
  return nodesOf(one).filter((node) => !nodesOf(other).includes(node));
}

/** Balancing by count waits while a pair is brought together, so it gets a turn after each merge. */
function isCalm({ draft: { view }, context: { wallMs } }: SizingRound): boolean {
  return (
    view.moves.size + view.merges.size === 0 &&
    view.pastReshapes.every(({ kind, endedMs }) => kind !== "merge" || wallMs - endedMs >= 2 * nextMoveMs) &&
    view.pastMoves.every(
      ({ cause, endedMs }) => (cause !== "join" && cause !== "drain") || wallMs - endedMs >= moveTuning.settlingMs,
    )
  );
}

function bringTogether(round: SizingRound, moved: Sized, kept: Sized): void {
  const { pastMoves, pastReshapes } = round.draft.view;
  const [sources, targets] = [onlyOn(moved, kept), onlyOn(kept, moved)];
  if (!isCalm(round) || sources.length !== targets.length || !mayMove(round, moved)) return;
  // A fragment between two small neighbours must not go back and forth.
  const { id } = moved.fragment;
  const reshapedMs = pastReshapes.findLast(({ fragment }) => fragment === id)?.endedMs ?? 0;
  const sinceMs = Math.max(reshapedMs, round.context.wallMs - round.policy.coolDownMs);
  const recent = pastMoves.filter(
    ({ fragment, cause, endedMs }) => fragment === id && cause === "merge" && endedMs > sinceMs,
  );
  if (recent.some(({ from }) => targets.includes(from))) return;
  const why = `the fragment is to be merged with its small neighbour ${kept.fragment.id}`;
  for (const from of sources)
    for (const to of targets) if (attemptMove(round, moved, { from, to, cause: "merge", why })) return;
}
