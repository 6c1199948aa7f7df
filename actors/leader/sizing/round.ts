// The inputs that the rules for fragment sizes share, and the way in which they act.

import type { ReplicaStatus } from "../../../src/api/protocol/control.js";
import type { Policy } from "../../../src/base/config/policy.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Result } from "../../../src/base/kernel/fault.js";
import type { NodeId } from "../../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { isReshaping, replicaOn } from "../../../src/control/ledger/fold.js";
import { requesters } from "../../../src/control/ledger/reshape.js";
import type { FragmentView } from "../../../src/control/ledger/view.js";
import type { TableDef } from "../../../src/data/table/table.js";
import { DiskRoom } from "../disk-room.js";
import type { Draft } from "../draft.js";
import { onMoveCommand } from "../moves/commands.js";
import type { LeaderState } from "../state.js";
import type { FragmentMemory } from "./memory.js";

export interface SizingRound {
  readonly state: LeaderState;
  readonly draft: Draft;
  readonly context: Context;
  readonly policy: Policy;
}

/** A fragment whose primary is serving. */
export interface Sized {
  readonly table: TableDef;
  readonly fragment: FragmentView;
  readonly status: ReplicaStatus;
  readonly maxBytes: number;
  readonly memory: FragmentMemory;
}

export function isBusy({ draft: { view } }: SizingRound, { fragment: { id, replicas } }: Sized): boolean {
  return (
    view.moving.has(id) ||
    isReshaping(view, id) ||
    replicas.some(({ node, state }) => state !== "ready" && view.nodes.get(node)?.state === "up")
  );
}

/** Commands are validated like an operator's. A rejected one is left to a later round. */
export function attempt({ draft }: SizingRound, command: Result<readonly LedgerEvent[]>): boolean {
  if (command.ok) for (const event of command.value) draft.emit(event);
  return command.ok && command.value.length > 0;
}

/** Whether `next` is the empty range ahead of a growing key. Only that is placed, and it is never merged. */
export function awaitsWrites({ status }: Sized, next: Sized): boolean {
  return (
    next.fragment.splitCause === "growth" && next.status.rows === 0 && status.rows > 0 && status.tail !== undefined
  );
}

export function nodesOf({ fragment }: Sized): NodeId[] {
  return fragment.replicas.map(({ node }) => node);
}

/** Whether the policy allows moves, no operator has placed the fragment, and no other move of it is recent. */
export function mayMove({ draft: { view }, policy, context }: SizingRound, sized: Sized): boolean {
  if (policy.mode === "static" || policy.mode === "shadow") return false;
  if (nodesOf(sized).some((node) => view.nodes.get(node)?.state !== "up")) return false;
  return view.pastMoves.every(({ fragment, cause, outcome, endedMs }) => {
    if (fragment !== sized.fragment.id || (outcome === "done" && (cause === "merge" || cause === "split"))) return true;
    return cause !== "operator" && context.wallMs - endedMs >= policy.coolDownMs;
  });
}

/** Hands the primary role over if `to` has a replica, and otherwise moves the replica on `from`. */
export function attemptMove(
  round: SizingRound,
  { table, fragment }: Sized,
  { from, to, cause, why }: { from: NodeId; to: NodeId; cause: "split" | "merge"; why: string },
): boolean {
  const strategy = replicaOn(fragment, to) === undefined ? "log-shipping" : "leader-only";
  if (strategy !== "leader-only" && !new DiskRoom(round.state, round.draft).fits(to, fragment, "planned", from))
    return false;
  const by = cause === "split" ? requesters.growth : requesters.size;
  const move = { table: table.name, fragment: fragment.id, from, to, role: false, withinMs: 0, by, why };
  const started = onMoveCommand(round.state, round.draft, { kind: "moveFragment", strategy, ...move }, round.context);
  if (!started.ok) return false;
  for (const event of started.value)
    round.draft.emit(event.kind === "moveStarted" ? { ...event, move: { ...event.move, cause } } : event);
  return true;
}
