// Scaling decisions around changes of the clocks and gaps in the history.

import assert from "node:assert/strict";
import { highIndex, quantileCount } from "../../../../src/prediction/forecast/quantiles.js";
import { noisy, ScaledCluster } from "../scaling/scaled-cluster.js";
import { Hourly, type Load, mondays, office } from "./hourly-office.js";

/** Scales nodes that serve 100 each. Returns the days, with fractions, of scale-ins and of overloaded slots. */
function scale(series: Hourly, fromDay: number, toDay: number) {
  const loadAt = (slot: number): number => {
    const [hour, part] = [Math.floor(slot / 12), (slot % 12) / 12];
    return ((1 - part) * series.loadAt(hour) + part * series.loadAt(hour + 1)) / 100;
  };
  const { removed, overloaded } = new ScaledCluster(noisy(loadAt), fromDay).run(toDay - fromDay);
  return { removed: removed.map((slot) => slot / 288), overloaded: overloaded.map((slot) => slot / 288) };
}

describe("scale-in", function () {
  this.timeout(60_000);

  for (const season of ["spring", "autumn"] as const)
    it(`causes no overload around the ${season} change of the clocks, without a time zone`, () => {
      const { removed, overloaded } = scale(new Hourly(office(), undefined, mondays[season]), 33, 47);
      assert.ok(removed.length >= 8, `${removed}`);
      assert.deepEqual(overloaded, []);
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
    const { removed, overloaded } = scale(new Hourly(load, undefined), 32, 47);
    assert.deepEqual([...overloaded, ...removed.filter((day) => day >= 34 && day < 37.7)], []);
    assert.ok(removed.some((day) => day > 39));
  });
});
