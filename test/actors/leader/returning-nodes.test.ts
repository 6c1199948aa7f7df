import assert from "node:assert/strict";
import { createTable, Sim } from "./world.js";

describe("leader: a node that returns with parked rows", () => {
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
