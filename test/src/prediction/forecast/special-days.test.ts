// Forecasts with a calendar of special days.

import assert from "node:assert/strict";
import { Hourly, office } from "./hourly-office.js";

function assertRight(found: ReturnType<Hourly["midday"]>, share: number): void {
  const { load, low, median, high, peak, guess } = found;
  const isNear = Math.abs(median / load - 1) <= share && Math.abs(peak / load - 1) <= 2 * share;
  assert.ok(isNear && low <= load && load <= high && guess === undefined, JSON.stringify(found));
}

describe("forecasts with a calendar", () => {
  it("treat the first holiday as a guess, follow it during the day, and forecast the next day as usual", () => {
    const series = new Hourly(office({ 28: 100 }), [[28, "holiday"]]);
    const early = series.midday(28);
    assert.ok(early.guess === "specialDay" && early.low < 150 && early.high > 1200, JSON.stringify(early));
    const late = series.midday(28, 11);
    assert.ok(late.median < 2 * late.load && late.high > 1000, JSON.stringify(late));
    assertRight(series.midday(29, 1), 0.1);
    assertRight(series.midday(35), 0.1);
  });

  it("predict a day from earlier ones of its kind only, on any weekday", () => {
    const days = [
      [15, "Sale"],
      [23, "holiday"],
      [29, "holiday"],
      [33, "sale"],
      [36, "strike"],
    ] as const;
    const series = new Hourly(office({ 15: 3000, 23: 100, 29: 100, 33: 3000 }), days);
    assertRight(series.midday(29), 0.15);
    assertRight(series.midday(30), 0.1);
    assertRight(series.midday(33), 0.15);
    assertRight(series.midday(34), 0.15);
    assert.equal(series.midday(36).guess, "specialDay");
  });

  it("borrow from other holidays for a new one, but neither from a sale nor for one", () => {
    const names = { 15: "Ascension", 22: "Whit Monday", 23: "sale", 24: "sale", 29: "Midsummer", 31: "Black Friday" };
    const days = Object.entries(names).map(([day, kind]) => [Number(day), kind] as const);
    const series = new Hourly(office({ 15: 150, 22: 150, 23: 3000, 24: 3000, 29: 150 }), days);
    const { load, median, high, guess } = series.midday(29);
    assert.ok(Math.abs(median / load - 1) < 0.15 && high > 950 && guess === "specialDay", `${median}, ${high}`);
    assert.ok(series.midday(31).median > 900);
  });

  it("start a launch from the usual forecast, although there are holidays to borrow from", () => {
    const days = [15, 22, 29].map((day) => [day, day === 29 ? "launch" : "holiday"] as const);
    assert.ok(new Hourly(office({ 15: 150, 22: 150 }), days).midday(29).median > 900);
  });

  it("keep even a majority of special Mondays out of the weekly pattern", () => {
    const load = office({ 14: 100, 21: 100, 28: 100 });
    assert.ok(new Hourly(load, undefined).midday(35).median < 500);
    assertRight(
      new Hourly(
        load,
        [14, 21, 28].map((day) => [day, "holiday"]),
      ).midday(35),
      0.1,
    );
  });

  it("are unchanged away from special days", () => {
    assert.deepEqual(
      new Hourly(office(), [[40, "sale"]]).forecastAt(700),
      new Hourly(office(), undefined).forecastAt(700),
    );
  });
});
