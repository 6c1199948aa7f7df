// Tests the plans for a fragment that outgrows its node.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { defaultPolicy } from "../../../../src/base/config/policy.js";
import type { PlanInput, PlanNode, Scenario } from "../../../../src/control/plan/input.js";
import { LoadModel } from "../../../../src/control/plan/load-model.js";
import { countGain, Objective } from "../../../../src/control/plan/objective.js";
import { type Planned, planOn } from "../../../../src/control/plan/plan.js";
import { type CaseFragment, gridOf, loadsOf, nodesOf, planFragment, policyOf, walk } from "./cases.js";

const minuteMs = 60_000;
const six = nodesOf({ n1: 200, n2: 200, n3: 200, n4: 200, n5: 200, n6: 200 });
const policy = defaultPolicy();

/** Twelve tenants with three replicas, of which the first has `load` and the others 10. */
function tenants(load = 10, first: Partial<CaseFragment> = {}): CaseFragment[] {
  return Array.from({ length: 12 }, (_, id) => ({
    ...{ id, places: [0, 1, 2].map((copy) => `n${1 + ((id + copy) % 6)}`), followerShare: 0, isForecast: false },
    ...(id === 0 ? { load: () => load, ...first } : { load: () => 10 }),
  }));
}

function peak(kind: Scenario["kind"], load: number, inMs = 5 * minuteMs): Scenario {
  const times = kind === "declared" ? { beginMs: inMs, endMs: inMs + minuteMs } : { beginMs: 0, endMs: 0 };
  return { kind, name: "launch", ...times, loads: tenants(load).map((one) => one.load(0)) };
}

function inputOf(fragments: readonly CaseFragment[], scenarios: Scenario[], nodes: readonly PlanNode[]): PlanInput {
  const grid = gridOf(4, minuteMs);
  const loads = loadsOf(fragments, grid, 0);
  return { nowMs: 0, grid, nodes, fragments: fragments.map(planFragment), moves: [], loads, scenarios };
}

function planned(fragments: readonly CaseFragment[], scenarios: Scenario[] = [], nodes = six, given = policy): Planned {
  return planOn(new LoadModel(inputOf(fragments, scenarios, nodes), given));
}

function busiest({ after }: Planned): number {
  return Math.max(...after.nodes.flatMap((_, node) => after.periods.map((_period, at) => after.utilization(node, at))));
}

function piecesIn({ plan }: Planned): number[] {
  return plan.actions.flatMap((action) => (action.kind === "split" ? (action.pieces ?? 2) : []));
}

