// Deletion of expired rows beside splits, merges and locks, and the repair of what version 0.2 got wrong there.

import assert from "node:assert/strict";
import { decodeRecord, encodeRecord, noChanges, type RecordBody } from "../../../src/data/fragment/record.js";
import type { Op } from "../../../src/data/query/exec.js";
import { testHash } from "../../hash.js";
import { must } from "../../results.js";
import { SmallCluster } from "../node/small-cluster.js";
import { at, type FakeLog, finish, fragment, put, servingAlone } from "./replica-world.js";

function expiring(key: string): Op {
  const op = put(key, 0);
  assert.ok(op.op === "write");
  return { ...op, steps: op.steps.map((step) => ({ ...step, expiry: { afterMs: 100 } })) };
}

function appendRecord(log: FakeLog, body: Partial<RecordBody>): void {
  const last = log.records.at(-1);
  assert.ok(last !== undefined);
  const { epoch, lsn, stampMs, writer, hash: previousHash } = must(decodeRecord(last.bytes, testHash));
  const head = { kind: "data", fragment, epoch, lsn: lsn + 1, stampMs, writer, previousHash } as const;
  log.append(encodeRecord({ ...head, ...noChanges, ...body }, testHash).bytes, last.seq);
}

const keys = (count: number): string[] => Array.from({ length: count }, (_, n) => `k${1000 + n}`);

describe("shard: TTL and key ranges", () => {
  it("after a split the lower half deletes its own expired rows and no others", () => {
    const { n1 } = servingAlone();
    n1.exec(put("a", 1), ...keys(400).map(expiring));
    n1.pass(110);
    assert.ok(!n1.stores("k1000") && n1.stores("k1199"), "deletion is in progress");
    n1.assign(1, "n1", [], { splitAt: "k1200" });
    n1.pass(1000);
    assert.deepEqual([n1.rows, n1.stores("k1199"), n1.stores("k1200")], [1, false, true]);
  });

  it("expired rows are deleted after a merge into a fragment that had none", () => {
    const cluster = new SmallCluster();
    try {
      cluster.createTable("t", ["m"]);
      cluster.put("t", "a", 1);
      // Moving the primary would also start a search, so the merge must not need to.
      const left = cluster.fragment("t").id;
      const { child } = cluster.admin("split", { table: "t", fragment: left, at: "f" });
      cluster.put("t", "g", 1, { ttlMs: 4000 });
      cluster.pass(500);
      cluster.admin("merge", { table: "t", left, right: child });
      cluster.untilRows(left, 2);
      cluster.untilRows(left, 1);
    } finally {
      cluster.close();
    }
  });

  it("a row that expires while it is locked is deleted after the transaction aborts", () => {
    const { n1 } = servingAlone();
    n1.exec(expiring("a"));
    const op = put("a", 1);
    assert.ok(op.op === "write");
    const id = "1".padStart(28, "0");
    n1.exec({ ...op, phase: { kind: "prepare", id, home: { table: "t", tableId: 1, position: at("a") }, others: [] } });
    n1.pass(1000);
    n1.exec({ ...op, phase: { kind: "end", id, committed: false } });
    assert.ok(n1.stores("a"));
    n1.pass(11_000);
    assert.deepEqual([n1.stores("a"), n1.rows], [false, 0]);
  });

  it("a write queued while the primary opens is rejected if a copy narrows the range", () => {
    const { log, n1, n2 } = servingAlone();
    n1.exec(put("a", 1));
    n1.assign(1, "n1", [], { splitAt: "m" });
    n1.exec(put("a", 2));
    log.trim(log.records.length);
    n2.assign(2, "n2", ["n1"]);
    const queued = n2.exec(put("z", 1));
    finish(n2, n1);
    assert.deepEqual([n2.state, n2.outcome(queued), n2.stores("z")], ["serving", "WRONG_FRAGMENT", false]);
  });

  it("replays out-of-range deletions of version 0.2 without losing live rows, and corrects the counts", () => {
    const { log, n1, n2 } = servingAlone();
    n1.exec(put("a", 1), expiring("x"), put("y", 1));
    n1.assign(1, "n1", [], { splitAt: "m" });
    const changes = ["x", "y"].map((key) => ({ position: at(key), document: undefined }));
    appendRecord(log, { changes, rowsDelta: -2, bytesDelta: -100 });
    for (const node of [n1, n2]) node.pass(90);
    n2.pass(1000);
    n2.tail();
    assert.equal(n2.rows, 0, "a negative count is not reported");
    assert.ok(n2.logged.includes("recordOutOfRange"));
    n1.restart();
    n1.pass(1000);
    n1.assign(2, "n1", []);
    n1.pass(100);
    n2.tail();
    assert.equal(n1.state, "serving");
    for (const node of [n1, n2]) assert.deepEqual([node.rows, node.stores("x"), node.stores("y")], [1, false, true]);
  });

  it("corrects a count that is too high while writes go on", () => {
    const { log, n1 } = servingAlone();
    n1.exec(expiring("a"), ...keys(1100).map((key) => put(key, 1)));
    n1.pass(200);
    appendRecord(log, { kind: "checkpoint", rowsDelta: 7, bytesDelta: 70 });
    n1.restart();
    n1.assign(2, "n1", [], { reshaped: true });
    n1.pass(25);
    n1.exec(put("b", 1), put("z", 1));
    assert.equal(n1.rows, 1109, "the recount is in progress");
    n1.pass(100);
    assert.equal(n1.rows, 1102);
    assert.ok(n1.logged.includes("countsWrong"));
  });
});
