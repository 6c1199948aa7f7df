// Resamples a trace onto a regular grid, using its most common interval and filling gaps with the previous value.
// If more than a third of the trace is gaps (nights or weekends, say), the gaps are removed and `isByRow` is set.

import { seededRandom } from "../../../src/base/kernel/random.js";
import type { Samples } from "../../../src/prediction/forecast/replay.js";
import type { Recorded } from "./demand.js";

/** Above this fraction, gaps are removed instead of filled. */
const maxGaps = 1 / 3;

export interface OnGrid extends Recorded {
  readonly isByRow: boolean;
}

export function onGrid(name: string, { timesMs, values: recorded }: Samples): OnGrid {
  const intervalMs = intervalOf(timesMs);
  const firstMs = timesMs[0] ?? 0;
  const slots = Math.round(((timesMs.at(-1) ?? 0) - firstMs) / intervalMs) + 1;
  const isByRow = recorded.length < slots * (1 - maxGaps);
  const values = new Float64Array(isByRow ? recorded.length : slots).fill(Number.NaN);
  recorded.forEach((value, row) => {
    values[isByRow ? row : Math.round(((timesMs[row] ?? 0) - firstMs) / intervalMs)] = value;
  });
  let last = values.find((value) => value >= 0) ?? 0;
  values.forEach((value, slot) => {
    if (value >= 0) last = value;
    values[slot] = last;
  });
  return { name, intervalMs, values, isByRow };
}

function intervalOf(timesMs: Float64Array): number {
  const times = new Map<number, number>();
  for (let at = 1; at < timesMs.length; at++) {
    const betweenMs = (timesMs[at] ?? 0) - (timesMs[at - 1] ?? 0);
    times.set(betweenMs, (times.get(betweenMs) ?? 0) + 1);
  }
  const [mode] = [...times].sort(([, a], [, b]) => b - a);
  return Math.max(1, mode?.[0] ?? 1);
}

/** Shuffles blocks of about an hour, which makes the load unpredictable beyond that horizon. */
export function shuffled(grid: OnGrid, seed: number): OnGrid {
  const block = Math.max(1, Math.round(3_600_000 / grid.intervalMs));
  const blocks = Array.from({ length: Math.ceil(grid.values.length / block) }, (_, at) =>
    grid.values.subarray(at * block, (at + 1) * block),
  );
  const random = seededRandom(seed);
  for (let at = blocks.length - 1; at > 0; at--) {
    const other = random.below(at + 1);
    [blocks[at], blocks[other]] = [blocks[other] ?? new Float64Array(0), blocks[at] ?? new Float64Array(0)];
  }
  return { ...grid, values: Float64Array.from(blocks.flatMap((one) => [...one])) };
}
