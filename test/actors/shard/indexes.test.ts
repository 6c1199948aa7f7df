// Each replica maintains its indexes through writes, builds, copies, splits and restarts. Indexes never change results.

import assert from "node:assert/strict";
import type { Op } from "../../../src/data/query/exec.js";
import { decodeFilter } from "../../../src/data/query/filter.js";
import type { IndexDef } from "../../../src/data/table/table.js";
import { must } from "../../results.js";
import { at, child, type FakeLog, finish, get, Node, put, servingAlone, write } from "./replica-world.js";

const byN: IndexDef = { id: 1, name: "by-n", fields: [["n"]] };
const byMail: IndexDef = { id: 2, name: "by-mail", fields: [["mail"]], unique: "table" };

const scan = (filter: object, options: Partial<Extract<Op, { op: "scan" }>> = {}): Op => ({
  ...{ op: "scan", from: new Uint8Array(0), to: undefined, reverse: false, limit: 100, maxBytes: 1e6 },
  ...{ filter: must(decodeFilter(filter)), fields: undefined, read: { level: "any" }, ...options },
});
const count = (filter: object): Op => ({
  ...{ op: "aggregate", from: new Uint8Array(0), to: undefined, filter: must(decodeFilter(filter)), groupBy: [] },
  ...{ aggregates: [{ fn: "count", as: "n" }], read: { level: "any" } },
});
function found(node: Node, filter: object, options: Partial<Extract<Op, { op: "scan" }>> = {}): string[] {
  const result = node.result(node.exec(scan(filter, options)));
  assert.ok(result?.op === "scan", JSON.stringify(result));
  return result.rows.map(({ position }) => new TextDecoder().decode(position.subarray(1, -1)));
}
/** The number of rows examined to count the matches. */
function looked(node: Node, filter: object): number {
  const result = node.result(node.exec(count(filter)));
  assert.ok(result?.op === "aggregate", JSON.stringify(result));
  return result.rowsSeen;
}
/** `n1` serves 1,000 rows `k0` to `k999`, whose `n` is their number modulo 100, and has the index built. */
function indexed(): { log: FakeLog; n1: Node; n2: Node } {
  const { log, n1, n2 } = servingAlone();
  n1.exec(...Array.from({ length: 1000 }, (_, n) => put(`k${n}`, n % 100, `r${n}`)));
  n1.index(byN);
  n1.assign(1, "n1", []);
  n1.pass(1000);
  return { log, n1, n2 };
}

