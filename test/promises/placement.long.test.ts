// What docs/operate/placement.md promises about the planner's thresholds, its modes and the size of fragments.

import assert from "node:assert/strict";
import { defaultPolicy, policyModes } from "../../src/base/config/policy.js";
import type { Fields } from "../../src/base/kernel/fields.js";
import { subjects } from "../../src/base/names/subjects.js";
import { peakKeptMs } from "../../src/control/plan/peaks.js";
import { createTable, Sim } from "../actors/leader/world.js";
import { SmallCluster } from "../actors/node/small-cluster.js";
import { codeIn, pageText, rowsUnder } from "../project/docs/pages.js";
import { type CaseFragment, nodesOf, planFor } from "../src/control/plan/cases.js";

const page = pageText("docs/operate/placement.md");

describe("the manual on placement", function () {
  this.timeout(120_000);

  it("gives the planner's defaults", () => {
    const { roundMs, risk, fullShare } = defaultPolicy();
    assert.equal(roundMs, 10_000);
    assert.ok(page.includes(`a ${100 * risk} % chance of exceeding ${100 * fullShare} %`));
    assert.ok(page.includes(`kept for ${peakKeptMs(defaultPolicy()) / 3_600_000} hours`));
  });

  it("ignores cooldowns only for a node that is about to reject requests", () => {
    const acts = (load: number, movedMs: number): boolean => {
      const fragments = [0, 1].map(
        (id): CaseFragment => ({ id, places: ["n1", "n2"], load: () => load / 2, isForecast: false, movedMs }),
      );
      return planFor(nodesOf({ n1: 10_000, n2: 10_000 }), fragments, {
        ...defaultPolicy(),
        splits: false,
      }).actions.some(({ startMs }) => startMs === 0);
    };
    assert.deepEqual([acts(9000, -Infinity), acts(9000, -1000), acts(9900, -1000)], [true, false, true]);
  });

  it("lets each listed mode act on a present overload, or not", () => {
    const listed = rowsUnder(page, "Modes").map(([mode]) => codeIn(mode)[0]);
    assert.deepEqual(listed, policyModes);
    const outcomes = policyModes.map((mode) => {
      const sim = new Sim();
      sim.startMember("c1");
      for (const id of ["n1", "n2"]) sim.startNode(id).power = { qps: 0, capacityQps: 100, basis: "configured" };
      sim.until("all nodes", () => [...sim.view().nodes.values()].filter(({ state }) => state === "up").length === 2);
      assert.ok("done" in sim.admin({ kind: "setPolicy", change: { mode }, by: "ada" }));
      assert.ok("done" in sim.admin(createTable("t", 4, 2)));
      sim.pass(6000);
      for (const { id, primary } of sim.view().fragments.values()) {
        const qps = primary === "n1" ? 60 : 1;
        const demand = { qps, work: qps, spreadShare: 0, followerShare: 0, groups: [["shop", qps, qps]] as const };
        for (const { odd } of sim.nodes.values()) odd.set(id, { rows: 1, demand });
      }
      sim.pass(22_000);
      if (sim.view().pastMoves.some(({ cause }) => cause === "plan")) return "acts";
      return Object(sim.admin({ kind: "showPlan" })).plan.actions?.length > 0 ? "reports" : "nothing";
    });
    assert.deepEqual(outcomes, ["nothing", "acts", "reports", "acts"]);
  });

  it("says why no split spreads a hot key, a fragment without rows or growing keys", () => {
    const sim = new Sim();
    sim.startMember("c1");
    for (const id of ["n1", "n2", "n3"]) sim.startNode(id).power = { qps: 0, capacityQps: 100, basis: "configured" };
    sim.until("all nodes", () => [...sim.view().nodes.values()].filter(({ state }) => state === "up").length === 3);
    assert.ok("done" in sim.admin(createTable("t", 1, 3)));
    const demand = { qps: 150, work: 150, spreadShare: 0, followerShare: 0, groups: [["shop", 150, 150]] as const };
    for (const [status, why] of [
      [{ rows: 1 }, /one key/],
      [{ rows: 0 }, /no rows to split/],
      [{ rows: 9, tail: Uint8Array.of(1), mix: { spread: 0, writes: 1 } }, /growing keys.*hashed prefix/],
    ] as const) {
      for (const id of sim.view().fragments.keys())
        for (const { odd } of sim.nodes.values()) odd.set(id, { ...status, demand });
      sim.pass(12_000);
      assert.match(JSON.stringify(Object(sim.admin({ kind: "showPlan" })).plan.findings), why);
    }
    assert.equal(sim.view().fragments.size, 1);
  });

  for (const [policy, counts] of [
    [{ mode: "static" }, [2, 1]],
    [{ mode: "shadow" }, [2, 1]],
    [{ splits: false }, [1, 1]],
  ] as const)
    it(`${counts[0] === 1 ? "keeps" : "splits and merges"} a large fragment with ${JSON.stringify(policy)}`, () => {
      const cluster = new SmallCluster({ leaderSettings: () => ({ fragmentBytes: 100_000 }) });
      cluster.admin("setPolicy", { policy: { ...policy, splitCoolDownMs: 2000 } });
      cluster.createTable("t", []);
      const fragmentsAfter = (step: Fields): number => {
        const ops = Array.from({ length: 24 }, (_, at) => ({ key: `k${at}`, ...step }));
        assert.equal(cluster.request(subjects.query("t", "batch"), { ops }).fault, undefined);
        cluster.pass(10_000);
        return (cluster.admin("fragments", { table: "t" }).fragments as Fields[]).length;
      };
      const steps = [{ op: "put", doc: { text: "x".repeat(5000) } }, { op: "delete" }];
      assert.deepEqual(steps.map(fragmentsAfter), counts);
      cluster.close();
    });
});
