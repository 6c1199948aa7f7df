// Finds the fragments that held a key range at an earlier time, because loads are recorded by fragment.

import type { ClusterView } from "../../../src/control/ledger/view.js";
import type { ReshapeInfo } from "../../client/index.js";
import type { FragmentHistory } from "../../monitoring/collector/fragment-history.js";

export type Lineage = Pick<ClusterView, "fragments" | "taken">;

/**
 * The splits and merges of a control partition, newest first. The leader reports only the latest ones, so earlier ones
 * are dated by the first or last request to the fragment. So are all of them while no leader replies.
 */
export function reshapesOf(
  view: Lineage,
  listed: readonly ReshapeInfo[] | undefined,
  history: FragmentHistory,
): ReshapeInfo[] {
  const reported = listed ?? [];
  const known = new Set(reported.map(({ kind, other }) => `${kind} ${other}`));
  const oldestMs = listed === undefined ? Number.POSITIVE_INFINITY : (listed[0]?.atMs ?? Number.NEGATIVE_INFINITY);
  const dated = (kind: ReshapeInfo["kind"], fragment: number | undefined, other: number): ReshapeInfo[] => {
    const atMs = history.activeMs(other)?.[kind === "split" ? 0 : 1];
    if (fragment === undefined || atMs === undefined || atMs > oldestMs || known.has(`${kind} ${other}`)) return [];
    return atMs > (history.activeMs(fragment)?.[0] ?? atMs) ? [{ kind, fragment, other, atMs }] : [];
  };
  const splits = [...view.fragments.values()].flatMap(({ id, base }) => dated("split", base?.parent, id));
  const merges = view.taken.flatMap(({ left, right }) => dated("merge", left, right));
  return [...[...splits, ...merges].sort((a, b) => a.atMs - b.atMs), ...reported].reverse();
}

/** Follows a range into the past. `reshapes` are newest first. */
export class RangeHolders {
  private readonly ids: Set<number>;
  private next = 0;

  constructor(
    present: readonly number[],
    private readonly reshapes: readonly ReshapeInfo[],
  ) {
    this.ids = new Set(present);
  }

  /** The fragments that overlapped the range at a time, which must not be later than in the previous call. */
  at(atMs: number): ReadonlySet<number> {
    for (; ; this.next++) {
      const reshape = this.reshapes[this.next];
      if (reshape === undefined || reshape.atMs <= atMs) return this.ids;
      const { kind, fragment, other } = reshape;
      if (kind === "split" && this.ids.delete(other)) this.ids.add(fragment);
      if (kind === "merge" && this.ids.has(fragment)) this.ids.add(other);
    }
  }
}
