// An office's hourly load in local time, with its forecasts and the scaling decisions that follow from them.

import assert from "node:assert/strict";
import { calendarOf, type SpecialDay } from "../../../src/calendar/days.js";
import { CalendarIndex } from "../../../src/forecast/calendar.js";
import { dependsOnGap } from "../../../src/forecast/gaps.js";
import { highIndex, lowIndex, medianIndex, quantileCount } from "../../../src/forecast/quantiles.js";
import { rebuildSeries } from "../../../src/forecast/rebuild.js";
import { forecast, isRefitDue, observe, refit } from "../../../src/forecast/series.js";
import { SpecialDays } from "../../../src/forecast/special-days.js";
import { seededRandom } from "../../../src/kernel/random.js";
import { noMemory, wantedNodes } from "../../../src/scaling/wanted.js";
import { dateText, dayMs, timeZoneNamed } from "../../../src/text/time-zone.js";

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
    return { ...predicted, guess: isUnknownDay ? "specialDay" : dependsOnGap(series) ? "gap" : undefined };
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

  /** Scales hourly, with nodes that serve 100 each. Returns the slots of the scale-ins, and of those that were regretted. */
  scale(fromDay: number, toDay: number) {
    const [removed, regretted]: [number[], number[]] = [[], []];
    let [present, memory] = [12, noMemory(0)];
    for (let slot = 24 * fromDay; slot < 24 * toDay; slot++) {
      const { steps, guess } = this.forecastAt(slot);
      const outlook = { endsMs: Array.from({ length: 12 }, (_, step) => (step + 1) * hourMs), quantiles: steps, guess };
      const decision = wantedNodes({
        ...{
          nowMs: slot * hourMs,
          load: this.loadAt(slot) || 0,
          outlook,
          nodeLoad: 100,
          risk: 0.05,
          horizonMs: 12 * hourMs,
        },
        ...{
          startMs: 120_000,
          moveMs: 600_000,
          movedAtOnce: 4,
          least: 1,
          most: 40,
          present,
          memory,
        },
      });
      if (decision.wanted < present) removed.push(slot);
      if (decision.wanted < present && Math.max(this.loadAt(slot + 1), this.loadAt(slot + 2)) > 100 * decision.wanted)
        regretted.push(slot);
      [present, memory] = [decision.wanted, decision.memory];
    }
    return { removed, regretted };
  }
}
