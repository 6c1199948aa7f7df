// Uncached data is loaded before the step that reads it, and that step checks everything anew.

import assert from "node:assert/strict";
import { fault } from "../../../src/base/kernel/fault.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import type { Op, ScanOp } from "../../../src/data/query/exec.js";
import { decodeFilter } from "../../../src/data/query/filter.js";
import type { IndexDef } from "../../../src/data/table/table.js";
import { must } from "../../results.js";
import { simCompression } from "../../sim/store.js";
import { end, outcomeOf, prepare } from "./phases.js";
import { at, type FakeLog, finish, get, Node, put, servingAlone, write } from "./replica-world.js";

const byN: IndexDef = { id: 1, name: "by-n", fields: [["n"]] };
const range = { from: new Uint8Array(0), to: undefined, filter: undefined, read: { level: "strong" } } as const;
const count: Op = { op: "aggregate", ...range, groupBy: [], aggregates: [{ fn: "count", as: "n" }] };
const order = { fields: [{ path: ["n"], caseInsensitive: false, isInverted: false }] };

function scan(options: Partial<ScanOp> = {}): ScanOp {
  return { op: "scan", ...range, reverse: false, limit: 20, maxBytes: 1e6, fields: undefined, ...options };
}

function rowsOf(node: Node, job: number): readonly unknown[] {
  const result = node.result(job);
  assert.ok(result?.op === "scan", JSON.stringify(result));
  return result.rows.map(({ position }) => position);
}

