// Predicts the total load for up to a day, by one ridge regression per lead on recent levels and on earlier days and
// weeks. It works on the square root of the load, whose noise depends less on the level.
// Invariant: a prediction uses nothing after its origin, even if it is requested later. History can thus be replayed.

import { daySlots } from "../forecast/horizons.js";
import { addRow, Solver } from "../forecast/normal.js";
import { ringSlots, SlotRing } from "./slot-ring.js";

/**
 * The leads that have a regression, in slots. Any other lead uses the next longer one, or the last. None is a multiple
 * of an hour: a whole cycle ahead, the present load is a good prediction, which is true of no neighbouring lead.
 */
const fittedLeads = [1, 2, 3, 4, 5, 7, 10, 14, 19, 26, 37, 55, 89, 151];
const fitOfLead = Uint8Array.from({ length: daySlots + 1 }, (_, lead) =>
  Math.min(fittedLeads.length - 1, fittedLeads.filter((one) => one < lead).length),
);
/** Smoothing factors of the recent levels. */
const levelRates = [1 / 2, 1 / 8, 1 / 144];
/** The days back whose median forms each season: yesterday, the last week, and this day of the week. */
const seasonDays = [[1], [1, 2, 3, 4, 5, 6, 7], [7, 14, 21]];
/** An intercept, the last change, the levels, and two features per season. */
const columns = 2 + levelRates.length + 2 * seasonDays.length;
const noWeights = new Float64Array(fittedLeads.length * columns);
const refitSlots = 32;
const ridge = 0.001;
const decay = 1 - 1 / (7 * daySlots);
/** An error above this multiple of the mean has less weight, as in Huber regression. */
const outlierErrors = 3;

export class LoadRegression {
  /** The number of slots observed. */
  length = 0;
  /** The observed loads; NaN in gaps. */
  readonly loads = new SlotRing();
  /** Gaps are filled in these. */
  private readonly roots = new SlotRing();
  private readonly usualRoots = new SlotRing();
  private readonly levels = levelRates.map(() => new SlotRing());
  /** Known for a day ahead. */
  private readonly seasons = seasonDays.map(() => new SlotRing());
  private readonly fits = fittedLeads.map((lead) => ({
    lead,
    sums: new Float64Array(((columns + 1) * (columns + 2)) / 2),
    meanError: 0,
  }));
  /** The weights of each period of `refitSlots`, as [fit × column]. */
  private readonly weights: Float64Array[] = [];
  private readonly solver = new Solver(columns);
  private readonly row = new Float64Array(columns + 1);

  /** `usual` is what the load would have been on an ordinary day. An invalid load counts as a gap. */
  observe(load: number, usual: number): void {
    const slot = this.length++;
    const root = isValid(load) ? Math.sqrt(load) : this.filler(slot);
    this.loads.set(slot, isValid(load) ? load : Number.NaN);
    this.roots.set(slot, root);
    this.usualRoots.set(slot, isValid(usual) ? Math.sqrt(usual) : root);
    this.levels.forEach((level, at) => {
      const before = slot === 0 ? root : level.at(slot - 1);
      level.set(slot, before + (levelRates[at] ?? 0) * (root - before));
    });
    this.extendSeasons(slot);
    if (slot % refitSlots === 0) this.refit(slot);
    if (isValid(load)) this.learn(slot);
  }

  /** The predicted square root of the load `lead` slots after `origin`. It needs a day of history before the origin. */
  predict(origin: number, lead: number): number {
    const { row, levels, seasons } = this;
    const root = this.roots.at(origin);
    let column = 0;
    row[column++] = 1;
    row[column++] = root - this.roots.at(origin - 1);
    for (const level of levels) row[column++] = level.at(origin) - root;
    for (const season of seasons) {
      const then = season.at(origin + lead);
      row[column++] = then - season.at(origin);
      row[column++] = then - root;
    }
    const weights = this.weights[periodOf(origin)] ?? noWeights;
    const first = (fitOfLead[lead] ?? 0) * columns;
    let sum = root;
    for (let at = 0; at < columns; at++) sum += (row[at] ?? 0) * (weights[first + at] ?? 0);
    return Math.max(0, sum);
  }

  private filler(slot: number): number {
    const back = [7 * daySlots, daySlots, 1].find((slots) => slots <= slot);
    return back === undefined ? 0 : this.usualRoots.at(slot - back);
  }

  private extendSeasons(slot: number): void {
    const target = slot + daySlots;
    let value = 0;
    this.seasons.forEach((season, at) => {
      const values: number[] = [];
      for (const days of seasonDays[at] ?? [])
        if (days * daySlots <= target) values.push(this.usualRoots.at(target - days * daySlots));
      // A season without history repeats the previous one.
      if (values.length > 0) value = median(values);
      season.set(target, value);
    });
  }

  private learn(slot: number): void {
    for (const fit of this.fits) {
      const origin = slot - fit.lead;
      if (origin < daySlots || Number.isNaN(this.loads.at(origin))) continue;
      const error = Math.abs(this.roots.at(slot) - this.predict(origin, fit.lead));
      fit.meanError += (error - fit.meanError) / Math.min(daySlots, origin - daySlots + 1);
      const limit = outlierErrors * fit.meanError;
      // The prediction has left its features in the row.
      this.row[columns] = this.roots.at(slot) - this.roots.at(origin);
      addRow(fit.sums, this.row, 0, columns, decay, error > limit ? limit / error : 1);
    }
  }

  private refit(slot: number): void {
    const weights = noWeights.slice();
    for (const [at, { sums }] of this.fits.entries())
      this.solver.solve(sums, columns, ridge, [], weights, at * columns);
    this.weights[periodOf(slot)] = weights;
  }
}

function periodOf(slot: number): number {
  return Math.floor((slot % ringSlots) / refitSlots);
}

function isValid(load: number): boolean {
  return load >= 0 && load < 1e15;
}

function median(values: number[]): number {
  values.sort((a, b) => a - b);
  return ((values[(values.length - 1) >> 1] ?? 0) + (values[values.length >> 1] ?? 0)) / 2;
}
