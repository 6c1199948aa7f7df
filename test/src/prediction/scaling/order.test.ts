// Tests the steps of scale-out and scale-in, including cancellation and failures.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import type { ScaledNode } from "../../../../src/prediction/scaling/nodes.js";
import {
  figuresOf,
  nextScalingStep,
  type ScalingOrder,
  type ScalingStep,
} from "../../../../src/prediction/scaling/order.js";
import { scalingStatusText } from "../../../../src/prediction/scaling/status-text.js";

const lateMs = 60_000;
const calm: ScalingOrder = { nodes: 3, atMs: 1, awaitedMs: 0, startMs: 0, why: "as many as there were" };

function node(id: string, change: Partial<ScaledNode> = {}): ScaledNode {
  return { id, state: "up", drainedBy: "nobody", copies: 4, bytes: 400, isKept: false, ...change };
}
const three = [node("n1"), node("n2"), node("n3")];

function follow(nodes: readonly ScaledNode[], wanted: number, before = calm, nowMs = 1000): ScalingStep {
  return nextScalingStep(before, { nodes: wanted, why: "because" }, nodes, nowMs, lateMs);
}

describe("scale-out", () => {
  it("is pending until the nodes join, and records their start-up time", () => {
    const asked = follow(three, 5);
    assert.deepEqual([asked.order.nodes, asked.order.awaitedMs, asked.drain], [5, 1000, []]);
    const one = follow([...three, node("n4")], 5, asked.order, 2000);
    assert.deepEqual([one.order.awaitedMs, figuresOf(one.order, [...three, node("n4")]).missing], [1000, 1]);
    const all = follow([...three, node("n4"), node("n5")], 5, one.order, 9000);
    assert.deepEqual([all.order.awaitedMs, all.order.startMs], [0, 8000]);
    assert.equal(follow([...three, node("n4"), node("n5")], 5, one.order, 9 * lateMs).order.startMs, lateMs);
  });

  it("cancels drains before requesting nodes, fullest node first", () => {
    const leaving = [node("n4", { drainedBy: "order", copies: 1 }), node("n5", { drainedBy: "order", copies: 3 })];
    const step = follow([...three, ...leaving], 4);
    assert.deepEqual([step.undrain, step.order.awaitedMs], [["n5"], 0]);
    assert.equal(
      follow([...three, node("n4", { drainedBy: "person" })], 4).undrain.length,
      0,
      "an operator's drain is not cancelled",
    );
  });

  it("gives a remedy if nodes do not join", () => {
    const { order } = follow(three, 5);
    const told = { order, figures: figuresOf(order, three), why: "why", next: undefined, needed: 5, most: 6, lateMs };
    assert.match(scalingStatusText(told, 31_000), /target is 5 nodes \(why\); 2 more .* 30 s$/);
    assert.match(scalingStatusText(told, 601_000), /2 more nodes.* 10 min ago.* did not join/);
    assert.match(scalingStatusText({ ...told, needed: 9 }, 2000), /needs 9 nodes.* maximum is 6.* scaling.maxNodes/);
  });
});

