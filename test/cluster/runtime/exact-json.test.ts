// Exact JSON: whatever a reply contains can be sent back, and means the same.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { rowOf } from "../../../actors/router/rows.js";
import { type BodyEncoding, decodeBody, encodeAnswer } from "../../../cluster/runtime/body.js";
import { toHex } from "../../../src/base/kernel/bytes.js";
import { type Fields, fieldsOf } from "../../../src/base/kernel/fields.js";
import { decodeQuery } from "../../../src/data/query/decode.js";
import { decodeDocument } from "../../../src/data/query/document.js";
import { matches } from "../../../src/data/query/filter.js";
import type { WriteStep } from "../../../src/data/query/query.js";
import type { TableDef } from "../../../src/data/table/table.js";
import { hash } from "../../actors/router/scripted-world.js";
import { must } from "../../results.js";
import { documents, text, values } from "../../src/data/query/values.js";

const table: TableDef = { id: 1, name: "t", partitioning: "hash", key: { partition: "any", sort: "any" }, replicas: 1 };
const scalars = fc.oneof(
  text,
  fc.double({ noNaN: true, noDefaultInfinity: true }),
  fc.date({ noInvalidDate: true }),
  fc.date({ noInvalidDate: true }).map((date) => date.toISOString()),
  fc.uint8Array({ maxLength: 8 }),
);
const keyValues = fc.oneof(scalars, fc.array(scalars, { maxLength: 3 }));
const options = { seed: 39, numRuns: 500 };

function putOf(body: unknown): WriteStep {
  const query = must(decodeQuery("put", body, table, hash));
  return (query.op === "write" ? query.steps[0] : undefined) ?? assert.fail("not a write");
}

function hexOf({ position, document }: WriteStep): string[] {
  return [position, document].map(toHex);
}

/** A reply as a router decodes it, after a client has parsed it as ordinary JSON and sent it back. */
function sentBack(reply: object, form: BodyEncoding = "exactJson"): Fields {
  const parsed: unknown = JSON.parse(Buffer.from(encodeAnswer(reply, form)).toString());
  return fieldsOf(must(decodeBody(Buffer.from(JSON.stringify(parsed)), form)));
}

function readAndWrittenBack(stored: WriteStep, form?: BodyEncoding): WriteStep {
  const { key, doc } = sentBack(rowOf(table, stored.position, { version: 1, ...stored }, undefined), form);
  return putOf({ key, doc });
}

describe("exact JSON", () => {
  it("stores the same key and the same bytes when a row is read and written back", async () => {
    const property = fc.property(keyValues, keyValues, documents, (partition, sort, doc) => {
      const stored = putOf({ key: [partition, sort], doc });
      assert.deepEqual(hexOf(readAndWrittenBack(stored)), hexOf(stored));
    });
    await fc.assert(property, options);
  });

  it("keeps what ordinary JSON loses, and fields that look like its own", () => {
    const doc = { at: new Date(0), a: { $date: "1970-01-01T00:00:00Z" }, b: { $$bytes: Uint8Array.of(1) }, big: 1e20 };
    const stored = putOf({ key: [new Date(0), "a"], doc });
    assert.deepEqual(hexOf(readAndWrittenBack(stored)), hexOf(stored));
    assert.equal(decodeDocument(readAndWrittenBack(stored, "json").document).at, "1970-01-01T00:00:00.000Z");
  });

  it("has one zero, as the store does", () => {
    const negative = must(decodeBody(Buffer.from('{"key": [-0, -0.0], "doc": {"n": -0}}'), "exactJson"));
    assert.deepEqual(hexOf(putOf(negative)), hexOf(putOf({ key: [0, 0], doc: { n: 0 } })));
  });

  it("finds a row by a value that a reply contained", async () => {
    const property = fc.property(values, (given) => {
      const doc = decodeDocument(putOf({ key: [1, 1], doc: { v: given } }).document);
      const { v } = fieldsOf(sentBack({ group: doc }).group);
      const query = must(decodeQuery("scan", { filter: { v: { eq: v } } }, table, hash));
      assert.ok(query.op === "scan" && query.filter !== undefined && matches(query.filter, doc));
    });
    await fc.assert(property, options);
  });
});
