// Tests the history of the total load, which autoscaling uses.

import assert from "node:assert/strict";
import { decodeNews } from "../../../src/api/protocol/forecast-codec.js";
import type { TotalHistory } from "../../../src/prediction/forecast/total-history.js";
import { Ensemble } from "./ensemble.js";

type Heard = TotalHistory & { readonly by: string };

function listen(ensemble: Ensemble): Heard[] {
  const heard: Heard[] = [];
  const publish = ensemble.publish.bind(ensemble);
  ensemble.publish = (subject, body) => {
    const news = decodeNews(body);
    if (news.ok && news.value.totalHistory !== undefined)
      heard.push({ ...news.value.totalHistory, by: news.value.forecaster.id });
    publish(subject, body);
  };
  return heard;
}

/** Alternates five minutes of high and low load. Half of each minute is 20 % higher. */
const waves = (second: number): Record<string, number> => {
  const level = (second % 600 < 300 ? 100 : 20) * (second % 60 < 30 ? 1.2 : 1);
  return { "0/shop": level, "16/shop": level / 2, "16/office": level / 2 };
};

describe("the total of all series", () => {
  it("is published by one forecaster", () => {
    const ensemble = new Ensemble().begin("f1", "f2");
    const heard = listen(ensemble);
    ensemble.live(380, () => ({ "0/shop": 60, "16/shop": 40 }));
    assert.equal(heard.at(-1)?.loads.at(-1), 100);
    assert.equal(new Set(heard.map(({ by }) => by)).size, 1, "by one of them");
  });

  it("carries the history up to the latest slot, and the load that profiles announce", () => {
    const ensemble = new Ensemble().begin("f1");
    const heard = listen(ensemble);
    ensemble.live(200, () => ({ "0/shop": 100 }));
    const before = heard.at(-1);
    assert.ok(before !== undefined);
    assert.deepEqual([before.slotMs, before.loads.at(-1), before.expected], [30_000, 100, undefined]);
    assert.ok((before.nodes.at(-1) ?? 0) >= 1);
    const hourly = { schedule: "30 * * * *", timeZone: "UTC", durationMs: 60_000, expiresMs: 2 ** 50 };
    const targets = [{ table: "orders", positions: [] }];
    const profile = { name: "report", group: "office", targets, rates: { get: 400 }, factor: 0, ...hourly };
    ensemble.append({ kind: "profilePut", profile });
    ensemble.live(30, () => ({ "0/shop": 100 }));
    const after = heard.at(-1);
    assert.equal(after?.loads.length, before.loads.length + 1);
    assert.deepEqual(new Set(after.expected), new Set([Number.NaN, 500]));
  });

  it("reads its history again if a stream stalled", () => {
    const ensemble = new Ensemble();
    ensemble.live(100, waves);
    ensemble.isHistoryStalled = true;
    ensemble.begin("f1").live(12, waves);
    ensemble.isHistoryStalled = false;
    ensemble.live(30, waves);
    const events = ensemble.member("f1").logged.filter((event) => event.startsWith("past"));
    assert.deepEqual(events.slice(0, 2), ["pastIncomplete", "pastRead"]);
  });

  it("recovers its history after a restart", () => {
    const ensemble = new Ensemble();
    ensemble.live(6000, waves);
    const heard = listen(ensemble);
    ensemble.begin("f1");
    ensemble.live(40, waves);
    const last = heard.at(-1);
    assert.ok(last !== undefined, "the history is published promptly");
    const loads = last.loads.filter(Number.isFinite);
    assert.ok(loads.length >= 199 && Math.min(...loads) < 80 && Math.max(...loads) > 200, `${loads.map(Math.round)}`);
  });
});