describe("shard: uncached data", () => {
  let log: FakeLog;
  let n1: Node;
  let n2: Node;

  /** `n1` serves and `n2` follows, both with empty caches. Row `k<n>` has the value n. */
  function start(rows: number, ...indexes: IndexDef[]): void {
    ({ log, n1, n2 } = servingAlone());
    for (const node of [n1, n2]) {
      if (indexes.length > 0) node.index(...indexes);
      node.assign(1, "n1", node === n1 ? [] : ["n1"]);
      node.pass(100);
    }
    n1.exec(...Array.from({ length: rows }, (_, n) => put(`k${n}`, n)));
    n2.tail();
    n1.store.evict();
    n2.store.evict();
  }

  function assertNothingBlocked(): void {
    for (const { store } of [n1, n2]) assert.deepEqual([...(store.cache?.counts.unplanned ?? [])], []);
  }

  function assertIndexed(node: Node): void {
    assertNothingBlocked();
    node.store.cache = undefined;
    assert.deepEqual(node.indexFaults(), []);
  }

  afterEach(assertNothingBlocked);

  it("delays neither reads nor writes of cached rows", () => {
    start(3);
    const [first, slowRead, slowWrite] = [n1.exec(get("k0")), n1.exec(get("k1")), n1.exec(put("k2", 7))];
    n1.load();
    assert.deepEqual(n1.outcome(first), { n: 0 });
    assert.equal(outcomeOf(n1, n1.exec(put("k0", 5))), "written");
    assert.deepEqual(n1.sees("k0"), { n: 5 });
    assert.deepEqual([n1.outcome(slowRead), n1.outcome(slowWrite)], ["waiting", "waiting"]);
    n1.loadAll();
    assert.deepEqual([n1.outcome(slowRead), outcomeOf(n1, slowWrite)], [{ n: 1 }, "written"]);
  });

  it("keeps the order of writes to one row, and skips a rejected one", () => {
    start(1);
    const job = n1.exec(put("k0", 1), put("k0", 2), put("k0", 3));
    n1.load(2, fault("OVERLOADED", "busy"));
    n1.load(1);
    assert.deepEqual([n1.outcome(job, 1), n1.outcome(job, 2)], ["waiting", "OVERLOADED"]);
    n1.load();
    assert.deepEqual(n1.sees("k0"), { n: 2 });
  });

  const changes: Record<string, readonly [change: () => void, code: string]> = {
    lease: [() => n1.lease(-60_000), "UNAVAILABLE"],
    role: [() => n1.assign(2, "n2", ["n2"]), "NOT_PRIMARY"],
    deadline: [() => n1.pass(5000), "DEADLINE_EXCEEDED"],
  };
  for (const [what, [change, code]] of Object.entries(changes))
    it(`checks the ${what} after the wait`, () => {
      start(1);
      const jobs = [get("k0"), scan(), count, write("insert", "k0", {}, "i")].map((op) => n1.exec(op));
      assert.equal(n1.loads.length, jobs.length);
      change();
      n1.loadAll();
      for (const job of jobs) assert.equal(n1.outcome(job), code);
    });

  it("checks the range after the wait", () => {
    start(3);
    const jobs = [get("k2"), scan(), put("k2", 5)].map((op) => n1.exec(op));
    n1.assign(1, "n1", [], { splitAt: "k1" });
    while (n1.loads.length > jobs.length) n1.load(jobs.length);
    n1.loadAll();
    for (const job of jobs) assert.equal(n1.outcome(job), "WRONG_FRAGMENT");
  });

  it("checks locks after the wait", () => {
    start(1);
    const jobs = [get("k0"), scan(), put("k0", 5)].map((op) => n1.exec(op));
    const prepared = n1.exec(prepare(1, put("k0", 9)));
    n1.load(jobs.length);
    assert.equal(outcomeOf(n1, prepared), "held");
    n1.loadAll();
    for (const job of jobs) assert.equal(n1.outcome(job), "waiting");
    n1.exec(end(1, true, put("k0", 9)));
    n1.pass(50);
    n1.loadAll();
    for (const job of jobs) assert.notEqual(n1.result(job)?.op ?? "fault", "fault");
    assert.deepEqual(n1.sees("k0"), { n: 5 });
  });

  it("reads a row that was evicted again", () => {
    start(1);
    const job = n1.exec(get("k0"));
    n1.tell({ kind: "loaded", ticket: n1.loads.pop()?.ticket ?? 0 });
    assert.deepEqual(n1.outcome(job), { n: 0 });
    assert.equal(n1.store.cache?.counts.unplanned.size, 1);
    n1.store.cache = undefined;
  });

  it("recognises a retry and a duplicate value", () => {
    start(2, { ...byN, unique: "table" });
    const records = log.records.length;
    const [retry, duplicate] = [n1.exec(put("k0", 0)), n1.exec(put("other", 1))];
    n1.loadAll();
    assert.deepEqual([outcomeOf(n1, retry), outcomeOf(n1, duplicate)], ["written", "EXISTS"]);
    assert.equal(log.records.length, records);
  });

  it("gives scans the same rows as a full cache", () => {
    start(600, byN);
    const filters = [undefined, ...[{ n: 7 }, { n: { gt: 100 } }].map((filter) => must(decodeFilter(filter)))];
    for (const filter of filters)
      for (const options of [{}, { reverse: true, limit: 400 }, { order }, { order, reverse: true, limit: 400 }]) {
        n1.store.cache = undefined;
        const expected = rowsOf(n1, n1.exec(scan({ filter, ...options })));
        n1.store.evict();
        const job = n1.exec(scan({ filter, ...options }));
        n1.load();
        n1.loadAll();
        assert.deepEqual(rowsOf(n1, job), expected);
        assertNothingBlocked();
      }
  });

  it("loads few large rows at a time through an index", () => {
    start(0, byN);
    n1.store.cache = undefined;
    for (let n = 0; n < 12; n++) n1.exec(write("put", `k${n}`, { n: 1, text: "x".repeat(200_000) }, `r${n}`));
    for (const options of [{ order }, { filter: must(decodeFilter({ n: 1 })) }]) {
      n1.store.evict();
      const job = n1.exec(scan({ fields: [["n"]], ...options }));
      let mostRows = 0;
      for (; n1.loads[0] !== undefined; n1.load())
        mostRows = Math.max(mostRows, n1.loads[0].reads.filter((read) => read instanceof Uint8Array).length);
      assert.deepEqual([rowsOf(n1, job).length, mostRows], [12, 3]);
    }
  });

  it("looks into the index again after the wait", () => {
    start(3, byN);
    const job = n1.exec(scan({ filter: must(decodeFilter({ n: 1 })) }));
    n1.load();
    n1.exec(put("k1", 2), put("k2", 1));
    while (n1.loads.length > 0) n1.load(n1.loads.length - 1);
    assert.deepEqual(rowsOf(n1, job), [at("k2")]);
  });

  it("continues a long aggregate in the background, and reports its progress", () => {
    start(600);
    const job = n1.exec({ ...count, isResumable: true });
    assert.equal(n1.loads[0]?.lane, "request");
    n1.load();
    assert.equal(n1.loads[0]?.lane, "background");
    n1.load();
    n1.pass(600);
    const result = n1.result(job);
    assert.ok(result?.op === "aggregate" && result.next !== undefined);
    assert.equal(result.rowsSeen, 512);
    n1.loads.length = 0;
    n1.exec({ ...count, from: result.next, isResumable: true });
    assert.equal(n1.loads[0]?.lane, "background");
  });

  it("builds an index in the background", () => {
    start(600);
    n1.index({ ...byN, unique: "table" });
    n1.assign(1, "n1", []);
    for (n1.pass(10); n1.loads.length > 0; n1.pass(10)) {
      assert.deepEqual(
        n1.loads.map(({ lane }) => lane),
        ["background"],
      );
      n1.load();
    }
    assertIndexed(n1);
  });

  it("loads the first rows again for an index that is added while a later slice is being loaded", () => {
    start(600);
    n1.index(byN);
    n1.assign(1, "n1", []);
    n1.pass(10);
    n1.load();
    n1.pass(10);
    assert.equal(n1.loads.length, 1);
    n1.store.evict();
    n1.index(byN, { ...byN, id: 2, name: "again" });
    n1.assign(1, "n1", []);
    for (; n1.loads.length > 0; n1.pass(10)) n1.load();
    assertIndexed(n1);
  });

  it("loads the rows of several records at once on a follower, and applies them in order", () => {
    start(3, byN);
    n1.store.cache = undefined;
    const { lsn } = n2;
    for (const [n, key] of ["k0", "k1", "k0"].entries()) n1.exec(put(key, 10 + n));
    n2.tail();
    n2.load(2);
    n2.load(1);
    assert.equal(n2.lsn, lsn);
    n2.load();
    assert.equal(n2.lsn, n1.lsn);
    assertIndexed(n2);
  });

  it("drops records during a long stall, and reads them from the log afterwards", () => {
    start(1, byN);
    n1.store.cache = undefined;
    for (let n = 0; n < 50; n++) n1.exec(write("put", `big${n}`, { n, text: "x".repeat(200_000) }, `big${n}`));
    n2.trace = [];
    n2.tail();
    n2.loadAll();
    assert.ok(n2.trace.some((line) => line.startsWith("read after")));
    assert.equal(n2.lsn, n1.lsn);
    assertIndexed(n2);
  });

  it("starts only when its request ids are loaded", () => {
    start(1);
    n1.restart();
    n1.assign(2, "n2", []);
    n1.assign(3, "n1", []);
    n1.lease(1000);
    assert.equal(n1.outcome(n1.exec(put("k0", 0))), "UNAVAILABLE");
    n1.loadAll();
    const retry = n1.exec(put("k0", 0));
    n1.loadAll();
    assert.equal(outcomeOf(n1, retry), "written");
    assert.equal(log.story.at(-1), "lsn 3 epoch 3 epoch");
  });

  it("is copied in compressed chunks", () => {
    const [plainBytes = 0, compressedBytes = 0] = [false, true].map((compresses) => {
      start(300);
      const n4 = new Node("n4", log);
      if (compresses) for (const { store } of [n1, n4]) store.compression = simCompression;
      n4.assign(1, "n1", ["n1"], { reshaped: true });
      finish(n4, n1);
      assert.deepEqual([n4.rows, n4.sees("k299")], [300, { n: 299 }]);
      return pack([...n1.replies.values()]).length;
    });
    assert.ok(compressedBytes < 0.7 * plainBytes, `${compressedBytes} of ${plainBytes} bytes`);
  });
});
