// Finds the logs that hold every later write to the rows of some fragments, however they were split and merged since.
// Unlike a watch (`watch-marks.ts`), their reader needs no order, and may start from only a part of a table.

import type { FragmentId } from "../../base/names/subjects.js";
import type { WatchMark } from "../../data/query/query.js";
import { mergedInto } from "./lineage.js";
import type { AbsorbedFragment } from "./reshape.js";
import type { FragmentView } from "./view.js";
import { markAt } from "./watch-marks.js";

export interface LaterLog {
  readonly mark: WatchMark;
  /** The live fragment that serves this log: the fragment itself, unless it was merged away. */
  readonly successor: FragmentId;
  /** Where the reading of a merged fragment ends. A hash is only compared if a record after it is read. */
  readonly endLsn: number | undefined;
  /** The fragments that were merged into this one after the mark. */
  readonly absorbed: readonly FragmentId[];
}

/** Undefined if a mark names a fragment that is neither live nor among the recorded merges. */
export function laterLogs(
  marks: readonly WatchMark[],
  live: readonly Pick<FragmentView, "id" | "base">[],
  taken: readonly AbsorbedFragment[],
): readonly LaterLog[] | undefined {
  const liveIds = new Set(live.map(({ id }) => id));
  const merged = mergedInto(taken, [...liveIds]);
  const mergeOf = new Map(merged.map((merge) => [merge.right, merge]));
  const mergesInto = Map.groupBy(merged, ({ left }) => left);
  const fragments = [...live, ...merged.map(({ right, base }) => ({ id: right, base }))];
  const childrenOf = Map.groupBy(fragments, ({ base }) => base?.parent);

  const logs = new Map<FragmentId, LaterLog>();
  const waiting = [...marks];
  for (const mark of waiting) {
    const { fragment, lsn, hash } = mark;
    const merge = mergeOf.get(fragment);
    if (merge === undefined && !liveIds.has(fragment)) return undefined;
    if (lsn >= (logs.get(fragment)?.mark.lsn ?? Number.POSITIVE_INFINITY)) continue;
    logs.set(fragment, {
      mark,
      successor: merge?.successor ?? fragment,
      endLsn: hash === undefined ? merge?.changedLsn : merge?.rightLsn,
      absorbed: (mergesInto.get(fragment) ?? []).filter((one) => one.lsn > lsn).map(({ right }) => right),
    });
    for (const { id, base } of childrenOf.get(fragment) ?? [])
      if (base !== undefined && base.lsn > lsn) waiting.push(markAt(id, base.lsn));
    if (merge !== undefined) waiting.push(markAt(merge.left, merge.lsn));
  }
  return [...logs.values()];
}
