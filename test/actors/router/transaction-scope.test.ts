// A transaction uses only the tables that its subject names.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import { ScriptedWorld } from "./scripted-world.js";

describe("the scope of a transaction", () => {
  const step = (op: string, table: string) => ({ table, op, key: "k", ...(op === "put" ? { doc: {} } : {}) });

  function outcome(subject: string, ...ops: object[]): string {
    const world = new ScriptedWorld().begin();
    for (const name of ["a", "b", "c"]) world.table({ name });
    const id = world.ask(`foreshard.query.${subject}`, { ops });
    world.pass(10);
    if (!world.answered(id)) return world.asks.length > 0 ? "sent" : "waiting";
    assert.equal(world.asks.length, 0);
    return faultIn(world.body(id))?.code ?? "done";
  }

  it("allows writes to the first list, and checks of both", () => {
    assert.equal(outcome("_cluster.transact:a,b:c", step("put", "a"), step("delete", "b"), step("check", "c")), "sent");
    assert.equal(outcome("_cluster.transact:a:_all", step("put", "a"), step("check", "c")), "sent");
    assert.equal(outcome("_cluster.transact:_all", step("put", "b")), "sent");
    assert.equal(outcome("a.transact", step("put", "a"), step("check", "a")), "sent");
  });

  it("rejects anything else before it reaches a node", () => {
    for (const subject of ["_cluster.transact:a:b", "a.transact"])
      for (const other of [step("put", "b"), step("delete", "b"), step("check", "c"), step("check", "unknown")])
        assert.equal(outcome(subject, step("put", "a"), other), "FORBIDDEN");
    for (const subject of ["_cluster.transact::_all", "_cluster.transact:", "_cluster.transact:ab", "_all.transact"])
      assert.equal(outcome(subject, step("put", "a")), "FORBIDDEN");
    for (const subject of ["b.transact:a:", "_cluster.transact:a:b:c"])
      assert.equal(outcome(subject, step("put", "a")), "UNKNOWN_OPERATION");
  });
});
