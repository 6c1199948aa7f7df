import assert from "node:assert/strict";
import { createTable, Sim } from "./world.js";

describe("leader: verification of a drain's moves", () => {
  it("compares digests once, before the handover, and removes the source on that proof", () => {
    const sim = new Sim();
    sim.startMember("c1");
    for (const node of ["n1", "n2"]) sim.startNode(node);
    sim.until("both nodes", () => [...sim.view().nodes.values()].filter(({ state }) => state === "up").length === 2);
    assert.ok("done" in sim.admin(createTable("users", 1, 1)));
    sim.until("the table serves", () => [...sim.view().fragments.values()].every((f) => f.activatedEpoch === f.epoch));
    const [{ primary = "" } = {}] = sim.view().fragments.values();
    assert.ok("done" in sim.admin({ kind: "drainNode", node: primary, draining: true }));
    sim.until("the move has ended", () => sim.view().pastMoves.length === 1);
    const [move] = sim.view().pastMoves;
    const notes = new Map(move?.phases.map(({ phase, note }) => [phase, note]));
    assert.equal(move?.outcome, "done");
    assert.match(notes.get("handingOver") ?? "", /^digests agree at LSN \d+$/);
    assert.equal(notes.get("decommissioning"), notes.get("handingOver"));
  });
});
