// Builds recorded load samples for tests.

import type { Samples } from "../../../../src/prediction/forecast/replay.js";

/** Each `[time in ms, value]`. */
export function samplesOf(rows: readonly (readonly [number, number])[]): Samples {
  return { timesMs: Float64Array.from(rows, ([atMs]) => atMs), values: Float64Array.from(rows, ([, value]) => value) };
}
