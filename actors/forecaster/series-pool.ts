// Reuses the memory of series. A discarded block is freed only by a full garbage collection, and the C allocator then
// keeps it, so a forecaster that replaced its blocks would stay at a multiple of the size that it needs.
// - A lane keeps one block for its lifetime; a fitted series is copied into it.
// - A block belongs to at most one lane. A released lane has no series.

import type { SeriesState } from "../../src/forecast/series-state.js";
import type { Lane } from "./state.js";

type Holder = Pick<Lane, "index" | "series">;

const spareTtlMs = 3_600_000;

export class SeriesPool {
  /** By horizon, oldest first. */
  private readonly spare = new Map<number, { readonly series: SeriesState; readonly sinceMs: number }[]>();

  /** Gives the lane the state of `source`, which must not be used afterwards. Returns the lane's series. */
  assign(lane: Holder, source: SeriesState): SeriesState {
    const series = lane.series ?? this.spare.get(lane.index)?.pop()?.series ?? source;
    if (series !== source) new Uint8Array(series.block).set(new Uint8Array(source.block));
    lane.series = series;
    return series;
  }

  release(lane: Holder, nowMs: number): void {
    if (lane.series === undefined) return;
    const spare = this.spare.get(lane.index) ?? [];
    this.spare.set(lane.index, spare);
    spare.push({ series: lane.series, sinceMs: nowMs });
    lane.series = undefined;
  }

  /** Discards the blocks that have not been needed for a long time. */
  sweep(nowMs: number): void {
    for (const [index, spare] of this.spare)
      this.spare.set(
        index,
        spare.filter(({ sinceMs }) => nowMs - sinceMs < spareTtlMs),
      );
  }
}
