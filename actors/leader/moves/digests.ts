// Has the primary compare a move's source and destination, and interprets the result.
// Only a comparison made after the phase began counts. The request is repeated until there is one.

import type { Verified } from "../../../src/api/protocol/fields.js";
import type { FragmentId, NodeId } from "../../../src/base/names/subjects.js";
import type { MoveView } from "../../../src/control/ledger/move.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import type { Session } from "../sessions.js";
import { moveTuning } from "../tuning.js";
import { hasReplica, isLost, type MoveContext, statusOf } from "./context.js";

export type Digests =
  | { readonly kind: "unknown"; readonly why: string }
  | { readonly kind: "equal"; readonly lsn: number }
  | {
      readonly kind: "different";
      readonly note: string;
      /** The majority agrees with the destination, so the source is the damaged replica. */
      readonly sourceAlone: boolean;
    };

/** Compares `from` and `to`. A source that no longer has a replica is skipped. */
export function digestsOf(moveContext: MoveContext, sourceCounts: boolean): Digests {
  const { fragment, entry } = moveContext;
  const found = statusOf(moveContext, fragment.primary)?.verified;
  if (found === undefined || found.lsn <= entry.lsn) {
    ask(moveContext);
    return { kind: "unknown", why: `${fragment.primary} to compare the digests` };
  }
  return readComparison(moveContext, found, sourceCounts);
}

function readComparison(moveContext: MoveContext, { lsn, agree, differ }: Verified, sourceCounts: boolean): Digests {
  const { from, to } = moveContext.move;
  const different = differ.find(({ node }) => node === to) ?? differ.find(({ node }) => node === from);
  if (different !== undefined) {
    // If `to` is empty, `from` is a description rather than a key.
    const where = different.to === "" ? different.from : `in keys from ${different.from} to ${different.to}`;
    const note = `the copy on ${different.node} differs ${where} at LSN ${lsn}`;
    return { kind: "different", note, sourceAlone: different.node === from && agree.includes(to) && agree.length > 1 };
  }
  const silent = [to, ...(sourceCounts ? [from] : [])].filter((node) => !agree.includes(node));
  if (silent.length === 0) return { kind: "equal", lsn };
  ask(moveContext);
  return { kind: "unknown", why: `the digest of ${silent.join(" and ")}` };
}

/**
 * Removes the comparisons to request from a node now. That of a moving fragment waits until the node has seen the
 * move's phase, because all replicas would otherwise scan their rows.
 */
export function takeComparisons({ moves, moving }: ClusterView, { verify, viewSeq, statuses }: Session): FragmentId[] {
  const moveOf = (id: FragmentId): MoveView | undefined => moves.get(moving.get(id) ?? 0);
  const due = [...verify].filter((id) => (moveOf(id)?.phases.at(-1)?.seq ?? 0) <= viewSeq);
  for (const id of due) verify.delete(id);
  return due.filter((id) => !isVerified(moveOf(id), statuses.get(id)?.verified));
}

/** Whether the move is about to advance, so that a repeated request could arrive too late for a quick comparison. */
function isVerified(move: MoveView | undefined, found: Verified | undefined): boolean {
  if (move?.phase !== "verifying" || found === undefined) return false;
  return found.lsn > (move.phases.at(-1)?.lsn ?? 0) && [move.from, move.to].every((node) => found.agree.includes(node));
}

function ask(moveContext: MoveContext): void {
  const { state, fragment, move, context } = moveContext;
  const { moves, sessions } = state;
  const name = `${move.id}/${move.phases.length}/${fragment.epoch}`;
  const asked = moves.asked.get(move.id);
  const session = sessions.get(fragment.primary);
  // While one of the two is away, the other replicas would scan their rows, and the result would not count.
  if ([move.from, move.to].some((node) => isAway(moveContext, node))) {
    if (moves.asked.delete(move.id)) session?.verify.delete(fragment.id);
    return;
  }
  if (session === undefined || (asked?.name === name && context.nowMs - asked.atMs < moveTuning.comparePauseMs)) return;
  moves.asked.set(move.id, { name, atMs: context.nowMs });
  session.verify.add(fragment.id);
}

function isAway(moveContext: MoveContext, node: NodeId): boolean {
  return (
    moveContext.state.sessions.get(node) === undefined && hasReplica(moveContext, node) && !isLost(moveContext, node)
  );
}
