// The published JSON Schemas are current, and agree with the decoders. test/e2e/plain checks real messages.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { schemaDocuments } from "../../../scripts/schemas/documents.js";
import { decodeBody, type OperationName } from "../../../src/api/protocol/operations.js";
import { decodeQuery } from "../../../src/data/query/decode.js";
import { encodeFilter } from "../../../src/data/query/filter.js";
import { fromJson, toExactJson } from "../../../src/data/query/json.js";
import type { TableDef } from "../../../src/data/table/table.js";
import { hash } from "../../actors/router/scripted-world.js";
import { documents, filters } from "../../src/data/query/values.js";
import { published, schemaError } from "./published.js";

const table: TableDef = { id: 1, name: "t", partitioning: "range", key: { partition: "any" }, replicas: 1 };
const key = "a";

describe("JSON Schemas", () => {
  it("are current; if not, run npm run docs:schemas", () => {
    for (const [file, document] of Object.entries(schemaDocuments()))
      assert.ok(JSON.stringify(published(file)) === JSON.stringify(document), `${file} is outdated`);
  });

  it("accept every document and filter", async () => {
    const property = fc.property(documents, filters, (doc, filter) => {
      const request = JSON.parse(JSON.stringify(toExactJson({ key, doc, if: encodeFilter(filter) })));
      assert.equal(schemaError("data.json", "putRequest", request), undefined);
    });
    await fc.assert(property, { seed: 39, numRuns: 200 });
  });

  it("reject data requests that the decoders reject", () => {
    const invalid: readonly (readonly [string, object])[] = [
      ["get", {}],
      ["get", { key: null }],
      ["get", { key, level: "fresh" }],
      ["getMany", { keys: [] }],
      ["getMany", { keys: [true] }],
      ["put", { key }],
      ["put", { key, doc: [] }],
      ["put", { key, doc: { a: { $date: 5 } } }],
      ["put", { key, doc: { constructor: 1 } }],
      ["put", { key, doc: {}, ifversion: 1 }],
      ["put", { key, doc: {}, if: { $tenant: "a" } }],
      ["put", { key, doc: {}, expiresAt: 5 }],
      ["change", { key, change: { n: { add: "1" } } }],
      ["change", { key, change: { n: { set: 1, min: 0 } } }],
      ["batch", { ops: [{ op: "check", key }] }],
      ["batch", { ops: [{ op: "update", key, doc: {} }] }],
      ["scan", { limit: 0 }],
      ["scan", { filter: { n: { gte: 1 } } }],
      ["scan", { filter: { $or: [] } }],
      ["scan", { orderBy: { field: "n", direction: "down" } }],
      ["aggregate", { aggregates: [{ fn: "median", field: "n" }] }],
      ["watch", { waitMs: -1 }],
    ];
    for (const [op, request] of invalid) {
      const body = fromJson(request);
      const shown = `${op} ${JSON.stringify(request)}`;
      assert.ok(!body.ok || !decodeQuery(op, body.value, table, hash).ok, `the decoder accepts ${shown}`);
      assert.ok(schemaError("data.json", `${op}Request`, request), `the schema accepts ${shown}`);
    }
    assert.ok(schemaError("data.json", "transactRequest", { ops: [{ op: "delete", key }] }));
    assert.ok(schemaError("data.json", "updateFirstRequest", { filter: {} }));
    assert.ok(schemaError("data.json", "deleteRangeRequest", { partition: null }));
  });

  it("agree with the decoders of cluster requests", () => {
    const cases: readonly (readonly [OperationName, Record<string, unknown>, boolean])[] = [
      ["createTable", { name: "t", partitioning: "range", deadlineMs: 100 }, true],
      ["createTable", { partitioning: "range" }, false],
      ["createTable", { name: 5 }, false],
      ["createTable", { name: "t", replica: 1 }, false],
      ["addUser", { user: "ann", role: "writer", tables: ["*"] }, true],
      ["addUser", { user: "ann", role: "admin" }, false],
      ["fragments", {}, true],
    ];
    for (const [op, request, isValid] of cases) {
      const verdicts = [decodeBody(op, request).ok, !schemaError("cluster.json", `${op}Request`, request)];
      assert.deepEqual(verdicts, [isValid, isValid], `${op} ${JSON.stringify(request)}`);
    }
  });
});
