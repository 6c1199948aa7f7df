// Tests the forecasts for the next day: that of a series, and the special days of the total load.

import assert from "node:assert/strict";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { dayMs } from "../../../../src/base/text/time-zone.js";
import { CalendarIndex } from "../../../../src/prediction/forecast/calendar.js";
import { dayAheadSteps, forecastDayAhead } from "../../../../src/prediction/forecast/day-ahead.js";
import { daySlots } from "../../../../src/prediction/forecast/horizons.js";
import { SpecialTotal } from "../../../../src/prediction/forecast/total-history.js";

const nextDay = (days: number, load: (day: number, step: number) => number): Float32Array | undefined =>
  forecastDayAhead(
    Array.from({ length: days * dayAheadSteps }, (_, at) => load(Math.floor(at / dayAheadSteps), at % dayAheadSteps)),
  );
const office = (step: number): number => (step >= 16 && step < 34 ? 100 : 10);

describe("the next day of a series", () => {
  it("needs two days, and repeats what recurred daily or weekly, but no spike", () => {
    assert.equal(
      nextDay(1, (_, step) => office(step)),
      undefined,
    );
    const spiked = nextDay(2, (day, step) => (day === 1 && step === 3 ? 1000 : office(step)));
    assert.deepEqual([spiked?.[3], spiked?.[20]], [10, 100]);
    const weekly = (day: number, step: number): number => (day % 7 === 0 && step === 3 ? 500 : office(step));
    assert.deepEqual(
      [7, 14, 15].map((days) => nextDay(days, weekly)?.[3]),
      [10, 500, 10],
    );
  });

  it("is constant for noise, but keeps a short daily peak within it", () => {
    const random = seededRandom(1);
    assert.equal(new Set(nextDay(7, () => 100 * random.next())).size, 1);
    assert.equal(nextDay(7, (_, step) => (step === 3 ? 400 : 100 * random.next()))?.[3], 400);
  });
});

describe("the next day of the total load", () => {
  it("is lowered only by an earlier day of the same kind", () => {
    const expected = (kind: string): readonly unknown[] => {
      const periods = ["Easter", kind].map((name, at) => ({
        kind: name,
        fromMs: (2 + 2 * at) * dayMs,
        toMs: (3 + 2 * at) * dayMs,
      }));
      const calendar = new CalendarIndex({ timeZone: "UTC", periods });
      const total = new SpecialTotal({ calendar, startMs: 0, slotMs: dayMs / daySlots });
      for (let slot = 0; slot < 3.5 * daySlots; slot++)
        assert.equal(total.take(Math.floor(slot / daySlots) === 2 ? 20 : 100), 100);
      return [total.expected()?.at(0), total.expected()?.at(-1)];
    };
    assert.deepEqual(
      [expected("Easter"), expected("May Day")],
      [
        [Number.NaN, 20],
        [Number.NaN, 100],
      ],
    );
  });
});
