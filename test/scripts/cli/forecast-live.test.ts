import assert from "node:assert/strict";
import type { ForecastResult } from "../../../cluster/client/forecasts.js";
import { plotOf } from "../../../scripts/cli/forecast-live.js";

describe("the plot of foreshard forecast", () => {
  it("is drawn even if all recent values are missing", () => {
    const steps = [1, 2].map((load) => Array<number>(9).fill(load));
    const total = { recent: [null, null], steps } as unknown as ForecastResult["total"];
    assert.match(plotOf({ total, stepMs: 60_000, horizon: "short", table: "t" }), /0 past values, then 2 steps/);
  });
});
