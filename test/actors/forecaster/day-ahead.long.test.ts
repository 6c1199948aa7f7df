// Tests that the next day's forecast gets from the load samples to the planner.

import assert from "node:assert/strict";
import { createForecastCache } from "../../../actors/forecaster/forecast-cache.js";
import { buildDayLoads } from "../../../actors/leader/planner/day-loads.js";
import { decodeNews } from "../../../src/api/protocol/forecast-codec.js";
import { Ensemble } from "./ensemble.js";

/** With a sample every second. */
const [daySeconds, stepSeconds] = [8640, 180];

describe("the forecast for the next day", () => {
  it("places a daily peak at its time, until the forecast is stale", () => {
    const ensemble = new Ensemble();
    const cache = createForecastCache(100);
    const publish = ensemble.publish.bind(ensemble);
    ensemble.publish = (subject, body) => {
      const news = decodeNews(body);
      if (news.ok) cache.post(news.value, 0);
      publish(subject, body);
    };
    const stepNow = (): number => Math.floor(ensemble.wallMs / 1000 / stepSeconds);
    const load = () => ({ "0/shop": stepNow() % 48 === 20 ? 100 : 10 });
    ensemble.live(2.1 * daySeconds, load);
    ensemble.begin("f1").live(100, load);
    const dayAt = (wallMs: number) => buildDayLoads(cache, [0, 16], { now: () => 3 }, wallMs, undefined);
    const loads = [...(dayAt(ensemble.wallMs)?.loads ?? [])];
    assert.deepEqual(
      loads.flatMap((value, step) => (value > 50 ? (stepNow() + step) % 48 : [])),
      [20],
    );
    assert.equal(loads.at(-1), 3, "a fragment without a forecast keeps its load");
    assert.equal(dayAt(ensemble.wallMs + 8 * 1000 * stepSeconds), undefined);
  });
});
