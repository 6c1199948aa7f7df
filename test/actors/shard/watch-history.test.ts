// A watcher's position against a log that was rolled back, truncated or trimmed.

import assert from "node:assert/strict";
import { decodeDocument } from "../../../src/data/query/document.js";
import type { Op } from "../../../src/data/query/exec.js";
import { FakeLog, Node, put, servingAlone } from "./replica-world.js";

type Place = Pick<Extract<Op, { op: "changes" }>, "afterLsn" | "afterSeq" | "hashes">;

const poll = { op: "changes", waitMs: 0, limit: 1000, filter: undefined } as const;

function placeNow(node: Node): Place {
  const result = node.result(node.exec({ ...poll, afterLsn: -1, afterSeq: 0 }));
  assert.ok(result?.op === "changes" && result.lastHash !== undefined);
  return { afterLsn: result.lastLsn, afterSeq: result.lastSeq, hashes: [result.lastHash] };
}

/** The values written after `place`, or an error code. */
function valuesAfter(node: Node, place: Place): unknown {
  const job = node.exec({ ...poll, ...place });
  node.pass(500);
  const result = node.result(job);
  if (result?.op !== "changes") return node.outcome(job);
  return result.changes.map(({ document }) => document && decodeDocument(document).n);
}

/** Restarts the primary, which then has no records in memory. */
function reopen(node: Node, epoch: number): void {
  node.restart();
  node.assign(epoch, node.id, []);
  node.lease(1e9);
}

/** The position after five writes to another log, which begins like every other. */
function foreignPlace(): Place {
  const { n1 } = servingAlone();
  for (let n = 0; n < 5; n++) n1.exec(put("undone", n));
  return placeNow(n1);
}

describe("shard: a watcher from another history", () => {
  for (const writes of [2, 5, 6, 40])
    it(`gets BAD_CURSOR when 5 writes were replaced by ${writes}`, () => {
      for (const isCached of [false, true]) {
        const { n1 } = servingAlone();
        if (isCached) placeNow(n1);
        for (let n = 0; n < writes; n++) n1.exec(put("a", n));
        for (const afterSeq of [1, 6, 30, 9000])
          assert.equal(valuesAfter(n1, { ...foreignPlace(), afterSeq }), "BAD_CURSOR");
      }
    });

  it("gets BAD_CURSOR from a restored table, even without a hash or once its log is trimmed", () => {
    const log = new FakeLog();
    const node = new Node("n1", log, undefined, 5000);
    reopen(node, 1);
    node.exec(put("a", 1));
    assert.equal(valuesAfter(node, { afterLsn: 6, afterSeq: 6 }), "BAD_CURSOR");
    log.trim(2);
    assert.equal(valuesAfter(node, foreignPlace()), "BAD_CURSOR");
  });

  it("is sent to the primary by a follower", () => {
    const { n1, n2 } = servingAlone();
    for (let n = 0; n < 9; n++) n1.exec(put("a", n));
    n2.tail();
    assert.equal(valuesAfter(n2, foreignPlace()), "NOT_PRIMARY");
  });
});

describe("shard: a watcher of a truncated log", () => {
  it("finds its position whatever sequence it remembers, with few reads", () => {
    const { n1 } = servingAlone();
    for (let n = 0; n < 300; n++) n1.exec(put("a", n));
    const place = placeNow(n1);
    n1.exec(put("a", 300));
    reopen(n1, 2);
    for (let afterSeq = 0; afterSeq < 310; afterSeq++) {
      n1.trace = [];
      assert.deepEqual(valuesAfter(n1, { ...place, afterSeq }), [300]);
      assert.ok(n1.trace.length < 40, `${n1.trace.length} reads from ${afterSeq}`);
    }
  });

  it("continues after the whole log was lost, if it had read everything", () => {
    const { log, n1 } = servingAlone();
    for (let n = 0; n < 9; n++) n1.exec(put("a", n));
    const place = placeNow(n1);
    log.lose(10);
    reopen(n1, 2);
    n1.exec(put("a", 9));
    assert.deepEqual(valuesAfter(n1, place), [9]);
  });
});

describe("shard: a watcher of a quiet fragment whose log is trimmed", () => {
  function checkpointAndTrim(log: FakeLog, node: Node): void {
    for (let n = 0; n < 20; n++) node.tell({ kind: "checkpoint" });
    log.trim(log.records.at(-1)?.seq ?? 0);
  }

  it("continues if it has missed nothing, also after later writes and restarts", () => {
    const { log, n1 } = servingAlone();
    n1.exec(put("a", 1));
    const place = placeNow(n1);
    checkpointAndTrim(log, n1);
    reopen(n1, 2);
    assert.deepEqual(valuesAfter(n1, place), []);
    n1.exec(put("a", 2));
    reopen(n1, 3);
    assert.deepEqual(valuesAfter(n1, place), [2]);
    assert.equal(valuesAfter(n1, foreignPlace()), "BAD_CURSOR");
  });

  it("gets TRIMMED if it has missed a write", () => {
    const { log, n1 } = servingAlone();
    const place = placeNow(n1);
    checkpointAndTrim(log, n1);
    n1.exec(put("a", 1));
    checkpointAndTrim(log, n1);
    reopen(n1, 2);
    assert.equal(valuesAfter(n1, place), "TRIMMED");
  });
});

describe("shard: the records that are kept for watchers", () => {
  it("do not retain the messages that their rows came in", () => {
    const { n1 } = servingAlone();
    const place = placeNow(n1);
    const write = put("a", 1);
    assert.ok(write.op === "write");
    const message = new Uint8Array(100_000);
    const steps = write.steps.map((step) => {
      message.set(step.position);
      return { ...step, position: message.subarray(0, step.position.length) };
    });
    n1.exec({ ...write, steps });
    const result = n1.result(n1.exec({ ...poll, ...place }));
    assert.ok(result?.op === "changes");
    assert.deepEqual(
      result.changes.map(({ position }) => position.buffer.byteLength < 1000),
      [true],
    );
  });
});
