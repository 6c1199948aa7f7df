// Tests the leader's automatic choice of a policy by backtest.

import assert from "node:assert/strict";
import type { PlanInfo } from "../../../cluster/client/index.js";
import { quietForecaster } from "../../../src/api/protocol/forecast.js";
import { encodeNews } from "../../../src/api/protocol/forecast-codec.js";
import type { PolicyChange } from "../../../src/base/config/policy-change.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import type { PolicyTrialInput } from "../../../src/control/plan/policy-choice.js";
import { createTable, type Job, Sim } from "./world.js";

/** So short that a day of slots passes in three seconds. */
const slotMs = 10;
const daySlots = 288;

function cluster(): Sim {
  const sim = new Sim();
  for (const member of ["c1", "c2"]) sim.startMember(member);
  for (const id of ["n1", "n2", "n3"]) sim.startNode(id).power = { qps: 0, capacityQps: 100, basis: "configured" };
  sim.until("all nodes", () => [...sim.view().nodes.values()].filter(({ state }) => state === "up").length === 3);
  assert.ok("done" in sim.admin(createTable("users", 2, 2)));
  sim.pass(1000);
  return sim;
}

/** Publishes a forecaster's load history of the given length. */
function tellPast(sim: Sim, slots = 4 * daySlots, id = "f1"): void {
  const parts = [...sim.view().fragments.keys()].map((fragment) => ({ fragment, curve: 0, share: 0.5 }));
  const curves = { slotMs, first: 0, curves: [new Float32Array(slots).fill(50)], parts };
  const news = { forecaster: quietForecaster(id, "a"), slotMs: [slotMs, slotMs], models: [], series: [], curves };
  sim.request(subjects.forecasts, encodeNews(news), () => undefined);
  sim.pass(20);
}

/** Completes the backtest with these counts of slow windows for the configured and the reactive policy. */
function find(sim: Sim, set: number, reacting: number): PolicyTrialInput {
  const { job, input, done }: Job = sim.jobs.pop() ?? assert.fail("nothing was tried");
  assert.equal(job, "tryPolicies");
  const tried = [[{}, set] as const, [{ mode: "reactive" }, reacting] as const].map(([change, slow]) => {
    const half = { slowWindows: slow / 2, movedGib: 0 };
    return { change, older: half, newer: half };
  });
  done({ ok: true, output: { trial: { tried, spanMs: 14 * 86_400_000, windowMs: 300_000 }, tookMs: 5 } });
  sim.pass(500);
  return input as PolicyTrialInput;
}

function told(sim: Sim): NonNullable<PlanInfo["choice"]> {
  const answer = sim.admin({ kind: "showPlan" });
  const plan = "done" in answer ? (answer.plan as PlanInfo | undefined) : undefined;
  return plan?.choice ?? assert.fail("the plan reports no choice");
}

const chosen = (sim: Sim): PolicyChange | undefined => sim.view().policy?.chosen?.change;
const aDay = daySlots * slotMs;