describe("plan: a launch", () => {
  it("cuts the fragment once, into few pieces that fit, and ends before the load begins", () => {
    const result = planned(tenants(), [peak("declared", 610)]);
    const [split, ...moves] = result.plan.actions;
    assert.deepEqual([split?.kind, split?.startMs, result.plan.findings], ["split", 0, []]);
    assert.match(split?.why ?? "", /^n1 .* 310 %.* from 00:05:00, for launch/);
    const [pieces = 0, ...more] = piecesIn(result);
    assert.ok(pieces >= 4 && pieces <= 16 && more.length === 0, `${pieces} pieces`);
    assert.ok(busiest(result) <= policy.fullShare, `${busiest(result)}`);
    assert.ok(moves.length >= 3 && moves.every(({ startMs, lastsMs }) => startMs > 0 && startMs + lastsMs < 300_000));
  });

  it("waits with a distant one, for as long as its copies allow", () => {
    const startOf = (bytes: number): number => {
      const fragments = tenants().map((one) => ({ ...one, bytes }));
      return planned(fragments, [peak("declared", 610, 600 * minuteMs)]).plan.actions[0]?.startMs ?? Number.NaN;
    };
    assert.ok(startOf(1000) > 570 * minuteMs && startOf(1000) < 590 * minuteMs, `${startOf(1000)}`);
    assert.ok(startOf(50 * 2 ** 30) < 450 * minuteMs, `${startOf(50 * 2 ** 30)}`);
  });

  it("ignores cooldowns for declared and for shed load, but not for a peak that is only remembered", () => {
    const recent = { movedMs: -1000, cutMs: -1000 };
    assert.equal(piecesIn(planned(tenants(10, recent), [peak("declared", 610)])).length, 1);
    assert.equal(piecesIn(planned(tenants(610, recent))).length, 1);
    assert.deepEqual(piecesIn(planned(tenants(10, recent), [peak("recurring", 610)])), []);
  });

  it("prepares for a peak that has recurred, but not for one that occurred once", () => {
    assert.equal(piecesIn(planned(tenants(), [peak("recurring", 610)])).length, 1);
    assert.deepEqual(planned(tenants(), [peak("past", 610)]).plan.actions, []);
  });

  it("takes a sample near a recurring peak for that peak, unless it differs by more than chance", () => {
    const fragments = (load: number) =>
      tenants(load / 2).map((one) => (one.id === 6 ? { ...one, load: () => load / 2 } : one));
    const known: Scenario = { ...peak("recurring", 0), loads: fragments(150).map((one) => one.load(0)) };
    const moves = (load: number, scenarios: Scenario[]): boolean =>
      planned(fragments(load), scenarios, six, { ...policy, roundMs: 1000 }).plan.actions.length > 0;
    assert.deepEqual([moves(180, [known]), moves(180, []), moves(200, [known])], [false, true, true]);
  });

  it("does not cut a new piece again for the forecast that it has inherited", () => {
    const rising = (cutMs: number) => tenants(10, { cutMs, isForecast: true, load: (atMs) => (atMs > 0 ? 610 : 10) });
    const cuts = (agoMinutes: number): number => piecesIn(planned(rising(-agoMinutes * minuteMs))).length;
    assert.deepEqual([cuts(10), cuts(30)], [0, 1]);
  });

  it("evens out no load that was declared until a moment ago, and merges nothing then", () => {
    const fragments = tenants(75).map((one) => (one.id === 6 ? { ...one, load: () => 75 } : one));
    const pieces = fragments.map((one) =>
      one.id === 1 || one.id === 7 ? { ...one, load: () => 2, ...(one.id === 1 && { next: 7 }) } : one,
    );
    const busy = pieces.map((one) => (one.id === 2 || one.id === 3 ? { ...one, load: () => 50 } : one));
    const kindsWith = (isAfterDeclaredPeak: boolean): string[] => {
      const { actions } = planOn(new LoadModel({ ...inputOf(busy, [], six), isAfterDeclaredPeak }, policy)).plan;
      return [...new Set(actions.map(({ kind }) => kind))];
    };
    assert.deepEqual([kindsWith(false), kindsWith(true)], [["handOver", "merge"], []]);
  });

  it("keeps pieces that a past or declared peak needs, and merges them otherwise", () => {
    const pieces = tenants(2, { next: 1 }).map((one) => (one.id === 1 ? { ...one, ...tenants(2)[0], id: 1 } : one));
    const merges = (scenarios: Scenario[]): number =>
      planned(pieces, scenarios).plan.actions.filter(({ kind }) => kind === "merge").length;
    assert.deepEqual([merges([]), merges([peak("past", 80)]), merges([peak("declared", 80)])], [1, 0, 0]);
  });

  it("moves a piece to a node that is full afterwards, if less is shed", () => {
    const fragments = [1, 2].map(
      (id): CaseFragment => ({ id, places: ["n1", "n2"], load: () => 300, followerShare: 0 }),
    );
    const { actions } = planned(fragments, [], six.slice(0, 2), policyOf({ splits: false })).plan;
    assert.deepEqual(
      actions.map(({ kind, startMs }) => [kind, startMs]),
      [["handOver", 0]],
    );
  });

  it("hands pieces to followers while their copies wait for the budget", () => {
    const pieces = Array.from({ length: 8 }, (_, id) => ({ ...tenants(110)[0], id }) as CaseFragment);
    const budget = policyOf({ fullShare: 0.85, splits: false, budget: { concurrentMoves: 1 } });
    const due = planned(pieces, [], six, budget).plan.actions.filter(({ startMs }) => startMs === 0);
    assert.equal(due.filter(({ kind }) => kind === "moveReplica").length, 1);
    assert.ok(due.filter(({ kind }) => kind === "handOver").length >= 4, JSON.stringify(due));
  });

  it("reaches every zone's nodes, and keeps one replica in each zone", () => {
    const zoned = six.map((node, at) => ({ ...node, zone: `z${at % 3}` }));
    const result = planned(tenants(), [peak("declared", 800)], zoned);
    assert.ok(busiest(result) <= 0.9, `${busiest(result)}`);
    for (const { places } of result.after.parts) assert.equal(new Set(places.map((node) => node % 3)).size, 3);
  });

  it("says that a launch exceeds the cluster, and still spreads it in a bounded number of pieces", () => {
    const result = planned(tenants(), [peak("declared", 20_000)]);
    assert.match(result.plan.findings[0]?.text ?? "", /demand.* 20110 queries\/s.* capacity is 1020.*add nodes/);
    assert.ok((piecesIn(result)[0] ?? 0) <= 32);
    assert.ok(six.every((_, node) => result.after.utilization(node, result.after.periods.length - 1) >= 1));
  });

  it("says why a fragment cannot be cut", () => {
    const { actions, findings } = planned(tenants(10, { isSplittable: false }), [peak("declared", 610)]).plan;
    assert.ok(actions.every(({ kind }) => kind !== "split"));
    assert.match(findings[0]?.text ?? "", /^fragment 0 needs 610 queries\/s.*one key has all/);
  });

  it("comes to rest under a lasting overload of one node, without cutting the pieces again", () => {
    for (const mode of ["reactive", "predictive"]) {
      const { begun, fragments } = walk(six, tenants(610), policyOf({ mode, fullShare: 0.85 }), 200);
      assert.equal(begun.filter(({ kind }) => kind === "split").length, 1);
      assert.ok(fragments.length <= 11 + 16 && begun.every(({ atMs }) => atMs < minuteMs), mode);
    }
  });
});

describe("plan: the objective", () => {
  it("never lets a step for counts undo one for load", async () => {
    let steps = 0;
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: 0, max: 150 }), { minLength: 12, maxLength: 12 }), (loads) => {
        const fragments = tenants().map((one, at) => ({ ...one, load: () => loads[at] ?? 0 }));
        const { after } = planned(fragments, [], six, { ...policy, splits: false });
        const objective = new Objective(after);
        for (const part of after.parts.filter(({ home, places }) => home[0] !== places[0])) {
          steps++;
          assert.ok(objective.loadChange(part, part.home) > countGain(policy));
        }
      }),
    );
    assert.ok(steps >= 100, `${steps} steps`);
  });
});