describe("shard: indexes", () => {
  it("are built in the background and then used by reads", () => {
    const { n1 } = servingAlone();
    n1.exec(...Array.from({ length: 1000 }, (_, n) => put(`k${n}`, n % 100, `r${n}`)));
    n1.index(byN);
    n1.assign(1, "n1", []);
    const before = found(n1, { n: 7 });
    assert.equal(before.length, 10);
    assert.equal(looked(n1, { n: 7 }), 1000);
    assert.deepEqual(n1.indexFaults(), ["index by-n is not whole"]);
    n1.exec(put("k1", 7), write("delete", "k7", {}, "d7"));
    n1.pass(1000);
    assert.deepEqual(n1.indexFaults(), []);
    assert.equal(looked(n1, { n: 7 }), 10);
    assert.deepEqual(found(n1, { n: 7 }), ["k1", ...before.filter((key) => key !== "k7")].sort());
    assert.deepEqual(n1.services.reports.statuses.get(16)?.indexes, [{ index: 1, isWhole: true, rows: 999 }]);
  });

  it("return pages in key order in both directions, and support value ranges", () => {
    const { n1 } = indexed();
    const wanted = found(n1, { n: 7 });
    assert.equal(wanted.length, 10);
    assert.deepEqual(found(n1, { n: 7 }, { reverse: true }), wanted.toReversed());
    assert.deepEqual(found(n1, { n: 7 }, { limit: 3 }), wanted.slice(0, 3));
    assert.deepEqual(found(n1, { n: 7 }, { from: at(wanted[4] ?? "") }), wanted.slice(4));
    assert.equal(looked(n1, { n: { gt: 97 } }), 30);
    assert.equal(found(n1, { n: { gt: 97 } }).length, 20);
    assert.equal(found(n1, { n: { in: [1, 2, 7] } }).length, 30);
  });

  it("are not maintained from rows that the replica cached when it was primary", () => {
    const { n1, n2 } = servingAlone();
    n1.index(byN);
    n1.assign(1, "n1", []);
    n1.exec(put("a", 1));
    assert.equal(n1.outcome(n1.exec(write("insert", "a", {}, "rejected"))), "EXISTS");
    n1.dropIndexes();
    n1.assign(2, "n2", ["n2"]);
    n2.assign(2, "n2", []);
    n2.exec(put("a", 2));
    n1.tail();
    n1.index({ ...byN, id: 3 });
    n1.assign(2, "n2", ["n2"]);
    n1.pass(1000);
    n2.exec(put("a", 1, "back"));
    n1.tail();
    assert.deepEqual(n1.sees("a"), { n: 1 });
    assert.deepEqual(n1.indexFaults(), []);
  });

  it("miss no row after a locked one", () => {
    const { n1 } = indexed();
    n1.lease(10_000);
    const held = put("k500", 98);
    assert.ok(held.op === "write");
    const id = "9".padStart(28, "0");
    const home = { table: "t", tableId: 1, position: at("k500") };
    n1.exec({ ...held, phase: { kind: "prepare", id, home, others: [] } });
    const jobs = [scan({ n: { gt: 97 } }, { read: { level: "strong" } }), count({ n: { gt: 97 } })].map((op) =>
      n1.exec({ ...op, read: { level: "strong" } } as Op),
    );
    assert.deepEqual(
      jobs.map((job) => n1.outcome(job)),
      ["waiting", "waiting"],
    );
    n1.exec({ ...held, phase: { kind: "end", id, committed: true } });
    const [rows, groups] = jobs.map((job) => n1.result(job));
    assert.equal(rows?.op === "scan" ? rows.rows.length : 0, 21);
    assert.equal(groups?.op === "aggregate" ? groups.rowsSeen >= 21 : false, true);
  });

  it("follow the log on every replica, also where many records are applied in one step", () => {
    const { log, n1, n2 } = indexed();
    n2.index(byN);
    n2.assign(1, "n1", ["n1"]);
    for (let n = 0; n < 50; n++) n1.exec(put("k0", n, `again${n}`));
    n2.tail();
    n2.pass(1000);
    assert.equal(n2.lsn, n1.lsn);
    assert.deepEqual([n1.indexFaults(), n2.indexFaults()], [[], []]);
    const n4 = new Node("n4", log);
    n4.index(byN);
    n4.assign(1, "n1", ["n1"]);
    finish(n4, n1);
    n4.pass(1000);
    assert.deepEqual(n4.indexFaults(), []);
  });

  it("of a large replica are built despite writes and a restart during the build", () => {
    const { n1 } = servingAlone();
    for (let from = 0; from < 4200; from += 600)
      n1.exec(...Array.from({ length: 600 }, (_, n) => put(`k${from + n}`, n % 100)));
    n1.index(byN);
    n1.assign(1, "n1", []);
    n1.pass(20);
    n1.restart();
    n1.assign(2, "n1", []);
    n1.lease(1e9);
    n1.pass(20);
    assert.ok(n1.entries > 0 && n1.entries < 4200);
    n1.exec(put("k1", -1), put("k10", 10, "unchanged"), put("k100", -1), put("k999", -1));
    n1.exec(put("k100", 0, "restored"));
    n1.pass(200);
    assert.deepEqual([n1.indexFaults(), n1.entries], [[], 4200]);
  });

  it("are built during a copy", () => {
    const { log, n1 } = indexed();
    n1.tell({ kind: "checkpoint" });
    log.trim(log.records.at(-1)?.seq ?? 0);
    const n2 = new Node("n5", log);
    n2.index(byN);
    n2.assign(1, "n1", ["n1"]);
    finish(n2, n1);
    assert.equal(n2.state, "following");
    assert.deepEqual(n2.indexFaults(), []);
    assert.equal(looked(n2, { n: 7 }), 10);
  });

  it("stay with the rows when the fragment is split, also while they are built", () => {
    for (const built of [true, false]) {
      const { n1 } = servingAlone();
      n1.exec(...Array.from({ length: 1000 }, (_, n) => put(`k${n}`, n % 100, `r${n}`)));
      n1.index(byN);
      n1.assign(1, "n1", []);
      n1.pass(built ? 1000 : 6);
      n1.assign(1, "n1", [], { splitAt: "k5" });
      const halves = [n1.indexFaults(), n1.indexFaults(child)];
      if (built) assert.deepEqual(halves, [[], []]);
      else assert.deepEqual(halves[1], ["index by-n is not whole"]);
      n1.pass(1000);
      assert.deepEqual(n1.indexFaults(), []);
    }
  });

  it("stay complete after a restart, and are rebuilt if another version changed the rows", () => {
    const { n1 } = indexed();
    n1.restart();
    n1.assign(2, "n1", []);
    assert.deepEqual(n1.indexFaults(), []);
    n1.index();
    n1.restart();
    n1.assign(3, "n1", []);
    n1.exec(put("k0", 55, "unseen"));
    n1.index(byN);
    n1.assign(3, "n1", []);
    n1.pass(1000);
    assert.deepEqual(n1.indexFaults(), []);
  });

  it("are deleted when dropped, even during a build", () => {
    const { n1 } = servingAlone();
    n1.exec(...Array.from({ length: 1000 }, (_, n) => put(`k${n}`, n % 100, `r${n}`)));
    n1.index(byN);
    n1.assign(1, "n1", []);
    n1.pass(6);
    n1.index();
    n1.assign(1, "n1", []);
    n1.pass(1000);
    assert.equal(n1.entries, 0);
    assert.equal(found(n1, { n: 7 }).length, 10);
  });
});

