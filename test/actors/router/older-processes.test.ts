// Requests that processes of release 0.2 cannot execute safely are rejected.

import assert from "node:assert/strict";
import { legacyIncarnation } from "../../../src/legacy/processes.js";
import { subjects } from "../../../src/names/subjects.js";
import { ScriptedWorld } from "./scripted-world.js";

describe("a router beside processes of release 0.2", () => {
  it("drops a table only with force while such a node is up", () => {
    const world = new ScriptedWorld().begin();
    world.table({ name: "orders" });
    world.append({ kind: "nodeUp", node: "n2", incarnation: legacyIncarnation("2"), bootCount: 2 });
    const drop = world.ask(subjects.cluster("dropTable"), { name: "orders" });
    assert.match(world.fault(drop).message, /node n2 runs an earlier version \(0.2\)/);
    world.ask(subjects.cluster("dropTable"), { name: "orders", force: true });
    assert.deepEqual(
      world.asks.map(({ body }) => body),
      [{ kind: "dropTable", name: "orders", force: true }],
    );
  });

  it("reports that the leader is too old", () => {
    const world = new ScriptedWorld().begin();
    const hold = world.ask(subjects.cluster("holdVersion"), {});
    assert.match(world.fault(hold).message, /leader .* runs an earlier version/);
    assert.equal(world.asks.length, 0);
  });
});
