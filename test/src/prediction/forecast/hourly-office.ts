// An office's hourly load in local time, with its forecasts.

import assert from "node:assert/strict";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { dateText, dayMs, timeZoneNamed } from "../../../../src/base/text/time-zone.js";
import { calendarOf, type SpecialDay } from "../../../../src/prediction/calendar/days.js";
import { CalendarIndex } from "../../../../src/prediction/forecast/calendar.js";
import { highIndex, lowIndex, medianIndex, quantileCount } from "../../../../src/prediction/forecast/quantiles.js";
import { rebuildSeries } from "../../../../src/prediction/forecast/rebuild.js";
import { forecast, isRefitDue, observe, refit } from "../../../../src/prediction/forecast/series.js";
import { SpecialDays } from "../../../../src/prediction/forecast/special-days.js";

const hourMs = 3_600_000;
const timeZone = "Europe/Oslo";
const zone = timeZoneNamed(timeZone) ?? assert.fail();
/** Mondays. The clocks change on day 34 after the last two. */
export const mondays = { summer: Date.UTC(2026, 5, 1), spring: Date.UTC(2026, 1, 23), autumn: Date.UTC(2026, 8, 21) };

export type Load = (day: number, hour: number) => number;
const shaped = (peak: number, hour: number): number => 50 + peak * Math.exp(-(((hour - 12.5) / 4.5) ** 4));
export const office =
  (peaks: Readonly<Record<number, number>> = {}): Load =>
  (day, hour) =>
    shaped(peaks[day] ?? (day % 7 >= 5 ? 100 : 950), hour);

/** An hourly series in local time, with four weeks of history. */
export class Hourly {
  private next = 28 * 24;
  private readonly startMs: number;
  private readonly random = seededRandom(7);
  private readonly special: SpecialDays | undefined;
  private readonly series;

  constructor(
    private readonly load: Load,
    days: readonly (readonly [day: number, kind: string])[] | undefined,
    private readonly monday = mondays.summer,
  ) {
    this.startMs = zone.instantOf(monday);
    const listed = days?.map(([day, kind]): SpecialDay => ({ from: dateText(monday + day * dayMs), kind }));
    const calendar = listed && calendarOf({ timeZone, days: listed });
    if (calendar?.ok)
      this.special = new SpecialDays({
        calendar: new CalendarIndex(calendar.value),
        startMs: this.startMs,
        slotMs: hourMs,
      });
    const values = Float32Array.from({ length: this.next }, (_, slot) => this.noisy(slot));
    this.series = rebuildSeries(
      { intervalMs: hourMs, horizonSteps: 12 },
      0,
      this.special?.takeAll(0, values) ?? values,
    );
  }

  loadAt(slot: number): number {
    const atMs = this.startMs + slot * hourMs;
    const hours = (atMs + zone.offsetAt(atMs) - this.monday) / hourMs;
    return this.load(Math.floor(hours / 24), hours % 24);
  }

  private noisy(slot: number): number {
    return this.loadAt(slot) * (0.95 + 0.1 * this.random.next());
  }

  forecastAt(origin: number) {
    const { series, special } = this;
    for (; this.next <= origin; this.next++) {
      const value = this.noisy(this.next);
      observe(series, this.next, special?.take(series.history, this.next, value) ?? value);
      if (isRefitDue(series)) refit(series);
    }
    const predicted = forecast(series);
    const isUnknownDay = special?.correct(series.history, predicted) ?? false;
    return { ...predicted, guess: isUnknownDay ? "specialDay" : undefined };
  }

  /** The forecast for 13:00, made at `hour`. */
  midday(day: number, hour = 3) {
    const { steps, max, guess } = this.forecastAt(24 * day + hour);
    const at = (index: number): number => steps[(12 - hour) * quantileCount + index] ?? 0;
    return {
      load: this.loadAt(24 * day + 13),
      low: at(lowIndex),
      median: at(medianIndex),
      high: at(highIndex),
      peak: max[medianIndex] ?? 0,
      guess,
    };
  }
}
