// Reassigns primaries after a failure or restart, off leaving or draining nodes, and for balance.
// - Every change starts a new epoch. A live predecessor remains a replica until the successor, which must fence it, is
//   activated (I7).
// - Only a ready replica is chosen.
// - Replicas that all fail to open a fragment take turns, with a pause.
// - A planned handover waits briefly while the successor warms its cache (`moves/warming.ts`).

import type { Context } from "../../src/base/kernel/context.js";
import type { FragmentId, NodeId } from "../../src/base/names/subjects.js";
import { isReshaping } from "../../src/control/ledger/fold.js";
import { replicasOn } from "../../src/control/ledger/lookup.js";
import type { FragmentView } from "../../src/control/ledger/view.js";
import { balancePrimaries, isReadyOn, type Shift } from "../../src/control/placement/handovers.js";
import { type Counts, countOn, countsOf, leadsTooMany } from "../../src/control/placement/load.js";
import { choosePrimary, type Suitability } from "../../src/control/placement/promote.js";
import { swapPrimaries } from "../../src/control/placement/swaps.js";
import type { Draft } from "./draft.js";
import type { Returns } from "./members.js";
import { concurrentMovesOf } from "./moves/pace.js";
import { fillingNodes, isSettling } from "./moves/settling.js";
import { warmedFor, warmUp } from "./moves/warming.js";
import { allows, noteStep } from "./planner/judge.js";
import { policyOf } from "./planner.js";
import { furthestEpoch, loadsOf } from "./replicas.js";
import { scalerName } from "./scaling/absent-nodes.js";
import type { Session } from "./sessions.js";
import type { LeaderState } from "./state.js";
import { leaderTuning } from "./tuning.js";

interface Change {
  readonly fragment: FragmentId;
  readonly epoch: number;
  readonly primary: NodeId;
}
type Cause =
  | "nodeDown"
  | "restarted"
  | "storeReplaced"
  | "faulted"
  | "diverged"
  | "epochAhead"
  | "leaving"
  | "diskFull"
  | "diskStalled"
  | "draining"
  | "balance";

/** Returns true if more changes remain for the next record. */
export function movePrimaries(state: LeaderState, draft: Draft, returns: Returns, { nowMs }: Context): boolean {
  const mayRetry = nowMs >= state.retryClosedAtMs;
  const counts = countsOf(draft.view);
  const causes = new Map<Cause, Change[]>();
  let left = leaderTuning.primaryChangesAtOnce;
  for (const fragment of draft.view.fragments.values()) {
    const cause = causeToMove(state, draft, returns, fragment);
    if (cause === undefined) continue;
    const isRetry = cause === "faulted" && fragment.epoch - fragment.activatedEpoch >= fragment.replicas.length;
    if (isRetry ? !mayRetry : left <= 0 && cause !== "restarted" && cause !== "storeReplaced") continue;
    if (cause === "draining" && !isHandoverDue(draft, fragment, counts)) continue;
    const primary = successor(state, draft, fragment, counts, cause, returns);
    if (primary === undefined) continue;
    countOn(counts, fragment.primary).primaries--;
    countOn(counts, primary).primaries++;
    if (isPlanned(cause) && !warmUp(state, fragment, primary)) continue;
    const epoch = Math.max(fragment.epoch, furthestEpoch(state, fragment)) + 1;
    const changes = causes.get(cause) ?? [];
    changes.push({ fragment: fragment.id, epoch, primary });
    causes.set(cause, changes);
    if (isRetry) state.retryClosedAtMs = nowMs + leaderTuning.retryClosedMs;
    else left--;
  }
  for (const [cause, changes] of causes) draft.emit({ kind: "primariesChanged", changes, cause });
  refill(state, draft, returns);
  return left <= 0;
}

function isPlanned(cause: Cause): boolean {
  return cause === "draining" || cause === "leaving";
}

/** A scale-in is not urgent. Its primaries leave in step with the replicas, while the node still serves requests. */
function isHandoverDue({ view }: Draft, { primary, replicas }: FragmentView, counts: Counts): boolean {
  return view.nodes.get(primary)?.drainedBy !== scalerName || leadsTooMany(countOn(counts, primary), replicas.length);
}

