// The condition under which a drained table may be dropped: its primaries still refuse new transactions.
// - The leader accepts the drop only until `untilMs`, and only if it and the primaries are those of the drain.
// - A node ends the pause only after the leader has reported a later time, and it has applied every drop that the
//   leader had accepted by then (`actors/node/pause.ts`). No step relies on clocks agreeing.

import type { NodeId } from "../../base/names/subjects.js";
import type { ClusterView, FragmentView } from "./view.js";

export interface DropFence {
  /** The deadline for accepting the drop, in cluster time. */
  readonly untilMs: number;
  /** Identifies the leader and the table's primaries at the time of the drain; see `leadershipOf`. */
  readonly leadership: string;
}

function fragmentsOf(view: ClusterView, table: number): readonly FragmentView[] {
  return (view.order.get(table) ?? []).flatMap((id) => view.fragments.get(id) ?? []);
}

export function livePrimaries(view: ClusterView, table: number): readonly NodeId[] {
  const primaries = new Set(fragmentsOf(view, table).map(({ primary }) => primary));
  return [...primaries].filter((node) => view.nodes.get(node)?.state === "up");
}

/** A fingerprint that changes with each election, and each split, merge, failover or primary restart in the table. */
export function leadershipOf(view: ClusterView, table: number): string {
  const epochs = fragmentsOf(view, table).map(({ id, epoch }) => [id, epoch]);
  const processes = livePrimaries(view, table).map((node) => view.nodes.get(node)?.incarnation);
  return JSON.stringify([view.term, epochs, processes]);
}

export function fenceHolds(fence: DropFence, view: ClusterView, table: number, timeMs: number): boolean {
  return timeMs < fence.untilMs && fence.leadership === leadershipOf(view, table);
}
