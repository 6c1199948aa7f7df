import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import { fault } from "../../../src/base/kernel/fault.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { ScriptedWorld } from "./scripted-world.js";

describe("a router that is behind the ledger", () => {
  it("answers questions about the cluster only after it has read the ledger", () => {
    const world = new ScriptedWorld();
    const tables = world.ask(subjects.cluster("tables"), { deadlineMs: 500 });
    const nodes = world.ask(subjects.cluster("nodes"), {});
    world.pass(1000);
    assert.equal(faultIn(world.body(tables))?.code, "DEADLINE_EXCEEDED");
    world.begin();
    assert.equal((world.body(nodes) as { nodes: unknown[] }).nodes.length, 3);
  });

  for (const [leaderSays, code] of [
    ["UNKNOWN_TABLE", "UNKNOWN_TABLE"],
    ["CONFLICT", "UNAVAILABLE"],
  ] as const)
    it(`answers the drop of a table that it does not know with ${code} if the leader says ${leaderSays}`, () => {
      const world = new ScriptedWorld().begin();
      const drop = world.ask(subjects.cluster("dropTable"), { name: "orders" });
      const [ask] = world.asks;
      assert.ok(ask !== undefined);
      assert.deepEqual(ask.body, { kind: "dropTable", name: "orders", fence: { untilMs: 0, leadership: "" } });
      world.answer(ask, { kind: "answer", body: { fault: fault(leaderSays, "") } });
      assert.equal(faultIn(world.body(drop))?.code, code);
    });
});
