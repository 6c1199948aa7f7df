// Applies a calendar of special days to one series.
// - The series learns the usual load in place of a special day's, so neither its seasons nor the next day are affected.
// - A special day is forecast from the latest days of its kind, at the same time of day.
// - Without such a day the forecast is a guess, whose upper quantiles cover the usual load. The median of a holiday
//   then comes from the latest other holidays, and that of any other period is the usual one.
// - After the clocks change, the upper quantiles cover a load that follows either local time or UTC.

import { lazily } from "../../base/kernel/lazily.js";
import { dayMs } from "../../base/text/time-zone.js";
import { type CalendarIndex, isHoliday, type SpecialPeriod } from "./calendar.js";
import { type History, lastSlot, valueAt } from "./history.js";
import { medianIndex, quantileCount, repairRow } from "./quantiles.js";
import type { SeriesForecast } from "./series.js";

/** A calendar, and the position of a series' slots in time. */
export interface CalendarGrid {
  readonly calendar: CalendarIndex;
  /** The start of slot 0. */
  readonly startMs: number;
  readonly slotMs: number;
}

type ValueAt = (slot: number) => number;

/** The load of one special period. */
interface Observed {
  readonly kind: string;
  readonly isHoliday: boolean;
  readonly noonMs: number;
  readonly first: number;
  /** The mean load of the week before. */
  readonly level: number;
  readonly actual: Float32Array;
  /** What the series learned instead. */
  readonly usual: Float32Array;
}

/** One slot of an earlier period. */
interface Precedent {
  readonly actual: number;
  readonly usual: number;
  /** Whether the period is of the kind being forecast. */
  readonly isOwn: boolean;
}

/** The usual load is the median of this many weeks, or days in the first week. */
const usualSeasons = 3;
/** The weeks that `usual-pattern.ts` consults, and in which a change of the clocks therefore matters. */
const patternWeeks = 5;
const daysConsulted = 3;
const clearlyHigher = 1.1;
/** Periods that are remembered after they have left the series' history. */
const maxOldPeriods = 64;
/** Slots over which the load so far is compared with the expected one. */
const recentSlots = 3;
/** Added to both sides of a ratio, as a share of the mean load, so that noise around zero has no effect. */
const floorShare = 0.03;
/** Quantiles relative to the expected load, without an earlier day of the kind and with one. */
const guessFactors = [0.1, 0.2, 0.5, 1, 1.1, 1.25, 1.5, 2.5] as const;
const knownFactors = [0.7, 0.76, 0.87, 1, 1.12, 1.25, 1.35, 1.6] as const;

export class SpecialDays {
  /** In the order of time. */
  private readonly observed = new Map<SpecialPeriod, Observed>();

  constructor(readonly grid: CalendarGrid) {}

  /** Records the value of the slot after `history`, and returns the value that the series should learn. */
  take(history: History, slot: number, value: number): number {
    this.forgetBefore(slot - history.cap);
    return this.replace((at) => valueAt(history, at), slot, value);
  }

  /** Like `take`, for a whole history. */
  takeAll(first: number, values: Float32Array): Float32Array {
    const learned = values.slice();
    const before: ValueAt = (slot) => learned[slot - first] ?? Number.NaN;
    for (const [at, value] of values.entries()) learned[at] = this.replace(before, first + at, value);
    return learned;
  }

  /** Reverses `take`: puts the observed load back into `values`, which start at slot `first`. */
  restore(first: number, values: Float32Array): void {
    for (const day of this.observed.values()) {
      const end = Math.min(first + values.length, day.first + day.actual.length);
      for (let slot = Math.max(first, day.first); slot < end; slot++)
        if (!Number.isNaN(day.usual[slot - day.first])) values[slot - first] = day.actual[slot - day.first] ?? 0;
    }
  }

  /** Corrects the series' forecast in place. Returns whether any of its steps is a guess. */
  correct(history: History, { origin, steps, max }: SeriesForecast): boolean {
    const learned: ValueAt = (slot) => valueAt(history, slot);
    const before = steps.slice();
    const level = lazily(() => this.levelBefore(learned, origin + 1));
    let isGuess = false;
    for (let step = 1; origin >= 0 && step * quantileCount <= steps.length; step++) {
      const row = steps.subarray((step - 1) * quantileCount, step * quantileCount);
      const period = this.periodOf(origin + step);
      this.coverClockChange(learned, origin + step, row);
      if (period !== undefined && !this.expect(level, period, origin, origin + step, row)) isGuess = true;
    }
    if (steps.some((value, at) => value !== before[at])) correctMax(max, before, steps);
    return isGuess;
  }

