// Tests the leader's plans for declared load, with scripted nodes and no forecaster.

import assert from "node:assert/strict";
import type { PlanInfo } from "../../../cluster/client/index.js";
import type { Profile } from "../../../src/prediction/forecast/profile.js";
import { createTable, Sim } from "./world.js";

const minuteMs = 60_000;

/** Three nodes of 100 queries/s, and six fragments of one row each. The first has the load that is declared. */
function cluster() {
  const sim = new Sim();
  const member = sim.startMember("c1");
  for (const id of ["n1", "n2", "n3"]) sim.startNode(id).power = { qps: 0, capacityQps: 100, basis: "configured" };
  sim.until("all nodes", () => [...sim.view().nodes.values()].filter(({ state }) => state === "up").length === 3);
  assert.ok("done" in sim.admin(createTable("users", 6, 3)));
  const fragments = () => [...sim.sharedView().fragments.values()];
  const measure = (qps: number, others = 0): void => {
    for (const [at, { id }] of fragments().entries()) {
      const own = at === 0 ? qps : others;
      const demand = { qps: own, work: own, spreadShare: 0, followerShare: 0, groups: [["shop", own, own]] as const };
      for (const { odd } of sim.nodes.values()) odd.set(id, { rows: at === 0 ? 1 : 0, demand });
    }
  };
  const declare = (inMs: number, amount: Partial<Profile>): void => {
    const atMs = member.wallMs() + inMs;
    const times = { schedule: "", atMs, timeZone: "UTC", durationMs: 2 * minuteMs, expiresMs: atMs + 2 * minuteMs };
    const targets = [{ table: "users", positions: [] }];
    const profile = { name: "sale", group: "shop", targets, rates: {}, factor: 0, ...times, ...amount };
    assert.ok("done" in sim.admin({ kind: "putProfile", profile }));
  };
  const planAfter = (ms: number): PlanInfo => {
    sim.pass(ms);
    const answer = sim.admin({ kind: "showPlan" });
    return "done" in answer ? (answer.plan as unknown as PlanInfo) : assert.fail("no plan");
  };
  const peakAfter = (ms: number): number => Math.max(...(planAfter(ms).loads?.mean ?? []));
  return { sim, fragments, measure, declare, planAfter, peakAfter };
}

describe("declared load", () => {
  it("counts from a cluster's first seconds, without any history", () => {
    const { measure, declare, peakAfter } = cluster();
    measure(0);
    declare(minuteMs, { rates: { get: 60 } });
    assert.equal(peakAfter(11_000), 60);
  });

  it("is not counted again when it arrives, and still counts while it does not", () => {
    for (const amount of [{ rates: { get: 60 } }, { factor: 7 }]) {
      const { sim, measure, declare, peakAfter } = cluster();
      measure(10);
      sim.pass(15_000);
      declare(minuteMs, amount);
      assert.equal(peakAfter(5000), 70);
      assert.ok(peakAfter(70_000) >= 60);
      measure(70);
      assert.equal(peakAfter(15_000), 70);
      measure(10);
      assert.equal(peakAfter(2 * minuteMs), 10);
    }
  });

  it("keeps its layout although primaries are then uneven, also under a new leader", () => {
    const { sim, fragments, measure, declare } = cluster();
    measure(5, 10);
    assert.ok("done" in sim.admin({ kind: "setPolicy", change: { coolDownMs: 0 }, by: "ada" }));
    sim.pass(15_000);
    declare(5 * minuteMs, {
      rates: { get: 85 },
      targets: [{ table: "users", positions: [Uint8Array.of(0, 0, 0, 1)] }],
    });
    sim.pass(15_000);
    const primaries = (): string[] => fragments().map(({ primary, epoch }) => `${primary}@${epoch}`);
    const placed = primaries();
    assert.equal(fragments().filter(({ primary }) => primary === fragments()[0]?.primary).length, 1);
    sim.pass(minuteMs);
    sim.kill("c1");
    sim.startMember("c2");
    sim.pass(minuteMs);
    assert.deepEqual(primaries(), placed);
    assert.ok("done" in sim.admin({ kind: "removeProfile", name: "sale" }));
    sim.pass(minuteMs);
    assert.equal(fragments().filter(({ primary }) => primary === fragments()[0]?.primary).length, 2);
  });

  it("says why it does not fit", () => {
    const { measure, declare, planAfter } = cluster();
    measure(0);
    declare(30 * 24 * 60 * minuteMs, { rates: { get: 150 } });
    const [event] = planAfter(11_000).events ?? [];
    assert.equal(event?.state, "overload");
    assert.match(event.remedy, /one key/);
  });
});
