// What docs/operate/outlook.md promises about the states of events, the warnings and the heat map.

import assert from "node:assert/strict";
import { announcedEvent } from "../../actors/leader/planner/announced.js";
import { plannedLoads } from "../../actors/leader/planner/planned-loads.js";
import { rowsOf } from "../../cluster/dashboard/heat/heat-map.js";
import { checksOf, type Findings } from "../../cluster/monitoring/health/checks.js";
import type { AnnouncedEvent } from "../../src/api/protocol/plan-report.js";
import { defaultPolicy, fixedNodes } from "../../src/base/config/policy.js";
import { assessHealth } from "../../src/control/health/verdict.js";
import type { Action } from "../../src/control/plan/action.js";
import type { Preview } from "../../src/control/plan/preview.js";
import type { Profile } from "../../src/prediction/forecast/profile.js";
import { createTable, Sim } from "../actors/leader/world.js";
import { codeIn, pageText, rowsIn } from "../project/docs/pages.js";

const dayMs = 86_400_000;
const profile: Profile = {
  ...{ name: "launch", group: "shop", targets: [{ table: "t", positions: [] }], schedule: "", timeZone: "UTC" },
  ...{ durationMs: 60_000, rates: { get: 1 }, factor: 0, expiresMs: Number.MAX_SAFE_INTEGER },
};

/** Three nodes of 100 queries/s, and six fragments. */
function cluster() {
  const sim = new Sim();
  const member = sim.startMember("c1");
  for (const id of ["n1", "n2", "n3"]) sim.startNode(id).power = { qps: 0, capacityQps: 100, basis: "configured" };
  sim.until("all nodes", () => [...sim.view().nodes.values()].filter(({ state }) => state === "up").length === 3);
  assert.ok("done" in sim.admin(createTable("t", 6, 3)));
  sim.pass(6000);
  return {
    sim,
    announce(name: string, inMs: number): void {
      const atMs = member.wallMs() + inMs;
      assert.ok(
        "done" in sim.admin({ kind: "putProfile", profile: { ...profile, name, atMs, expiresMs: atMs + 60_000 } }),
      );
    },
    events: (): AnnouncedEvent[] => Object(sim.admin({ kind: "showPlan" })).plan.events,
  };
}

describe("the manual on the outlook", () => {
  it("lists the states that an event can have", () => {
    const ready: Preview = {
      ...{ fromMs: 0, toMs: 0, rate: 1, load: 1, capacity: 255, nodes: 3, nodesNeeded: 1 },
      ...{ busiestBefore: 0.5, busiestAfter: 0.5, fits: true, actions: [], findings: [] },
    };
    const policy = { ...defaultPolicy(), scaling: { ...fixedNodes(), mostNodes: 4 } };
    const stateOf = (change: Partial<Preview>, fromMs = dayMs): string => {
      const window = { fromMs, toMs: fromMs + 60_000 };
      return announcedEvent({ profile, window, preview: { ...ready, ...change }, spread: undefined }, policy, 1).state;
    };
    const states = [
      stateOf({}),
      stateOf({ busiestBefore: 2, actions: [{ startMs: 5 } as Action] }),
      stateOf({ nodesNeeded: 4, fits: false }),
      stateOf({ nodesNeeded: 5, fits: false }),
      stateOf({}, 0),
      stateOf({ unknown: "no node has reported its capacity yet" }),
    ];
    const table = pageText("docs/operate/outlook.md").split("| state of an event |")[1] ?? "";
    assert.deepEqual(
      rowsIn(table).map(([state]) => codeIn(state)[0]),
      states,
    );
  });

  it("does not call an event ready while the steps against a present overload are still to come", () => {
    const { sim, announce, events } = cluster();
    announce("launch", 30 * dayMs);
    for (const { id, primary } of sim.view().fragments.values()) {
      const qps = primary === "n1" ? 70 : 1;
      const demand = { qps, work: qps, spreadShare: 0, followerShare: 0, groups: [["other", qps, qps]] as const };
      for (const { odd } of sim.nodes.values()) odd.set(id, { rows: 1, demand });
    }
    assert.ok("done" in sim.admin({ kind: "setPolicy", change: { mode: "shadow" }, by: "ada" }));
    sim.pass(15_000);
    assert.equal(events()[0]?.state, "overload");
    assert.ok("done" in sim.admin({ kind: "setPolicy", change: { mode: "predictive" }, by: "ada" }));
    const [event] = events();
    assert.equal(event?.state, "planned", event?.text);
    assert.match(event.text, /starts now.* from 140 % to/);
    sim.pass(20_000);
    assert.equal(events()[0]?.state, "ready");
  });

  it("lists the 20 nearest events, up to a year ahead", () => {
    const { announce, events } = cluster();
    const names = (): string[] => events().map(({ name }) => name);
    for (const days of [370, 360]) announce(`e${days}`, days * dayMs);
    assert.deepEqual(names(), ["e360"]);
    const nearest = Array.from({ length: 20 }, (_, at) => 1 + at);
    for (const days of nearest.toReversed()) announce(`e${days}`, days * dayMs);
    assert.deepEqual(
      names(),
      nearest.map((days) => `e${days}`),
    );
  });

  it("lists the loads of 64 fragments and 64 tables, and sums the other fragments", () => {
    const mean = Float32Array.of(1);
    const all = Array.from({ length: 70 }, (_, id) => ({ id, table: `t${id}`, primary: "n1", now: 1, mean }));
    const { fragments, tables, rest } = plannedLoads(all, 1, 1e6);
    assert.deepEqual([fragments.length, tables.length, rest], [64, 64, { count: 6, now: 6, mean: [6] }]);
  });

  it("fails doctor only for an announced overload", () => {
    const overload = { atMs: 0, summary: "Overload", remedy: "Add nodes" };
    const findings: Findings = {
      ...{ nowMs: 0, verdict: assessHealth([]).verdict, nodes: [], partitions: [], tables: [], fragments: [] },
      ...{ incidents: [], moves: [], forecasters: undefined, versions: [], ownVersion: "", measured: undefined },
      overloads: [overload, { ...overload, event: "launch" }],
    };
    assert.deepEqual(
      checksOf(findings).flatMap(({ name, state }) => (name === "outlook" ? state : [])),
      ["well", "warning"],
    );
  });

  it("shows the six busiest tables of the heat map separately", () => {
    const fragments = Array.from({ length: 400 }, (_, at) => ({
      table: `t${at % 10}`,
      peak: at % 10,
      hasPlannedStep: false,
    }));
    const rows = rowsOf(fragments.sort((a, b) => a.peak - b.peak));
    const separate = rows.flatMap((row) =>
      new Set(row.map(({ table }) => table)).size === 1 ? (row[0]?.table ?? []) : [],
    );
    assert.deepEqual([...new Set(separate)].sort(), ["t4", "t5", "t6", "t7", "t8", "t9"]);
  });

  it("shares rows of the heat map beyond 36 fragments, except for 12 that are hot or have planned steps", () => {
    const rows = (length: number, planned: (at: number) => boolean) =>
      rowsOf(Array.from({ length }, (_, at) => ({ table: "t", peak: 1, hasPlannedStep: planned(at) })));
    const own = (planned: (at: number) => boolean): number =>
      rows(200, planned).filter((row) => row.length === 1 && row[0]?.hasPlannedStep).length;
    assert.deepEqual([rows(36, () => false).length, rows(37, () => false).length < 36], [36, true]);
    assert.deepEqual([own((at) => at === 7), own((at) => at % 10 === 0)], [1, 12]);
  });
});