  /**
   * The load to provide for in the `count` slots after `history`; NaN in ordinary ones. A guess is never below the
   * usual load. In the week after the clocks change, a slot is special if its load is clearly higher by local time.
   */
  expectedLoads(history: History, count: number): Float32Array {
    const { calendar, startMs, slotMs } = this.grid;
    const learned: ValueAt = (slot) => valueAt(history, slot);
    const origin = lastSlot(history);
    const level = lazily(() => this.levelBefore(learned, origin + 1));
    return new Float32Array(count).map((_, step) => {
      const slot = origin + 1 + step;
      const atMs = startMs + slot * slotMs;
      const period = this.periodOf(slot);
      const shiftMs = calendar.offsetAt(atMs) - calendar.offsetAt(atMs - 7 * dayMs);
      if (period === undefined && shiftMs === 0) return Number.NaN;
      const usual = this.usualLoad(learned, slot, learned(origin));
      if (period === undefined) {
        const byUtc = this.usualLoad(learned, slot - Math.round(shiftMs / slotMs), usual);
        return usual > clearlyHigher * byUtc ? usual : Number.NaN;
      }
      const row = new Float64Array(quantileCount).fill(usual);
      const isKnown = this.expect(level, period, origin, slot, row);
      return Math.max(row[medianIndex] ?? 0, isKnown ? 0 : usual);
    });
  }

  /** Whether one of the `count` slots after `history` is in a special period of a kind that has not been observed. */
  hasNewKind(history: History, count: number): boolean {
    return Array.from({ length: count }, (_, step) => lastSlot(history) + 1 + step).some((slot) => {
      const period = this.periodOf(slot);
      return period !== undefined && !this.earlierAt(period, slot, 1).some(({ isOwn }) => isOwn);
    });
  }

  private usualLoad(learned: ValueAt, slot: number, fallback: number): number {
    return firstKnown(this.usualAt(learned, slot, 7), this.usualAt(learned, slot, 1), fallback);
  }

  private periodOf(slot: number): SpecialPeriod | undefined {
    const { calendar, startMs, slotMs } = this.grid;
    return slotMs > dayMs ? undefined : calendar.periodIn(startMs + slot * slotMs, startMs + (slot + 1) * slotMs);
  }

  private replace(learned: ValueAt, slot: number, value: number): number {
    const period = this.periodOf(slot);
    if (period === undefined) return value;
    const day = this.observed.get(period) ?? this.begin(learned, period, slot);
    const usual = this.usualLoad(learned, slot, value);
    day.actual[slot - day.first] = value >= 0 ? value : Number.NaN;
    day.usual[slot - day.first] = usual;
    // A gap must stay one, because it prevents scale-in.
    return value >= 0 ? usual : Number.NaN;
  }

  private begin(learned: ValueAt, period: SpecialPeriod, first: number): Observed {
    const { calendar, startMs, slotMs } = this.grid;
    const length = Math.ceil((period.toMs - startMs) / slotMs) - first;
    const day: Observed = {
      kind: period.kind.toLowerCase(),
      isHoliday: isHoliday(period),
      noonMs: calendar.noonOf(period),
      first,
      level: this.levelBefore(learned, first),
      actual: new Float32Array(length).fill(Number.NaN),
      usual: new Float32Array(length).fill(Number.NaN),
    };
    this.observed.set(period, day);
    return day;
  }

  private forgetBefore(slot: number): void {
    for (const [period, { first, actual }] of this.observed) {
      if (this.observed.size <= maxOldPeriods || first + actual.length > slot) return;
      this.observed.delete(period);
    }
  }

  /** The median at the same local time, whole multiples of `days` earlier; NaN if there is no such value. */
  private usualAt(learned: ValueAt, slot: number, days: number): number {
    const { calendar, startMs, slotMs } = this.grid;
    const atMs = startMs + slot * slotMs;
    const values: number[] = [];
    for (let back = 1; back <= usualSeasons; back++) {
      const agoMs = back * days * dayMs;
      const shiftMs = calendar.offsetAt(atMs) - calendar.offsetAt(atMs - agoMs);
      values.push(learned(slot - Math.round((agoMs - shiftMs) / slotMs)));
    }
    return medianOf(values);
  }

  private levelBefore(learned: ValueAt, slot: number): number {
    let [sum, count] = [0, 0];
    for (let at = slot - Math.round((7 * dayMs) / this.grid.slotMs); at < slot; at++) {
      const value = learned(at);
      if (!(value >= 0)) continue;
      sum += value;
      count++;
    }
    return sum / Math.max(1, count);
  }

