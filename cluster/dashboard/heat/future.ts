// Reads a fragment's future load from the leader's plan.

import type { PlanAction, PlanInfo } from "../../client/index.js";

export class PlannedFuture {
  private readonly listed: ReadonlyMap<number, readonly number[]>;
  private readonly splits: ReadonlyMap<number, PlanAction>;

  /** `currentRate` serves for the fragments that the plan reports only as a sum. */
  constructor(
    private readonly plan: PlanInfo | undefined,
    private readonly currentRate: (fragment: number) => number,
  ) {
    this.listed = new Map(plan?.loads?.fragments.map(({ fragment, mean }) => [fragment, mean]));
    const splits = plan?.policy.mode === "shadow" ? [] : plan?.actions?.filter(({ kind }) => kind === "split");
    this.splits = new Map(splits?.map((split) => [split.fragment, split]));
  }

  /** The highest planned load of a fragment as a whole. */
  peak(fragment: number): number {
    return Math.max(0, ...(this.listed.get(fragment) ?? []));
  }

  split(fragment: number): PlanAction | undefined {
    return this.splits.get(fragment);
  }

  /** The load of the busiest of `fragments`, or of one of its pieces after a planned split. Null beyond the plan. */
  busiest(fragments: Iterable<number>, atMs: number): number | null {
    const { loads, stepEndsMs = [], atMs: plannedMs = 0 } = this.plan ?? {};
    const step = stepEndsMs.findIndex((endMs) => plannedMs + endMs > atMs);
    if (loads === undefined || step < 0) return null;
    const { now, mean, count } = loads.rest;
    const restLoad = mean[step] ?? 0;
    let most = 0;
    for (const id of fragments) {
      const share = now > 0 ? this.currentRate(id) / now : 1 / Math.max(1, count);
      const load = this.listed.get(id)?.[step] ?? share * restLoad;
      const split = this.splits.get(id);
      most = Math.max(most, split !== undefined && split.startMs <= atMs ? load / (split.pieces ?? 2) : load);
    }
    return most;
  }
}
