// Computes the nodes required by load that the forecast did not expect.
// - A steady ramp above the forecast's median is followed as far ahead as a new node takes to fill, up to the highest
//   recent requirement. The nodes stay until the forecast has had time to adapt.
// - Above the forecast's interval, ten minutes of growth are anticipated without that bound.
// - If the load outgrows both the cluster and the forecast's highest quantile, its peak is unknown, so the count jumps
//   to the highest recent requirement.

import { valueAt } from "../forecast/paths.js";

export interface Surprises {
  /** When a load above the whole forecast last needed more nodes than there were, or was about to. */
  readonly missedMs: number;
  /** When a load above the forecast's median last called for more nodes than there were. */
  readonly rampMs: number;
  /** Recent load samples, newest last. */
  readonly seen: readonly { readonly atMs: number; readonly load: number }[];
}

export const noSurprises: Surprises = {
  missedMs: Number.NEGATIVE_INFINITY,
  rampMs: Number.NEGATIVE_INFINITY,
  seen: [],
};

export interface SurpriseInput {
  readonly nowMs: number;
  readonly load: number;
  /** Quantiles of the current step's peak. Undefined if there is no trusted forecast. */
  readonly forecast: ArrayLike<number> | undefined;
  readonly horizonMs: number;
  /** Time until a new node carries its share of the load. */
  readonly leadMs: number;
  readonly present: number;
  /** The most nodes that the load has recently needed. */
  readonly remembered: number;
  readonly memory: Surprises;
  nodesFor(load: number): number;
}

export interface Reaction {
  /** Nodes that the load needs, or will need if it keeps growing. */
  readonly coming: number;
  /** The min node count. */
  readonly required: number;
  readonly surprises: Surprises;
}

/** How long forecasts are distrusted after a surprise, in horizons: by default the hour that they need to adapt. */
const distrustHorizons = 1 / 6;
/** Interval between the samples used to detect growth, in horizons: five minutes by default. */
const sampleHorizons = 1 / 72;
/** A ramp is measured over two spans of up to this many intervals, so that noise does not hide it. */
const maxSpanIntervals = 3;
/** A ramp is extrapolated for at most this many spans. */
const maxRampSpans = 4;
/** A ramp counts once the load is above this forecast quantile. */
const rampLevel = 0.5;
/** Below this forecast quantile, changes are expected fluctuation. */
const surpriseLevel = 0.9;
/** Load above this forecast quantile shows that the forecast is wrong. */
const missLevel = 0.99;

export function react(input: SurpriseInput): Reaction {
  const { nowMs, load, forecast, horizonMs, present, remembered, memory, nodesFor } = input;
  const exceeds = (level: number): boolean => forecast === undefined || load > valueAt(forecast, 0, level);
  const soon = nodesFor(load + (exceeds(surpriseLevel) ? 2 * steadyRise(input, 1) : 0));
  const ramp = exceeds(rampLevel) ? Math.min(remembered, nodesFor(load + rampRise(input))) : 0;
  const coming = Math.max(soon, ramp);
  const missedMs = soon > present && exceeds(missLevel) ? nowMs : memory.missedMs;
  const rampMs = coming > present && exceeds(rampLevel) ? nowMs : memory.rampMs;
  const isRecent = (atMs: number): boolean => nowMs - atMs < distrustHorizons * horizonMs;
  return {
    coming,
    required: Math.max(coming, isRecent(missedMs) ? remembered : 0, isRecent(rampMs) ? present : 0),
    surprises: { missedMs, rampMs, seen: seenWith(input) },
  };
}

/** The expected rise until a new node takes load, from a period of about that length. */
function rampRise(input: SurpriseInput): number {
  const leadIntervals = input.leadMs / (sampleHorizons * input.horizonMs);
  const intervals = Math.max(1, Math.min(maxSpanIntervals, Math.round(leadIntervals / 2)));
  return steadyRise(input, intervals) * Math.min(maxRampSpans, leadIntervals / intervals);
}

/** The smaller of the rises in the last two spans of `intervals` each. A single rise is treated as noise. */
function steadyRise({ nowMs, load, horizonMs, memory }: SurpriseInput, intervals: number): number {
  const earlier = memory.seen.filter(({ atMs }) => nowMs - atMs >= sampleHorizons * horizonMs);
  const [first, middle] = [earlier.at(-2 * intervals), earlier.at(-intervals)];
  if (first === undefined || middle === undefined) return 0;
  return Math.max(0, Math.min(load - middle.load, middle.load - first.load));
}

function seenWith({ nowMs, load, horizonMs, memory: { seen } }: SurpriseInput): Surprises["seen"] {
  const isNew = nowMs - (seen.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY) >= sampleHorizons * horizonMs;
  return isNew ? [...seen.slice(-2 * maxSpanIntervals), { atMs: nowMs, load }] : seen;
}
