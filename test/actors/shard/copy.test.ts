import assert from "node:assert/strict";
import { chunkDigest } from "../../../src/data/fragment/chunk.js";
import { type CopyBounds, defaultCopyBounds } from "../../../src/data/fragment/copy-rate.js";
import type { BackgroundBudget } from "../../../src/data/fragment/store.js";
import { testHash } from "../../hash.js";
import { child, FakeLog, finish, fragment, get, Node, put, servingAlone, write } from "./replica-world.js";

const rows = 3000;
/** A rate that allows 1,024 rows per chunk. */
const fullChunks = { floorBytesPerS: 22 * 1024 * 1024 };

function budgetOf(reserveForCopy: BackgroundBudget["reserveForCopy"]): BackgroundBudget {
  return { bytesPerSecond: 1, setShare: () => undefined, setSpareReads: () => undefined, reserveForCopy };
}

/** `n1` has more rows than fit in one chunk. Its log is trimmed to the last record, so new replicas must copy. */
function trimmed(
  chunkBytes = defaultCopyBounds.chunkBytes,
  bounds: Partial<CopyBounds> = fullChunks,
): { log: FakeLog; n1: Node; n2: Node; n3: Node } {
  const log = new FakeLog();
  const [n1, n2, n3] = ["n1", "n2", "n3"].map(
    (id) => new Node(id, log, { ...defaultCopyBounds, ...bounds, chunkBytes }),
  ) as [Node, Node, Node];
  n1.assign(1, "n1", []);
  n1.lease(1e9);
  for (let from = 0; from < rows; from += 1000)
    n1.exec(...Array.from({ length: 1000 }, (_, n) => put(`k${from + n}`, from + n)));
  const newest = log.records.at(-1)?.seq ?? 0;
  n3.assign(1, "n1", ["n1"]);
  log.trim(newest);
  n2.assign(1, "n1", ["n1"]);
  assert.equal(n2.state, "copying");
  return { log, n1, n2, n3 };
}

/** Transfers the first chunk and the change history. */
function begin(destination: Node, source: Node): void {
  destination.letAnswer(source);
  destination.pass(10);
  assert.deepEqual(
    destination.asks.map(({ body }) => (body as { kind: string }).kind),
    ["history"],
  );
  destination.letAnswer(source);
}

function assertSame(a: Node, b: Node): void {
  for (const n of [0, 1, 999, 1500, rows - 1]) assert.deepEqual(a.sees(`k${n}`), b.sees(`k${n}`), `k${n}`);
  const count = (node: Node) => {
    const result = node.result(
      node.exec({
        op: "aggregate",
        from: new Uint8Array(0),
        to: undefined,
        filter: undefined,
        groupBy: [],
        aggregates: [{ fn: "count", as: "n" }],
        read: { level: "any" },
      }),
    );
    return result?.op === "aggregate" ? result.rowsSeen : result;
  };
  assert.equal(count(a), count(b));
  assert.equal(count(a), rows);
}

