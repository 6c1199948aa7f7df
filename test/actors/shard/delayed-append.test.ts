// An append that timed out can be stored much later. If the log was truncated meanwhile, the sequence that it expects
// may belong to a new record, and the fence lets it through.

import assert from "node:assert/strict";
import { defaultCopyBounds } from "../../../src/data/fragment/copy-rate.js";
import { type FakeLog, finish, Node, put, servingAlone } from "./replica-world.js";

/** The log loses its last record while the primary's next append, `delayed`, has an unknown outcome. */
function abandonedAppend(): { log: FakeLog; n1: Node; n2: Node; delayed: Uint8Array; job: number } {
  const { log, n1, n2 } = servingAlone();
  n1.exec(put("a", 1));
  n2.tail();
  n1.appendOutcomes.push("unheard");
  const job = n1.exec(put("b", 2));
  const delayed = log.records.at(-1)?.bytes;
  assert.ok(delayed !== undefined);
  log.lose(2);
  return { log, n1, n2, delayed, job };
}

/** The primary rebases the log, and the delayed append is stored directly after that. */
function rebased(): { log: FakeLog; n1: Node; n2: Node; job: number } {
  const { log, n1, n2, delayed, job } = abandonedAppend();
  n1.appendOutcomes.push("stored", "stored", "held");
  n1.pass(100);
  assert.equal(log.append(delayed, 2).kind, "stored");
  assert.deepEqual(log.story.slice(1), ["lsn 3 epoch 1 rebase", "lsn 3 epoch 1 1 change"]);
  return { log, n1, n2, job };
}

describe("shard: a delayed append with the LSN of a rebase", () => {
  it("is skipped by the primary and its followers, and the write is applied once", () => {
    const { log, n1, n2, job } = rebased();
    n2.tail();
    assert.deepEqual([n2.state, n2.sees("b"), n2.incidents], ["following", "no row", []]);
    n1.release();
    n2.tail();
    assert.deepEqual(log.story.slice(3), ["lsn 4 epoch 1 1 change"]);
    assert.ok(Array.isArray(n1.outcome(job)));
    assert.deepEqual([n1.state, n2.state, n2.sees("a"), n2.sees("b")], ["serving", "following", { n: 1 }, { n: 2 }]);
  });

  it("does not keep a new primary from opening", () => {
    const { log, n2 } = rebased();
    n2.tail();
    n2.assign(2, "n2", []);
    assert.deepEqual([n2.state, n2.sees("a"), n2.sees("b")], ["serving", { n: 1 }, "no row"]);
    assert.deepEqual(log.story.slice(3), ["lsn 4 epoch 2 rebase"]);
  });

  it("is skipped by a new primary that has not seen the rebase", () => {
    const { log, n2 } = rebased();
    n2.assign(2, "n2", []);
    assert.deepEqual([n2.state, n2.sees("a"), n2.sees("b")], ["serving", { n: 1 }, "no row"]);
    assert.deepEqual(log.story.slice(3), ["lsn 4 epoch 2 rebase"]);
  });

  it("is skipped by a follower that reads the end of the log before it has seen the rebase", () => {
    const { n2 } = rebased();
    n2.tell({ kind: "logShaken" });
    assert.deepEqual([n2.state, n2.sees("a"), n2.sees("b"), n2.incidents], ["following", { n: 1 }, "no row", []]);
  });

  it("is skipped by a watcher that resumes before the rebase", () => {
    const { n1 } = rebased();
    n1.release();
    const result = n1.result(
      n1.exec({ op: "changes", afterLsn: 2, afterSeq: 2, waitMs: 0, limit: 9, filter: undefined }),
    );
    assert.deepEqual(result?.op === "changes" && result.changes.map(({ lsn }) => lsn), [n1.lsn]);
  });

  it("does not keep the fragment closed if the rebase has a newer epoch", () => {
    const { log, n2, delayed } = abandonedAppend();
    n2.assign(2, "n2", []);
    assert.equal(log.append(delayed, 2).kind, "stored");
    n2.assign(3, "n2", []);
    assert.deepEqual(log.story.slice(1), ["lsn 3 epoch 2 rebase", "lsn 3 epoch 1 1 change", "lsn 4 epoch 3 rebase"]);
    assert.deepEqual([n2.state, n2.sees("a"), n2.sees("b")], ["serving", { n: 1 }, "no row"]);
  });
});

