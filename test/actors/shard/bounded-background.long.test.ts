// Index builds, copies, moves, catch-up and waiting reservations do a bounded amount of work in each step.

import assert from "node:assert/strict";
import { isRowKey } from "../../../src/data/fragment/layout.js";
import type { Op } from "../../../src/data/query/exec.js";
import { newTransactionId } from "../../../src/data/query/phase.js";
import type { IndexDef } from "../../../src/data/table/table.js";
import { costlyIndexes, indexedRow, times } from "../../src/data/query/costly.js";
import { at, FakeLog, fragment, Node, put, servingAlone, write } from "./replica-world.js";

const indexes = costlyIndexes.map(
  ({ name, fields }, id): IndexDef => ({ id: id + 1, name, fields: fields.map((one) => [one]) }),
);
const unique: IndexDef = { id: 1, name: "u", fields: [["v"]], unique: "table", unicode: true };
const entriesPerRow = 16 * 64;
const rows = 40;
/** A step has room for at most 20 of these rows. */
const maxRows = 25;

/** The most entries and rows that one step has written, and the most rows that it has read by key. */
function watch(node: Node): { writes: number; rows: number; reads: number } {
  const { store, nowMs } = node;
  const [commit, get] = [store.commit.bind(store), store.get.bind(store)];
  const most = { writes: 0, rows: 0, reads: 0 };
  let step = { ...most };
  const count = (kind: keyof typeof most, more: number): void => {
    step[kind] += more;
    most[kind] = Math.max(most[kind], step[kind]);
  };
  // The kernel reads the clock before each step.
  node.nowMs = () => {
    step = { writes: 0, rows: 0, reads: 0 };
    return nowMs();
  };
  store.get = (key) => {
    if (isRowKey(key)) count("reads", 1);
    return get(key);
  };
  store.commit = (effect) => {
    count("writes", effect.writes.length);
    count("rows", effect.writes.filter(({ key, value }) => isRowKey(key) && value !== undefined).length);
    commit(effect);
  };
  return most;
}

function assertSmall({ writes, rows }: ReturnType<typeof watch>): void {
  assert.ok(
    rows > 0 && rows <= maxRows && writes <= maxRows * entriesPerRow,
    `${rows} rows, ${writes} writes in a step`,
  );
}

/** Lets time pass, while `source` answers the requests of `node`. */
function advance(node: Node, isDone: () => boolean, source?: Node): void {
  for (let ms = 0; !isDone(); ms += 10) {
    assert.ok(ms < 200_000, "no progress");
    if (source !== undefined) node.letAnswer(source);
    node.loadAll();
    node.pass(10);
  }
}

function putAll(node: Node, count: number, rowOf: (n: number) => object, round = "a"): void {
  const job = node.exec(...times(count, (n) => write("put", `k${1000 + n}`, rowOf(n), `${round}${n}`)));
  advance(node, () => node.result(job, count - 1) !== undefined);
}

function trimLog(node: Node, log: FakeLog): void {
  node.tell({ kind: "checkpoint" });
  log.trim(log.records.at(-1)?.seq ?? 0);
}

function indexedPair(): { log: FakeLog; n1: Node; n2: Node } {
  const log = new FakeLog();
  const [n1, n2] = [new Node("n1", log), new Node("n2", log)];
  for (const node of [n1, n2]) node.index(...indexes);
  n1.assign(1, "n1", []);
  n1.lease(1e9);
  return { log, n1, n2 };
}

const statusOf = (node: Node) => node.services.reports.statuses.get(fragment)?.indexes?.[0];

