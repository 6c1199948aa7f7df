import assert from "node:assert/strict";
import { decodeExec, decodeExecReply, encodeExec, encodeExecReply } from "../../../src/protocol/exec-codec.js";
import { decodeScanOptions } from "../../../src/protocol/scan-options.js";
import type { Op, ScanOp, ScanResult } from "../../../src/query/exec.js";
import { decodeFilter } from "../../../src/query/filter.js";
import { requirementOf } from "../../../src/query/required-version.js";
import { must } from "../../results.js";

const place = { sortKey: Uint8Array.of(0x18, 1), position: Uint8Array.of(2, 97, 0) };
const range = { from: new Uint8Array(0), to: undefined, filter: undefined, read: { level: "strong" } } as const;
const plain: ScanOp = { op: "scan", ...range, reverse: true, limit: 5, maxBytes: 100, fields: undefined };
const ordered: ScanOp = { ...plain, order: { field: ["a", "b"], caseInsensitive: true, after: place }, maxEntries: 6 };
const grouped: Op = {
  ...{ op: "aggregate", ...range, aggregates: [{ fn: "count", as: "count" }] },
  groupBy: [["a"], { source: { key: "tenant", tenantKey: "prefix:/" }, as: "tenant" }],
};

describe("ordered scans and groups between routers and nodes", () => {
  it("survive encoding", () => {
    const request = {
      timeLeftMs: 1,
      parts: [{ fragment: 16, epoch: 1, ops: [{ ...ordered, isProbe: true }, grouped] }],
    } as const;
    assert.deepEqual(must(decodeExec(encodeExec(request))), request);
    const result: ScanResult = {
      ...{ op: "scan", rows: [{ ...place, version: 1, document: Uint8Array.of(0x80) }], next: undefined },
      ...{ frontier: place, examined: { rows: 1, entries: 2, indexes: ["i"] } },
    };
    const reply = { viewSeq: [1], results: [[result]] };
    assert.deepEqual(must(decodeExecReply(encodeExecReply(reply))), reply);
  });

  it("are rejected if malformed or unknown", () => {
    for (const given of [1, { order: "a" }, { order: ["", true, null] }, { order: ["a", true, [1]] }, { skip: 1 }])
      assert.equal(decodeScanOptions(given), undefined);
  });

  it("require the cluster version, as filters that ignore case do", () => {
    const condition = must(decodeFilter({ $or: [{ a: 1 }, { $not: { a: { ieq: "x" } } }] }));
    const write: Op = {
      op: "write",
      requestId: "r",
      steps: [{ act: "delete", ...place, document: range.from, condition }],
    };
    assert.deepEqual(
      [plain, ordered, grouped, write].map((op) => requirementOf(op)?.[0]),
      [undefined, "orderedQueries", "orderedQueries", "caseInsensitiveIndexes"],
    );
  });
});
