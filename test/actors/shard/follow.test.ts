// How a follower catches up when the log is long, or a lagging server answers its reads.

import assert from "node:assert/strict";
import { defaultCopyBounds } from "../../../src/data/fragment/copy-rate.js";
import { type FakeLog, finish, fragment, get, Node, put, servingAlone } from "./replica-world.js";

describe("shard: catching up with a long log", () => {
  function long(): { log: FakeLog; n1: Node; n2: Node } {
    const { log, n1 } = servingAlone();
    for (let n = 0; n < 400; n++) n1.exec(put(`k${n}`, n));
    return { log, n1, n2: new Node("n2", log) };
  }
  const readRecords = ({ trace }: Node): number => trace.filter((what) => what.startsWith("read after")).length;

  it("a new replica copies instead of reading each record", () => {
    const { n1, n2 } = long();
    n2.assign(1, "n1", ["n1"]);
    assert.equal(n2.state, "copying");
    finish(n2, n1);
    assert.deepEqual([n2.state, n2.lsn, readRecords(n2)], ["following", n1.lsn, 0]);
    assert.deepEqual(n2.sees("k399"), { n: 399 });
  });

  it("falls back to the log if no peer can provide a copy", () => {
    const { log, n1, n2 } = long();
    const n3 = new Node("n3", log);
    // The only two live replicas have lost their disks, so each would wait for the other.
    n2.assign(1, "n1", ["n3"]);
    n3.assign(1, "n1", ["n2"]);
    for (let round = 0; round < 40; round++)
      for (const [one, other] of [
        [n2, n3],
        [n3, n2],
      ] as const) {
        one.letAnswer(other);
        one.pass(300);
      }
    for (const node of [n2, n3]) {
      assert.deepEqual([node.state, node.lsn], ["following", n1.lsn]);
      assert.deepEqual(node.sees("k399"), { n: 399 });
    }
  });

  it("falls back to the log if its only source fails during the copy", () => {
    const { n1, n2 } = long();
    n2.assign(1, "n1", ["n1"]);
    n2.letAnswer(n1);
    n2.assign(1, "n1", []);
    for (let round = 0; round < 40; round++) {
      n2.timeOut();
      n2.pass(300);
    }
    assert.deepEqual([n2.state, n2.lsn], ["following", n1.lsn]);
    assert.deepEqual(n2.sees("k399"), { n: 399 });
  });

  it("does not replay a log from before a split, whose rows may belong to another local fragment", () => {
    const { log, n1, n2 } = long();
    n1.assign(1, "n1", [], { splitAt: "k2" });
    n2.assign(1, "n1", ["n1"], { reshaped: true });
    for (let round = 0; round < 60; round++) {
      n2.timeOut();
      n2.pass(300);
    }
    assert.equal(readRecords(n2), 0);
    assert.equal(n2.state, "copying");
    // This node's view lacks the split. It adopted the range from a source that failed during the copy.
    const n3 = new Node("n3", log, { ...defaultCopyBounds, chunkBytes: 512 });
    n3.assign(1, "n1", ["n1"]);
    n3.letAnswer(n1);
    assert.equal(n3.state, "copying");
    n3.assign(1, "n1", []);
    for (let round = 0; round < 60; round++) {
      n3.timeOut();
      n3.pass(300);
      assert.ok(!n3.stores("k3") && !n3.stores("k2"), "rows of another fragment");
    }
    assert.ok(readRecords(n3) > 0, "it tried");
    n3.assign(1, "n1", ["n1"]);
    for (let round = 0; round < 10; round++) {
      finish(n3, n1);
      n3.pass(3000);
    }
    assert.deepEqual([n3.state, n3.lsn], ["following", n1.lsn]);
  });
});

