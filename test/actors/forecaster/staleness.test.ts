// Tests a forecaster whose samples stop, arrive late, or arrive faster than it reads them.

import assert from "node:assert/strict";
import type { ForecasterInfo } from "../../../cluster/client/forecasts.js";
import { staleText } from "../../../cluster/monitoring/messages/forecast.js";
import type { TotalHistory } from "../../../src/prediction/forecast/total-history.js";
import { createLoadAggregator } from "../../../src/prediction/load/aggregator.js";
import { packSample } from "../../../src/prediction/load/sample.js";
import { Ensemble } from "./ensemble.js";

const steady = (): Record<string, number> => ({ "0/shop": 100 });

describe("a forecaster that falls behind", () => {
  it("says that its history is stale, and later reads what it has missed", () => {
    const ensemble = new Ensemble().begin("f1");
    const member = ensemble.member("f1");
    const said = (): string | undefined => staleText(member.ask().forecasters as readonly ForecasterInfo[]);
    let history: TotalHistory | undefined;
    ensemble.onNews = ({ totalHistory }) => {
      history = totalHistory ?? history;
    };
    ensemble.live(120, steady);
    assert.equal(said(), undefined);

    const heard = ensemble.stream.length;
    for (let second = 0; second < 600; second++) {
      ensemble.pass(1000);
      const bytes = packSample(ensemble.sample(steady()));
      ensemble.stream.push({ seq: ensemble.stream.length + 1, bytes, timeMs: ensemble.wallMs });
    }
    assert.equal(said(), "the load history is stale, by 10 min on f1");

    for (const record of ensemble.stream.slice(heard)) member.hear(record);
    ensemble.live(90, steady);
    assert.equal(said(), undefined);
    const loads = Array.from(history?.loads ?? [], Math.round);
    assert.deepEqual(loads, Array(Math.max(25, loads.length)).fill(100));
  });

  it("closes the slots that it has read, while later samples are queued", () => {
    const ensemble = new Ensemble();
    const aggregator = createLoadAggregator(6000, 1500);
    const startMs = ensemble.wallMs;
    const samples = Array.from({ length: 60 }, () => {
      ensemble.pass(1000);
      return ensemble.sample(steady());
    });
    const counts = (readMs: number): number[] =>
      aggregator.close(ensemble.wallMs, readMs).map((slot) => slot.counts.get("0/shop") ?? 0);
    for (const sample of samples.slice(0, 15)) aggregator.take(sample);
    assert.deepEqual(counts(startMs + 15_000), [600, 600]);
    for (const sample of samples.slice(15)) assert.equal(aggregator.take(sample).kind, "counted");
    assert.deepEqual(counts(ensemble.wallMs), Array(7).fill(600));
  });
});
