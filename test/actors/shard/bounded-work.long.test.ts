// A shard ends a step by the work that it has done, and pauses after a long one. Time passes only when a test says so.

import assert from "node:assert/strict";
import { limits } from "../../../src/base/config/limits.js";
import type { Op } from "../../../src/data/query/exec.js";
import { decodeFilter } from "../../../src/data/query/filter.js";
import type { WriteStep } from "../../../src/data/query/query.js";
import type { IndexDef } from "../../../src/data/table/table.js";
import { must } from "../../results.js";
import { costlyFilters, costlyIndexes, indexedRow, times } from "../../src/data/query/costly.js";
import { type Node, put, servingAlone, write } from "./replica-world.js";

const [row, given] = costlyFilters["many elements"] ?? assert.fail();
const filter = must(decodeFilter(given));
const range = { from: new Uint8Array(0), to: undefined, read: { level: "strong" }, filter } as const;
const scan = {
  op: "scan",
  ...range,
  reverse: false,
  limit: 10,
  maxBytes: limits.replyBytes,
  fields: undefined,
} as const;
const indexes = costlyIndexes.map(
  ({ name, fields }, at): IndexDef => ({ id: at + 1, name, fields: fields.map((one) => [one]) }),
);

const stepsOf = (op: Op): readonly WriteStep[] => (op.op === "write" ? op.steps : []);
const batchOf = (requestId: string, steps: readonly WriteStep[]): Op => ({ op: "write", requestId, steps });
const indexedPuts = (count: number): Op[] => times(count, (at) => write("put", `k${at}`, indexedRow, `r${at}`));

function withRows(count: number): Node {
  const { n1 } = servingAlone();
  n1.lease(1e9);
  for (let at = 0; at < count; at++) n1.exec(write("put", `k${at}`, row, `put${at}`));
  return n1;
}

function advance(node: Node, isDone: () => boolean): void {
  for (let ms = 0; !isDone(); ms += 10) {
    assert.ok(ms < 4000, "no progress");
    node.pass(10);
  }
}

