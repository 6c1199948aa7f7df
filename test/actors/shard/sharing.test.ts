// Records in shared messages must be readable, and a new primary must fence them like any others (I3).

import assert from "node:assert/strict";
import { subjects } from "../../../src/base/names/subjects.js";
import { decodeShared, released } from "../../../src/replication/log/shared-message.js";
import { testHash } from "../../hash.js";
import { must } from "../../results.js";
import { anchorMessages, FakeLog, Node, put } from "./replica-world.js";

/** LSN 1 is the marker of `n1`, 2 opens the shared subject, 3 is the anchor, and 4 is shared. */
function sharing() {
  const log = new FakeLog();
  const [n1, n2] = [new Node("n1", log), new Node("n2", log)];
  n1.sharesLog = true;
  n1.assign(1, "n1", []);
  for (const node of [n1, n2]) node.lease(1e9);
  for (const n of [2, 3, 4]) n1.exec(put("a", n));
  const shared = log.subject(subjects.sharedLog(0, "n1"));
  const story = (): string[] =>
    shared.records.map(({ bytes }) => {
      const { entries } = must(decodeShared(bytes, testHash));
      return entries.map(({ lsn }) => (lsn === released ? "released" : `lsn ${lsn}`)).join() || "barrier";
    });
  assert.deepEqual([log.records.length, story()], [3, ["barrier", "lsn 4"]]);
  return { log, shared, story, n1, n2 };
}

describe("shard: shared messages of the log", () => {
  it("a follower and a watcher read through anchors, record by record, and write nothing", () => {
    const { log, story, n1, n2 } = sharing();
    for (let n = 5; n <= 15; n++) n1.exec(put("a", n));
    assert.equal(log.records.length, 5, "two more anchors");
    const before = story();
    n2.assign(1, "n1", ["n1"]);
    assert.deepEqual([n2.state, n2.lsn, n2.sees("a")], ["following", 15, { n: 15 }]);
    const seen: number[] = [];
    for (let place = { afterLsn: 0, afterSeq: 0 }; place.afterLsn < 15;) {
      n2.restart();
      const result = n2.result(n2.exec({ op: "changes", ...place, waitMs: 0, limit: 2, filter: undefined }));
      assert.ok(result?.op === "changes" && result.changes.length > 0);
      seen.push(...result.changes.map(({ lsn }) => lsn));
      place = { afterLsn: result.lastLsn, afterSeq: result.lastSeq };
    }
    assert.deepEqual(
      seen,
      Array.from({ length: 14 }, (_, at) => at + 2),
    );
    assert.deepEqual(story(), before);
  });

  it("a successor has every shared record, and fences its predecessor regardless of the lease", () => {
    const { log, story, n1, n2 } = sharing();
    n1.appendOutcomes.push("held");
    const late = n1.exec(put("a", 5));
    n2.assign(2, "n2", []);
    assert.deepEqual([n2.state, n2.sees("a")], ["serving", { n: 4 }]);
    n1.release();
    assert.equal(n1.outcome(late), "NOT_PRIMARY");
    assert.deepEqual([story(), log.story.at(-1)], [["barrier", "lsn 4", "barrier"], "lsn 5 epoch 2 epoch"]);
  });

  it("includes a record stored before the barrier", () => {
    const { n1, n2 } = sharing();
    n2.appendOutcomes.push("held");
    n2.assign(2, "n2", []);
    assert.deepEqual(n1.outcome(n1.exec(put("a", 5))), [5 * 4096]);
    n2.release();
    assert.deepEqual([n2.state, n2.sees("a")], ["serving", { n: 5 }]);
  });

  it("also ends an anchor stored between the barrier and the marker", () => {
    const { n1, n2 } = sharing();
    n2.appendOutcomes.push("stored", "held");
    n2.assign(2, "n2", []);
    for (let n = 5; n <= 9; n++) {
      assert.deepEqual(n1.outcome(n1.exec(put("a", n))), [n * 4096]);
    }
    n2.release();
    assert.deepEqual([n2.state, n2.sees("a")], ["serving", { n: 9 }]);
    assert.equal(n1.outcome(n1.exec(put("a", 10))), "NOT_PRIMARY");
  });

  it("a server that lags hides no record from a successor", () => {
    const { log, n2 } = sharing();
    n2.readOutcomes.push(log.read("last", 0), { kind: "none" });
    n2.assign(2, "n2", []);
    assert.deepEqual([n2.state, n2.sees("a")], ["serving", { n: 4 }]);
  });

  it("needs no barrier after a planned hand-over", () => {
    const { story, n1, n2 } = sharing();
    n1.assign(2, "n2", ["n2"]);
    n2.assign(2, "n2", []);
    assert.deepEqual([n2.state, story()], ["serving", ["barrier", "lsn 4", "released"]]);
  });

  it("needs no barrier once the anchor's messages are used up", () => {
    const { story, n1, n2 } = sharing();
    const last = 3 + anchorMessages;
    for (let n = 5; n <= last; n++) n1.exec(put("a", n));
    n2.assign(2, "n2", []);
    assert.deepEqual([n2.sees("a"), story().at(-1)], [{ n: last }, `lsn ${last}`]);
    assert.equal(n1.outcome(n1.exec(put("a", 0))), "NOT_PRIMARY");
  });

  it("stores a message once even if its acknowledgement is lost", () => {
    const { story, n1 } = sharing();
    n1.appendOutcomes.push("unheard");
    const job = n1.exec(put("a", 5));
    n1.pass(100);
    assert.deepEqual([n1.outcome(job), story()], [[5 * 4096], ["barrier", "lsn 4", "lsn 5"]]);
  });

  it("acknowledges no write after a barrier that the log lost", () => {
    const { shared, n1, n2 } = sharing();
    n1.appendOutcomes.push("held");
    const late = n1.exec(put("a", 5));
    n1.lease(0);
    n2.assign(2, "n2", []);
    shared.lose(1);
    n1.release();
    assert.equal(n1.outcome(late), "UNKNOWN_OUTCOME");
  });

  it("recovers from the replica if the shared subject is truncated", () => {
    const { shared, n1 } = sharing();
    shared.lose(1);
    assert.deepEqual(n1.outcome(n1.exec(put("b", 1))), [Number(n1.lsn) * 4096]);
    assert.deepEqual([n1.sees("a"), n1.incidents], [{ n: 4 }, ["logRegressed noticed", "logRegressed healed"]]);
  });

  it("waits while the log is full, and rejects further writes", () => {
    const { n1 } = sharing();
    n1.appendOutcomes.push("full");
    const waits = n1.exec(put("a", 5));
    assert.equal(n1.outcome(n1.exec(put("b", 1))), "LOG_FULL");
    n1.pass(100);
    assert.deepEqual(n1.outcome(waits), [5 * 4096]);
  });

  it("appends an ordinary record when the replicas change", () => {
    const { log, n1 } = sharing();
    n1.assign(1, "n1", [], { replicaSet: 7 });
    assert.equal(log.story.at(-1), "lsn 5 epoch 1 checkpoint");
  });

  it("retains the log from its anchor until the leader requests a checkpoint", () => {
    const { n1 } = sharing();
    const kept = () => [n1.lsn, n1.services.reports.statuses.get(16)?.durableSeq];
    assert.deepEqual(kept(), [4, 3]);
    n1.tell({ kind: "scrubLog" });
    n1.tell({ kind: "checkpoint" });
    assert.deepEqual([kept(), n1.incidents], [[5, 4], []]);
  });
});
