// Represents future fragment loads as joint sample paths: sample p is the same scenario for all fragments. Loads use
// the same unit as capacities (queries per second, or CPU milliseconds per second).
// - Results are finite and non-negative; a forecast with out-of-range values is ignored.
// - Without a forecast, a fragment's load is assumed constant.

/** The forecast steps, given by their end times relative to now, ascending. */
export interface Grid {
  readonly endsMs: readonly number[];
}

/** A fraction of one fragment's load. */
export interface Held {
  readonly fragment: number;
  readonly share: number;
}

/** Fragments are identified by their index in the plan's list. */
export interface Loads {
  readonly steps: number;
  readonly samples: number;
  /** Recent load. */
  now(fragment: number): number;
  /** Whether the fragment has a trusted forecast. If not, every step equals `now`. */
  isForecast(fragment: number): boolean;
  /** Adds the samples of these shares of fragments in one step to `into`. */
  addSteps(held: readonly Held[], step: number, into: Float64Array): void;
  /** Writes per step the mean, and the mean of the `tail` largest samples. */
  summarise(fragment: number, tail: number, mean: Float32Array, upper: Float32Array): void;
  /** Computes the loads of the next day. Absent or undefined if that is not to be planned in this round. */
  readonly day?: (() => DayLoads | undefined) | undefined;
}

/** The mean loads of the next day. Steps begin at multiples of `stepMs`, and the first contains the present. */
export interface DayLoads {
  readonly stepMs: number;
  readonly steps: number;
  /** Laid out as [fragment × step]. */
  readonly loads: Float32Array;
}
