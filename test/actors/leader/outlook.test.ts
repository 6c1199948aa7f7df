// Tests that the leader's replies to `plan` and `health` describe announced events alike.

import assert from "node:assert/strict";
import type { HealthReport, PlanInfo } from "../../../cluster/client/index.js";
import type { AdminRequest } from "../../../src/api/protocol/admin-codec.js";
import { createTable, Sim } from "./world.js";

const minuteMs = 60_000;

/** Three idle nodes that serve 100 queries/s each. */
function cluster(): Sim {
  const sim = new Sim();
  sim.startMember("c1");
  for (const id of ["n1", "n2", "n3"]) sim.startNode(id).power = { qps: 0, capacityQps: 100, basis: "configured" };
  sim.until("all nodes", () => [...sim.view().nodes.values()].filter(({ state }) => state === "up").length === 3);
  assert.ok("done" in sim.admin(createTable("users", 6, 3)));
  sim.until("the table serves", () => [...sim.view().fragments.values()].every((f) => f.activatedEpoch === f.epoch));
  sim.pass(6000);
  return sim;
}

/** Declares a daily window of ten minutes, and returns its next start. */
function announce(sim: Sim, rate: number, inMs: number): number {
  const start = new Date(Math.ceil((1_700_000_000_000 + sim.nowMs + inMs) / minuteMs) * minuteMs);
  const profile = {
    ...{ name: "launch", group: "shop", targets: [{ table: "users", positions: [] }], timeZone: "UTC" },
    ...{ schedule: `${start.getUTCMinutes()} ${start.getUTCHours()} * * *`, durationMs: 10 * minuteMs },
    ...{ rates: { get: rate }, factor: 0, expiresMs: start.getTime() + 1 },
  };
  assert.ok("done" in sim.admin({ kind: "putProfile", profile }));
  return start.getTime();
}

function replies(sim: Sim): { readonly plan: PlanInfo; readonly health: HealthReport } {
  const [plan, health] = [sim.admin({ kind: "showPlan" }), sim.admin({ kind: "health" } as AdminRequest)];
  assert.ok("done" in plan && "done" in health);
  return { plan: plan.plan as unknown as PlanInfo, health: health.health as unknown as HealthReport };
}

describe("the leader's outlook", () => {
  it("reports the announced load that it plans with, and that it fits", () => {
    const sim = cluster();
    const fromMs = announce(sim, 120, minuteMs / 2);
    sim.pass(11_000);
    const { plan, health } = replies(sim);
    const { atMs = 0, stepEndsMs = [], loads, events = [] } = plan;
    const step = stepEndsMs.findIndex((endMs) => atMs + endMs > fromMs + 1);
    assert.deepEqual([loads?.now, loads?.mean[step - 1], loads?.mean[step]], [0, 0, 120]);
    assert.equal(loads?.tables[0]?.table, "users");
    assert.match(events[0]?.text ?? "", /is ready.* 6 fragments.* 3 nodes.* 40 %/);
    assert.deepEqual([plan.overloads, health.overloads], [[], []]);
  });

  it("warns at once of an event beyond its horizon that will not fit, until it is reduced", () => {
    const sim = cluster();
    const atMs = announce(sim, 20_000, 17 * 60 * minuteMs);
    const { plan, health } = replies(sim);
    assert.deepEqual(
      health.overloads?.map((one) => [one.atMs, one.event, one.remedy]),
      [[atMs, "launch", "Add 233 nodes before then"]],
    );
    assert.deepEqual(plan.overloads, health.overloads);
    announce(sim, 100, 17 * 60 * minuteMs);
    assert.deepEqual(replies(sim).health.overloads, []);
  });

  it("does not warn of a load that only uses up the headroom", () => {
    const sim = cluster();
    announce(sim, 270, -2 * minuteMs);
    sim.pass(11_000);
    const { plan, health } = replies(sim);
    assert.ok(plan.risks?.some(({ after }) => after[0] === 1));
    assert.deepEqual(health.overloads, []);
  });

  it("warns of an overload that remains after the plan", () => {
    const sim = cluster();
    announce(sim, 900, -2 * minuteMs);
    sim.pass(11_000);
    const { plan, health } = replies(sim);
    assert.equal(plan.events?.[0]?.state, "running");
    assert.match(health.overloads?.[0]?.summary ?? "", /^Overload of n\d, n\d, n\d .*plan does not/);
  });
});
