import assert from "node:assert/strict";
import { createTable, Sim } from "./world.js";

describe("leader: a node that returns with parked rows", () => {
  for (const [parked, held] of [
    [4, 4],
    [3, 5],
  ])
    it(`ends with ${held} replicas if it has parked ${parked} of its share of 5`, () => {
      const sim = new Sim();
      sim.startMember("c1");
      const source = sim.startNode("n1");
      sim.pass(3000);
      assert.ok("done" in sim.admin(createTable("users", 10, 1)));
      const ids = [...sim.view().fragments.keys()];
      for (const id of ids) source.odd.set(id, { bytes: 2 ** 20 });
      sim.pass(1000);
      sim.startNode("n2").parked = ids.slice(0, parked);
      sim.pass(90_000);
      assert.equal(sim.view().held.get("n2")?.size, held);
    });

  it("gets full copies only after the moves onto those rows have ended", () => {
    const sim = new Sim();
    sim.startMember("c1");
    sim.startNode("n1");
    sim.pass(3000);
    assert.ok("done" in sim.admin(createTable("users", 4, 1)));
    const [parked = 0] = sim.view().fragments.keys();
    const node = sim.startNode("n2");
    node.parked = [parked];
    node.odd.set(parked, { state: "copying" });
    sim.pass(6000);
    assert.deepEqual([...(sim.view().held.get("n2") ?? [])], [parked]);
    node.odd.clear();
    sim.until("n2 has its share", () => sim.view().held.get("n2")?.size === 2);
  });
});
