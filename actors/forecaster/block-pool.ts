// Reuses the memory blocks of series, because V8 lets tens of megabytes of discarded blocks accumulate.
// Invariant: a block belongs to one lane, to one worker job, or to the pool.

import { type SeriesShape, seriesBytes } from "../../src/prediction/forecast/series.js";
import type { SeriesState } from "../../src/prediction/forecast/series-state.js";
import { fitTuning } from "./tuning.js";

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

  /** Discards the blocks that have not been needed recently. */
  sweep(nowMs: number): void {
    for (const [bytes, spare] of this.spare) {
      const recent = spare.filter(
        ({ sinceMs }, at) => nowMs - sinceMs < fitTuning.spareTtlMs || at >= spare.length - fitTuning.batchSize,
      );
      this.spare.set(bytes, recent);
    }
  }
}
