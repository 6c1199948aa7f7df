import assert from "node:assert/strict";
import * as fc from "fast-check";
import { emptyBytes } from "../../../../src/base/kernel/bytes.js";
import { createIndexCommand, explainPlan } from "../../../../src/data/indexes/explain.js";
import type { ScanOp } from "../../../../src/data/query/exec.js";
import { maxShapeLength, shapeOf } from "../../../../src/data/query/shape.js";
import { decodeRangeFilter } from "../../../../src/data/query/tenant-filter.js";
import { must } from "../../../results.js";

const range = { from: emptyBytes, to: undefined, read: { level: "strong" } } as const;
const scan = (filter: object, more: Partial<ScanOp> = {}) =>
  shapeOf({
    ...{ op: "scan", ...range, reverse: false, limit: 10, maxBytes: 1000, fields: undefined },
    filter: must(decodeRangeFilter(filter)),
    ...more,
  });
const by = (name: string, isInverted = false) => ({ path: [name], caseInsensitive: false, isInverted });
const suggested = (filter: object) => explainPlan({ name: "t" }, [], scan(filter).filter).suggestedIndex;

describe("the shape of a query", () => {
  it("names the fields, operators and order", () => {
    const order = { fields: [by("rating")] };
    assert.equal(
      scan({ price: { ge: 5 }, "address.city": "Oslo", $or: [{ a: { in: [1] } }, { b: { exists: false } }] }).text,
      "scan where (a in ? or b is missing) and address.city = ? and price >= ?",
    );
    assert.equal(scan({ $tenant: "acme" }, { order, reverse: true }).text, "scan order by rating desc");
    const aggregates = [{ fn: "count", as: "n" } as const, { fn: "sum", field: ["total"], as: "sum" } as const];
    assert.equal(
      shapeOf({ op: "aggregate", ...range, filter: undefined, aggregates, groupBy: [["status"]] }).text,
      "aggregate count(*), sum(total) group by status",
    );
  });

  it("shows conditions on elements and several directions, and suggests an index for them", () => {
    const filter = { rooms: { some: { kind: "secret", beds: { ge: 2 } } }, tags: { every: { icontains: "secret" } } };
    const shape = scan(filter, { order: { fields: [by("rating", true), by("price")] } });
    assert.equal(
      shape.text,
      "scan where rooms some (beds >= ? and kind = ?) and tags every ($ icontains ?) order by rating desc, price",
    );
    assert.doesNotMatch(JSON.stringify(shape), /secret/);
    assert.deepEqual(suggested(filter), { fields: ["rooms.kind", "rooms.beds"] });
    assert.deepEqual(explainPlan({ name: "t" }, [], shape.filter, shape.order).suggestedIndex, {
      fields: ["rating", "price"],
    });
  });

  it("does not depend on values, their number, the tenant or the order of conditions", async () => {
    const usual = scan({ a: "x", b: { in: ["x"] }, c: { prefix: "x" }, d: "x" });
    await fc.assert(
      fc.property(fc.array(fc.stringMatching(/^secret[a-z]{1,8}$/), { minLength: 1, maxLength: 8 }), (values) => {
        const [value] = values;
        const filter = { $tenant: value, $or: values.map((d) => ({ d })), c: { prefix: value }, b: { in: values } };
        const order = { fields: [by("a")], after: { sortKey: emptyBytes, position: emptyBytes } };
        assert.deepEqual(scan({ ...filter, a: value }), usual);
        assert.doesNotMatch(JSON.stringify(scan({ ...filter, e: values }, { order })), /secret|after/);
      }),
      { seed: 1 },
    );
  });

  it("has a bounded length", () => {
    const fields = Array.from({ length: 20 }, (_, at) => [`${"long".repeat(10)}${at}`, at]);
    assert.equal(scan(Object.fromEntries(fields)).text.length, maxShapeLength);
  });

  it("suggests an index of the fixed fields and one bounded field, if there are any", () => {
    assert.deepEqual(suggested({ age: { gt: 1 }, city: "Oslo", rank: { lt: 3 } }), { fields: ["city", "age"] });
    assert.deepEqual(suggested({ name: { ieq: "Ada" } }), { fields: ["name"], caseInsensitive: true });
    assert.equal(suggested({ city: { ne: "Oslo" } }), undefined);
    assert.equal(suggested({ $or: [{ a: 1 }, { b: 2 }] }), undefined);
  });

  it("quotes field names in the suggested command", () => {
    assert.equal(
      createIndexCommand("t", { fields: ["it's $(x)"] }),
      "foreshard index create t by-it-s-x- 'it'\\''s $(x)'",
    );
  });
});