function causeToMove(
  state: LeaderState,
  { view }: Draft,
  { restarted, replaced }: Returns,
  fragment: FragmentView,
): Cause | undefined {
  const node = view.nodes.get(fragment.primary);
  if (node === undefined || node.state === "down") return "nodeDown";
  if (replaced.has(node.id)) return "storeReplaced";
  if (restarted.has(fragment.id)) return "restarted";
  const session = state.sessions.get(node.id);
  const status = session?.statuses.get(fragment.id);
  if (furthestEpoch(state, fragment) > fragment.epoch) return "epochAhead";
  if (status?.state === "faulted" && status.epoch === fragment.epoch) return "faulted";
  // Check whether the primary's data differs from the majority's. A running move detects that too, and rolls back or
  // ends first.
  const differs = status?.verified?.differ.some((one) => one.node === node.id) === true;
  if (differs && !view.moving.has(fragment.id)) return "diverged";
  if (session?.leaving === true) return "leaving";
  if (session?.isStalled === true) return "diskStalled";
  if (session?.diskFull === true && !view.moving.has(fragment.id)) return "diskFull";
  // A running move will transfer the primary role.
  return node.draining && !view.moving.has(fragment.id) ? "draining" : undefined;
}

function successor(
  state: LeaderState,
  { view }: Draft,
  fragment: FragmentView,
  counts: Counts,
  cause: Cause,
  { replaced }: Returns,
): NodeId | undefined {
  if (cause === "restarted" && haveAllRestarted(state, fragment)) return fragment.primary;
  const suitability = suitabilityOf(state, view.nodes, replaced);
  const sound = state.sessions.status(fragment.primary, fragment.id)?.verified?.agree;
  const able: Suitability["able"] = (node, one) => suitability.able(node, one) && sound?.includes(node) === true;
  const eligible = cause === "diverged" ? { ...suitability, able } : suitability;
  const canWrite: Suitability["able"] = (node, one) =>
    eligible.able(node, one) && !hasDiskTrouble(state.sessions.get(node));
  const warmed = isPlanned(cause) ? warmedFor(state, fragment) : undefined;
  const writable = choosePrimary(view, fragment, counts, { ...eligible, able: canWrite, warmed });
  // A primary with a full disk still serves reads.
  const best = writable ?? choosePrimary(view, fragment, counts, eligible);
  switch (cause) {
    // The process or epoch is new. If no other replica can take over, the same node starts the new epoch.
    case "restarted":
    case "storeReplaced":
    case "epochAhead":
      return best ?? fragment.primary;
    case "nodeDown":
      return best;
    // A new epoch on the same node would not help in these cases.
    case "faulted":
    case "diverged":
    case "leaving":
      return best === fragment.primary ? undefined : best;
    case "diskFull":
    case "diskStalled":
      return writable;
    case "draining":
      return writable === undefined || view.nodes.get(writable)?.draining === true ? undefined : writable;
    case "balance":
      return best;
  }
}

/** Whether the restarted primary is complete, and no other replica is known to be running. */
function haveAllRestarted({ sessions }: LeaderState, fragment: FragmentView): boolean {
  const { id, primary, replicas } = fragment;
  return isReadyOn(fragment, primary) && replicas.every(({ node }) => sessions.status(node, id) === undefined);
}

/** An unconfirmed stall counts too, because nodes that share a disk stall together. */
function hasDiskTrouble(session: Session | undefined): boolean {
  return (
    session !== undefined && (session.diskFull || session.isStalled || session.signals?.diskStalledMs !== undefined)
  );
}

type NodesOf = Draft["view"]["nodes"];

function suitabilityOf(state: LeaderState, nodes: NodesOf, replaced: ReadonlySet<NodeId>): Suitability {
  return {
    able: (node, { id }) =>
      nodes.get(node)?.state === "up" &&
      !replaced.has(node) &&
      state.sessions.get(node)?.leaving !== true &&
      state.sessions.status(node, id)?.state !== "faulted",
    lsnOf: (node, { id }) => state.sessions.status(node, id)?.lsn ?? 0,
  };
}

/** Replicas on an empty disk are not ready until they have been rebuilt. */
function refill({ sessions }: LeaderState, draft: Draft, { replaced }: Returns): void {
  for (const node of replaced) {
    const replicas = replicasOn(draft.view, node)
      .filter(
        ({ primary, replicas: all }) => primary !== node && all.some((r) => r.node !== node && r.state === "ready"),
      )
      .map(({ id }) => ({ fragment: id, node }));
    sessions.end(node);
    if (replicas.length === 0) continue;
    draft.emit({ kind: "replicasRemoved", replicas, cause: "storeReplaced" });
    draft.emit({ kind: "replicasAdded", replicas, cause: "storeReplaced" });
  }
}