  private coverClockChange(learned: ValueAt, slot: number, row: Float64Array): void {
    const { calendar, startMs, slotMs } = this.grid;
    const atMs = startMs + slot * slotMs;
    if (calendar.offsetAt(atMs) === calendar.offsetAt(atMs - patternWeeks * 7 * dayMs)) return;
    const local = this.usualLoad(learned, slot, 0);
    for (let q = medianIndex + 1; q < quantileCount; q++) row[q] = Math.max(row[q] ?? 0, local);
  }

  /** Replaces the usual forecast in `row` with that of a special period. Returns false if it is a guess. */
  private expect(
    levelNow: () => number,
    period: SpecialPeriod,
    origin: number,
    slot: number,
    row: Float64Array,
  ): boolean {
    const today = this.observed.get(period);
    const level = today?.level ?? levelNow();
    const floor = floorShare * level;
    const usual = row[medianIndex] ?? 0;
    const earlier = this.earlierAt(period, slot, level);
    const isKnown = earlier.some(({ isOwn }) => isOwn);
    const expected = earlier.length > 0 ? medianOf(earlier.map(({ actual }) => actual)) : usual;
    const centre = expected * (today === undefined ? 1 : this.surpriseOf(period, today, origin));
    // The load may depend only on the kind of day, or be a multiple of that weekday's usual load.
    const candidates = earlier.flatMap((day) => [
      day.actual,
      (usual * (day.actual + floor)) / (day.usual + floor) || 0,
    ]);
    const [low, high] = [Math.min(centre, expected, ...candidates), Math.max(centre, expected, ...candidates)];
    for (const [q, given] of row.entries()) {
      const base = q < medianIndex ? low : q > medianIndex ? high : centre;
      const value =
        base * (isKnown ? (knownFactors[q] ?? 1) ** (1 / Math.sqrt(earlier.length)) : (guessFactors[q] ?? 1));
      // The interval is never narrower, relative to the load, than on a usual day.
      const noisy = (base * (given + floor)) / (usual + floor) || 0;
      row[q] =
        q < medianIndex ? Math.min(value, noisy) : Math.max(value, noisy, isKnown || q === medianIndex ? 0 : given);
    }
    repairRow(row, 0);
    return isKnown;
  }

  /** This time of day in the latest periods of the same kind, or else other holidays, scaled to the present `level`. */
  private earlierAt(period: SpecialPeriod, slot: number, level: number): Precedent[] {
    const [kind, noonMs] = [period.kind.toLowerCase(), this.grid.calendar.noonOf(period)];
    const borrows = isHoliday(period);
    const found: Precedent[] = [];
    for (const day of this.observed.values()) {
      const isOwn = day.kind === kind;
      if (!(isOwn || (borrows && day.isHoliday)) || day.noonMs >= noonMs) continue;
      const at = slot - Math.round((noonMs - day.noonMs) / this.grid.slotMs) - day.first;
      const [actual = Number.NaN, usual = 0] = [day.actual[at], day.usual[at]];
      // A series that had no load before that day says nothing about the present one.
      if (actual >= 0 && day.level > 0)
        found.push({ actual: (actual * level) / day.level, usual: (usual * level) / day.level, isOwn });
    }
    const own = found.filter(({ isOwn }) => isOwn);
    return (own.length > 0 ? own : found).slice(-daysConsulted);
  }

  /** The ratio of the period's latest load to what was expected of it. */
  private surpriseOf(period: SpecialPeriod, today: Observed, origin: number): number {
    let actual = recentSlots * floorShare * today.level;
    let expected = actual;
    for (let slot = origin - recentSlots + 1; slot <= origin; slot++) {
      const value = today.actual[slot - today.first] ?? Number.NaN;
      if (Number.isNaN(value)) continue;
      const earlier = this.earlierAt(period, slot, today.level).map((day) => day.actual);
      actual += value;
      expected += firstKnown(medianOf(earlier), today.usual[slot - today.first] ?? value);
    }
    return expected > 0 ? actual / expected : 1;
  }
}

/** Keeps the margin of the maximum over the highest step, and shrinks it with the load. */
function correctMax(max: Float64Array, before: Float64Array, after: Float64Array): void {
  for (const [q, given] of max.entries()) {
    const highest = (rows: Float64Array): number => Math.max(...rows.filter((_, at) => at % quantileCount === q));
    const [was, is] = [highest(before), highest(after)];
    max[q] = is + Math.max(0, given - was) * (is < was ? is / was : 1);
  }
  repairRow(max, 0);
}

/** Ignores NaN, and returns it if there is no other value. */
function medianOf(values: readonly number[]): number {
  const known = values.filter((value) => value >= 0).sort((a, b) => a - b);
  return ((known[(known.length - 1) >> 1] ?? Number.NaN) + (known[known.length >> 1] ?? Number.NaN)) / 2;
}

function firstKnown(...values: readonly number[]): number {
  return values.find((value) => value >= 0) ?? Number.NaN;
}
