// The inputs and possible decisions of a move phase.

import type { ReplicaStatus } from "../../../src/api/protocol/control.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { NodeId } from "../../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { replicaOn } from "../../../src/control/ledger/fold.js";
import type { MoveOutcome, MovePhase, MoveView, PhaseEntry } from "../../../src/control/ledger/move.js";
import type { FragmentView } from "../../../src/control/ledger/view.js";
import type { Draft } from "../draft.js";
import { furthestEpoch } from "../replicas.js";
import type { LeaderState } from "../state.js";

export interface MoveContext {
  readonly state: LeaderState;
  readonly draft: Draft;
  readonly context: Context;
  readonly move: MoveView;
  readonly fragment: FragmentView;
  /** How and when the present phase began. */
  readonly entry: PhaseEntry;
}

/** A phase's decision. Its events precede the phase change in the same record. */
export type PhaseDecision =
  | { readonly kind: "wait"; readonly for: string; readonly events: readonly LedgerEvent[] }
  | {
      readonly kind: "advance";
      readonly phase: MovePhase;
      readonly lsn: number;
      readonly note: string;
      readonly events: readonly LedgerEvent[];
    }
  | {
      readonly kind: "end";
      readonly outcome: MoveOutcome;
      readonly why: string;
      readonly events: readonly LedgerEvent[];
    };

export function wait(why: string, ...events: readonly LedgerEvent[]): PhaseDecision {
  return { kind: "wait", for: why, events };
}

export function end(outcome: MoveOutcome, why: string, ...events: readonly LedgerEvent[]): PhaseDecision {
  return { kind: "end", outcome, why, events };
}

export function advance(phase: MovePhase, lsn: number, note: string, ...events: readonly LedgerEvent[]): PhaseDecision {
  return { kind: "advance", phase, lsn, note, events };
}

export function isUp({ draft }: MoveContext, node: NodeId): boolean {
  return draft.view.nodes.get(node)?.state === "up";
}

/** Whether the node was removed or has been down for longer than `rebuildAfterMs`. */
export function isLost({ state, draft, context }: MoveContext, node: NodeId): boolean {
  const known = draft.view.nodes.get(node);
  return (
    known === undefined ||
    (known.state === "down" && context.wallMs - known.downSinceMs > state.config.timing.rebuildAfterMs)
  );
}

export function statusOf({ state, fragment }: MoveContext, node: NodeId): ReplicaStatus | undefined {
  return state.sessions.status(node, fragment.id);
}

export function hasReplica({ fragment }: MoveContext, node: NodeId): boolean {
  return replicaOn(fragment, node) !== undefined;
}

export function isReady({ fragment }: MoveContext, node: NodeId): boolean {
  return replicaOn(fragment, node)?.state === "ready";
}

/** Whether the primary of the newest epoch is serving. */
export function isActivated({ fragment }: MoveContext): boolean {
  return fragment.activatedEpoch === fragment.epoch;
}

export function handOverTo({ state, fragment }: MoveContext, primary: NodeId): LedgerEvent {
  const epoch = Math.max(fragment.epoch, furthestEpoch(state, fragment)) + 1;
  return { kind: "primariesChanged", changes: [{ fragment: fragment.id, epoch, primary }], cause: "move" };
}

export function letGo({ fragment }: MoveContext, node: NodeId): LedgerEvent {
  return { kind: "replicasRemoved", replicas: [{ fragment: fragment.id, node }], cause: "move" };
}

export function moveContextOf(
  state: LeaderState,
  draft: Draft,
  context: Context,
  move: MoveView | undefined,
): MoveContext | undefined {
  const fragment = draft.view.fragments.get(move?.fragment ?? -1);
  const entry = move?.phases.at(-1);
  if (move === undefined || fragment === undefined || entry === undefined) return undefined;
  return { state, draft, context, move, fragment, entry };
}

/** Whether the destination follows the log, even if it still lacks rows, and another ready replica is up. */
export function isAttached(moveContext: MoveContext): boolean {
  const state = statusOf(moveContext, moveContext.move.to)?.state;
  const sourced = moveContext.fragment.replicas.some(
    ({ node, state: is }) => is === "ready" && node !== moveContext.move.to && isUp(moveContext, node),
  );
  return sourced && (state === "attached" || state === "following");
}
