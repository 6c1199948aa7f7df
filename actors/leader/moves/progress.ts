// Estimates what remains of each join and drain. The rate is that of the node's latest moves, which includes their
// verification and handover. Until some have ended, it is the rate of the running copies.

import type { MoveLine } from "../../../src/api/protocol/admin.js";
import type { FragmentId, NodeId } from "../../../src/base/names/subjects.js";
import type { Move, PastMove } from "../../../src/control/ledger/move.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { wantedReplicas } from "../../../src/control/placement/repair.js";
import { fairShares, sum } from "../../../src/control/placement/shares.js";
import { rowBytesOf } from "../disk-room.js";
import type { LeaderState } from "../state.js";

type Resize = NonNullable<MoveLine["resize"]>;

const minEndedMoves = 4;
/** A longer pause between the moves of a node separates two resizes. */
const maxPauseMs = 5000;

export function remainingMsOf(bytes: number, bytesPerSecond: number): { readonly remainingMs?: number } {
  return bytesPerSecond >= 1 ? { remainingMs: Math.round((1000 * Math.max(0, bytes)) / bytesPerSecond) } : {};
}

export function resizeProgress(state: LeaderState): (move: Move) => Resize | undefined {
  const nodes = new Set([...state.tail.view.moves.values()].flatMap((move) => resizedBy(move) ?? []));
  const resizes = new Map([...nodes].map((node) => [node, progressOf(state, node)]));
  return (move) => resizes.get(resizedBy(move) ?? "");
}

function resizedBy({ cause, from, to }: Move): NodeId | undefined {
  if (cause === "join") return to;
  return cause === "drain" ? from : undefined;
}

function progressOf(state: LeaderState, node: NodeId): Resize {
  const { view } = state.tail;
  const bytesOf = (id: FragmentId): number => {
    const fragment = view.fragments.get(id);
    return (fragment && rowBytesOf(state, fragment)) ?? 0;
  };
  const running = [...view.moves.values()].filter((move) => resizedBy(move) === node);
  const copying = running.filter(({ phase }) => phase === "copying");
  const copies = copying.flatMap(({ to, fragment }) => {
    const progress = state.sessions.status(to, fragment)?.progress;
    if (progress === undefined) return [];
    // A catch-up reports only the changed rows, but completes the whole replica.
    const scale = progress.totalBytes > 0 ? Math.max(1, bytesOf(fragment) / progress.totalBytes) : 1;
    return { bytes: scale * progress.bytes, bytesPerSecond: scale * progress.bytesPerSecond };
  });
  const waiting = waitingSizes(view, node, running, bytesOf);
  const total = sum(waiting) + sum(copying.map(({ fragment }) => bytesOf(fragment)));
  const bytes = Math.round(Math.max(0, total - sum(copies.map((copy) => copy.bytes))));
  const ended = endedBefore(view, node, Math.min(...running.map(({ startedMs }) => startedMs)));
  const spanMs = (ended[0]?.endedMs ?? 0) - Math.min(...ended.map(({ startedMs }) => startedMs));
  const bytesPerSecond = Math.round(
    ended.length >= minEndedMoves && spanMs > 0
      ? (1000 * sum(ended.map(({ fragment }) => bytesOf(fragment)))) / spanMs
      : sum(copies.map((copy) => copy.bytesPerSecond)),
  );
  const replicas = running.length + waiting.length;
  return { node, replicas, bytes, bytesPerSecond, ...remainingMsOf(bytes, bytesPerSecond) };
}

/** The sizes of the replicas whose moves have not started. Those of a join are not chosen yet, and count as average. */
function waitingSizes(
  view: ClusterView,
  node: NodeId,
  running: readonly Move[],
  bytesOf: (id: FragmentId) => number,
): number[] {
  const held = [...(view.held.get(node) ?? [])];
  if (view.nodes.get(node)?.draining === true)
    return held.filter((id) => !running.some(({ fragment }) => fragment === id)).map(bytesOf);
  const open = [...view.nodes.values()].filter(({ state, draining }) => state === "up" && !draining);
  const fragments = [...view.fragments.values()];
  const shares = fairShares(
    open,
    fragments.map((fragment) => wantedReplicas(view, fragment)),
  );
  const meanBytes = sum(fragments.map(({ id }) => bytesOf(id))) / fragments.length;
  return Array.from({ length: Math.round(shares.get(node) ?? 0) - held.length }, () => meanBytes);
}

/** The node's completed moves that lead up to `untilMs` without a long pause, newest first. */
function endedBefore({ pastMoves }: ClusterView, node: NodeId, untilMs: number): PastMove[] {
  const ended: PastMove[] = [];
  let sinceMs = untilMs;
  for (const move of [...pastMoves].reverse()) {
    if (sinceMs - move.endedMs > maxPauseMs) break;
    if (resizedBy(move) !== node || move.outcome !== "done") continue;
    ended.push(move);
    sinceMs = Math.min(sinceMs, move.startedMs);
  }
  return ended;
}
