// Holds forecasts until their actual values are known. Each scored step has a ring buffer whose length is its delay,
// the number of slots that it looks ahead.
// - A forecast written at slot s is read at slot s + delay, before the next one overwrites it.

import type { Carver } from "./block.js";
import type { Shape } from "./shape.js";

export interface Pending {
  readonly width: number;
  readonly offsets: readonly number[];
  readonly delays: readonly number[];
  readonly values: Float32Array;
}

/** Allocates ring buffers with `width` numbers for each forecast that awaits scoring. */
export function carvePending(from: Carver, shape: Shape, width: number): Pending {
  const offsets: number[] = [];
  let length = 0;
  for (const delay of shape.delays) {
    offsets.push(length);
    length += delay * width;
  }
  return { width, offsets, delays: shape.delays, values: from.f32(length) };
}

/** The offset in `values` of the forecast that was made at slot `origin` for the step with index `target`. */
export function pendingAt(pending: Pending, target: number, origin: number): number {
  const delay = pending.delays[target] ?? 1;
  return (pending.offsets[target] ?? 0) + (origin % delay) * pending.width;
}
