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
  /** Writes samples of a fragment's forecast load to `into`, laid out as [step × sample]. */
  draw(fragment: number, into: Float32Array): void;
  /** Adds `share` of the samples that `draw` writes for one step. */
  addStep(fragment: number, step: number, share: number, into: Float64Array): void;
  /** Batch form of `addStep`, for implementations where that is cheaper. */
  addSteps?(held: readonly Held[], step: number, into: Float64Array): void;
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

/** Loads given as explicit sample paths per fragment. */
export interface PathLoads extends Loads {
  /** Returns whether `paths` ([step × samples]) was accepted. If it is missing or invalid, the load stays at `now`. */
  set(fragment: number, now: number, paths: Float32Array | undefined): boolean;
}

export function createPathLoads(steps: number, samples: number): PathLoads {
  const known: { now: number; paths: Float32Array | undefined }[] = [];
  return {
    steps,
    samples,
    set(fragment, now, paths) {
      const isSound = paths !== undefined && paths.length === steps * samples && paths.every(isLoad);
      known[fragment] = { now: isLoad(now) ? now : 0, paths: isSound ? paths : undefined };
      return isSound;
    },
    now: (fragment) => known[fragment]?.now ?? 0,
    isForecast: (fragment) => known[fragment]?.paths !== undefined,
    draw(fragment, into) {
      const one = known[fragment];
      if (one?.paths === undefined) into.fill(one?.now ?? 0);
      else into.set(one.paths);
    },
    addStep(fragment, step, share, into) {
      const one = known[fragment];
      for (let at = 0; at < samples; at++)
        into[at] = (into[at] ?? 0) + share * Math.fround(one?.paths?.[step * samples + at] ?? one?.now ?? 0);
    },
    summarise(fragment, tail, mean, upper) {
      const one = known[fragment];
      if (one?.paths === undefined) {
        mean.fill(one?.now ?? 0);
        upper.fill(one?.now ?? 0);
        return;
      }
      const top = new Float64Array(tail);
      for (let step = 0; step < steps; step++) {
        mean[step] = meanOf(one.paths, step * samples, samples);
        upper[step] = tailMean(one.paths, step * samples, samples, top);
      }
    },
  };
}

function isLoad(value: number): boolean {
  return value >= 0 && value < 1e15;
}

function meanOf(values: Float32Array, from: number, count: number): number {
  let sum = 0;
  for (let at = from; at < from + count; at++) sum += values[at] ?? 0;
  return sum / count;
}

/** Mean of the largest `top.length` of the values; `top` is scratch. */
function tailMean(values: Float32Array, from: number, count: number, top: Float64Array): number {
  top.fill(-1);
  let min = -1;
  for (let at = from; at < from + count; at++) {
    const value = values[at] ?? 0;
    if (value <= min) continue;
    let place = 0;
    while (place + 1 < top.length && (top[place + 1] ?? 0) < value) {
      top[place] = top[place + 1] ?? 0;
      place++;
    }
    top[place] = value;
    min = top[0] ?? -1;
  }
  let sum = 0;
  for (const value of top) sum += Math.max(0, value);
  return sum / top.length;
}
