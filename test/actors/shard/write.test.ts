import assert from "node:assert/strict";
import { limits } from "../../../src/base/config/limits.js";
import { versionOf } from "../../../src/data/fragment/record.js";
import { fragment, get, put, servingAlone, write } from "./replica-world.js";

describe("shard: writes", () => {
  it("batches writes that arrive during an append, and replies once they are stored", () => {
    const { log, n1 } = servingAlone();
    n1.appendOutcomes.push("held");
    const first = n1.exec(put("a", 1));
    const second = n1.exec(put("b", 2), put("c", 3));
    const third = n1.exec(put("a", 4));
    assert.deepEqual(n1.trace, ["append after 1: lsn 2 epoch 1 1 change"]);
    for (const job of [first, second, third]) assert.equal(n1.outcome(job), "waiting");
    assert.equal(n1.sees("a"), "no row", "a write is invisible until it is stored");
    n1.release();
    assert.deepEqual(log.story, ["lsn 1 epoch 1 epoch", "lsn 2 epoch 1 1 change", "lsn 3 epoch 1 3 changes"]);
    assert.deepEqual(n1.outcome(first), [versionOf(2, 0)]);
    assert.deepEqual([n1.outcome(second, 0), n1.outcome(second, 1)], [[versionOf(3, 0)], [versionOf(3, 1)]]);
    assert.deepEqual(n1.outcome(third), [versionOf(3, 2)]);
    assert.deepEqual(n1.sees("a"), { n: 4 });
  });

  it("logs neither rejections nor retries, and repeats a request id's first reply", () => {
    const { log, n1 } = servingAlone();
    const first = n1.exec(put("a", 1, "same"));
    const again = n1.exec(put("a", 1, "same"));
    const refused = n1.exec(
      write("insert", "a", {}, "x"),
      write("put", "b", {}, "y", 7),
      write("update", "b", {}, "z"),
    );
    assert.deepEqual(n1.outcome(again), n1.outcome(first));
    assert.deepEqual(
      [0, 1, 2].map((index) => n1.outcome(refused, index)),
      ["EXISTS", "CONFLICT", "NOT_FOUND"],
    );
    assert.equal(log.records.length, 2);
  });

  it("expires request ids after two minutes, even if an append is always in progress", () => {
    const { n1 } = servingAlone();
    const stepMs = 500;
    const kept = limits.requestWindowMs / stepMs + 1;
    for (let n = 0; n < kept + 20; n++) {
      n1.appendOutcomes.push("held");
      n1.exec(put("a", n));
      n1.pass(stepMs);
      n1.release();
    }
    assert.equal(n1.remembered(fragment).length, kept);
  });

  it("rejects queued and new writes while the log is full, and retries the record in flight", () => {
    const { log, n1 } = servingAlone();
    n1.appendOutcomes.push("full", "full");
    const first = n1.exec(put("a", 1));
    const second = n1.exec(put("b", 2));
    assert.equal(n1.outcome(first), "waiting");
    assert.equal(n1.outcome(second), "LOG_FULL");
    n1.pass(1000);
    assert.deepEqual(n1.outcome(first), [versionOf(2, 0)]);
    assert.deepEqual(n1.outcome(n1.exec(put("b", 3))), [versionOf(3, 0)]);
    assert.equal(log.records.length, 3);
  });

  it("a condition that fails on a record in flight is answered only once that record is stored", () => {
    const { n1 } = servingAlone();
    n1.appendOutcomes.push("held");
    n1.exec(put("a", 1));
    const refused = n1.exec(write("insert", "a", {}, "x"));
    assert.equal(n1.outcome(refused), "waiting");
    n1.release();
    assert.equal(n1.outcome(refused), "EXISTS");
  });

  it("resends the same bytes after a lost acknowledgement and finds them in the log", () => {
    const { log, n1 } = servingAlone();
    n1.appendOutcomes.push("unheard");
    const job = n1.exec(put("a", 1));
    assert.equal(n1.outcome(job), "waiting");
    n1.pass(1000);
    assert.deepEqual(n1.trace, [
      "append after 1: lsn 2 epoch 1 1 change",
      "append after 1: lsn 2 epoch 1 1 change",
      "read after 1",
    ]);
    assert.equal(log.records.length, 2, "stored once");
    assert.deepEqual(n1.outcome(job), [versionOf(2, 0)]);
  });

  it("treats the delivery of its own record as an acknowledgement", () => {
    const { n1 } = servingAlone();
    n1.appendOutcomes.push("unheard");
    const job = n1.exec(put("a", 1));
    assert.equal(n1.outcome(job), "waiting");
    n1.tail();
    assert.deepEqual(n1.outcome(job), [versionOf(2, 0)]);
    assert.deepEqual(n1.outcome(n1.exec(get("a"))), { n: 1 });
    n1.pass(1000);
    assert.deepEqual(n1.trace, ["append after 1: lsn 2 epoch 1 1 change"], "not sent again");
  });

  it("retries a lost append until it is stored", () => {
    const { log, n1 } = servingAlone();
    n1.appendOutcomes.push("lost", "lost", "lost", "lost");
    const job = n1.exec(put("a", 1));
    const later = n1.exec(put("a", 2));
    n1.pass(60);
    assert.equal(n1.outcome(job), "waiting");
    n1.pass(5000);
    assert.deepEqual(n1.outcome(job), [versionOf(2, 0)]);
    assert.deepEqual(n1.outcome(later), [versionOf(3, 0)]);
    assert.equal(log.records.length, 3);
  });

  it("splits batches and rejects oversized requests if the server's payload limit is lowered", () => {
    const { log, n1 } = servingAlone();
    n1.appendOutcomes.push("held");
    const first = n1.exec(put("first", 1));
    const many = Array.from({ length: 64 }, (_, n) => n1.exec(put(`k${n}`, n)));
    log.maxRecordBytes = 600;
    n1.release();
    assert.deepEqual(n1.outcome(first), [versionOf(2, 0)]);
    for (const job of many) assert.ok(Array.isArray(n1.outcome(job)), JSON.stringify(n1.outcome(job)));
    assert.ok(log.records.length > 4 && log.records.every(({ bytes }) => bytes.length <= 600));
    assert.equal(n1.outcome(n1.exec(write("put", "big", { text: "x".repeat(700) }, "big"))), "TOO_LARGE");
    assert.ok(Array.isArray(n1.outcome(n1.exec(put("after", 1)))));
    // An unacknowledged attempt stores the record, and all retries are too large.
    log.maxRecordBytes = Number.POSITIVE_INFINITY;
    n1.appendOutcomes.push("unheard");
    const doubtful = n1.exec(write("put", "big", { text: "x".repeat(700) }, "again"));
    log.maxRecordBytes = 600;
    n1.pass(1000);
    assert.equal(n1.outcome(doubtful), "UNKNOWN_OUTCOME");
    assert.ok(Array.isArray(n1.outcome(n1.exec(put("later", 1)))));
    assert.ok(Array.isArray(n1.outcome(n1.exec(write("put", "big", { text: "x".repeat(700) }, "again")))));
  });

  it("a primary fenced by a higher epoch rejects its writes in flight and becomes a follower", () => {
    const { log, n1, n2 } = servingAlone();
    n1.exec(put("a", 1));
    n2.tail();
    // n2 is appointed before n1 learns of it. By reporting its position, n1 promises to stop strong reads.
    n2.assign(2, "n2", ["n1"]);
    n2.letAnswer(n1);
    n2.lease(1e9);
    assert.equal(n2.state, "serving");
    const job = n1.exec(put("a", 99, "late"));
    assert.equal(n1.outcome(job), "NOT_PRIMARY");
    assert.equal(n1.outcome(n1.exec(put("a", 100))), "NOT_PRIMARY");
    assert.deepEqual(log.story, ["lsn 1 epoch 1 epoch", "lsn 2 epoch 1 1 change", "lsn 3 epoch 2 epoch"]);
    const saved = n2.exec(put("a", 2, "late"));
    assert.deepEqual(n2.outcome(saved), [versionOf(4, 0)], "the retry is executed by the new primary");
    n1.tail();
    assert.equal(n1.state, "following");
    assert.deepEqual(n1.sees("a"), { n: 2 });
    assert.deepEqual(n1.incidents, []);
  });

  it("a demoted primary awaits the outcome of its record in flight", () => {
    const { n1 } = servingAlone();
    n1.appendOutcomes.push("held");
    const flying = n1.exec(put("a", 1));
    const queued = n1.exec(put("b", 1));
    n1.assign(2, "n2", ["n2"]);
    assert.deepEqual([n1.outcome(flying), n1.outcome(queued)], ["waiting", "NOT_PRIMARY"]);
    n1.release();
    assert.deepEqual(n1.outcome(flying), [versionOf(2, 0)], "it was stored, so it counts");
  });

  it("the next primary recovers the request window from the log (I5)", () => {
    const { log, n1, n2 } = servingAlone();
    const first = n1.exec(put("a", 1, "once"));
    n2.tail();
    n2.assign(2, "n2", []);
    assert.deepEqual(n2.outcome(n2.exec(put("a", 1, "once"))), n1.outcome(first));
    n2.restart();
    n2.assign(2, "n2", []);
    assert.deepEqual(n2.outcome(n2.exec(put("a", 1, "once"))), n1.outcome(first), "also after a restart");
    const wrong = n2.exec({ op: "write", requestId: "once", steps: [0, 1].flatMap(() => stepsOf(put("a", 1))) });
    assert.equal(n2.outcome(wrong), "BAD_REQUEST");
    assert.equal(log.story.filter((line) => line.includes("change")).length, 1);
  });

  it("rejects a queued write whose deadline has passed", () => {
    const { log, n1 } = servingAlone();
    n1.appendOutcomes.push("held");
    n1.exec(put("a", 1));
    const late = n1.exec(put("b", 1));
    n1.pass(6000);
    n1.release();
    assert.equal(n1.outcome(late), "DEADLINE_EXCEEDED");
    assert.equal(n1.outcome(n1.exec(get("b"))), "no row");
    assert.equal(log.records.length, 2);
  });

  it("detects a truncated log at the next append and repairs it from the replica", () => {
    const { log, n1 } = servingAlone();
    n1.exec(put("a", 1));
    n1.exec(put("b", 2));
    log.lose(1);
    const job = n1.exec(put("c", 3));
    n1.pass(1000);
    assert.deepEqual(n1.outcome(job), [versionOf(Number(n1.lsn), 0)]);
    assert.deepEqual(log.story.slice(2), ["lsn 4 epoch 1 rebase", "lsn 5 epoch 1 1 change"]);
    assert.deepEqual(n1.sees("b"), { n: 2 });
    assert.deepEqual(n1.incidents, ["logRegressed noticed", "logRegressed healed"]);
  });

  for (const successor of ["opening", "serving"])
    it(`does not reject a write that the log lost but its ${successor} successor has applied`, () => {
      const { log, n1, n2 } = servingAlone();
      n1.exec(put("a", 1));
      n1.appendOutcomes.push("unheard");
      const job = n1.exec(put("a", 2));
      n2.tail();
      log.lose(successor === "opening" ? 2 : 1);
      n1.assign(2, "n2", ["n2"]);
      if (successor === "opening") n1.pass(100);
      n2.assign(2, "n2", []);
      n2.lease(1e9);
      n2.pass(1000);
      n1.pass(100);
      assert.deepEqual(n2.outcome(n2.exec(get("a"))), { n: 2 });
      assert.equal(n1.outcome(job), "UNKNOWN_OUTCOME");
    });

  it("does not reject the writes of an oversized batch whose first attempt may have been stored", () => {
    const { log, n1, n2 } = servingAlone();
    n1.appendOutcomes.push("unheard");
    const writes = ["a", "b"].map((key) => write("put", key, { text: "x".repeat(700) }, key));
    const job = n1.exec(...writes);
    log.maxRecordBytes = 600;
    n1.pass(1000);
    n2.tail();
    assert.equal(n2.rows, 2);
    assert.deepEqual([n1.outcome(job, 0), n1.outcome(job, 1)], ["UNKNOWN_OUTCOME", "UNKNOWN_OUTCOME"]);
    assert.deepEqual(n1.outcome(n1.exec(...writes)), [versionOf(2, 0)]);
  });
});

function stepsOf(op: ReturnType<typeof put>) {
  assert.ok(op.op === "write");
  return op.steps;
}
