// Tests that planned handovers wait for the successor's cache, but not forever.

import assert from "node:assert/strict";
import { subjects } from "../../../src/base/names/subjects.js";
import { cluster } from "./measured-cluster.js";
import { createTable, Sim, timing } from "./world.js";

function stage(answerMs: number) {
  const sim = new Sim();
  sim.startMember("c1");
  sim.answerMs = answerMs;
  for (const id of ["n1", "n2", "n3"]) sim.startNode(id).odd.set(0, { bytes: 1e8 });
  sim.pass(3000);
  assert.ok("done" in sim.admin(createTable("users", 1, 2)));
  sim.pass(1000);
  const fragment = () => sim.sharedView().fragments.get(0) ?? assert.fail("no fragment");
  const holders = fragment().replicas.map(({ node }) => node);
  const from = sim.nodes.get(fragment().primary) ?? assert.fail("no primary");
  const follower = holders.find((node) => node !== from.id) ?? "";
  const spare = [...sim.nodes.keys()].find((node) => !holders.includes(node)) ?? "";
  const plain = { from: "", strategy: "", role: false, withinMs: 0, by: "ada", why: "" } as const;
  const moveTo = (to: string) => sim.admin({ kind: "moveFragment", table: "users", fragment: 0, to, ...plain });
  const untilHandover = (): number => sim.until("a handover", () => fragment().primary !== from.id);
  return { sim, from, follower, spare, fragment, moveTo, untilHandover };
}

const planned: Record<string, (at: ReturnType<typeof stage>) => unknown> = {
  "a move": ({ moveTo, spare }) => moveTo(spare),
  "a leader-only move": ({ moveTo, follower }) => moveTo(follower),
  "a drain": ({ sim, from }) => sim.admin({ kind: "drainNode", node: from.id, draining: true }),
  "a graceful stop": ({ from }) => Object.assign(from, { leaving: true }),
};

describe("warming before a handover", () => {
  for (const [name, start] of Object.entries(planned))
    it(`delays ${name} until the successor replies, or for 3 s`, () => {
      for (const answerMs of [1500, Number.POSITIVE_INFINITY]) {
        const at = stage(answerMs);
        start(at);
        const extraMs = at.untilHandover() - Math.min(answerMs, 3000);
        assert.ok(extraMs > -50 && extraMs < 1000, `${extraMs} ms`);
        assert.deepEqual(
          at.sim.asked.map(({ subject }) => subject),
          [subjects.peer(at.fragment().primary)],
        );
      }
    });

  for (const [name, start] of Object.entries(planned).slice(0, -1))
    it(`repeats before ${name} until the hit rate is reached, for at most twelve rebuild periods`, () => {
      for (const coldRounds of [10, 1000]) {
        const at = stage(100);
        const { asked } = at.sim;
        at.sim.answerOf = () => (asked.length <= coldRounds ? { coldUntil: 7 * asked.length } : {});
        start(at);
        at.sim.pass(coldRounds === 10 ? 9000 : 12 * timing.rebuildAfterMs - 5000);
        assert.equal(at.fragment().primary, at.from.id);
        at.sim.pass(6000);
        assert.notEqual(at.fragment().primary, at.from.id);
        assert.ok(asked.length === coldRounds + 1 || (coldRounds > 60 && asked.length <= 60), `${asked.length}`);
        assert.deepEqual(asked[2]?.body, { kind: "warm", fragment: 0, withinMs: 2000, after: 14 });
      }
    });

  it("does not repeat while the primary is stopping or saturated", () => {
    const pressure = {
      objectiveMs: 100,
      latencyMs: 0,
      queueMs: 0,
      shedQps: 0,
      cpuUsed: 1,
      cpuAvailable: 1,
      appendMs: 0,
    };
    const power = { qps: 9, capacityQps: 9, basis: "learned", pressure: { ...pressure, saturatedMs: 1000 } } as const;
    for (const change of [{ leaving: true }, { power }]) {
      const { sim, from, follower, moveTo, untilHandover } = stage(100);
      sim.answerOf = () => ({ coldUntil: 1 });
      Object.assign(from, change);
      sim.pass(200);
      moveTo(follower);
      assert.ok(untilHandover() < 2000);
    }
  });

  it("does not delay a failover, even while it runs", () => {
    const { sim, from, follower, moveTo, untilHandover } = stage(2500);
    moveTo(follower);
    from.alive = false;
    sim.hostDied(from.id, from.incarnation);
    assert.ok(untilHandover() < 100);
  });

  it("lets a leader-only move be cancelled, or completed by the next leader", () => {
    const { sim, follower, fragment, moveTo } = stage(2500);
    moveTo(follower);
    assert.ok("done" in sim.admin({ kind: "cancelMove", move: 1, by: "ada" }));
    moveTo(follower);
    assert.equal(fragment().epoch, 1);
    sim.kill("c1");
    sim.startMember("c2");
    sim.until("the end of the move", () => sim.sharedView().moves.size === 0);
    assert.deepEqual(
      [...sim.view().pastMoves.map(({ outcome }) => outcome), fragment().primary],
      ["cancelled", "done", follower],
    );
  });
});

describe("primaries after a restart of all nodes", () => {
  function restart(apartMs: number) {
    const { sim, run, primaries } = cluster(3);
    const layout = (): string[] => [...sim.sharedView().fragments.values()].map(({ primary }) => primary);
    run(2, { work: 60 });
    const [before, nodes] = [layout(), [...sim.nodes.values()]];
    for (const node of nodes) node.alive = false;
    sim.kill("c1");
    if (apartMs > 0) sim.startMember("c2");
    for (const { id } of nodes) {
      sim.pass(apartMs);
      sim.startNode(id, { bootCount: 2 });
    }
    if (apartMs === 0) sim.startMember("c2");
    run(6, { work: 60 });
    assert.ok([...sim.sharedView().fragments.values()].every(({ activatedEpoch }) => activatedEpoch > 1));
    return { before, after: layout(), counts: nodes.map(({ id }) => primaries(id)) };
  }

  it("stay where they were if the nodes return together", () => {
    const { before, after } = restart(0);
    assert.deepEqual(after, before);
  });

  it("are even within seconds if the nodes return one by one", () => {
    assert.deepEqual(restart(3000).counts, [5, 5, 5]);
  });
});

describe("a node that lost its lease after moves of the planner", () => {
  it("gets its share of primaries back, once the elections that its return may cause are over", () => {
    const { sim, run, primaries } = cluster(3, { roundMs: 500 });
    run(8, { work: 100, first: { work: 300, bottleneck: "cpu" } });
    run(32, { work: 1 });
    assert.ok(sim.view().pastMoves.some(({ cause }) => cause === "plan"));
    const node = sim.nodes.get("n3") ?? assert.fail("no node");
    node.mute = true;
    sim.until("the failover", () => primaries("n3") === 0);
    node.mute = false;
    run(9, { work: 1 });
    assert.equal(primaries("n3"), 0);
    run(8, { work: 1 });
    assert.equal(primaries("n3"), 5);
  });
});
