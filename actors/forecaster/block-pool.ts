// Reuses the memory blocks of series. V8 lets tens of megabytes of discarded blocks accumulate, and the C allocator
// keeps them once they are freed, so the process would stay at a multiple of the size that it needs.
// Invariant: a block belongs to one lane, to one worker job, or to the pool.

import { type SeriesShape, seriesBytes } from "../../src/forecast/series.js";
import type { SeriesState } from "../../src/forecast/series-state.js";

const spareTtlMs = 3_600_000;

export class BlockPool {
  /** By size, oldest first. */
  private readonly spare = new Map<number, { readonly block: ArrayBuffer; readonly sinceMs: number }[]>();

  /** The block's contents are arbitrary. */
  take(shape: SeriesShape): ArrayBuffer {
    const bytes = seriesBytes(shape);
    return this.spare.get(bytes)?.pop()?.block ?? new ArrayBuffer(bytes);
  }

  /** The series must not be used afterwards. */
  release({ block }: SeriesState, nowMs: number): void {
    const spare = this.spare.get(block.byteLength) ?? [];
    this.spare.set(block.byteLength, spare);
    spare.push({ block, sinceMs: nowMs });
  }

  /** Replaces the lane's series, and releases the previous one. */
  assign(lane: { series: SeriesState | undefined }, series: SeriesState | undefined, nowMs: number): void {
    if (lane.series !== undefined && lane.series !== series) this.release(lane.series, nowMs);
    lane.series = series;
  }

  /** Discards the blocks that have not been needed for a long time. */
  sweep(nowMs: number): void {
    for (const [bytes, spare] of this.spare) {
      const recent = spare.filter(({ sinceMs }) => nowMs - sinceMs < spareTtlMs);
      this.spare.set(bytes, recent);
    }
  }
}