describe("shard: bounded background work", function () {
  this.timeout(180_000);

  describe("a unique index over values that share their beginning", () => {
    function build(count: number, rowOf: (n: number) => object): { node: Node; most: ReturnType<typeof watch> } {
      const { n1: node } = servingAlone();
      putAll(node, count, rowOf);
      const most = watch(node);
      node.index(unique);
      node.assign(1, "n1", []);
      advance(node, () => statusOf(node)?.isWhole === true || statusOf(node)?.clash !== undefined);
      return { node, most };
    }
    const long = (n: number, length = 230) => ({ v: `${"x".repeat(length)}${n}` });

    it("is built a few rows at a time", () => {
      const { node, most } = build(600, long);
      assert.ok(most.reads > 600 && most.reads < 5000, `${most.reads} rows were read in a step`);
      assert.deepEqual([statusOf(node)?.clash, node.entries, node.indexFaults()], [undefined, 600, []]);
    });

    it("finds a duplicate between the first and the last row", () => {
      assert.match(statusOf(build(400, (n) => long(n % 399)).node)?.clash ?? "", /k1000.*k1399.*same v/);
    });

    it("is refused if one row alone takes too much work", () => {
      assert.match(statusOf(build(200, (n) => long(n, 240_000)).node)?.clash ?? "", /share their first 223 bytes/);
    });

    describe("that an earlier release has built", () => {
      function rebuild(count: number, rowOf: (n: number) => object) {
        const { n1: node } = servingAlone();
        putAll(node, count, rowOf);
        const most = watch(node);
        node.index({ id: 1, name: "u", fields: [["v"]], unique: "table", enforced: true });
        node.assign(1, "n1", []);
        advance(node, () => statusOf(node)?.duplicates !== undefined);
        return { node, most, duplicates: statusOf(node)?.duplicates ?? [] };
      }

      it("is checked again a few rows at a time, and no row is left out", () => {
        const { node, most, duplicates } = rebuild(400, (n) => long(n % 200));
        assert.ok(most.reads > 400 && most.reads < 5000, `${most.reads} rows were read in a step`);
        assert.match(duplicates[0] ?? "", /k1000.*k1200.*same v/);
        assert.equal(node.logged.filter((event) => event === "indexDuplicate").length, 400);
      });

      it("stays enforced, and names a row that alone takes too much work", () => {
        const { node, most, duplicates } = rebuild(200, (n) => long(n, n === 0 ? 240_000 : 230));
        assert.ok(most.reads < 5000, `${most.reads} rows were read in a step`);
        assert.deepEqual([duplicates.length, statusOf(node)?.clash], [1, undefined]);
        assert.match(duplicates[0] ?? "", /k1000.* cannot be checked/);
        const job = node.exec(write("put", "new", long(7), "new"));
        advance(node, () => node.result(job) !== undefined);
        assert.equal(node.outcome(job), "EXISTS");
      });
    });

    it("is checked a few rows at a time after a copy", () => {
      const { log, n1 } = servingAlone();
      putAll(n1, 600, long);
      trimLog(n1, log);
      const n2 = new Node("n2", log);
      const most = watch(n2);
      n2.index(unique);
      n2.assign(1, "n1", ["n1"]);
      advance(n2, () => n2.is("following") && statusOf(n2)?.isWhole === true, n1);
      assert.ok(most.reads > 600 && most.reads < 60_000, `${most.reads} rows were read in a step`);
      assert.deepEqual([n2.entries, n2.indexFaults()], [600, []]);
    });
  });

  for (const [name, options] of Object.entries({ copy: {}, "copy-on-write move": { sources: ["n1"] } }))
    it(`indexes a few costly rows in each step of a ${name}`, () => {
      const { log, n1, n2 } = indexedPair();
      putAll(n1, rows, () => indexedRow);
      trimLog(n1, log);
      const most = watch(n2);
      n2.assign(1, "n1", ["n1"], options);
      advance(n2, () => n2.is("following") && n2.sparse !== true, n1);
      assertSmall(most);
      assert.equal(n2.entries, rows * entriesPerRow);
    });

  it("removes the entries of a few outdated rows in each step of a copy", () => {
    const { log, n1, n2 } = indexedPair();
    putAll(n1, rows, () => indexedRow);
    n2.assign(1, "n1", ["n1"]);
    advance(n2, () => n2.is("following"), n1);
    putAll(n1, rows, () => ({}), "b");
    trimLog(n1, log);
    n2.restart();
    const most = watch(n2);
    n2.assign(1, "n1", ["n1"]);
    advance(n2, () => n2.is("following"), n1);
    assertSmall(most);
    assert.deepEqual([n2.rows, n2.entries], [rows, 0]);
  });

  it("catches up with one costly record in a step", () => {
    const { n1, n2 } = indexedPair();
    putAll(n1, rows, () => indexedRow);
    const most = watch(n2);
    n2.assign(1, "n1", ["n1"]);
    advance(n2, () => n2.is("following"));
    assertSmall(most);
    assert.equal(n2.entries, rows * entriesPerRow);
  });

  it("applies a few of the costly records that arrived during a copy in each step", () => {
    const { log, n1, n2 } = indexedPair();
    n1.exec(put("a", 1));
    trimLog(n1, log);
    n2.assign(1, "n1", ["n1"]);
    const answers = n2.asks.map((ask) => [ask, n1.answerTo(ask)] as const);
    putAll(n1, rows, () => indexedRow);
    n2.tail();
    const most = watch(n2);
    for (const [ask, answer] of answers) n2.answer(ask, answer);
    advance(n2, () => n2.is("following"), n1);
    assertSmall(most);
    assert.equal(n2.entries, rows * entriesPerRow);
  });

  it("leaves to a build the rows of a record that was logged before its costly indexes existed", () => {
    const { n1, n2 } = servingAlone();
    n1.exec(write("put", "k1019", { v: [-1] }, "old"));
    n2.tail();
    n2.index(...indexes);
    n2.assign(1, "n1", ["n1"]);
    advance(n2, () => n2.entries === 16);
    putAll(n1, 20, () => ({ v: times(16_000, () => 0) }));
    const most = watch(n2);
    n2.tail();
    assert.ok(most.writes > 16 && n2.entries < 15 * 16, `${n2.entries} entries after one step`);
    assert.equal(statusOf(n2)?.isWhole, false);
    advance(n2, () => statusOf(n2)?.isWhole === true && n2.services.indexes.sweeps.size === 0);
    assert.deepEqual([n2.entries, n2.indexFaults()], [20 * 16, []]);
  });

  it("examines a few waiting reservations in a step, and still serves the writes behind them", () => {
    const { n1 } = servingAlone();
    let examined = 0;
    const reserve = (n: number, keys: number): Op => {
      const ranges = times(keys, (key) => ({ from: at(`k${key}`), to: at(`k${key}!`), filter: undefined }));
      const phase = {
        kind: "reserve",
        id: newTransactionId(n, (bytes) => "00".repeat(bytes)),
        ranges,
        holdMs: 3000,
      } as const;
      const counted = Object.defineProperty({ ...phase, isExclusive: true }, "isExclusive", {
        get: () => ++examined > 0,
      });
      return { op: "write", requestId: `r${n}`, steps: [], phase: counted };
    };
    assert.ok(Array.isArray(n1.outcome(n1.exec(reserve(1, 1000)))));
    examined = 0;
    const waiting = n1.exec(...times(500, (n) => reserve(2 + n, 1)));
    assert.ok(examined > 0 && examined < 100, `${examined} were examined`);
    const job = n1.exec(put("z", 1));
    n1.pass(200);
    assert.deepEqual([Array.isArray(n1.outcome(job)), n1.outcome(waiting)], [true, "waiting"]);
  });
});
