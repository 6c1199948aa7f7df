import assert from "node:assert/strict";
import { type SizeSample, sizeHistoryMs, withSample } from "../../../../src/control/ledger/sizes.js";
import { grownBy, growthOf, timeUntil } from "../../../../src/control/storage/growth.js";
import { dayMs } from "../../../../src/control/storage/tuning.js";

const hourMs = dayMs / 24;

function historyOf(hours: number, sizeAt: (hour: number) => number): readonly SizeSample[] {
  let history: readonly SizeSample[] = [];
  for (let hour = 0; hour < hours; hour++) history = withSample(history, [hour * hourMs, sizeAt(hour)]);
  return history;
}

function growthIn(days: number, hours: number, sizeAt: (hour: number) => number): number {
  return Math.round(grownBy(growthOf(historyOf(hours, sizeAt), [hours * hourMs, sizeAt(hours)]), days * dayMs));
}

describe("growth forecasts", () => {
  it("extrapolates steady growth from any length of history", () => {
    for (const hours of [1, 5, 30, 100, 1000])
      assert.equal(
        growthIn(10, hours, (hour) => 5000 + 10 * hour),
        2400,
      );
  });

  it("does not extrapolate one import or deletion", () => {
    for (const step of [1e6, -1e6])
      for (const at of [40, 110, 199])
        assert.equal(
          growthIn(10, 200, (hour) => 2e6 + 10 * hour + (hour >= at ? step : 0)),
          2400,
        );
    assert.equal(
      growthIn(10, 20, (hour) => 1000 * Math.min(hour, 15)),
      0,
    );
  });

  it("follows growth in office hours at any time of day", () => {
    const sizeAt = (hour: number): number => 800 * Math.floor(hour / 24) + 100 * Math.min(8, hour % 24);
    for (let hours = 240; hours < 264; hours++) assert.ok(Math.abs(growthIn(30, hours, sizeAt) / 24_000 - 1) < 0.15);
  });

  it("expects a burst to continue for a while, and nothing of a shrinking or new table", () => {
    assert.equal(
      growthIn(30, 200, (hour) => 100 * Math.max(0, hour - 194)),
      1200,
    );
    assert.equal(
      growthIn(30, 200, (hour) => 1000 - hour),
      0,
    );
    assert.equal(growthOf([[0, 1]], [1000, 1e9]).historyMs, 0);
  });

  it("expects nothing more of a bulk load that has ended, but bridges a short pause of slow growth", () => {
    const load = Array.from({ length: 7 }, (_, at): SizeSample => [at * 30_000, at * 1e9]);
    const inADay = (...sizes: Parameters<typeof growthOf>): number => grownBy(growthOf(...sizes), dayMs);
    assert.ok(inADay(load, [210_000, 7e9], [180_000, 6e9]) > 1e12);
    assert.equal(inADay(load, [240_000, 6e9 + 5000], [195_000, 6e9]), 0);
    const slow = Array.from({ length: 7 }, (_, at): SizeSample => [at * 300_000, at * 1e6]);
    assert.ok(inADay(slow, [1_860_000, 6e6], [1_815_000, 6e6]) > 2e8);
  });

  it("keeps a bounded history of a week, and survives a clock that is set back", () => {
    const history = historyOf(2000, (hour) => hour);
    const ageMs = 1999 * hourMs - (history[0]?.[0] ?? 0);
    assert.ok(history.length <= 32 && ageMs >= sizeHistoryMs && ageMs < sizeHistoryMs + dayMs);
    assert.deepEqual(withSample(history, [5, 7]), [[5, 7]]);
    assert.equal(grownBy(growthOf(history, [5, 7]), dayMs), 0);
  });

  it("finds when a limit is reached", () => {
    assert.ok(Math.abs(Number(timeUntil((ms) => ms, dayMs)) - dayMs) <= 1000);
    assert.deepEqual([timeUntil(() => 2, 1), timeUntil(() => 1, 1)], [0, null]);
  });
});