describe("shard: bounded work", function () {
  this.timeout(120_000);

  const reads: Readonly<Record<string, Op>> = {
    scan,
    "ordered scan": {
      ...scan,
      order: { fields: [{ path: ["n"], caseInsensitive: false, isInverted: false }], after: undefined },
    },
    aggregate: { op: "aggregate", ...range, groupBy: [], aggregates: [{ fn: "count", as: "count" }] },
  };
  for (const [name, op] of Object.entries(reads))
    it(`pauses a costly ${name} between rows, and serves writes meanwhile`, () => {
      const node = withRows(4);
      const job = node.exec(op);
      assert.equal(node.outcome(job), "waiting");
      assert.ok(Array.isArray(node.outcome(node.exec(put("z", 1)))));
      advance(node, () => node.result(job) !== undefined);
      assert.equal(node.result(job)?.op, op.op);
    });

  it("serves a cheap scan between the rows of a costly one", () => {
    const node = withRows(8);
    const costly = node.exec(scan);
    const cheap = node.exec({ ...scan, filter: undefined, limit: 1 });
    advance(node, () => node.result(cheap) !== undefined);
    assert.deepEqual([node.result(cheap)?.op, node.outcome(costly)], ["scan", "waiting"]);
  });

  it("evaluates one costly condition in a step", () => {
    const node = withRows(1);
    const [step] = stepsOf(write("delete", "k0", {}, ""));
    assert.ok(step);
    const job = node.exec(...times(3, (at) => batchOf(`c${at}`, [{ ...step, condition: filter }])));
    const outcomes = (): unknown[] => times(3, (at) => node.outcome(job, at));
    assert.deepEqual(outcomes(), ["CONFLICT", "waiting", "waiting"]);
    advance(node, () => !outcomes().includes("waiting"));
    assert.deepEqual(outcomes(), ["CONFLICT", "CONFLICT", "CONFLICT"]);
  });

  it("appends nothing during the pause after a long step, and then all waiting writes in one record", () => {
    const { n1: node, log } = servingAlone();
    node.exec(write("put", "k0", row, "row"));
    const [step] = stepsOf(write("delete", "k0", {}, ""));
    assert.ok(step);
    assert.equal(node.outcome(node.exec(batchOf("c", [{ ...step, condition: filter }]))), "CONFLICT");
    const before = log.records.length;
    const jobs = times(5, (at) => {
      node.pass(1);
      return node.exec(put(`z${at}`, 1));
    });
    assert.equal(log.records.length, before);
    advance(node, () => jobs.every((job) => Array.isArray(node.outcome(job))));
    assert.equal(log.records.length, before + 1);
    node.exec(put("later", 1));
    assert.equal(log.records.length, before + 2);
  });

  it("does not evaluate a costly scan and a costly write of one message in one step", () => {
    const node = withRows(1);
    const [step] = stepsOf(write("delete", "k0", {}, ""));
    assert.ok(step);
    const { nowMs } = node;
    const counts: number[] = [];
    let evaluations = 0;
    const counted = () => Object.defineProperty({ ...filter }, "of", { get: () => ++evaluations && Object(filter).of });
    // The kernel reads the clock before each step.
    node.nowMs = () => {
      counts.push(evaluations);
      return nowMs();
    };
    const job = node.exec({ ...scan, filter: counted() }, batchOf("c", [{ ...step, condition: counted() }]));
    assert.equal(node.outcome(job, 1), "CONFLICT");
    assert.equal(new Set(counts).size, 3, `evaluations before each step: ${counts}`);
  });

  it("answers the retries of a rejected costly write at once, until its row or condition changes", () => {
    const node = withRows(1);
    const [step] = stepsOf(write("delete", "k0", {}, ""));
    assert.ok(step);
    const costly = batchOf("c", [{ ...step, condition: filter }]);
    assert.equal(node.outcome(node.exec(costly)), "CONFLICT");
    node.pass(1000);
    node.exec(put("other", 1));
    const job = node.exec(costly, costly, costly);
    assert.deepEqual(
      times(3, (at) => node.outcome(job, at)),
      ["CONFLICT", "CONFLICT", "CONFLICT"],
    );
    node.exec(write("put", "k0", { v: [-1] }, "matching"));
    assert.ok(Array.isArray(node.outcome(node.exec(costly))));

    node.exec(write("put", "k0", row, "again"));
    assert.equal(node.outcome(node.exec(batchOf("d", [{ ...step, condition: filter }]))), "CONFLICT");
    node.pass(1000);
    const negated = node.exec(batchOf("d", [{ ...step, condition: { op: "not", of: filter } }]));
    assert.ok(Array.isArray(node.outcome(negated)));
  });

  it("does not plan the reads of a costly write and execute it in one step", () => {
    const node = withRows(1);
    node.index({ id: 1, name: "u", fields: [["mail"]], unique: "table", enforced: true, unicode: true });
    node.assign(2, "n1", []);
    node.pass(100);
    const [step] = stepsOf(write("delete", "k0", {}, ""));
    assert.ok(step);
    const job = node.exec(batchOf("c", [{ ...step, condition: filter }]));
    assert.equal(node.outcome(job), "waiting");
    advance(node, () => node.outcome(job) === "CONFLICT");
  });

  it("rejects a batch that decodes a large row for each step, but not one that only checks versions", () => {
    const node = withRows(1);
    const [step] = stepsOf(write("update", "k0", { n: 1 }, ""));
    assert.ok(step);
    const conditional: WriteStep = { ...step, act: "check", condition: must(decodeFilter({ v: { exists: true } })) };
    const rejected = node.result(
      node.exec(
        batchOf(
          "a",
          times(limits.batchOps, () => conditional),
        ),
      ),
    );
    assert.match(
      rejected?.op === "fault" ? `${rejected.fault.code} ${rejected.fault.message}` : "",
      /^TOO_LARGE .*too much work/,
    );
    const job = node.exec(
      batchOf("b", [...times(limits.batchOps - 1, (): WriteStep => ({ ...step, act: "check" })), step]),
    );
    advance(node, () => node.result(job) !== undefined);
    assert.equal(node.result(job)?.op, "write");
  });

  it("limits the index entries of a batch and of a record", () => {
    const node = withRows(0);
    node.index(...indexes);
    node.assign(2, "n1", []);
    const lsn = node.lsn ?? 0;
    const job = node.exec(...indexedPuts(30));
    advance(node, () => node.result(job, 29) !== undefined);
    assert.ok((node.lsn ?? 0) - lsn >= 3);
    const batch = node.exec(batchOf("all", indexedPuts(limits.batchOps).flatMap(stepsOf)));
    advance(node, () => node.result(batch) !== undefined);
    assert.deepEqual([node.outcome(batch), node.entries], ["TOO_LARGE", 30 * 16 * 64]);
  });

  it("accepts a batch with 100,000 index entries, but not one with 150,000", () => {
    const node = withRows(0);
    node.index(...indexes);
    node.assign(2, "n1", []);
    const outcomes = [100, 150].map((rows) => {
      const puts = times(rows, (at) => write("put", `k${rows}-${at}`, indexedRow, ""));
      const job = node.exec(batchOf(`r${rows}`, puts.flatMap(stepsOf)));
      advance(node, () => node.result(job) !== undefined);
      return node.result(job)?.op;
    });
    assert.deepEqual([outcomes, node.entries], [["write", "fault"], 100 * 16 * 64]);
  });

  it("applies a record with more index entries than a call can have arguments", () => {
    const { n1, n2 } = servingAlone();
    n2.index(...indexes);
    n2.assign(1, "n1", ["n1"]);
    n2.pass(100);
    n1.exec(...indexedPuts(180));
    n2.tail();
    assert.equal(n2.entries, 180 * 16 * 64);
  });

  it("does not count the index entries that a batch leaves unchanged", () => {
    const node = withRows(0);
    node.index(...indexes);
    node.assign(2, "n1", []);
    node.exec(...indexedPuts(1));
    const job = node.exec(batchOf("all", times(500, (n) => write("update", "k0", { n }, "")).flatMap(stepsOf)));
    advance(node, () => node.result(job) !== undefined);
    assert.equal(node.result(job)?.op, "write");
  });

  it("builds costly indexes a few rows at a time", () => {
    const node = withRows(0);
    node.exec(...indexedPuts(30));
    node.index(...indexes);
    node.assign(2, "n1", []);
    const seen = new Set<number>();
    for (let ms = 0; ms < 2000 && node.indexFaults()?.length !== 0; ms++) {
      node.pass(1);
      node.sync();
      seen.add(node.entries);
    }
    assert.ok(seen.has(30 * 16 * 64) && seen.size >= 3, [...seen].join());
    assert.deepEqual(node.indexFaults(), []);
  });

  it("limits the search among unique values that share their beginning", () => {
    const node = withRows(0);
    node.index({ id: 1, name: "u", fields: [["v"]], unique: "table", enforced: true, unicode: true });
    node.assign(2, "n1", []);
    node.pass(100);
    const puts = times(limits.batchOps, (at) => write("put", `k${at}`, { v: `${"x".repeat(230)}${at}` }, `r${at}`));
    assert.equal(node.outcome(node.exec(batchOf("all", puts.flatMap(stepsOf)))), "TOO_LARGE");
    const job = node.exec(batchOf("few", puts.slice(0, 50).flatMap(stepsOf)));
    advance(node, () => node.result(job) !== undefined);
    assert.equal(node.result(job)?.op, "write");
  });

  it("serves one costly watcher in a step, and loses no change", () => {
    const node = withRows(0);
    const watch = { op: "changes", afterLsn: -1, afterSeq: 0, waitMs: 3000, limit: 10 } as const;
    const costly = times(3, () => node.exec({ ...watch, filter: { op: "not", of: filter } }));
    const plain = node.exec({ ...watch, filter: undefined });
    node.exec(write("put", "k", row, "r"));
    const changes = (job: number): unknown => Object(node.result(job)).changes?.length;
    assert.deepEqual([...costly, plain].map(changes), [1, undefined, undefined, 1]);
    advance(node, () => costly.every(changes));
  });
});
