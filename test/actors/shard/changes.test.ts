// One shard's change feed, with many watchers at different positions and with different filters.

import assert from "node:assert/strict";
import { decodeDocument } from "../../../src/data/query/document.js";
import type { Op } from "../../../src/data/query/exec.js";
import { type Node, put, servingAlone } from "./replica-world.js";

type Changes = Extract<Op, { op: "changes" }>;

function watch(node: Node, more: Partial<Changes> = {}): number {
  return node.exec({ op: "changes", afterLsn: -1, afterSeq: 0, waitMs: 1000, limit: 100, filter: undefined, ...more });
}

/** The documents and position that a watcher received, or undefined while it waits. */
function shown(node: Node, job: number): { docs: unknown[]; lastLsn: number } | undefined {
  const result = node.result(job);
  if (result === undefined) return undefined;
  assert.ok(result.op === "changes", JSON.stringify(result));
  const docs = result.changes.map(({ document }) => (document === undefined ? undefined : decodeDocument(document)));
  return { docs, lastLsn: result.lastLsn };
}

describe("shard: many watchers", () => {
  it("serves a hundred watchers with independent filters", () => {
    const { n1 } = servingAlone();
    const plain = Array.from({ length: 100 }, () => watch(n1));
    const even = watch(n1, { filter: { field: ["n"], op: "eq", value: 2 } });
    const lsn = n1.lsn ?? 0;
    n1.exec(put("a", 1), put("b", 2), put("a", 3));
    for (const job of plain)
      assert.deepEqual(shown(n1, job), { docs: [{ n: 1 }, { n: 2 }, { n: 3 }], lastLsn: lsn + 1 });
    assert.deepEqual(shown(n1, even), { docs: [{ n: 2 }], lastLsn: lsn + 1 });
  });

  it("returns the changes after each watcher's position, from memory or the log, up to its limit", () => {
    const { n1 } = servingAlone();
    const lsn = n1.lsn ?? 0;
    const count = 200;
    for (let n = 1; n <= count; n++) n1.exec(put("a", n));
    for (const after of [0, 1, 60, 150, 199]) {
      const seen = shown(n1, watch(n1, { afterLsn: lsn + after, limit: 1000 }));
      assert.deepEqual(
        seen?.docs,
        Array.from({ length: count - after }, (_, at) => ({ n: after + at + 1 })),
        `after ${after}`,
      );
    }
    const some = shown(n1, watch(n1, { afterLsn: lsn + 150, limit: 7 }));
    assert.deepEqual([some?.docs.length, some?.lastLsn], [7, lsn + 157]);
    assert.equal(shown(n1, watch(n1, { afterLsn: lsn + count })), undefined, "it waits");
  });

  it("replies to a non-blocking poll at once, even without changes", () => {
    const { n1 } = servingAlone();
    const lsn = n1.lsn ?? 0;
    assert.deepEqual(shown(n1, watch(n1, { waitMs: 0 })), { docs: [], lastLsn: lsn });
  });

  it("reports its progress through a long log in which nothing matches", () => {
    const { n1 } = servingAlone();
    for (let n = 0; n < 100; n++) n1.exec(put("a", n));
    n1.readMs = 20;
    const filter = { field: ["n"], op: "eq", value: -1 } as const;
    const result = n1.result(watch(n1, { afterLsn: 1, afterSeq: 1, waitMs: 0, filter }));
    assert.ok(result?.op === "changes" && result.lastLsn > 1);
    assert.equal(result.more, true);
  });

  it("reports a matching write that another request overwrites in the same record", () => {
    const { n1 } = servingAlone();
    const job = watch(n1, { filter: { field: ["n"], op: "eq", value: 2 } });
    n1.exec(put("a", 2), put("a", 3));
    assert.deepEqual(shown(n1, job)?.docs, [{ n: 2 }]);
  });

  it("starts from now only on the primary, because a follower may lack acknowledged writes", () => {
    const { n1, n2 } = servingAlone();
    n1.exec(put("a", 1));
    assert.equal(n2.outcome(watch(n2, { waitMs: 0 })), "NOT_PRIMARY");
    assert.equal(shown(n1, watch(n1, { waitMs: 0 }))?.lastLsn, 2);
  });

  it("does not read the log of a fragment that was not merged into this one", () => {
    const { n1 } = servingAlone();
    assert.equal(n1.result(watch(n1, { afterLsn: 0, merged: 4800 }))?.op, "fault");
  });

  it("reports TRIMMED for a record that stays missing, but not after one stale read", () => {
    const { log, n1 } = servingAlone();
    for (const n of [1, 2]) n1.exec(put("a", n));
    const poll = (): number => {
      const job = watch(n1, { afterLsn: 1, afterSeq: 1, waitMs: 0 });
      for (let tick = 0; tick < 10; tick++) n1.pass(50);
      return job;
    };
    n1.readOutcomes.push({ kind: "none" });
    assert.deepEqual(shown(n1, poll())?.docs[0], { n: 1 });
    log.trim(3);
    assert.equal(n1.outcome(poll()), "TRIMMED");
  });

  it("returns a partial page if log reads are slow", () => {
    // The first of the three reads finds the record at the cursor.
    const { n1 } = servingAlone();
    for (let n = 0; n < 10; n++) n1.exec(put("a", n));
    n1.readMs = 20;
    const result = n1.result(
      n1.exec({ op: "changes", afterLsn: 1, afterSeq: 1, waitMs: 0, limit: 9, filter: undefined }),
    );
    assert.deepEqual(result?.op === "changes" && [result.changes.length, result.lastLsn], [2, 3]);
  });
});
