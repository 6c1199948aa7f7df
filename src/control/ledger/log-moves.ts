// Records the moves of fragments' logs between streams.
// - The primary ends the old segment with a `redirect` record before the ledger records the move, so no primary of an
//   earlier epoch can append after it (I3).
// - The move raises the epoch, and primaries of that epoch and later use only the new segment.

import type { LogLocation } from "../../base/names/log-segments.js";
import type { FragmentId } from "../../base/names/subjects.js";
import type { LedgerEvent } from "./event.js";
import type { ClusterView } from "./view.js";

/** A watch cursor from before this many moves fails with TRIMMED. */
const earlierKept = 16;

type Of<K extends LedgerEvent["kind"]> = Extract<LedgerEvent, { kind: K }>;

/** `group` is the current one of the live or merged fragment. */
export function logLocationOf({ logHistories }: ClusterView, fragment: FragmentId, group: number): LogLocation {
  const { segment = 0, earlier = [] } = logHistories.get(fragment) ?? {};
  return { segment, group, earlier };
}

export const logMoveAppliers = {
  logMoveStarted(view: ClusterView, { fragment, group }: Of<"logMoveStarted">): void {
    if (!view.fragments.has(fragment)) return;
    const known = view.logHistories.get(fragment) ?? { fragment, segment: 0, earlier: [] };
    view.logHistories.set(fragment, { ...known, next: group });
  },
  logMoved(view: ClusterView, { fragment, group, epoch, lsn, hash }: Of<"logMoved">): void {
    const known = view.fragments.get(fragment);
    if (known === undefined || epoch <= known.epoch) return;
    const before = logLocationOf(view, fragment, known.group);
    const earlier = [...before.earlier, before.group].slice(-earlierKept);
    view.logHistories.set(fragment, { fragment, segment: before.segment + 1, earlier, start: { lsn, hash } });
    view.fragments.set(fragment, { ...known, group, epoch, activatedLsn: Math.max(known.activatedLsn, lsn) });
  },
};

/** Removes the histories that neither a live fragment nor a remembered merge needs. */
export function pruneLogHistories({ logHistories, fragments, taken }: ClusterView): void {
  if (logHistories.size === 0) return;
  const merged = new Set(taken.map(({ right }) => right));
  for (const fragment of [...logHistories.keys()])
    if (!fragments.has(fragment) && !merged.has(fragment)) logHistories.delete(fragment);
}
