import assert from "node:assert/strict";
import { fieldsOf } from "../../../../src/base/kernel/fields.js";
import {
  encodeOrderCursor,
  encodeScanCursor,
  encodeWatchCursor,
  fingerprintOf,
} from "../../../../src/data/query/cursor.js";
import { decodeQuery } from "../../../../src/data/query/decode.js";
import { withTextDates } from "../../../../src/data/query/text-dates.js";
import type { TableDef } from "../../../../src/data/table/table.js";
import { testHash } from "../../../hash.js";
import { must } from "../../../results.js";

const table: TableDef = { id: 16, name: "t", partitioning: "range", key: { partition: "string" }, replicas: 1 };
const position = Uint8Array.of(2, 97, 0);
const place = { viewSeq: 1, marks: [] };
const decode = (op: string, body: unknown) => decodeQuery(op, body, table, testHash);

function cursorOf(op: string, body: unknown): string {
  const query = must(decode(op, body));
  if (query.op === "watch") return encodeWatchCursor(query.fingerprint, place, testHash);
  assert.ok(query.op === "scan");
  return query.order === undefined
    ? encodeScanCursor(query.fingerprint, position, testHash)
    : encodeOrderCursor(query.fingerprint, { sortKey: position, position }, testHash);
}

describe("the filter of a cursor", () => {
  const filter = { n: { ge: 0, lt: 9 }, $not: { a: { eq: { x: 1, y: [1, 2] } }, b: { in: [1, { p: 1, q: 2 }] } } };
  const reordered = { $not: { b: { in: [{ q: 2, p: 1 }, 1] }, a: { eq: { y: [1, 2], x: 1 } } }, n: { lt: 9, ge: 0 } };
  const others = [
    { ...filter, n: { ge: 9, lt: 0 } },
    { ...filter, $not: { ...filter.$not, a: { eq: { x: 1, y: [2, 1] } } } },
  ];

  for (const [op, more] of [
    ["scan", {}],
    ["scan", { orderBy: { field: "n" } }],
    ["watch", {}],
  ] as const)
    it(`may list its members in any order: ${op} ${JSON.stringify(more)}`, () => {
      const cursor = cursorOf(op, { ...more, filter });
      must(decode(op, { ...more, filter: reordered, cursor }));
      for (const other of others) assert.equal(decode(op, { ...more, filter: other, cursor }).ok, false);
    });

  it("may have the form of release 0.3", () => {
    const at = "2026-03-01T12:00:00.000Z";
    const bound = ["watch", { $and: [{ z: { eq: 1 } }, { at: { ge: at } }] }];
    const cursor = encodeWatchCursor(fingerprintOf(table, bound, testHash), place, testHash);
    const request = { filter: { z: 1, at: { ge: at } } };
    for (const body of [request, fieldsOf(withTextDates("watch", request))]) {
      must(decode("watch", { ...body, cursor }));
    }
  });
});