describe("automatic policy choice", () => {
  it("adopts and reports the best policy, keeps it after failover, and reverts when it is no longer better", () => {
    const sim = cluster();
    tellPast(sim);
    const past = find(sim, 60, 4);
    assert.deepEqual([past.nodes, past.capacityQps, past.replicas, past.pasts.length], [3, 100, 2, 1]);
    assert.deepEqual(chosen(sim), { mode: "reactive" });
    assert.match(told(sim).text, /reactive.* better.* 4 slow windows.*nodes only/);
    const notes = sim.streams.at(streams.audit).records.map(({ bytes }) => JSON.parse(Buffer.from(bytes).toString()));
    assert.deepEqual(
      notes.map(({ user, op, what }) => [user, op, what.policy]),
      [["planner", "setPolicy", { mode: "reactive" }]],
    );

    const [leader = ""] = sim.elected();
    sim.kill(leader);
    sim.until("another leader", () => sim.elected().length === 2);
    sim.pass(2000);
    const after = told(sim);
    assert.deepEqual([after.mode, after.isFree], ["reactive", true]);
    assert.match(after.text, /the reactive policy performed better/);

    tellPast(sim);
    find(sim, 4, 4);
    assert.deepEqual(chosen(sim), {});
    assert.equal(told(sim).mode, "predictive");
  });

  it("runs daily, once there is enough history from every forecaster", () => {
    const sim = cluster();
    tellPast(sim, 2 * daySlots);
    assert.equal(sim.jobs.length, 0);
    assert.match(told(sim).text, /9 s of load history/);
    tellPast(sim);
    find(sim, 0, 0);
    tellPast(sim);
    assert.equal(sim.jobs.length, 0);
    sim.pass(aDay);
    tellPast(sim);
    find(sim, 0, 0);
    assert.match(told(sim).text, /all policies performed equally/);
  });

  it("only recommends while the policy is set manually, and resumes choosing after auto", () => {
    const sim = cluster();
    assert.ok("done" in sim.admin({ kind: "setPolicy", change: { mode: "predictive" }, by: "ops" }));
    tellPast(sim);
    find(sim, 60, 4);
    assert.equal(chosen(sim), undefined);
    const { isFree, mode, text } = told(sim);
    assert.deepEqual([isFree, mode], [false, "predictive"]);
    assert.match(text, /reactive.* better.*manually.* foreshard policy set auto/);

    assert.ok("done" in sim.admin({ kind: "setPolicy", change: { mode: "auto" }, by: "ops" }));
    assert.match(told(sim).text, /was changed; .* within an hour/);
    tellPast(sim);
    find(sim, 60, 4);
    assert.deepEqual(chosen(sim), { mode: "reactive" });
    assert.ok("done" in sim.admin({ kind: "setPolicy", change: { budget: { concurrentMoves: 2 } }, by: "ops" }));
    assert.deepEqual([told(sim).mode, sim.view().policy?.policy.budget.concurrentMoves], ["reactive", 2]);
    assert.ok("done" in sim.admin({ kind: "setPolicy", change: { risk: 0.1 }, by: "ops" }));
    assert.deepEqual([told(sim).mode, told(sim).risk, told(sim).isFree], ["predictive", 0.1, false]);
  });

  it("starts no second backtest while one is running", () => {
    const sim = cluster();
    tellPast(sim);
    sim.pass(aDay);
    tellPast(sim);
    assert.equal(sim.jobs.length, 1);
  });

  it("does not judge a cluster that scales by its present size", () => {
    const sim = cluster();
    assert.ok("done" in sim.admin({ kind: "setPolicy", change: { scaling: { minNodes: 3, maxNodes: 9 } }, by: "ops" }));
    tellPast(sim);
    assert.deepEqual([sim.jobs.length, /once the autoscaler has replayed/.test(told(sim).text)], [0, true]);
  });

  it("waits for the history of every forecaster that has series", () => {
    const sim = cluster();
    const say = (series: number): void => {
      const forecaster = { ...quietForecaster("f2", "a"), series };
      const news = { forecaster, slotMs: [slotMs, slotMs], models: [], series: [] };
      sim.request(subjects.forecasts, encodeNews(news), () => undefined);
    };
    say(3);
    tellPast(sim);
    assert.equal(sim.jobs.length, 0);
    tellPast(sim, 4 * daySlots, "f2");
    assert.equal(find(sim, 0, 0).pasts.length, 2);
    sim.pass(aDay);
    say(0);
    tellPast(sim);
    assert.equal(find(sim, 0, 0).pasts.length, 1);
  });

  it("drops a trial whose policy was changed meanwhile, and survives one that fails", () => {
    const sim = cluster();
    tellPast(sim);
    assert.ok("done" in sim.admin({ kind: "setPolicy", change: { horizonMs: 60_000 }, by: "ops" }));
    find(sim, 60, 4);
    assert.equal(chosen(sim), undefined);
    tellPast(sim);
    const { done } = sim.jobs.pop() ?? assert.fail("it is not tried again");
    done({ ok: false, fault: { code: "UNAVAILABLE", message: "the thread died" } });
    sim.pass(500);
    assert.match(told(sim).text, /failed/);
  });
});
