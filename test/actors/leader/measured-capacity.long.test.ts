// Tests planning and autoscaling from heartbeats alone, with the default policy and no forecaster.

import assert from "node:assert/strict";
import { aProfile } from "../../compat/parts.js";
import { cluster } from "./measured-cluster.js";

const scaling = { leastNodes: 3, mostNodes: 6 };

describe("planning and scaling by measured capacity", () => {
  it("gives a node with half the CPU half the work at moderate load", () => {
    const { run, primaries } = cluster();
    run(12, { work: 60, cores: [0.5], noise: [1.2, 1, 0.9] });
    assert.deepEqual(["n1", "n2", "n3"].map(primaries), [3, 6, 6]);
  });

  it("moves nothing if the limits of all nodes change, whenever the first one is reported", () => {
    for (let seconds = 10; seconds < 20; seconds++) {
      const { sim, run } = cluster();
      run(seconds, { work: 40 });
      run(1, { work: 40, cores: [0.25] });
      run(12, { work: 40, cores: [0.25, 0.25, 0.25] });
      assert.deepEqual(sim.view().pastMoves, [], `reported after ${seconds} s`);
    }
  });

  it("moves nothing if the load on all nodes rises, whenever the first one reports it", () => {
    const overload = { work: 260, bottleneck: "cpu" } as const;
    for (let seconds = 10; seconds < 20; seconds++) {
      const { sim, run, reportIntervals } = cluster();
      reportIntervals(1, 1, 1);
      run(seconds, { work: 30 });
      reportIntervals(2, 1, 1);
      run(1, { work: 30, first: overload });
      reportIntervals(2, 2, 2);
      run(12, overload);
      assert.deepEqual(sim.view().pastMoves, [], `reported after ${seconds} s`);
    }
  });

  it("relieves a full node at once, and then moves nothing while the load stays", () => {
    const { sim, run, primaries } = cluster(3, { splits: false });
    run(12, { work: 120, first: { work: 200, bottleneck: "cpu" } });
    assert.equal(primaries("n1"), 4);
    run(60, { work: 120, first: { work: 200 } });
    assert.equal(sim.view().pastMoves.length, 1);
  });

  it("relieves a node although the clocks of the nodes differ by more than a sample interval", () => {
    const { run, primaries, reportIntervals } = cluster();
    reportIntervals(7, 1, 1);
    run(14, { work: 60, cores: [0.5] });
    assert.deepEqual(["n1", "n2", "n3"].map(primaries), [3, 6, 6]);
  });

  it("relieves a node whose limit keeps changing", () => {
    const { run, primaries } = cluster();
    for (let second = 0; second < 25; second++) run(1, { work: 60, cores: [0.5 + second / 1000] });
    assert.deepEqual(["n1", "n2", "n3"].map(primaries), [3, 6, 6]);
  });

  it("moves nothing while the estimates of equal nodes fluctuate, but relieves a node that stays slower", () => {
    const { sim, run, primaries } = cluster(3, { coolDownMs: 100_000 });
    for (let period = 0; period < 4; period++) run(20, { work: 100, noise: period % 2 ? [1, 0.55, 1] : [0.55, 1, 1] });
    assert.deepEqual(sim.view().pastMoves, []);
    run(100, { work: 100, noise: [0.5, 1, 1] });
    assert.deepEqual(sim.view().pastMoves, []);
    run(70, { work: 100, noise: [0.5, 1, 1] });
    assert.ok(primaries("n1") < 5);
  });

  it("gives a new node its share of replicas and primaries while the planner is active", () => {
    const { sim, run, primaries } = cluster();
    run(12, { work: 40, cores: [0.5] });
    assert.ok(sim.view().pastMoves.some(({ cause }) => cause === "plan"));
    sim.startNode("n4");
    for (let second = 0; second < 15; second++) run(1, { work: 40, cores: [0.5] });
    assert.ok((sim.view().held.get("n4")?.size ?? 0) >= 11 && primaries("n4") >= 4, `${primaries("n4")} primaries`);
    assert.ok(primaries("n1") <= 3, "the small node was given work");
  });

  it("adds nodes to a uniformly saturated cluster, without splits or moves for noise", () => {
    const { sim, run } = cluster(3, { scaling });
    const plan = run(12, { work: 260, noise: [0.75, 1, 1.3], bottleneck: "cpu" });
    assert.equal(plan.scaling?.nodes, 5);
    assert.deepEqual([plan.actions, sim.view().pastMoves], [[], []]);
  });

  it("warns that the cost of announced load is assumed, until its target gets requests", () => {
    const warns = (work: number): boolean => {
      const { sim, run } = cluster();
      run(12, { work });
      const profile = { ...aProfile, expiresMs: 4e12, targets: [{ table: "users", positions: [] }] };
      const answer = sim.admin({ kind: "previewProfile", profile });
      assert.ok("done" in answer && answer.preview !== undefined, JSON.stringify(answer));
      return /assumed to be cached/.test(answer.preview.findings.join());
    };
    assert.deepEqual([warns(0), warns(20)], [true, false]);
  });

  it("adds and advises one node if the cluster saturates below its estimate", () => {
    const plan = cluster(3, { scaling }).run(12, { work: 20, bottleneck: "cpu" });
    assert.deepEqual([plan.scaling?.nodes, plan.advice?.[0]?.nodesNeeded], [4, 4]);
  });

  it("explains why it adds no nodes for another bottleneck, and adds none afterwards", () => {
    const { run } = cluster(3, { scaling });
    assert.match(run(7, { work: 900, bottleneck: "nats" }).scaling?.text ?? "", /NATS.*would not help/);
    assert.match(run(2, { work: 900, bottleneck: "machine" }).scaling?.text ?? "", /same machine would not help/);
    assert.equal(run(2, { work: 20 }).scaling?.nodes, 3);
  });

  it("neither removes nodes nor advises fewer while queries are rejected for no known reason", () => {
    const { sim, run } = cluster(4, { mode: "reactive", scaling: { ...scaling, horizonMs: 12_000 } });
    for (const node of sim.nodes.values()) node.signals = { intervalMs: 1000, unexplainedShedQps: 50 };
    const troubled = run(12, { work: 20 });
    assert.deepEqual([troubled.scaling?.nodes, troubled.advice?.[0]?.nodesNeeded], [4, 4]);
    for (const node of sim.nodes.values()) node.signals = undefined;
    assert.equal(run(4, { work: 20 }).scaling?.nodes, 3);
  });

  it("keeps the hold after saturation when the leader changes", () => {
    const { sim, run } = cluster(4, { mode: "reactive", scaling: { ...scaling, horizonMs: 12 * 60_000 } });
    sim.startMember("c2");
    run(8, { work: 200 });
    run(3, { work: 200, bottleneck: "nats" });
    sim.kill("c1");
    sim.until("another leader", () => sim.elected().length > 1);
    assert.equal(run(40, { work: 20 }).scaling?.nodes, 4);
    assert.equal(run(40, { work: 20 }).scaling?.nodes, 3);
  });

  it("scales in only if the low end of the estimate allows it", () => {
    const { run } = cluster(4, { mode: "reactive", scaling: { ...scaling, horizonMs: 12_000 } });
    const uncertain = run(12, { work: 100, uncertainty: 3 });
    assert.deepEqual([uncertain.scaling?.nodes, uncertain.advice?.[0]?.nodesNeeded], [4, 4]);
    assert.equal(run(2, { work: 100 }).scaling?.nodes, 3);
  });
});
