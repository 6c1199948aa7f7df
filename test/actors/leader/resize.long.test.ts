// Tests that a join or drain yields to requests, and that its own cost does not cause further resizes.

import assert from "node:assert/strict";
import { concurrentMovesAt, concurrentMovesOf } from "../../../actors/leader/moves/pace.js";
import { hasArrived } from "../../../actors/leader/planner/judge.js";
import { whenWarm } from "../../../actors/leader/scaling/decision.js";
import type { LeaderState } from "../../../actors/leader/state.js";
import { hasCopiedSince } from "../../../actors/node/copying.js";
import { cluster } from "./measured-cluster.js";
import type { Sim } from "./world.js";

const scaling = { leastNodes: 3, mostNodes: 6, horizonMs: 12_000 };
const heldBy = (sim: Sim, node: string): number => sim.view().held.get(node)?.size ?? 0;

/** Keeps all moves from finishing. */
function withholdDigests(sim: Sim): void {
  for (const node of sim.nodes.values()) node.compare = () => undefined;
}

describe("the pace of a resize", () => {
  it("is lower under a small CPU quota, before any request has been delayed", () => {
    const pressure = { objectiveMs: 1000, latencyMs: 0, queueMs: 0, shedQps: 0, saturatedMs: 0, appendMs: 0 };
    const movesAt = (qps: number, cpuLimit: number) => {
      const cpu = { cpuUsed: cpuLimit, cpuAvailable: cpuLimit };
      const report = { qps, capacityQps: 100, basis: "learned", cpuLimit, pressure: { ...pressure, ...cpu } } as const;
      return concurrentMovesOf(report, 0.05);
    };
    assert.deepEqual([movesAt(20, 4), movesAt(20, 0.5), movesAt(20, 0.15), movesAt(50, 0.15)], [4, 4, 2, 1]);
    assert.deepEqual([movesAt(0, 0.01), movesAt(120, 0.15)], [3, 4]);
  });

  function movesToNewNode(work: number, latencyMs: number): number {
    const { sim, run } = cluster(3, { mode: "static" });
    sim.startNode("n4");
    withholdDigests(sim);
    run(6, { work, pressureOf: () => ({ latencyMs }) });
    return [...sim.view().moves.values()].filter(({ to }) => to === "n4").length;
  }

  it("falls as the latency approaches the objective", () => {
    assert.deepEqual(
      [10, 250, 600, 5000].map((latencyMs) => movesToNewNode(40, latencyMs)),
      [4, 2, 1, 1],
    );
  });

  it("does not depend on the planner's cool-down for as long as a new node is being filled", () => {
    const hasAfter = (ms: number, filled: readonly string[], moves: readonly object[]): boolean => {
      const state = {
        moves: { returnedMs: new Map(), filledMs: new Map(filled.map((node) => [node, 0])) },
        sessions: new Map([["n4", { sinceMs: 60_000 }]]),
        leadership: { kind: "leading", sinceMs: 0 },
        tail: { view: { moves: new Map(moves.entries()) } },
      };
      return hasArrived(state as unknown as LeaderState, "n4", 60_000 + ms);
    };
    const joins = [{ cause: "join", to: "n4" }];
    assert.deepEqual(
      [hasAfter(1000, [], []), hasAfter(1e6, [], []), hasAfter(1e6, ["n4"], []), hasAfter(1e6, [], joins)],
      [true, false, true, true],
    );
  });

  it("is not limited for a node that has more demand than capacity, or reports no latency", () => {
    const idle = { saturatedMs: 0, queueMs: 0, shedQps: 0, cpuUsed: 1, cpuAvailable: 1, appendMs: 0 };
    const pressure = { ...idle, objectiveMs: 1000, latencyMs: 3000 };
    const report = { qps: 120, capacityQps: 100, basis: "learned", pressure } as const;
    assert.deepEqual(
      [report, { ...report, qps: 50 }, undefined].map((one) => concurrentMovesOf(one, 0.05)),
      [4, 1, 4],
    );
  });

  it("fits the copies into the spare capacity", () => {
    assert.deepEqual(
      [0, 0.69, 0.79, 0.95].map((utilization) => concurrentMovesAt(utilization, 0, 0.05)),
      [4, 4, 2, 1],
    );
    assert.equal(concurrentMovesAt(0.9, 0, 0), 4);
  });

  it("leaves the imbalance during a join to the join, except for a node that has more than it can serve", () => {
    const planned = (work: number, workOnFirst: number): string[] => {
      const { sim, run } = cluster(3, { roundMs: 500 });
      run(6, { work });
      sim.startNode("n4");
      run(8, { work, first: { work: workOnFirst, bottleneck: "cpu" } });
      assert.deepEqual([...sim.nodes.keys()].map((node) => heldBy(sim, node)).sort(), [11, 11, 11, 12]);
      return [...new Set(sim.view().pastMoves.flatMap(({ cause, strategy }) => (cause === "plan" ? strategy : [])))];
    };
    assert.deepEqual(planned(150, 150), []);
    assert.ok(planned(100, 300).includes("leader-only"));
    assert.ok(planned(190, 190).every((strategy) => strategy === "leader-only"));
  });

  it("lets a node serve until a scale-in has taken its replicas, unlike a drain by an operator", () => {
    const { sim, run, primaries } = cluster(4, { mode: "reactive", scaling });
    const load = { work: 20, pressureOf: () => ({ latencyMs: 600 }) };
    const draining = (): string | undefined => [...sim.view().nodes.values()].find((node) => node.draining)?.id;
    for (let step = 0; step < 80 && draining() === undefined; step++) run(0.25, load);
    const node = draining() ?? assert.fail("no node is drained");
    run(0.3, load);
    assert.ok(primaries(node) >= 2, `${primaries(node)} primaries`);
    run(30, load);
    assert.equal(heldBy(sim, node), 0);

    const manual = cluster(4);
    assert.ok("done" in manual.sim.admin({ kind: "drainNode", node: "n4", draining: true, by: "ada" }));
    manual.run(0.3, load);
    assert.equal(manual.primaries("n4"), 0);
  });

  it("is known to the nodes that copy, until a sample interval has passed", () => {
    const { sim, run } = cluster(3, { mode: "static" });
    assert.equal(hasCopiedSince(sim.view(), "n1", 0), false);
    sim.startNode("n4");
    sim.until("a move", () => sim.view().moves.size > 0);
    assert.equal(hasCopiedSince(sim.view(), "n4", Number.POSITIVE_INFINITY), true);
    run(20, { work: 10 });
    const endedMs = sim.view().pastMoves.at(-1)?.endedMs ?? 0;
    assert.deepEqual(
      [endedMs - 1, endedMs].map((sinceMs) => hasCopiedSince(sim.view(), "n4", sinceMs)),
      [true, false],
    );
  });
});

