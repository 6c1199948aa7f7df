// Decides which logs a watch reads next, given its cursor (a log position per fragment) and the table's splits and
// merges.
//
// Two rules keep the changes of each row in order:
// - A fragment that was split off is read only after its parent has been read up to the split.
// - A log is read past a merge only after the merged fragment has been read to its end.

import { type Fault, fault, ok, type Result } from "../../base/kernel/fault.js";
import type { FragmentId } from "../../base/names/subjects.js";
import { maxRememberedMerges } from "../../data/query/cursor.js";
import type { WatchMark } from "../../data/query/query.js";
import { mergedInto } from "./lineage.js";
import type { AbsorbedFragment } from "./reshape.js";
import type { FragmentView } from "./view.js";

/** A cursor LSN that stands for the end of the log at the time of the first read. */
export const fromNow = -1;

export interface WatchedLog {
  readonly mark: WatchMark;
  /** The live fragment that serves this log: the fragment itself, unless it was merged away. */
  readonly successor: FragmentId;
  /** The parent has not been read up to the split yet. */
  readonly isBlocked: boolean;
  /** Fragments merged into this one that have been read to their ends. */
  readonly ended: readonly FragmentId[];
}

export interface WatchPlan {
  readonly marks: Map<FragmentId, WatchMark>;
  /** The logs that may hold unread changes. */
  readonly logs: readonly WatchedLog[];
}

/**
 * `given` is empty for a new watch. Fails with TRIMMED if the cursor depends on a merge that is no longer recorded, and
 * with BAD_CURSOR if it names a fragment or record that never existed.
 */
export function planWatch(
  given: ReadonlyMap<FragmentId, WatchMark>,
  live: readonly Pick<FragmentView, "id" | "base">[],
  taken: readonly AbsorbedFragment[],
): Result<WatchPlan> {
  const merged = mergedInto(
    taken,
    live.map(({ id }) => id),
  );
  const known = new Set([...live.map(({ id }) => id), ...merged.map(({ right }) => right)]);
  for (const { fragment, hash } of given.values()) {
    if (known.has(fragment)) continue;
    // A cursor without hashes may be from a release that remembered fewer merges.
    const mayBeForgotten = hash === undefined || taken.length >= maxRememberedMerges;
    return { ok: false, fault: mayBeForgotten ? mergeForgotten(fragment) : otherHistory };
  }

  const marks = new Map<FragmentId, WatchMark>();
  for (const { id, base } of live)
    marks.set(id, startedMark(given, id, base) ?? markAt(id, given.size === 0 ? fromNow : (base?.lsn ?? 0)));
  // Process merges newest first, so that the left fragment already has a cursor position if it needs one.
  for (const { left, right, lsn, base } of merged) {
    const leftLsn = marks.get(left)?.lsn;
    if (leftLsn === undefined || leftLsn >= lsn || (leftLsn === fromNow && !given.has(right))) continue;
    const mark = startedMark(given, right, base) ?? (base === undefined ? undefined : markAt(right, base.lsn));
    if (mark === undefined) return { ok: false, fault: mergeForgotten(right) };
    marks.set(right, mark);
  }

  const ended = new Map<FragmentId, FragmentId[]>();
  const unread = live.map(({ id, base }): Unread => ({ id, base, successor: id }));
  // Parents have smaller ids, and finishing a parent can unblock its children.
  for (const { left, right, rightLsn, changedLsn, base, successor } of merged.toSorted((a, b) => a.right - b.right)) {
    const { lsn, hash } = marks.get(right) ?? {};
    if (lsn === undefined) continue;
    if (lsn > rightLsn) return { ok: false, fault: otherHistory };
    // A hash is followed to the end of the log, where it is compared with the merge record.
    if (lsn === fromNow || (lsn >= (hash === undefined ? changedLsn : rightLsn) && !isBlocked(marks, base))) {
      if (hash === undefined) marks.set(right, markAt(right, rightLsn));
      ended.set(left, [...(ended.get(left) ?? []), right]);
    } else unread.push({ id: right, base, successor });
  }
  const logs = unread.flatMap(({ id, base, successor }) => {
    const mark = marks.get(id);
    return mark === undefined
      ? []
      : [{ mark, successor, isBlocked: isBlocked(marks, base), ended: ended.get(id) ?? [] }];
  });
  return ok({ marks, logs });
}

/** A log that still waits for its parent begins at the split, which a rollback may have repeated at another LSN. */
function startedMark(
  given: ReadonlyMap<FragmentId, WatchMark>,
  id: FragmentId,
  base: AbsorbedFragment["base"],
): WatchMark | undefined {
  const mark = given.get(id);
  const isUnread = mark?.seq === 0 && mark.hash === undefined && mark.lsn !== fromNow;
  return isUnread && isBlocked(given, base) ? undefined : mark;
}

interface Unread {
  readonly id: FragmentId;
  readonly base: AbsorbedFragment["base"];
  readonly successor: FragmentId;
}

export const otherHistory = fault(
  "BAD_CURSOR",
  "this cursor belongs to another history of the table: the cluster was restored or rolled back, or has lost changes; scan the table and watch from now",
);

export function mergeForgotten(fragment: FragmentId): Fault {
  const message = `fragment ${fragment} was merged too long ago to read its changes; scan the table and watch from now`;
  return fault("TRIMMED", message, { fragment });
}

export function markAt(fragment: FragmentId, lsn: number): WatchMark {
  return { fragment, lsn, seq: 0 };
}

function isBlocked(marks: ReadonlyMap<FragmentId, WatchMark>, base: AbsorbedFragment["base"]): boolean {
  if (base === undefined) return false;
  const parentLsn = marks.get(base.parent)?.lsn ?? fromNow;
  return parentLsn !== fromNow && parentLsn < base.lsn;
}