describe("shard: a delayed append that is stored several records after a rebase", () => {
  function overtaken(): { n1: Node; n2: Node; n3: Node } {
    const { log, n1, n2, n3 } = servingAlone();
    for (const n of [1, 2, 3]) n1.exec(put("a", n));
    for (const node of [n2, n3]) node.tail();
    n1.appendOutcomes.push("held");
    n1.exec(put("b", 1));
    log.lose(3);
    n1.lease(0);
    n2.assign(2, "n2", []);
    for (const n of [4, 5]) n2.exec(put("a", n));
    n1.release();
    assert.deepEqual(log.story.slice(3), ["lsn 7 epoch 2 1 change", "lsn 5 epoch 1 1 change"]);
    return { n1, n2, n3 };
  }

  it("is skipped by a lagging replica that becomes primary alone", () => {
    const { n3 } = overtaken();
    n3.assign(3, "n3", []);
    assert.deepEqual([n3.state, n3.sees("a"), n3.sees("b")], ["serving", { n: 5 }, "no row"]);
  });

  for (const role of ["follower", "new primary"])
    it(`is skipped by a ${role} to which it is delivered before the rebase was read`, () => {
      const { n2, n3 } = overtaken();
      n3.readOutcomes.push({ kind: "unknown" });
      if (role !== "follower") n3.assign(3, "n3", []);
      n3.tail(4);
      n3.pass(500);
      assert.equal(n3.stores("b"), false);
      // A follower takes the delayed append for the end of the log until the next record arrives.
      if (role === "follower") n2.exec(put("c", 1));
      n3.tail(6);
      n3.pass(500);
      assert.deepEqual([n3.sees("a"), n3.sees("b")], [{ n: 5 }, "no row"]);
    });

  it("is skipped by the primary", () => {
    const { n2 } = overtaken();
    n2.exec(put("a", 6));
    assert.deepEqual([n2.state, n2.sees("a"), n2.sees("b")], ["serving", { n: 6 }, "no row"]);
  });

  it("is not acknowledged by the deposed primary", () => {
    const { n1 } = overtaken();
    assert.deepEqual([n1.outcome(4), n1.stores("b")], ["UNKNOWN_OUTCOME", false]);
  });
});

describe("shard: a delayed duplicate that is stored at its old sequence after a rebase", () => {
  it("does not hide acknowledged writes from a new primary whose last record is the original", () => {
    const { log, n1, n2 } = servingAlone();
    for (const n of [1, 2, 3]) n1.exec(put("a", n));
    n2.tail();
    const original = log.records.at(-1);
    assert.ok(original !== undefined);
    log.lose(3);
    const job = n1.exec(put("b", 1));
    n1.pass(100);
    assert.ok(Array.isArray(n1.outcome(job)));
    assert.deepEqual(log.append(original.bytes, original.seq - 1), { kind: "stored", seq: original.seq });
    n2.assign(2, "n2", []);
    assert.deepEqual([n2.state, n2.sees("a"), n2.sees("b")], ["serving", { n: 3 }, { n: 1 }]);
  });
});

describe("shard: an acknowledged record that returns to the log in place of a newer epoch's first record", () => {
  it("keeps the fragment closed until the replica that has it is back, and is then served", () => {
    const { log, n1, n2 } = servingAlone();
    n1.exec(put("a", 1));
    n2.tail();
    assert.ok(Array.isArray(n1.outcome(n1.exec(put("b", 2)))));
    const acknowledged = log.records.at(-1)?.bytes;
    assert.ok(acknowledged !== undefined);
    log.lose(1);
    n2.assign(2, "n2", [], { all: ["n1"] });
    log.lose(1);
    assert.equal(log.append(acknowledged, 2).kind, "stored");

    n2.assign(3, "n2", [], { all: ["n1"] });
    assert.deepEqual(log.story.slice(2), ["lsn 3 epoch 1 1 change"]);
    assert.deepEqual(n2.incidents, ["replicaDiverged refused"]);

    n1.assign(3, "n2", ["n2"]);
    n2.assign(3, "n2", ["n1"]);
    n2.pass(100);
    finish(n2, n1);
    assert.deepEqual([n2.state, n2.sees("a"), n2.sees("b")], ["serving", { n: 1 }, { n: 2 }]);
  });
});

describe("shard: replicas that all differ from the log", () => {
  it("do not empty each other by copying at the same time", () => {
    const { log, n1 } = servingAlone();
    const bounds = { ...defaultCopyBounds, chunkBytes: 512 };
    const [n2, n3] = [new Node("n2", log, bounds), new Node("n3", log, bounds)];
    n2.assign(1, "n1", ["n3"]);
    n3.assign(1, "n1", ["n2"]);
    for (let n = 0; n < 100; n++) n1.exec(put(`k${n}`, n));
    for (const node of [n2, n3]) node.tail();
    // Another replica, which lacks the last record, continues the log after that record is lost.
    log.lose(1);
    new Node("n4", log).assign(2, "n4", []);
    for (const node of [n2, n3]) node.tail(log.records.at(-1)?.seq);
    const [fromN2, fromN3] = [n2.asks[0], n3.asks[0]];
    assert.ok(fromN2 !== undefined && fromN3 !== undefined, "both replicas request a copy");
    const [toN2, toN3] = [n3.answerTo(fromN2), n2.answerTo(fromN3)];
    n2.answer(fromN2, toN2);
    n3.answer(fromN3, toN3);
    finish(n2, n3);
    assert.ok([n2, n3].some((node) => Array.from({ length: 100 }, (_, n) => `k${n}`).every((key) => node.stores(key))));
  });
});
