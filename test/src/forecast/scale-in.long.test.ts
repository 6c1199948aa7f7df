// Scaling decisions around special days, changes of the clocks and gaps in the history.

import assert from "node:assert/strict";
import { highIndex, quantileCount } from "../../../src/forecast/quantiles.js";
import { Hourly, type Load, mondays, office } from "./hourly-office.js";

describe("scale-in", function () {
  this.timeout(60_000);

  it("does not happen on a guess, and resumes afterwards", () => {
    const { removed } = new Hourly(office({ 30: 100 }), [[30, "holiday"]]).scale(28, 33);
    // The horizon includes the holiday from noon of the day before until its last hour.
    const between = (from: number, to: number): boolean => removed.some((slot) => slot >= 24 * from && slot < 24 * to);
    assert.deepEqual([between(28, 29), between(29.5, 30.95), between(31, 32)], [true, false, true]);
  });

  for (const season of ["spring", "autumn"] as const)
    for (const days of [[], undefined])
      it(`is not misled by the ${season} change of the clocks, ${days === undefined ? "without" : "with"} a time zone`, () => {
        const { removed, regretted } = new Hourly(office(), days, mondays[season]).scale(33, 47);
        assert.ok(removed.length >= 8, `${removed}`);
        assert.deepEqual(regretted, []);
      });

  it("leaves room for the earlier morning after the spring change, given the time zone", () => {
    const shortfall = (days: [] | undefined): number => {
      const series = new Hourly(office(), days, mondays.spring);
      const nine = 35 * 24 + 8;
      return series.loadAt(nine) / (series.forecastAt(nine - 4).steps[3 * quantileCount + highIndex] ?? 0);
    };
    assert.ok(shortfall(undefined) > 1.3 && shortfall([]) < 1.06, `${shortfall(undefined)} ${shortfall([])}`);
  });

  it("is not based on a gap of three days", () => {
    const load: Load = (day, hour) => (day >= 34 && day <= 36 ? Number.NaN : office()(day, hour));
    const { removed, regretted } = new Hourly(load, undefined).scale(32, 47);
    assert.deepEqual([...regretted, ...removed.filter((slot) => slot >= 35 * 24 && slot < 37.7 * 24)], []);
    assert.ok(removed.some((slot) => slot > 39 * 24));
  });
});