/** Moves primaries to caught-up replicas on nodes that have too few, in batches. Each goes as soon as it is warm. */
export function balance(state: LeaderState, draft: Draft, context: Context): void {
  const { moves } = state;
  const { nowMs } = context;
  for (const before of state.tail.view.nodes.values()) {
    const node = draft.view.nodes.get(before.id);
    if (node?.state === "up" && (before.state === "down" || before.incarnation !== node.incarnation))
      moves.returnedMs.set(node.id, context.wallMs);
    if (node?.state === "up" && before.state === "down" && before.incarnation === node.incarnation)
      moves.reconnectedMs.set(node.id, nowMs);
  }
  for (const [node, atMs] of moves.reconnectedMs)
    if (nowMs - atMs >= leaderTuning.reconnectedMs) moves.reconnectedMs.delete(node);
  const waiting = moves.shifts.flatMap(({ id, epoch, to }) => {
    const fragment = draft.view.fragments.get(id);
    return fragment?.epoch === epoch && mayHandOver(state, draft, fragment, to, nowMs) ? { fragment, to } : [];
  });
  const shifts = waiting.length > 0 || nowMs < state.balanceAtMs ? waiting : planShifts(state, draft, context);
  const changes: Change[] = [];
  const warming: Shift[] = [];
  for (const shift of shifts) {
    const { fragment, to } = shift;
    // Each was judged on its own, and several may go to one node.
    if (!allows(state, draft.view, shift, context)) continue;
    if (warmUp(state, fragment, to)) {
      noteStep(state, draft.view, shift);
      changes.push({ fragment: fragment.id, epoch: fragment.epoch + 1, primary: to });
    } else warming.push(shift);
  }
  moves.shifts = warming.map(({ fragment: { id, epoch }, to }) => ({ id, epoch, to }));
  if (changes.length > 0) draft.emit({ kind: "primariesChanged", changes, cause: "balance" satisfies Cause });
}

function planShifts(state: LeaderState, draft: Draft, context: Context): Shift[] {
  const { nowMs, wallMs } = context;
  const { view } = draft;
  state.balanceAtMs = nowMs + leaderTuning.balancePauseMs;
  const { mode, consolidation, horizonMs, prices } = policyOf(view);
  if (consolidation.act && mode !== "static" && mode !== "shadow") return [];
  const hasResized = !consolidation.act && isSettling(state.moves, view, wallMs, horizonMs, "primaries");
  const filling = fillingNodes(state.moves, view, wallMs, "primaries");
  const movable = (fragment: FragmentView, to: NodeId): boolean =>
    mayHandOver(state, draft, fragment, to, nowMs) && allows(state, view, { fragment, to }, context);
  const [limit, loadOf] = [Math.max(4, Math.ceil(view.fragments.size / 64)), loadsOf(state)];
  const mayGain = (node: NodeId): boolean => takesPrimaries(state, draft, node, nowMs);
  const shifts = balancePrimaries(view, countsOf(view), limit, movable, { mayGain, loadOf });
  if (shifts.length === 0) return hasResized ? swapPrimaries(view, limit, movable, loadOf) : [];
  // The last handovers of a resize go as fast as latency allows. Running moves would undo many of them.
  if (filling.size > 0 && view.moves.size === 0) {
    const paces = shifts.map(({ to }) => concurrentMovesOf(state.sessions.get(to)?.power, prices.copyShare));
    state.balanceAtMs = nowMs + leaderTuning.balancePauseMs / Math.min(...paces);
  }
  return shifts;
}

function takesPrimaries({ sessions, moves }: LeaderState, { view }: Draft, node: NodeId, nowMs: number): boolean {
  const [known, session] = [view.nodes.get(node), sessions.get(node)];
  if (known?.state !== "up" || known.draining || session === undefined || moves.reconnectedMs.has(node)) return false;
  return !session.leaving && !hasDiskTrouble(session) && nowMs - session.sinceMs >= leaderTuning.minUptimeMs;
}

function mayHandOver(state: LeaderState, draft: Draft, fragment: FragmentView, to: NodeId, nowMs: number): boolean {
  return (
    fragment.activatedEpoch === fragment.epoch &&
    !draft.view.moving.has(fragment.id) &&
    !isReshaping(draft.view, fragment.id) &&
    isReadyOn(fragment, to) &&
    takesPrimaries(state, draft, to, nowMs) &&
    state.sessions.status(to, fragment.id)?.state === "following"
  );
}
