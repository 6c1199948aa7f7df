import assert from "node:assert/strict";
import { decodeExec, decodeExecReply, encodeExec, encodeExecReply } from "../../../../src/api/protocol/exec-codec.js";
import { decodeScanOptions } from "../../../../src/api/protocol/scan-options.js";
import { decodeChange } from "../../../../src/data/query/change.js";
import type { Op, ScanOp, ScanResult } from "../../../../src/data/query/exec.js";
import { decodeFilter } from "../../../../src/data/query/filter.js";
import { requirementOf } from "../../../../src/data/query/required-version.js";
import { must } from "../../../results.js";

const place = { sortKey: Uint8Array.of(0x18, 1), position: Uint8Array.of(2, 97, 0) };
const range = { from: new Uint8Array(0), to: undefined, filter: undefined, read: { level: "strong" } } as const;
const plain: ScanOp = { op: "scan", ...range, reverse: true, limit: 5, maxBytes: 100, fields: undefined };
const field = { path: ["a", "b"], caseInsensitive: true, isInverted: false };
const ordered: ScanOp = { ...plain, order: { fields: [field], after: place }, maxEntries: 6 };
const grouped: Op = {
  ...{ op: "aggregate", ...range, aggregates: [{ fn: "count", as: "count" }] },
  groupBy: [["a"], { source: { key: "tenant", tenantKey: "prefix:/" }, as: "tenant" }],
};
const twoFields: ScanOp = { ...plain, order: { fields: [{ ...field, isInverted: true }, field], after: place } };
const byElement: Op = { ...grouped, groupBy: [{ source: { field: ["tags"], each: true }, as: "tags" }] };

describe("ordered scans and groups between routers and nodes", () => {
  it("survive encoding", () => {
    const request = {
      timeLeftMs: 1,
      parts: [
        { fragment: 16, epoch: 1, ops: [{ ...ordered, isProbe: true }, grouped, twoFields, byElement] },
        {
          fragment: 32,
          epoch: 1,
          ops: [
            { ...plain, isPart: true },
            { ...ordered, isPart: true },
          ],
        },
      ],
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

  it("need no later cluster version for lists, icontains and several fields", () => {
    const step = { act: "change", ...place, document: range.from } as const;
    const changes = [{ each: {} }, { removeWhere: 1 }].map((a) => must(decodeChange({ a })));
    const filters = [{ some: 1 }, { every: 1 }, { icontains: "" }].map((a) =>
      must(decodeFilter({ $not: { a, b: { ieq: "" } } })),
    );
    const ops: Op[] = [
      ...[twoFields, byElement, ...filters.map((filter) => ({ ...ordered, filter }))],
      ...filters.map((condition): Op => ({ op: "write", requestId: "r", steps: [{ ...step, condition }] })),
      ...changes.map((change): Op => ({ op: "write", requestId: "r", steps: [{ ...step, change }] })),
    ];
    for (const op of ops) assert.equal(requirementOf(op), undefined, JSON.stringify(op));
  });
});