describe("saturation although the demand seems to fit", () => {
  const saturated = (shedQps: number) =>
    ({ work: 20, bottleneck: "cpu", pressureOf: () => ({ saturatedMs: 2000, shedQps }) }) as const;

  it("adds a node only if it lasts", () => {
    const { run } = cluster(3, { scaling });
    for (let turn = 0; turn < 3; turn++) {
      run(10, { work: 20 });
      assert.match(run(7, saturated(0)).scaling?.text ?? "", /is 3 nodes.*whether that lasts/);
    }
    assert.equal(run(6, saturated(0)).scaling?.nodes, 4);
  });

  it("waits for the backlog of a scale-out to clear, however short the samples are", () => {
    const { sim, run } = cluster(3, { roundMs: 500, scaling });
    assert.equal(run(25, saturated(5)).scaling?.nodes, 4);
    sim.startNode("n4");
    while (heldBy(sim, "n4") < 11 || sim.view().moves.size > 0) run(0.5, saturated(5));
    assert.match(run(6, saturated(5)).scaling?.text ?? "", /is 4 nodes.*waiting for the new nodes/);
    assert.equal(run(6, saturated(5)).scaling?.nodes, 5);
  });

  it("moves no fragment twice while every node is saturated", () => {
    const { sim, run } = cluster(3, { roundMs: 500 });
    run(10, { ...saturated(5), first: { ...saturated(5), work: 30 } });
    run(20, saturated(5));
    const moved = sim.view().pastMoves.flatMap(({ cause, fragment }) => (cause === "plan" ? fragment : []));
    assert.deepEqual(moved, [...new Set(moved)]);
  });

  it("cancels a drain only if queries are rejected", () => {
    const { sim, run } = cluster(4, { mode: "reactive", scaling });
    withholdDigests(sim);
    assert.equal(run(8, { work: 20 }).scaling?.nodes, 3);
    assert.equal(run(15, saturated(0)).scaling?.nodes, 3);
    assert.equal(run(12, saturated(5)).scaling?.nodes, 4);
  });

  it("is not blamed on the cluster's size while a new node compiles its code", () => {
    const { sim, run } = cluster(3, { mode: "reactive", scaling: { ...scaling, leastNodes: 4 } });
    const small = { cpuAvailable: 0.1, cpuUsed: 0.1 };
    run(110, { work: 150, pressureOf: () => small });
    sim.startNode("n4");
    const cold = {
      ...{ work: 180, noise: [1, 1, 1, 0.2] },
      pressureOf: (node: number) =>
        node === 3 ? { ...small, bottleneck: "cpu" as const, saturatedMs: 60_000 } : small,
    };
    for (let second = 0; second < 80; second += 10) assert.equal(run(10, cold).scaling?.nodes, 4, `after ${second} s`);
    assert.ok((run(40, cold).scaling?.nodes ?? 0) > 4, "a node that stays slow counts as it is");
  });
});

describe("the target of reactive scaling", () => {
  it("is 70 % unless the policy sets another", () => {
    const nodesAt = (given: object) =>
      cluster(3, { mode: "reactive", scaling: { ...scaling, ...given } }).run(12, { work: 140 }).scaling?.nodes;
    assert.deepEqual([nodesAt({}), nodesAt({ targetShare: 0.45 })], [3, 5]);
  });
});

describe("a node that is still compiling its code", () => {
  it("is expected to reach the speed of the others, but not their size", () => {
    const node = (cores: number, workPerCore: number) =>
      ({ qps: 0, capacityQps: 1, basis: "learned", workPerCore, capacityWork: cores * workPerCore }) as const;
    assert.equal(whenWarm(node(0.25, 200), [node(1, 900), node(1, 1100)]).capacityWork, 250);
  });
});
