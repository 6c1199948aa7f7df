import assert from "node:assert/strict";
import { limits } from "../../../../src/base/config/limits.js";
import { maxExpiryBytes, withExpiry } from "../../../../src/data/fragment/expiry.js";
import { violatedSizeRelations } from "../../../../src/data/fragment/message-sizes.js";
import { decodeChange, encodeChange } from "../../../../src/data/query/change.js";
import { decodeSingle } from "../../../../src/data/query/decode-write.js";
import { checkDocument, encodeDocument } from "../../../../src/data/query/document.js";
import type { TableDef } from "../../../../src/data/table/table.js";
import { testHash } from "../../../hash.js";
import { must } from "../../../results.js";

const nested = (depth: number): unknown => (depth === 0 ? 1 : { a: nested(depth - 1) });

describe("the sizes of messages", () => {
  const usual = { ...limits };
  afterEach(() => Object.assign(limits, usual));

  it("satisfy all relations", () => {
    assert.deepEqual(violatedSizeRelations(), []);
  });

  it("violate a relation if one limit is doubled", () => {
    for (const name of [
      "documentBytes",
      "batchBytes",
      "recordBytes",
      "replyBytes",

      "pullPositions",
    ] as const) {
      Object.assign(limits, usual, { [name]: 2 * usual[name] });
      assert.notDeepEqual(violatedSizeRelations(), [], name);
    }
  });

  it("allow for the largest growth by an expiry time", () => {
    const others = Array.from({ length: 14 }, (_, n) => [`f${n}`, n]);
    const document = must(encodeDocument(Object.fromEntries([["\0", 0.1], ...others])));
    assert.equal(withExpiry(document, 5).length, document.length + maxExpiryBytes);
  });

  it("let a node decode every change that a router accepts", () => {
    const deep = [3, 2, 1, 0].map((less) => nested(limits.documentDepth - less));
    const wide = [3, 2, 1, 0].map((less) => ({ a: new Array(limits.documentNodes - less).fill(0) }));
    for (const operator of ["set", "setIfAbsent", "least", "greatest", "append", "remove"]) {
      const operands = [...deep, ...wide].flatMap((value) => [value, [value]]);
      const accepted = operands.map((operand) => decodeChange({ f: { [operator]: operand } })).filter(({ ok }) => ok);
      assert.ok(accepted.length >= 8 && accepted.length < operands.length);
      for (const change of accepted) assert.ok(decodeChange(encodeChange(must(change))).ok, operator);
    }
  });

  it("exclude an encoded document that would be too large once it is encoded again", () => {
    const table: TableDef = { id: 1, name: "t", partitioning: "range", key: { partition: "string" }, replicas: 1 };
    const float32 = [0xca, 0x3f, 0xc0, 0, 0];
    const codes = [4, 3].map((spareBytes) => {
      const head = must(encodeDocument({ text: "x".repeat(limits.documentBytes - 18 - spareBytes), f: 0 }));
      const doc = Uint8Array.from([...head.subarray(0, -1), ...float32]);
      must(checkDocument(doc));
      const query = decodeSingle("put", { key: "a", doc }, { table, hash: testHash });
      return query.ok || query.fault.code;
    });
    assert.deepEqual(codes, [true, "DOCUMENT_TOO_LARGE"]);
  });
});
