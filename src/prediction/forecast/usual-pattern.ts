// Keeps unusual days out of the forecasts of a series that normally follows its season closely. The models learn from
// every value, so a holiday, an outage or a spike would otherwise be expected again a day or a week later.
// The usual value of a slot is the median of that slot in past seasons. A forecast that is far from it is replaced,
// unless the latest values depart from it in the same way.
// - A departure that has lasted n slots is expected to last n more, and to end within s slots with probability
//   s / (s + n).
// - A peak that occurred in two of the last three short seasons counts as a new habit, and is not suppressed.
// - The noisier a series is, the wider its tolerance, so that the forecasts of an irregular one are left alone.

import type { Carver } from "./block.js";
import type { Past } from "./models/model.js";
import { medianIndex, quantileCount, quantileLevels, quantileOfSorted, repairRow } from "./quantiles.js";

const minSeasons = 3;
const maxSeasons = 5;
/** This share of the slots defines the normal deviation, so the remainder may be unusual without affecting it. */
const normalShare = 0.85;
const sampledSlots = 400;
/** The tolerance in normal deviations, and its minimum as a factor. */
const toleratedDeviations = 3;
const minTolerance = 1.25;
/** A departure is clear after this many slots in a row. */
const minDepartureSlots = 3;
/** Added to both sides of a ratio, as a share of the mean, so that noise around zero is no departure. */
const floorShare = 0.03;
/** Standard normal quantiles of `quantileLevels`, divided by that of the normal deviation. */
const quantileDeviations = [-1.14, -0.89, -0.47, 0, 0.47, 0.89, 1.14, 1.62] as const;

/** The season that the pattern uses (0 if there is none), its normal log deviation, and the floor of ratios. */
export type UsualPattern = Float64Array;

export function carveUsualPattern(from: Carver): UsualPattern {
  return from.f64(3);
}

/** Measures how closely the last two seasons followed the pattern. */
export function fitUsualPattern(pattern: UsualPattern, past: Past): void {
  pattern.fill(0);
  const period = past.period(1) || past.period(0);
  const span = Math.min(2 * period, past.count - minSeasons * period);
  if (period === 0 || span < past.period(0)) return;
  const count = Math.min(span, sampledSlots);
  const slots = Array.from({ length: count }, (_, at) => past.last - Math.floor((at * span) / count));
  const floor = (floorShare * slots.reduce((sum, slot) => sum + past.at(slot), 0)) / count;
  if (!(floor > 0)) return;
  // Idle slots are left out, or a series of rare bursts would look regular.
  const ratios = slots.flatMap((slot) => {
    const [actual, usual] = [past.at(slot), usualAt(past, slot, period, maxSeasons)];
    return Math.max(actual, usual) > floor ? [(actual + floor) / (usual + floor)] : [];
  });
  const deviations = Float64Array.from(ratios, (ratio) => Math.abs(Math.log(ratio))).sort();
  pattern.set([period, quantileOfSorted(deviations, deviations.length, normalShare), floor]);
}

/** The median of the known values whole periods before `slot`. */
function usualAt(past: Past, slot: number, period: number, seasons: number): number {
  const values: number[] = [];
  let at = slot - period;
  while (at > past.last) at -= period;
  for (; values.length < seasons && at >= past.first; at -= period) values.push(past.at(at));
  values.sort((a, b) => a - b);
  return ((values[(values.length - 1) >> 1] ?? Number.NaN) + (values[values.length >> 1] ?? Number.NaN)) / 2;
}

/** What the pattern and the latest values allow for one step. */
interface Expectation {
  readonly low: number;
  readonly centre: number;
  readonly high: number;
  /** The load if the present departure ends, and the probability of that. */
  readonly usual: number;
  readonly returnChance: number;
}

export class UsualOutlook {
  private readonly steps: readonly Expectation[];
  private readonly deviation: number;
  private readonly floor: number;
  private readonly tolerance: number;

