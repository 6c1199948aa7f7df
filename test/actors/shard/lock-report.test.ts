import assert from "node:assert/strict";
import type { Op } from "../../../src/data/query/exec.js";
import type { TransactionId } from "../../../src/data/query/phase.js";
import { at, fragment, get, type Node, put, servingAlone } from "./replica-world.js";

const idOf = (age: number): TransactionId => age.toString(16).padStart(28, "0");
const prepare = (age: number, key: string): Op => {
  const op = put(key, age);
  assert.ok(op.op === "write");
  const home = { table: "t", tableId: 1, position: at(key) };
  return { ...op, phase: { kind: "prepare", id: idOf(age), home, others: [] } };
};
const held = ({ port, clockMs }: Node) =>
  (port?.lockedRows(clockMs) ?? []).map(({ position, ...row }) => ({
    ...row,
    key: Buffer.from(position).toString("latin1").slice(1, 2),
  }));

describe("shard: row locks", () => {
  it("reports the transaction, the lock's age and its waiters", () => {
    const { n1 } = servingAlone();
    n1.lease(10_000);
    assert.deepEqual(held(n1), []);
    n1.exec(prepare(9, "a"), prepare(8, "b"));
    n1.pass(20);
    n1.exec(prepare(7, "a"));
    n1.exec(put("a", 1), get("a"));
    const row = { fragment, writes: true, heldMs: 20 };
    assert.deepEqual(held(n1), [
      { ...row, id: idOf(9), waiting: [idOf(7)], requests: 2, key: "a" },
      { ...row, id: idOf(8), waiting: [], requests: 0, key: "b" },
    ]);
  });

  it("rejects new transactions during a pause, and reports when running ones have finished", () => {
    const { n1 } = servingAlone();
    n1.lease(10_000);
    const isQuiet = (): boolean | undefined => n1.port?.isQuiet(n1.clockMs);
    const stateOf = (job: number): unknown => {
      const result = n1.result(job);
      return result?.op === "write" ? result.vote?.state : result;
    };
    n1.appendOutcomes.push("held");
    const first = n1.exec(prepare(9, "a"));
    assert.equal(isQuiet(), false, "the prepare is in flight");
    n1.release();
    n1.services.gates.pause("backup", 100, n1.clockMs);
    assert.deepEqual([stateOf(first), stateOf(n1.exec(prepare(9, "a"))), isQuiet()], ["held", "held", false]);
    assert.equal(stateOf(n1.exec(prepare(8, "b"))), "busy");
    const end = put("a", 9);
    assert.ok(end.op === "write");
    n1.exec({ ...end, phase: { kind: "end", id: idOf(9), committed: true } });
    assert.equal(isQuiet(), true);
    assert.equal(n1.outcome(n1.exec(put("c", 1))) !== "waiting", true, "single writes continue");
    n1.pass(100);
    assert.equal(stateOf(n1.exec(prepare(7, "b"))), "held");
    n1.lease(0);
    assert.equal(isQuiet(), false, "another node may be primary");
  });

  it("reports no locks as a follower", () => {
    const { n1, n2 } = servingAlone();
    n1.exec(prepare(9, "a"));
    n2.tail();
    assert.deepEqual([held(n1).length, held(n2).length], [1, 0]);
  });
});