describe("shard: catching up despite stale log reads", () => {
  it("keeps a delivered record that a stale read does not show", () => {
    const { log, n1, n2 } = servingAlone();
    for (let n = 0; n < 4; n++) n1.exec(put(`k${n}`, n));
    n2.readOutcomes.push({ kind: "none" }, { kind: "none" });
    n2.tail(log.records.at(-1)?.seq);
    assert.equal(n2.state, "behind");
    n2.pass(3000);
    assert.deepEqual([n2.state, n2.lsn], ["following", n1.lsn]);
  });

  it("waits a bounded time for a marker recorded in the ledger", () => {
    const { log, n1 } = servingAlone();
    n1.exec(put("k", 1));
    const n2 = new Node("n2", log);
    n2.readOutcomes.push({ kind: "none" });
    n2.assign(1, "n1", ["n1"], { activatedLsn: 1 });
    assert.equal(n2.state, "behind");
    n2.pass(3000);
    assert.deepEqual([n2.state, n2.lsn], ["following", n1.lsn]);
    log.lose(log.records.length);
    const n3 = new Node("n3", log);
    n3.assign(1, "n1", ["n1"], { activatedLsn: 1 });
    n3.pass(20_000);
    assert.equal(n3.state, "following");
  });

  it("reads the log when the ledger reports a later marker", () => {
    const { log, n1 } = servingAlone();
    const n2 = new Node("n2", log);
    n2.readOutcomes.push({ kind: "none" });
    n2.assign(1, "n1", ["n1"]);
    assert.deepEqual([n2.state, n2.lsn], ["following", 0]);
    n2.assign(1, "n1", ["n1"], { activatedLsn: 1 });
    assert.deepEqual([n2.state, n2.lsn], ["following", n1.lsn]);
  });

  it("reads the log when a record reported by the primary is not delivered", () => {
    const { n1, n2 } = servingAlone();
    n1.exec(put("k", 1));
    assert.ok((n2.lsn ?? 0) < (n1.lsn ?? 0), "the delivery missed it");
    n2.exec(get("k", { level: "bounded", maxStaleMs: 500 }));
    n2.letAnswer(n1);
    n2.pass(5000);
    assert.equal(n2.lsn, n1.lsn);
  });
});

describe("shard: selecting the source of a copy", () => {
  function long(): { n1: Node; n2: Node; n3: Node } {
    const { log, n1 } = servingAlone();
    const [n2, n3] = [new Node("n2", log), new Node("n3", log)];
    n3.assign(1, "n1", ["n1"]);
    for (let n = 0; n < 40; n++) {
      n1.exec(put(`k${n}`, n));
      n3.tail();
    }
    assert.deepEqual([n3.state, n3.lsn], ["following", n1.lsn]);
    n2.assign(1, "n1", ["n1", "n3"]);
    assert.equal(n2.state, "copying");
    return { n1, n2, n3 };
  }
  const asked = ({ asks }: Node): readonly string[] =>
    asks.map(({ subject, body }) => `${subject.split(".")[2]} ${(body as { kind: string }).kind}`);

  it("selects the least busy complete replica", () => {
    const { n1, n2, n3 } = long();
    assert.deepEqual(asked(n2), ["n1 position", "n3 position"]);
    n3.services.load.cpuUse = 0.9;
    n1.services.load.cpuUse = 0.4;
    for (const peer of [n1, n3]) n2.letAnswer(peer);
    assert.deepEqual(asked(n2), ["n1 copy"]);
  });

  it("prefers a peer that sends it no other copy, and counts its own copy until it ends", () => {
    const { n1, n2, n3 } = long();
    n1.services.load.cpuUse = 0.9;
    const { reports } = n2.services;
    const status = reports.statuses.get(fragment);
    assert.ok(status !== undefined);
    reports.publish({ ...status, fragment: 999 }, false, "n3");
    const copies = () => ["n3", "n1"].map((node) => reports.copiesFrom(node));
    for (const peer of [n1, n3]) n2.letAnswer(peer);
    assert.deepEqual(copies(), [1, 1]);
    n2.letAnswer(n1);
    assert.deepEqual([n2.lsn, copies()], [n1.lsn, [1, 0]]);
  });

  it("prefers a follower if CPU use is similar", () => {
    const { n1, n2, n3 } = long();
    n3.services.load.cpuUse = 0.42;
    n1.services.load.cpuUse = 0.4;
    for (const peer of [n1, n3]) n2.letAnswer(peer);
    assert.deepEqual(asked(n2), ["n3 copy"]);
  });

  it("selects an unresponsive peer only if none replies", () => {
    const { n1, n2 } = long();
    n2.letAnswer(n1);
    n2.timeOut();
    assert.deepEqual(asked(n2), ["n1 copy"]);
    const other = long();
    other.n2.timeOut();
    assert.equal(asked(other.n2).length, 1);
    assert.match(asked(other.n2)[0] ?? "", /copy$/);
  });

  it("skips the selection if there is only one peer", () => {
    const { n2 } = long();
    n2.assign(1, "n1", ["n1"]);
    n2.timeOut();
    finish(n2, n2);
    n2.restart();
    n2.assign(1, "n1", ["n1"]);
    assert.deepEqual(asked(n2), ["n1 copy"]);
  });
});
