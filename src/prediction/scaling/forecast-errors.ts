// The distribution of the regression's errors at one lead, learned from predictions made before the fact.
// An error is a scale times a standardised error. The scale follows the recent errors and those at the same time of
// earlier days. Standardised errors have their empirical distribution, with a generalised Pareto tail.

import { daySlots } from "../forecast/horizons.js";
import type { LoadRegression } from "./regression.js";
import { SlotRing } from "./slot-ring.js";

/** The table of probabilities covers standardised errors from `minError`, in steps of 1 / `binsPerUnit`. */
const minError = -8;
const binsPerUnit = 4;
const bins = 400;
const tabulateSlots = 144;
const rememberedSlots = 14 * daySlots;
/** Errors count for this many slots before and after their time of day. */
const nearbySlots = 6;
const hourSlots = 12;
/** The regression needs a day for its seasons, and half a day to learn from. */
const firstOrigin = 1.5 * daySlots;
const recentRate = 0.06;
const dailyDecay = 0.9;
const minHourlyFactor = 0.1;
/** The tail begins at this quantile, and is somewhat heavier than exponential. */
const tailLevel = 0.97;
const tailShape = 0.2;

export class ForecastErrors {
  private count = 0;
  private mean = 0;
  private recent = 0;
  private hourlyMean = 0;
  private readonly dailySums = new Float64Array(daySlots);
  private readonly dailyCounts = new Float64Array(daySlots);
  /** The mean error by slot of the hour, since scheduled jobs change the load at fixed minutes. */
  private readonly hourly = new Float64Array(hourSlots);
  private readonly sizes = new SlotRing();
  private readonly scales = new SlotRing();
  private readonly standardised = new SlotRing();
  private readonly table = new Float64Array(bins + 1);

  constructor(
    private readonly regression: LoadRegression,
    readonly lead: number,
  ) {}

  get isReady(): boolean {
    return this.count >= daySlots / 2;
  }

  /** Takes in the next slot. */
  learn(slot: number): void {
    const { regression, lead } = this;
    const origin = slot - lead;
    const root = Math.sqrt(regression.loads.at(slot));
    const error = origin < firstOrigin ? Number.NaN : root - regression.predict(origin, lead);
    this.standardised.set(slot, error / this.scales.at(slot));
    this.sizes.set(slot, Math.abs(error));
    if (!Number.isNaN(error)) {
      this.mean += (Math.abs(error) - this.mean) / Math.min(++this.count, 3 * daySlots);
      const factor = this.hourlyFactor(slot);
      this.recent += (Math.abs(error) / factor - this.recent) * Math.min(1, recentRate * factor);
      const hourly = this.hourly[slot % hourSlots] ?? 0;
      this.hourly[slot % hourSlots] =
        hourly + (Math.abs(error) - hourly) / Math.ceil(Math.min(this.count, 7 * daySlots) / hourSlots);
      this.hourlyMean += ((this.hourly[slot % hourSlots] ?? 0) - hourly) / hourSlots;
      if (this.count % tabulateSlots === 0) this.tabulate(slot);
    }
    this.learnTimeOfDay(slot - nearbySlots);
    if (this.count >= 2 * nearbySlots) this.scales.set(slot + lead, this.scale(slot, lead, lead));
  }

  /** The expected size of the error from `first` to `ahead` slots after `origin`, the slot learned last. */
  scale(origin: number, first: number, ahead: number): number {
    let factor = 0;
    for (let slot = origin + first; slot <= origin + ahead; slot++) factor = Math.max(factor, this.hourlyFactor(slot));
    const time = (origin + ahead) % daySlots;
    const daily = ((this.dailySums[time] ?? 0) + this.mean) / ((this.dailyCounts[time] ?? 0) + 1);
    const recent = daily + (this.recent - daily) * Math.min(1, (this.lead + hourSlots) / ahead);
    return Math.max(1e-6, (factor * (recent + daily + this.mean)) / 3);
  }

  /** The probability of a standardised error above this one. */
  exceedance(error: number): number {
    const position = (error - minError) * binsPerUnit;
    if (position <= 0) return 1;
    if (position >= bins) return 0;
    const bin = position | 0;
    const above = this.table[bin] ?? 0;
    return above + (position - bin) * ((this.table[bin + 1] ?? 0) - above);
  }

  private hourlyFactor(slot: number): number {
    return (
      minHourlyFactor +
      (1 - minHourlyFactor) * (this.hourlyMean > 0 ? (this.hourly[slot % hourSlots] ?? 0) / this.hourlyMean : 1)
    );
  }

  private learnTimeOfDay(slot: number): void {
    let sum = 0;
    for (let near = slot - nearbySlots; near < slot + nearbySlots; near++) sum += this.sizes.at(near);
    if (Number.isNaN(sum)) return;
    const time = slot % daySlots;
    this.dailySums[time] = dailyDecay * (this.dailySums[time] ?? 0) + sum / (2 * nearbySlots);
    this.dailyCounts[time] = dailyDecay * (this.dailyCounts[time] ?? 0) + 1;
  }

  private tabulate(slot: number): void {
    const errors = this.standardised.sorted(slot - rememberedSlots, slot + 1);
    const tail = errors.subarray(Math.floor(tailLevel * errors.length));
    const threshold = tail[0] ?? 0;
    const meanExcess =
      tail.reduce((sum, error) => sum + Math.min(bins / binsPerUnit, error - threshold), 1) / (tail.length + 1);
    let below = 0;
    for (let bin = 0; bin <= bins; bin++) {
      const error = minError + bin / binsPerUnit;
      while (below < errors.length && (errors[below] ?? 0) <= error) below++;
      const excess = (error - threshold) / (meanExcess * (1 - tailShape));
      this.table[bin] =
        excess < 0
          ? 1 - below / Math.max(1, errors.length)
          : (1 - tailLevel) * (1 + tailShape * excess) ** (-1 / tailShape);
    }
  }
}
