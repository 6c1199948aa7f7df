import assert from "node:assert/strict";
import { unreliableForecasts } from "../../../scripts/cli/plan.js";

describe("the summary of unreliable forecasts", () => {
  const series = { fragment: 0, group: "client" };

  it("counts learning series by their field, whatever the reason says", () => {
    const untrusted = [
      { ...series, why: "too new", isLearning: true },
      { ...series, why: "only half was covered", isLearning: false },
    ];
    assert.match(unreliableForecasts(untrusted, 5), /: 1 are still learning.* half/);
  });
});
