// Tests the rules that apply when loads and capacities are measured.

import assert from "node:assert/strict";
import { defaultPolicy } from "../../../../src/base/config/policy.js";
import { pooledCapacities } from "../../../../src/control/plan/capacities.js";
import type { PlanNode } from "../../../../src/control/plan/input.js";
import { planRound } from "../../../../src/control/plan/plan.js";
import { gridOf, loadsOf, nodesOf, planFragment } from "./cases.js";

/** `loads` lists the fragments of each node, whose capacity is 100. */
function actionsFor(
  loads: Readonly<Record<string, readonly number[]>>,
  saturated: readonly string[],
  more: Partial<PlanNode> = {},
  isResizing = false,
): string[] {
  const cases = Object.entries(loads)
    .flatMap(([node, own]) => own.map((load) => ({ places: [node], load: () => load, isForecast: false })))
    .map((fragment, id) => ({ ...fragment, id }));
  const nodes = nodesOf({ n1: 100, n2: 100 }).map((node) => ({
    ...node,
    isSaturated: saturated.includes(node.id),
    ...more,
  }));
  const grid = gridOf(2, 60_000);
  const input = {
    nowMs: 0,
    grid,
    nodes,
    fragments: cases.map(planFragment),
    moves: [],
    loads: loadsOf(cases, grid, 0),
  };
  return planRound({ ...input, isResizing }, defaultPolicy()).actions.flatMap(({ kind, startMs }) =>
    startMs === 0 ? kind : [],
  );
}

describe("plan: measured capacity", () => {
  it("copies small fragments from a saturated node to an empty one", () => {
    assert.deepEqual(actionsFor({ n1: Array(100).fill(1.5) }, ["n1"]), ["moveReplica", "moveReplica"]);
  });

  it("moves nothing from a node whose relief is deferred", () => {
    assert.deepEqual(actionsFor({ n1: Array(10).fill(15) }, ["n1"], { defersRelief: true }), []);
  });

  it("moves nothing within an exhausted machine", () => {
    const loads = { n1: Array(10).fill(12), n2: [10] };
    assert.ok(actionsFor(loads, []).includes("moveReplica"));
    assert.ok(!actionsFor(loads, [], { exhaustedMachine: "one" }).includes("moveReplica"));
  });

  it("moves nothing for a difference that is within noise", () => {
    const actions = (load: number) => actionsFor({ n1: Array(20).fill(load / 20), n2: Array(20).fill(0.65) }, ["n1"]);
    assert.deepEqual([actions(17), actions(47)[0]], [[], "moveReplica"]);
  });

  const gib = 2 ** 30;
  /** The fragments that leave n1, which is saturated, for an empty node. */
  function relieved(fragments: readonly (readonly [load: number, bytes: number])[], more: object = {}): number[] {
    const cases = fragments.map(([load], id) => ({ id, places: ["n1"], load: () => load, isForecast: false }));
    const nodes = nodesOf({ n1: 100, n2: 100 }).map((node) => ({ ...node, isSaturated: node.id === "n1" }));
    const planned = cases.map((one) => ({ ...planFragment(one), bytes: fragments[one.id]?.[1] ?? 0, ...more }));
    const grid = gridOf(2, 60_000);
    const input = { nowMs: 0, grid, nodes, fragments: planned, moves: [], loads: loadsOf(cases, grid, 0) };
    const { actions } = planRound({ ...input }, defaultPolicy());
    return actions.flatMap(({ kind, fragment, startMs }) => (kind === "moveReplica" && startMs === 0 ? fragment : []));
  }

  it("moves the fragment with the most load per byte first", () => {
    const idle = [0, 500 * gib] as const;
    assert.deepEqual(relieved([[50, 10 * gib], [20, gib], [40, 4 * gib], idle]), [1, 2]);
  });

  it("relieves a saturated node with one move if every fragment exceeds the budget of a round", () => {
    assert.deepEqual(relieved(Array(4).fill([30, gib])), [0]);
  });

  it("ignores the cooldown of a node's fragments only while it sheds requests", () => {
    assert.deepEqual(relieved(Array(4).fill([30, 1000]), { movedMs: -1000 }), [0, 1]);
    assert.deepEqual(relieved(Array(4).fill([22.5, 1000]), { movedMs: -1000 }), []);
    assert.notDeepEqual(relieved(Array(4).fill([22.5, 1000])), []);
  });

  it("prefers a destination that adds no replica set, among similar ones", () => {
    const destination = (loadOnN4: number): string | undefined => {
      const placed = [
        ["n1", "n2", 30],
        ["n1", "n2", 30],
        ["n1", "n2", 30],
        ["n2", "n1", 35],
        ["n2", "n1", 35],
        ["n3", "n4", 20],
        ["n4", "n1", loadOnN4],
      ] as const;
      const cases = placed.map(([a, b, load], id) => ({ id, places: [a, b], load: () => load, isForecast: false }));
      const nodes = nodesOf({ n1: 100, n2: 100, n3: 100, n4: 100 }).map((one) => ({
        ...one,
        isSaturated: one.id === "n1",
      }));
      const fragments = cases.map((one) => ({ ...planFragment(one), followerShare: 0 }));
      const grid = gridOf(2, 60_000);
      const input = { nowMs: 0, grid, nodes, fragments, moves: [], loads: loadsOf(cases, grid, 0) };
      const [first] = planRound(input, { ...defaultPolicy(), splits: false }).actions;
      return first?.kind === "moveReplica" ? first.to : undefined;
    };
    assert.deepEqual([destination(20.5), destination(45)], ["n4", "n3"]);
  });

  it("moves nothing between equal saturated nodes", () => {
    assert.deepEqual(actionsFor({ n1: Array(10).fill(12), n2: Array(10).fill(7) }, ["n1", "n2"]), []);
  });

  it("splits only to enable a move", () => {
    assert.deepEqual(actionsFor({ n1: [80], n2: [80] }, []), []);
    assert.deepEqual(actionsFor({ n1: [80], n2: [5] }, []), ["split"]);
  });

  it("does not split during a resize", () => {
    assert.deepEqual(actionsFor({ n1: [80], n2: [5] }, [], {}, true), []);
  });

  it("keeps equal nodes equal beside a small node with a more certain, lower estimate", () => {
    const report = (cores: number, workPerCore: number, uncertainty: number) =>
      ({
        qps: 0,
        capacityQps: 1,
        basis: "learned",
        capacityWork: cores * workPerCore,
        workPerCore,
        uncertainty,
      }) as const;
    const pooled = pooledCapacities(new Map([report(0.5, 300, 1.25), report(1, 600, 2), report(1, 900, 2)].entries()));
    assert.equal(pooled.get(1), pooled.get(2));
    assert.ok((pooled.get(0) ?? 0) < (pooled.get(1) ?? 0));
  });

  it("ignores noise in estimates, but not a much slower machine", () => {
    const reports = [750, 1000, 1300, 1100, 500].map((work) => ({
      ...({ qps: 0, capacityQps: 1, basis: "learned" } as const),
      capacityWork: work,
      workPerCore: work,
    }));
    assert.deepEqual([...pooledCapacities(new Map(reports.entries())).values()], [1000, 1000, 1000, 1000, 500]);
  });
});
