// Building and enforcing unique indexes beside TTL, transactions, restarts, lagging followers and moves.

import assert from "node:assert/strict";
import { requiredClaimChanges } from "../../../src/data/query/claims.js";
import type { Op } from "../../../src/data/query/exec.js";
import type { IndexDef } from "../../../src/data/table/table.js";
import { idOf } from "../../src/data/fragment/memory-fragment.js";
import { outcomeOf } from "./phases.js";
import { at, fragment, Node, servingAlone, write } from "./replica-world.js";

const local: IndexDef = { id: 1, name: "by-mail", fields: [["mail"]], unique: "table" };
const enforced: IndexDef = { ...local, enforced: true };
let requests = 0;

function user(key: string, mail: unknown, afterMs?: number): Extract<Op, { op: "write" }> {
  const op = write("put", key, { mail }, `r${++requests}`);
  assert.ok(op.op === "write");
  return afterMs === undefined ? op : { ...op, steps: op.steps.map((step) => ({ ...step, expiry: { afterMs } })) };
}

function build(node: Node, index: IndexDef, epoch = 1): void {
  node.index(index);
  node.assign(epoch, "n1", node.id === "n1" ? [] : ["n1"]);
  node.pass(100);
}

function verdict(node: Node): string {
  const [status] = node.services.reports.statuses.get(fragment)?.indexes ?? [];
  assert.ok(status !== undefined);
  return status.clash !== undefined ? "clash" : status.isWhole ? "ready" : "building";
}

/** Leaves an expired row in the store: the sweep pauses after its first pass. */
function storeExpired(node: Node, key: string, mail: string): void {
  node.exec(user("first", "first", 1), user(key, mail, 1000));
  node.pass(2000);
  assert.deepEqual([node.sees(key), node.stores(key)], ["no row", true]);
}

describe("shard: unique index builds", () => {
  it("ignore a duplicate in an expired row", () => {
    const { n1 } = servingAlone();
    n1.exec(user("ada", "x"));
    storeExpired(n1, "zoe", "x");
    build(n1, local);
    assert.equal(verdict(n1), "ready");
  });

  it("make an expired row take its values when it is written again", () => {
    const { n1 } = servingAlone();
    storeExpired(n1, "ada", "x");
    build(n1, { ...enforced, values: "v" });
    const result = n1.result(n1.exec(user("ada", "x")));
    assert.ok(result?.op === "fault");
    assert.equal(requiredClaimChanges(result.fault)?.[0]?.claimed.length, 1);
  });

  it("wait for a transaction that was prepared before the index", () => {
    const { n1 } = servingAlone();
    const id = "1".padStart(28, "0");
    const home = { table: "t", tableId: 1, position: at("zoe") };
    n1.exec(user("ada", "x"), { ...user("zoe", "x"), phase: { kind: "prepare", id, home, others: [] } });
    build(n1, local);
    assert.equal(verdict(n1), "building");
    n1.exec({ ...user("zoe", "x"), phase: { kind: "end", id, committed: true } });
    assert.equal(verdict(n1), "clash");
  });

  for (const kind of ["write", "prepare"])
    it(`reject a ${kind} of a value that a transaction commits in the same record`, () => {
      const { n1 } = servingAlone();
      build(n1, enforced);
      const home = { table: "t", tableId: 1, position: at("zoe") };
      const prepare = (id: string) => ({ phase: { kind: "prepare" as const, id, home, others: [] } });
      n1.appendOutcomes.push("held");
      n1.exec({ ...user("zoe", "x"), ...prepare(idOf(1)) });
      n1.exec({ ...user("zoe", "x"), phase: { kind: "end", id: idOf(1), committed: true } });
      const second = n1.exec({ ...user("ada", "x"), ...(kind === "prepare" && prepare(idOf(2))) });
      n1.release();
      assert.ok(n1.stores("zoe"));
      assert.equal(outcomeOf(n1, second), "EXISTS");
    });

  it("wait for a record in flight", () => {
    const { n1 } = servingAlone();
    n1.exec(user("ada", "x"));
    n1.appendOutcomes.push("held");
    n1.exec(user("zoe", "x"));
    build(n1, local);
    assert.equal(verdict(n1), "building");
    n1.release();
    assert.equal(verdict(n1), "clash");
    n1.restart();
    build(n1, local, 2);
    assert.equal(verdict(n1), "clash");
  });

  it("find a duplicate again after a restart", () => {
    const { n1 } = servingAlone();
    n1.exec(user("ada", "x"), user("zoe", "x"));
    build(n1, local);
    n1.restart();
    build(n1, local, 2);
    assert.equal(verdict(n1), "clash");
  });

  it("do not fail on a duplicate that only a lagging follower still has", () => {
    const { n1, n2 } = servingAlone();
    n1.exec(user("ada", "x"), user("zoe", "x"));
    n2.tail();
    n1.exec(user("zoe", "y"));
    build(n2, local);
    assert.equal(verdict(n2), "building");
    n2.tail();
    n2.pass(100);
    assert.equal(verdict(n2), "ready");
  });

  it("keep a scalar and an equal list member from 0.2 writable, but admit no third", () => {
    const { n1 } = servingAlone();
    n1.exec(user("ada", "x"), user("zoe", ["x", "y"]));
    build(n1, enforced);
    assert.ok(Array.isArray(n1.outcome(n1.exec(user("ada", "x")))));
    assert.equal(n1.outcome(n1.exec(user("ada", "y"))), "EXISTS");
    assert.equal(n1.outcome(n1.exec(user("bob", "x"))), "EXISTS");
  });

  it("admit no duplicate of a row that a copy-on-write move has not fetched yet", () => {
    const { n1, log } = servingAlone();
    build(n1, enforced);
    n1.exec(user("ada", "x"));
    const n2 = new Node("n2", log);
    n2.index(enforced);
    n2.assign(1, "n1", ["n1"], { sources: ["n1"] });
    n2.letAnswer(n1, 1);
    n1.assign(2, "n2", ["n2"]);
    n2.assign(2, "n2", ["n1"], { sources: ["n1"] });
    n2.letAnswer(n1, 1);
    n1.tail();
    n2.lease(1e9);
    const job = n2.exec(user("zoe", "x"));
    for (const ask of n2.asks.filter(({ body }) => Object(body).positions?.length > 0))
      n2.answer(ask, n1.answerTo(ask));
    assert.deepEqual([n2.state, n2.sparse, n2.stores("ada")], ["serving", true, false]);
    assert.equal(n2.outcome(job), "UNAVAILABLE");
  });
});
