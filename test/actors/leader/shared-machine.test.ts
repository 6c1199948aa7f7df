// Tests how the leader spares the requests of nodes that share a machine.

import assert from "node:assert/strict";
import { createTable, Sim } from "./world.js";

/** Two nodes, each of whose fragments has one replica and a load of `qps`. Copies never end. */
function cluster(machineCores: number, fragments: number, qps: number, policy: object) {
  const sim = new Sim();
  sim.startMember("c1");
  const demand = { qps, work: qps, spreadShare: 0, followerShare: 0, groups: [] };
  const start = (id: string, load: number) => {
    const node = sim.startNode(id);
    node.power = { qps: load, capacityQps: 100, basis: "configured", machine: "m", machineCores };
    return node;
  };
  const first = ["n1", "n2"].map((id) => start(id, (fragments * qps) / 2));
  sim.pass(6000);
  assert.ok("done" in sim.admin(createTable("users", fragments, 1)));
  const ids = [...sim.view().fragments.keys()];
  for (const { odd } of first) for (const id of ids) odd.set(id, { rows: 100, bytes: 1000, demand });
  assert.ok("done" in sim.admin({ kind: "setPolicy", change: { mode: "reactive", ...policy }, by: "ada" }));
  function join(id: string): void {
    const node = start(id, 0);
    node.parked = ids;
    for (const fragment of ids) node.odd.set(fragment, { state: "copying" });
  }
  const causes = (): string[] => [...new Set([...sim.view().moves.values()].map(({ cause }) => cause))];
  return { sim, join, causes };
}

describe("a leader of nodes on one machine", () => {
  it("lets a scale-out start its nodes before it moves replicas, but only on few cores and not for long", () => {
    const causesOn = (cores: number): string[][] => {
      const { sim, join, causes } = cluster(cores, 16, 1, { scaling: { minNodes: 4, maxNodes: 4 } });
      sim.until("nodes are requested", () => sim.view().scaling?.nodes === 4);
      join("n3");
      return [2000, 2000].map((ms) => {
        sim.pass(ms);
        return causes();
      });
    };
    assert.deepEqual([2, 64].map(causesOn), [
      [[], ["join"]],
      [["join"], ["join"]],
    ]);
  });

  it("leaves copies to a join, although the capacity is configured", () => {
    const { sim, join, causes } = cluster(2, 16, 10, { roundMs: 1000 });
    sim.pass(5000);
    for (const id of ["n3", "n4"]) join(id);
    sim.pass(20_000);
    assert.deepEqual(causes(), ["join"]);
  });

  it("fills several new nodes in step, although few moves run at once", () => {
    const { sim, join } = cluster(2, 48, 1, {});
    const added = ["n3", "n4", "n5", "n6"];
    for (const id of added) join(id);
    for (const id of added) sim.nodes.get(id)?.odd.clear();
    const counts = (): number[] => added.map((id) => sim.sharedView().held.get(id)?.size ?? 0);
    sim.until("the nodes are filled", () => {
      assert.ok(Math.max(...counts()) - Math.min(...counts()) <= 2, counts().join());
      return Math.min(...counts()) === 8;
    });
  });

  it("cuts one fragment at a time on few cores", () => {
    const splitsOn = (cores: number): number => {
      const { sim } = cluster(cores, 2, 45, { splitShare: 0.4, roundMs: 1000 });
      sim.until("a split", () => sim.view().splits.size > 0);
      sim.pass(500);
      return sim.view().splits.size;
    };
    assert.deepEqual([2, 64].map(splitsOn), [1, 2]);
  });
});
