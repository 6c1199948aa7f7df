import assert from "node:assert/strict";
import { boundOf, peakUtilization } from "./bound.js";
import { judgeLaunch } from "./judge.js";
import type { Outcome } from "./run.js";
import { type LaunchCase, scenarioOf } from "./scenario.js";
import type { Step } from "./steps.js";

describe("the bound of a launch", () => {
  const cluster = { zones: ["a", "b", "c", "c", "c", "c"], replicas: 3, writeShare: 0.5, capacity: 100 };
  const rowsOf = (rates: readonly number[]) =>
    rates.map((eventRate, index) => ({ tenant: "t", index, baseRate: 0, eventRate }));
  const even = rowsOf(Array(360).fill(1));

  it("divides an even load among all nodes", () => {
    assert.equal(peakUtilization({ ...cluster, rows: even }, 0), 0.6);
  });

  it("does not divide a hot key", () => {
    assert.equal(peakUtilization({ ...cluster, rows: rowsOf([90, 1, 1]) }, 0), 0.9);
  });

  it("charges the only node of a zone for following every write", () => {
    assert.ok(peakUtilization({ ...cluster, rows: even }, 1) >= 1.8);
    assert.ok(peakUtilization({ ...cluster, zones: ["a", "b", "c", "a", "b", "c"], rows: even }, 1) < 1.25);
  });

  it("requires most announced launches to be served from the start, and no oversize one", () => {
    const bounds = (name: LaunchCase) => Array.from({ length: 40 }, (_, seed) => boundOf(scenarioOf(seed, name)));
    assert.ok(bounds("announced").filter(({ fits, isNoticeEnough }) => fits && isNoticeEnough).length >= 24);
    assert.ok(bounds("oversize").every(({ fits }) => !fits));
  });
});

describe("the judge of a launch", () => {
  const scenario = scenarioOf(1, "announced");
  const sent = Array.from({ length: scenario.endAtMs / 50 }, (_, at) => ({
    atMs: 50 * at,
    isHot: at % 2 === 0,
    isServed: true,
  }));
  const stepAt = (atMs: number): Step => ({ atMs, kind: "move", what: "", why: "", nodes: [] });
  const good: Outcome = {
    ...{ sent, steps: [stepAt(scenario.announceAtMs + 1)], repeated: [], damage: [], killed: undefined, plans: [] },
    fragments: { before: 20, after: 30 },
  };
  const kindsOf = (change: Partial<Outcome>): string[] =>
    judgeLaunch(scenario, boundOf(scenario), { ...good, ...change }).map((text) => text.split(":")[0] ?? "");
  const failing = (isHot: boolean) =>
    sent.map((one) => ({ ...one, isServed: one.isHot !== isHot || Math.abs(one.atMs - scenario.eventAtMs) > 1000 }));

  it("passes a launch that is prepared and served", () => {
    assert.deepEqual(kindsOf({}), []);
  });

  it("fails a second of rejected requests, of any tenant, and a run without requests", () => {
    assert.deepEqual(kindsOf({ sent: failing(true) }), ["service"]);
    assert.deepEqual(kindsOf({ sent: failing(false) }), ["service"]);
    assert.deepEqual(kindsOf({ sent: [] }), ["service", "service"]);
  });

  it("fails steps under a steady load, repeated steps, shredding and damage", () => {
    assert.deepEqual(kindsOf({ steps: [stepAt(scenario.announceAtMs - 1)] }), ["steadiness"]);
    assert.deepEqual(kindsOf({ steps: [stepAt(scenario.endAtMs - 1)] }), ["steadiness"]);
    assert.deepEqual(kindsOf({ repeated: ["a move"] }), ["oscillation"]);
    assert.deepEqual(kindsOf({ fragments: { before: 12, after: 216 } }), ["fragments"]);
    assert.deepEqual(kindsOf({ damage: ["a lost write"] }), ["damage"]);
  });
});