  /** Returns undefined if the series has no pattern yet. */
  static of(pattern: UsualPattern, past: Past): UsualOutlook | undefined {
    const [period = 0] = pattern;
    const isCurrent = period === (past.period(1) || past.period(0)) && past.count > minSeasons * period;
    return period > 0 && isCurrent ? new UsualOutlook(pattern, past, period) : undefined;
  }

  private constructor(
    pattern: UsualPattern,
    private readonly past: Past,
    private readonly period: number,
  ) {
    this.deviation = pattern[1] ?? 0;
    this.floor = pattern[2] ?? 0;
    this.tolerance = Math.max(minTolerance, Math.exp(toleratedDeviations * this.deviation));
    const lasted = this.departureSlots();
    this.steps = Array.from({ length: past.shape.horizonSteps }, (_, at) => this.expect(at + 1, lasted));
  }

  /** Corrects the quantiles of a step, or with step 0 those of the maximum over the horizon. */
  correct(row: Float64Array | Float32Array, from: number, step: number): void {
    const { low, centre, high, usual, returnChance } = this.steps[step - 1] ?? this.peak();
    const median = row[from + medianIndex] ?? 0;
    const isImplausible = median < low || median > high;
    const corrected = Float64Array.from(quantileLevels, (level, q) => {
      const given = row[from + q] ?? 0;
      const own = centre * Math.exp(this.deviation * (quantileDeviations[q] ?? 0));
      // The models and the pattern disagree, so the outermost quantiles cover both.
      const replaced = q === 0 ? Math.min(given, own) : q === quantileCount - 1 ? Math.max(given, own) : own;
      const value = isImplausible ? replaced : given;
      return q > medianIndex && returnChance > 1 - level ? Math.max(value, usual) : value;
    });
    repairRow(corrected, 0);
    row.set(corrected, from);
  }

  private usual(slot: number): number {
    return usualAt(this.past, slot, this.period, maxSeasons);
  }

  private ratioAt(slot: number): number {
    return (this.past.at(slot) + this.floor) / (this.usual(slot) + this.floor);
  }

  /** The number of latest slots that were all far above the pattern, or all far below. A gap is no evidence. */
  private departureSlots(): number {
    const { past, tolerance } = this;
    const isAbove = this.ratioAt(past.last) > 1;
    let slots = 0;
    for (; slots < 4 * past.shape.horizonSteps && past.isSeen(past.last - slots); slots++) {
      const ratio = this.ratioAt(past.last - slots);
      if (!(isAbove ? ratio > tolerance : ratio < 1 / tolerance)) break;
    }
    return slots;
  }

  private expect(step: number, lasted: number): Expectation {
    const { past, tolerance, floor } = this;
    const slot = past.last + step;
    const usual = this.usual(slot);
    // The departure may scale with the load or add to it.
    const scaled = usual * this.ratioAt(past.last);
    const shifted = Math.max(0, usual + past.at(past.last) - this.usual(past.last));
    const [lower, higher] = [Math.min(scaled, shifted), Math.max(scaled, shifted)];
    const isBelow = higher < usual;
    const persists = lasted >= Math.max(minDepartureSlots, step);
    const returnChance = isBelow && lasted >= minDepartureSlots ? step / (step + lasted) : 0;
    const habit = usualAt(past, slot, past.period(0), minSeasons);
    const low = persists ? lower : Math.min(lower, usual);
    const high = persists && isBelow ? higher : Math.max(higher, usual, habit);
    // Load that has risen above the pattern may go on rising.
    const isRising = lasted > 0 && !isBelow;
    return {
      low: (low + floor) / tolerance - floor,
      centre: persists ? (isBelow ? Math.sqrt(lower * higher) : lower) : usual,
      high: isRising ? Number.POSITIVE_INFINITY : (high + floor) * tolerance - floor,
      usual,
      returnChance,
    };
  }

  private peak(): Expectation {
    const max = (field: keyof Expectation): number => Math.max(...this.steps.map((step) => step[field]));
    const { tolerance } = this;
    // The maximum of noisy values exceeds the maximum of their medians.
    const high = max("high") * tolerance;
    return { low: max("low"), centre: max("centre"), high, usual: max("usual"), returnChance: max("returnChance") };
  }
}
