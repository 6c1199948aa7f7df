import assert from "node:assert/strict";
import { firstLsnOf, versionAfterBackup, withDropped } from "../../../src/control/ledger/first-lsn.js";
import { emptyView } from "../../../src/control/ledger/fold.js";
import { tableNamed } from "../../../src/control/ledger/lookup.js";
import { decodeSnapshot, encodeSnapshot } from "../../../src/control/ledger/snapshot.js";
import { versionOf } from "../../../src/data/fragment/record.js";
import { must } from "../../results.js";
import { createTable, Sim } from "./world.js";

describe("leader: the first LSN of a table", () => {
  it("lies above all that a dropped table reported", () => {
    const sim = new Sim();
    sim.startMember("c1");
    sim.startNode("n1");
    sim.until("the node is up", () => sim.view().nodes.get("n1")?.state === "up");
    assert.ok("done" in sim.admin(createTable("t", 2, 1)));
    sim.pass(2000);
    const lsn = 2 ** 39;
    for (const id of sim.view().fragments.keys()) sim.nodes.get("n1")?.odd.set(id, { lsn });
    sim.pass(2000);
    assert.ok("done" in sim.admin({ kind: "dropTable", name: "t" }));
    assert.ok("done" in sim.admin(createTable("t", 1, 1)));
    assert.ok((tableNamed(sim.view(), "t")?.firstLsn ?? 1) > lsn);
  });

  it("is 1 for an unused name, and survives snapshots and many later drops for a used one", () => {
    const view = emptyView(0);
    view.dropped = withDropped(view, "t", 500);
    assert.deepEqual([firstLsnOf(view, "t"), firstLsnOf(view, "unused")], [501, 1]);
    for (let n = 0; n < 1000; n++) view.dropped = withDropped(view, `other${n}`, 7);
    assert.equal(view.dropped.recent.length, 256);
    assert.equal(firstLsnOf(must(decodeSnapshot(encodeSnapshot(view))), "t"), 501);
  });

  it("always leaves room for safe versions", () => {
    const view = emptyView(0);
    view.dropped = withDropped(view, "t", 2 ** 41);
    assert.ok(Number.isSafeInteger(versionOf(firstLsnOf(view, "t", versionAfterBackup([], 1e15)) + 1e12, 0)));
  });
});

describe("leader: a recreated table", () => {
  it("is not activated while a node may still serve the dropped one", () => {
    const sim = new Sim();
    sim.startMember("c1");
    for (const node of ["n1", "n2"]) sim.startNode(node);
    sim.until("both nodes are up", () => sim.view().nodes.size === 2);
    assert.ok("done" in sim.admin(createTable("t", 2, 1)));
    const stalled = sim.nodes.get("n2");
    assert.ok(stalled !== undefined);
    stalled.stalledAtSeq = sim.view().seq;
    assert.ok("done" in sim.admin({ kind: "dropTable", name: "t" }));
    assert.ok("done" in sim.admin(createTable("t", 1, 1)));
    const isActive = (): boolean => [...sim.view().fragments.values()].some(({ activatedEpoch }) => activatedEpoch > 0);
    sim.pass(2000);
    assert.equal(isActive(), false);
    stalled.stalledAtSeq = undefined;
    sim.until("the table is activated", isActive);
  });
});