describe("scale-in", () => {
  it("drains nearly empty nodes first and then the last ones, except protected ones", () => {
    const nodes = [node("n1", { bytes: 1, isKept: true }), node("n2", { bytes: 7 }), node("n3", { bytes: 90 })];
    assert.deepEqual(follow([node("n1"), node("n2", { bytes: 300 }), node("n3")], 2).drain, ["n3"]);
    assert.deepEqual(follow(nodes, 2).drain, ["n2"]);
    assert.deepEqual(follow(nodes, 1).drain, ["n2", "n3"]);
  });

  it("warns of a drain that moves nothing", () => {
    const figures = figuresOf(calm, [...three, node("n4", { drainedBy: "order" })]);
    const status = { order: calm, figures, why: "", next: undefined, needed: 3, most: 6, lateMs };
    assert.match(scalingStatusText({ ...status, idleMs: 2 * lateMs }, 3 * lateMs), /drain of n4 makes no progress/);
    assert.doesNotMatch(scalingStatusText({ ...status, idleMs: 0 }, 3 * lateMs), /no progress/);
  });

  it("drains numbered machines from the highest number down", () => {
    const pods = ["data-2-n1", "data-10-n1", "data-9-n1"].map((id, at) => node(id, { bytes: at }));
    assert.deepEqual(follow(pods, 1).drain, ["data-10-n1", "data-9-n1"]);
  });

  it("waits while a node with replicas is down", () => {
    assert.deepEqual(follow([node("n1"), node("n2", { state: "away" }), node("n3")], 2).drain, []);
    assert.deepEqual(follow([node("n1"), node("n2", { state: "lost" }), node("n3"), node("n4")], 2).drain, []);
  });

  it("releases a drained node, and removes it once it has stopped", () => {
    const emptying = [node("n1"), node("n2"), node("n3", { drainedBy: "order", copies: 1 })];
    const two = { ...calm, nodes: 2 };
    assert.deepEqual([figuresOf(two, emptying).running, figuresOf(two, emptying).release], [3, []]);
    const empty = [node("n1"), node("n2"), node("n3", { drainedBy: "order", copies: 0 })];
    assert.deepEqual([figuresOf(two, empty).running, figuresOf(two, empty).release], [2, ["n3"]]);
    assert.deepEqual(follow(empty, 2, two).remove, []);
    const gone = [node("n1"), node("n2"), node("n3", { drainedBy: "order", copies: 0, state: "away" })];
    assert.deepEqual(follow(gone, 2, two).remove, ["n3"]);
  });

  it("reactivates the drained node if another was stopped instead", () => {
    const wrong = [node("n1"), node("n2", { state: "lost" }), node("n3", { drainedBy: "order", copies: 0 })];
    assert.deepEqual(follow(wrong, 2, { ...calm, nodes: 2 }).undrain, ["n3"]);
  });
});

describe("scaling steps", () => {
  it("reach the target and never release a node that has replicas", async () => {
    const number = fc.integer({ min: 1, max: 8 });
    const turn = fc.record({ wanted: number, mood: fc.constantFrom("does", "does", "sleeps", "oneTooMany", "loses") });
    await fc.assert(
      fc.property(number, fc.array(turn, { maxLength: 30 }), (first, turns) => {
        let nodes: ScaledNode[] = Array.from({ length: first }, (_, at) => node(`n${at + 1}`));
        let [order, next, nowMs] = [{ ...calm, nodes: first }, first + 1, 0];
        const calmly = Array.from({ length: 12 }, () => ({ wanted: turns.at(-1)?.wanted ?? first, mood: "does" }));
        for (const { wanted, mood } of [...turns, ...calmly]) {
          nowMs += 1000;
          const step = follow(nodes, wanted, order, nowMs);
          order = step.order;
          nodes = nodes.flatMap((one): ScaledNode[] => {
            if (step.remove.includes(one.id)) return [];
            if (step.drain.includes(one.id)) return [{ ...one, drainedBy: "order" }];
            if (step.undrain.includes(one.id)) return [{ ...one, drainedBy: "nobody" }];
            // Lost replicas are rebuilt elsewhere, and draining nodes give up one replica per step.
            const gives = one.drainedBy === "order" || one.state === "lost";
            return [{ ...one, copies: gives ? Math.max(0, one.copies - 2) : 4 }];
          });
          const { running, release } = figuresOf(order, nodes);
          for (const { id, copies, drainedBy } of nodes)
            if (release.includes(id)) assert.deepEqual([copies, drainedBy], [0, "order"]);
          if (mood === "sleeps") continue;
          if (mood === "loses") nodes = nodes.map((one, at) => (at === 0 ? { ...one, state: "lost" } : one));
          nodes = nodes.map((one) => (release.includes(one.id) ? { ...one, state: "away" } : one));
          const up = nodes.filter(({ state }) => state === "up").length;
          const more = running - up + (mood === "oneTooMany" ? 1 : 0);
          for (let at = 0; at < more; at++) nodes.push(node(`n${next++}`, { copies: 0 }));
        }
        const up = nodes.filter(({ state, drainedBy }) => state === "up" && drainedBy === "nobody").length;
        assert.equal(up, order.nodes);
        assert.equal(figuresOf(order, nodes).running, order.nodes);
      }),
    );
  });
});