describe("shard: unique indexes", () => {
  it("reject duplicates within and across batches, and release changed or deleted values", () => {
    const { n1 } = servingAlone();
    n1.index(byMail);
    n1.assign(1, "n1", []);
    const user = (key: string, mail: string, id = `${key}-${mail}`): Op => write("put", key, { mail }, id);
    assert.ok(Array.isArray(n1.outcome(n1.exec(user("ada", "a@x")))));
    assert.equal(n1.outcome(n1.exec(user("bob", "a@x"))), "EXISTS");
    assert.ok(Array.isArray(n1.outcome(n1.exec(user("ada", "a@x", "again")))), "a row does not clash with itself");
    const together = n1.exec(user("bob", "b@x"), user("cid", "b@x"));
    assert.ok(Array.isArray(n1.outcome(together, 0)));
    assert.equal(n1.outcome(together, 1), "EXISTS");
    n1.exec(user("ada", "other@x"));
    assert.ok(Array.isArray(n1.outcome(n1.exec(user("cid", "a@x")))));
    n1.exec(write("delete", "cid", {}, "gone"));
    assert.ok(Array.isArray(n1.outcome(n1.exec(user("dan", "a@x")))));
    assert.ok(Array.isArray(n1.outcome(n1.exec(write("put", "eva", {}, "e1"), write("put", "fay", {}, "f1")), 1)));
    assert.equal(n1.outcome(n1.exec(get("bob"))) !== undefined, true);
  });

  it("report existing duplicates, within a slice or across slices", () => {
    for (const second of ["k1", "k900"]) {
      const { n1 } = servingAlone();
      n1.exec(...Array.from({ length: 1000 }, (_, n) => write("put", `k${n}`, { mail: n }, `r${n}`)));
      n1.exec(write("put", second, { mail: 0 }, "twice"));
      n1.index(byMail);
      n1.assign(1, "n1", []);
      n1.pass(1000);
      const clash = n1.services.reports.statuses.get(16)?.indexes?.[0]?.clash;
      assert.match(clash ?? "", new RegExp(`^rows "k0" and "${second}" have the same mail$`));
    }
  });
});