describe("shard: copying", () => {
  it("a replica behind the trimmed log copies in chunks, then follows", () => {
    const { n1, n2 } = trimmed();
    assert.ok(finish(n2, n1) >= 2, "several chunks");
    assert.deepEqual([n2.state, n2.lsn], ["following", n1.lsn]);
    assertSame(n2, n1);
  });

  it("copies the fragment's timestamp even if the source's last record has no request", () => {
    const { log, n1 } = servingAlone();
    for (let n = 0; n < 400; n++) n1.exec(put(`k${n}`, n));
    n1.pass(7000);
    n1.tell({ kind: "checkpoint" });
    assert.match(log.story.at(-1) ?? "", /checkpoint/);
    const n2 = new Node("n2", log);
    n2.assign(1, "n1", ["n1"]);
    finish(n2, n1);
    assert.deepEqual([n2.state, n2.lsn], ["following", n1.lsn]);
    assert.equal(n2.storedStampMs, n1.storedStampMs);
  });

  it("an incomplete replica serves neither reads nor copies", () => {
    const { log, n1, n2 } = trimmed();
    n2.letAnswer(n1);
    assert.equal(n2.state, "copying");
    assert.equal(n2.sees("k1"), "UNAVAILABLE");
    assert.equal(n2.outcome(n2.exec(get("k1"))), "NOT_PRIMARY");
    const n4 = new Node("n4", log);
    n4.assign(1, "n1", ["n2"]);
    assert.equal(finish(n4, n2), 1, "backs off after one rejection");
    assert.equal(n4.sees("k1"), "UNAVAILABLE");
  });

  for (const held of ["none", "fewer"])
    it(`a replica behind the trimmed log keeps its rows if the source has ${held}`, () => {
      const { log, n1 } = servingAlone();
      const [source, lagging] = [new Node("n2", log), new Node("n3", log)];
      n1.exec(put("first", 1));
      if (held === "fewer") source.assign(1, "n1", ["n1"]);
      n1.exec(put("second", 2));
      lagging.assign(1, "n1", ["n2"]);
      const { lsn } = lagging;
      for (let n = 0; n < 3; n++) n1.exec(put("later", n));
      const newest = log.records.at(-1)?.seq ?? 0;
      log.trim(newest);
      if (held === "none") source.assign(1, "n1", []);
      lagging.tail(newest);
      assert.equal(lagging.state, "copying");
      lagging.letAnswer(source);
      assert.deepEqual([lagging.state, lagging.lsn], ["behind", lsn]);
      lagging.assign(1, "n1", ["n1"]);
      lagging.pass(1000);
      finish(lagging, n1);
      assert.deepEqual([lagging.state, lagging.lsn], ["following", n1.lsn]);
    });

  it("a replica with abandoned records accepts a shorter history from a later epoch", () => {
    const { log, n1 } = servingAlone();
    const [n2, lagging] = [new Node("n2", log), new Node("n3", log)];
    n1.exec(put("kept", 1));
    n2.assign(1, "n1", ["n1"]);
    for (let n = 0; n < 6; n++) n1.exec(put("lost", n));
    log.lose(6);
    n2.assign(2, "n2", []);
    n2.lease(1e9);
    lagging.assign(2, "n2", ["n2"]);
    for (let n = 0; n < 6; n++) n2.exec(put("new", n));
    assert.ok(Number(lagging.lsn) < Number(n1.lsn));
    n1.assign(2, "n2", ["n3"]);
    assert.equal(n1.state, "copying");
    finish(n1, lagging);
    assert.deepEqual([n1.state, n1.lsn], ["following", n2.lsn]);
    assert.deepEqual(
      ["kept", "lost", "new"].map((key) => n1.sees(key)),
      [{ n: 1 }, "no row", { n: 5 }],
    );
  });

  it("buffers records delivered during the copy instead of reading them again", () => {
    const { log, n1, n2 } = trimmed();
    n2.letAnswer(n1);
    const from = (log.records.at(-1)?.seq ?? 0) + 1;
    for (let n = 0; n < 100; n++) n1.exec(put(`k${n}`, -n));
    n2.tail(from);
    n2.trace = [];
    finish(n2, n1);
    assert.deepEqual([n2.state, n2.lsn], ["following", n1.lsn]);
    assert.deepEqual(n2.trace, ["read the last record"]);
    assert.deepEqual([n2.sees("k1"), n2.sees("k99")], [{ n: -1 }, { n: -99 }]);
    assertSame(n2, n1);
  });

  it("drops request ids that expire at the source during the copy", () => {
    const { n1, n2 } = trimmed();
    for (let n = 0; n < 3000; n++) n1.exec(put("k0", n, `more-${n}`));
    for (let rounds = 0; rounds < 8; rounds++) {
      n2.letAnswer(n1, 1);
      n1.pass(40_000);
      n1.exec(put("k1", rounds, `late-${rounds}`));
      n2.tail((n2.lsn ?? 0) + 1);
    }
    finish(n2, n1);
    n2.pass(5000);
    finish(n2, n1);
    assert.deepEqual([n2.state, n2.lsn], ["following", n1.lsn]);
    assert.deepEqual(n2.remembered(fragment), n1.remembered(fragment));
  });

  it("a buffered split inherits all earlier request ids, however their records arrive", () => {
    for (const missed of [1, 2, 3]) {
      const { log, n1, n2 } = servingAlone();
      const from = (log.records.at(-1)?.seq ?? 0) + 1;
      for (const [n, key] of ["a", "b", "c"].entries()) n1.exec(put(key, n));
      n1.assign(1, "n1", [], { splitAt: "b" });
      assert.equal(n1.remembered(child).length, 3, "the primary has split");
      // The follower detects a gap, its log read fails, and the remaining records are delivered meanwhile.
      n2.readOutcomes.push({ kind: "unknown" });
      n2.tail(from + missed);
      assert.equal(n2.state, "behind");
      n2.pass(5000);
      assert.deepEqual([n2.state, n2.lsn], ["following", n1.lsn]);
      assert.deepEqual(n2.remembered(child), n1.remembered(child), `${missed} records were missed`);
      assert.deepEqual(n2.remembered(fragment), n1.remembered(fragment));
    }
  });

  it("discards the copy when disk space is low, and restarts it when space is freed", () => {
    const { n1, n2 } = trimmed();
    n2.letAnswer(n1);
    assert.ok(n2.rows !== 0, "something was copied");
    n2.free = 1024;
    finish(n2, n1);
    assert.deepEqual([n2.state, n2.rows], ["faulted", 0]);
    assert.deepEqual(
      n2.services.reports.incidents.map(({ subtype }) => subtype),
      ["copyAbandoned"],
    );
    assert.equal(finish(n2, n1), 0, "it asks for nothing meanwhile");
    n2.free = Number.POSITIVE_INFINITY;
    n2.pass(5000);
    finish(n2, n1);
    assert.deepEqual([n2.state, n2.lsn], ["following", n1.lsn]);
    assertSame(n2, n1);
  });

  it("reports a disk that fills up while the copy waits for it", () => {
    const { n1, n2 } = trimmed(512);
    n2.diskIsSlow = true;
    finish(n2, n1);
    assert.deepEqual([n2.state, n2.asks.length], ["copying", 0]);
    n2.free = 0;
    n2.pass(2000);
    assert.deepEqual(
      [n2.state, ...n2.services.reports.incidents.map(({ subtype }) => subtype)],
      ["faulted", "copyAbandoned"],
    );
  });

  it("reads only the records that precede the buffered ones", () => {
    const { log, n1, n2 } = trimmed();
    n2.letAnswer(n1);
    n1.exec(put("k1", -1));
    n1.exec(put("k2", -2));
    const from = (log.records.at(-1)?.seq ?? 0) + 1;
    for (let n = 3; n < 10; n++) n1.exec(put(`k${n}`, -n));
    n2.tail(from);
    n2.trace = [];
    finish(n2, n1);
    assert.deepEqual([n2.state, n2.lsn], ["following", n1.lsn]);
    assert.equal(n2.trace.filter((line) => line.startsWith("read after")).length, 4, n2.trace.join("; "));
    assert.deepEqual([n2.sees("k1"), n2.sees("k9")], [{ n: -1 }, { n: -9 }]);
  });

  it("includes concurrent writes by replaying the log after the chunks", () => {
    const { n1, n2 } = trimmed();
    n2.letAnswer(n1);
    n1.exec(put("k0", -1), put("k2999", -2));
    n2.tail();
    finish(n2, n1);
    n2.pass(5000);
    assert.deepEqual([n2.state, n2.lsn], ["following", n1.lsn]);
    assert.deepEqual([n2.sees("k0"), n2.sees("k2999")], [{ n: -1 }, { n: -2 }]);
    assertSame(n2, n1);
  });

  it("retries an unresponsive source, then restarts the copy", () => {
    const { n1, n2 } = trimmed();
    begin(n2, n1);
    for (let tries = 0; tries < 5; tries++) {
      n2.timeOut();
      n2.pass(20);
    }
    assert.equal(n2.asks.length, 0);
    n2.pass(1000);
    assert.equal(n2.asks.length, 1, "sends another request");
    n2.assign(1, "n1", ["n1"]);
    for (let round = 0; round < 20 && !n2.is("following"); round++) {
      finish(n2, n1);
      n2.timeOut();
      n2.pass(1000);
    }
    assert.equal(n2.state, "following");
    assertSame(n2, n1);
  });

  it("a replica is still marked incomplete after a crash during the copy", () => {
    const { n1, n2 } = trimmed();
    n2.letAnswer(n1);
    n2.restart();
    n2.assign(1, "n1", ["n1"]);
    assert.equal(n2.state, "copying");
    assert.equal(n2.sees("k1"), "UNAVAILABLE");
    finish(n2, n1);
    assert.equal(n2.state, "following");
    assertSame(n2, n1);
  });

  it("resumes after a crash, also from another source", () => {
    const { log, n1, n2, n3 } = trimmed();
    n2.letAnswer(n1);
    n2.pass(10);
    n2.restart();
    n3.assign(1, "n1", ["n1"]);
    finish(n3, n1);
    assert.equal(n3.state, "following");
    n2.assign(1, "n1", ["n1", "n3"]);
    // Source selection asks each peer for its CPU use.
    for (const peer of [n1, n3]) assert.equal(n2.letAnswer(peer), 1);
    assert.equal(n2.state, "copying");
    const [first] = n2.asks;
    assert.ok(first !== undefined && (first.body as { cursor: Uint8Array }).cursor.length > 1, "not from the start");
    assert.equal(n2.asks[0]?.subject, "foreshard.node.n3.peer", "prefers a follower to the primary");
    finish(n2, n3);
    assert.equal(n3.services.load.rowsRead, rows - 1024, "the first chunk is stored");
    assert.deepEqual([n2.state, n2.lsn], ["following", n1.lsn]);
    assertSame(n2, n1);
    assert.ok(log.records.length > 0);
  });

  it("catches up the copied rows after a crash if the log lacks the records needed to finish", () => {
    const { log, n1, n2 } = trimmed();
    n2.letAnswer(n1);
    n2.pass(10);
    n2.restart();
    for (let n = 1; n <= 3; n++) n1.exec(put(`k${n}`, -n));
    log.trim(log.records.at(-1)?.seq ?? 0);
    n2.assign(1, "n1", ["n1"]);
    const [first] = n2.asks;
    assert.ok(first !== undefined);
    assert.equal((first.body as { cursor: Uint8Array }).cursor.length, 0, "from the start");
    finish(n2, n1);
    assert.ok(
      n1.services.load.rowsRead >= rows && n1.services.load.rowsRead < rows + 20,
      `${n1.services.load.rowsRead} rows were read`,
    );
    assert.deepEqual([n2.state, n2.lsn], ["following", n1.lsn]);
    assertSame(n2, n1);
  });

  it("does not resume from a source that is behind the copy's starting LSN", () => {
    const { n1, n2, n3 } = trimmed();
    n3.pass(3000);
    finish(n3, n1);
    assert.equal(n3.state, "following");
    n1.exec(put("k1", -1));
    assert.equal(n3.lsn, Number(n1.lsn) - 1, "n3 has not received the record");
    n2.letAnswer(n1);
    n2.assign(1, "n1", ["n3"]);
    let asked = 0;
    for (let round = 0; round < 10; round++) {
      n2.timeOut();
      n2.pass(400);
      asked += finish(n2, n3);
    }
    assert.ok(asked > 0, "the source that is behind was tried");
    assert.ok(!n2.is("following"), "accepted rows older than the start of the copy");
    n2.assign(1, "n1", ["n1"]);
    for (let round = 0; round < 10 && !n2.is("following"); round++) {
      n2.timeOut();
      n2.pass(400);
      finish(n2, n1);
    }
    assert.deepEqual(n2.sees("k1"), { n: -1 });
    assertSame(n2, n1);
  });

  it("does not run ahead of a slow disk", () => {
    const { n1, n2 } = trimmed(512);
    n2.diskIsSlow = true;
    const ahead = finish(n2, n1);
    assert.ok(ahead >= 12 && ahead <= 20, `${ahead} chunks, and none on the disk`);
    assert.equal(n2.state, "copying");
    let more = 0;
    for (let rounds = 0; rounds < 50 && n2.state === "copying"; rounds++) {
      n2.sync();
      n2.settle();
      const some = finish(n2, n1);
      assert.ok(some <= 20, `${some} chunks after the disk had caught up once`);
      more += some;
    }
    assert.ok(more > ahead);
    n2.diskIsSlow = false;
    n2.sync();
    n2.pass(400);
    assert.equal(n2.state, "following");
    assertSame(n2, n1);
  });

  it("yields to slow requests, unless demand keeps the source or the destination busy", () => {
    const rounds = (source: number, destination: number): number => {
      const [floorBytesPerS, ceilingBytesPerS] = [64 * 1024, 64 * 1024];
      const { n1, n2 } = trimmed(1024, { floorBytesPerS, ceilingBytesPerS, relaxedFloorBytesPerS: 8 * 1024 });
      [n1.services.load.utilization, n2.services.load.utilization] = [source, destination];
      n1.store.budget = budgetOf(() => 1000);
      let round = 0;
      for (; n2.state === "copying" && round < 20_000; round++) {
        n2.letAnswer(n1);
        n2.pass(20);
      }
      assertSame(n2, n1);
      return round;
    };
    const [relaxed, urgent] = [rounds(0.1, 0.1), Math.max(rounds(0.9, 0.1), rounds(0.1, 0.9))];
    assert.ok(relaxed > 3 * urgent, `${relaxed} rounds against ${urgent}`);
  });

  it("charges the budgets of both nodes, and more under a CPU quota", () => {
    const { n1, n2 } = trimmed(1024);
    const charged = { source: 0, destination: 0 };
    const charging = (side: keyof typeof charged) =>
      budgetOf((bytes) => {
        charged[side] += bytes;
        return 0;
      });
    [n1.store.budget, n2.store.budget] = [charging("source"), charging("destination")];
    n2.services.load.cpuLimit = 0.1;
    for (let round = 0; n2.state === "copying" && round < 20_000; round++) {
      n2.letAnswer(n1);
      n2.pass(20);
    }
    assertSame(n2, n1);
    assert.ok(charged.source > 10 * rows && charged.destination > 8 * charged.source, JSON.stringify(charged));
  });

  it("restarts if the source's range changes", () => {
    const { n1, n2 } = trimmed();
    begin(n2, n1);
    n2.pass(7);
    const [ask] = n2.asks;
    assert.ok(ask !== undefined);
    const block = new Uint8Array(0);
    const narrower = {
      fragment,
      chunk: 1,
      block,
      cursor: (ask.body as { cursor: Uint8Array }).cursor,
      nextCursor: new Uint8Array(0),
      done: true,
      shape: { from: block, to: Uint8Array.of(9), changedLsn: 0, sealed: false, cut: undefined, joined: undefined },
    };
    const where = { rows: 0, bytes: 0, lsn: 9, seq: 9, epoch: 1, hash: new Uint8Array(8), lateMs: 0 };
    n2.answer(ask, { chunk: { ...narrower, ...where, digest: chunkDigest(block, testHash) } });
    n2.pass(400);
    const anew = n2.asks.at(-1);
    assert.ok(anew !== undefined);
    const { chunk, cursor } = anew.body as { chunk: number; cursor: Uint8Array };
    assert.deepEqual([chunk, cursor.length], [0, 0]);
    finish(n2, n1);
    n2.pass(400);
    finish(n2, n1);
    assertSame(n2, n1);
  });

  it("applies reordered chunks in order, and recovers a session that the source evicted", () => {
    const { n1, n2 } = trimmed();
    begin(n2, n1);
    n2.pass(14);
    assert.equal(n2.asks.length, 4, "several chunks are in flight concurrently");
    const late = n2.asks.shift();
    n1.restart();
    n1.assign(1, "n1", []);
    n1.lease(1e9);
    assert.equal(n2.letAnswer(n1), 3);
    if (late !== undefined) n2.asks.push(late);
    finish(n2, n1);
    assert.equal(n2.state, "following");
    assertSame(n2, n1);
  });

  it("loses no row if a repeated chunk ends at a different key", () => {
    const { n1, n2 } = trimmed();
    begin(n2, n1);
    n2.pass(20);
    const [second] = n2.asks;
    assert.ok(second !== undefined && (second.body as { chunk: number }).chunk === 1);
    const answer = n1.answerTo(second);
    // The request is repeated after rows were deleted, so the chunk extends further.
    for (let n = 0; n < 1000; n++) n1.exec(write("delete", `k${n}`, {}, `gone${n}`));
    n1.answerTo(second);
    n2.answer(second, answer);
    n2.tail();
    finish(n2, n1);
    n2.pass(5000);
    assert.deepEqual([n2.state, n2.lsn], ["following", n1.lsn]);
    for (let n = 0; n < rows; n++) assert.deepEqual(n2.sees(`k${n}`), n1.sees(`k${n}`), `k${n}`);
  });

  it("requests a corrupted chunk again", () => {
    const { n1, n2 } = trimmed();
    const [ask] = n2.asks;
    assert.ok(ask !== undefined);
    const bent = {
      fragment,
      chunk: 0,
      block: Uint8Array.of(0, 1, 0, 0, 0, 0, 7),
      cursor: new Uint8Array(0),
      nextCursor: new Uint8Array(0),
      done: true,
    };
    const where = { from: new Uint8Array(0), to: null, rows: 0, bytes: 0, lsn: 4, seq: 4, epoch: 1, lateMs: 0 };
    n2.answer(ask, { chunk: { ...bent, ...where, hash: new Uint8Array(8), digest: new Uint8Array(8) } });
    n2.pass(10);
    assert.equal(n2.asks.length, 1);
    finish(n2, n1);
    assertSame(n2, n1);
  });

  it("copies the request window, so a retry at the new primary is applied once (I5)", () => {
    const { n1, n2 } = trimmed();
    finish(n2, n1);
    n2.assign(2, "n2", ["n1"]);
    n2.lease(1e9);
    n2.letAnswer(n1);
    assert.equal(n2.state, "serving");
    const first = n1.outcome(n1.exec(get("k7")));
    assert.equal(first, "NOT_PRIMARY");
    const before = n2.lsn;
    assert.ok(Array.isArray(n2.outcome(n2.exec(put("k7", 7)))));
    assert.equal(n2.lsn, before, "answered from the window");
  });

  it("an incomplete replica finishes its copy before it serves as primary", () => {
    const { n1, n2 } = trimmed();
    n2.letAnswer(n1);
    n2.assign(2, "n2", ["n1"]);
    n2.lease(1e9);
    assert.equal(n2.state, "opening");
    for (let round = 0; round < 20 && !n2.is("serving"); round++) {
      finish(n2, n1);
      n2.pass(100);
    }
    assert.equal(n2.state, "serving");
    assertSame(n2, n1);
  });

  it("keeps a partial copy if the log is trimmed and the source is down", () => {
    const { log, n1, n2 } = trimmed(1024);
    n2.letAnswer(n1);
    const { rows: before } = n2;
    assert.ok(before !== undefined && before > 0 && before < rows);
    log.trim(log.records.at(-1)?.seq ?? 0);
    for (let round = 0; round < 40; round++) {
      n2.timeOut();
      n2.pass(300);
    }
    assert.ok((n2.rows ?? 0) >= before);
    finish(n2, n1);
    n2.pass(3000);
    finish(n2, n1);
    assertSame(n2, n1);
  });
});
