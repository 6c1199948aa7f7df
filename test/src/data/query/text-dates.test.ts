import assert from "node:assert/strict";
import { limits } from "../../../../src/base/config/limits.js";
import { fieldsOf } from "../../../../src/base/kernel/fields.js";
import { decodeFilter, matches } from "../../../../src/data/query/filter.js";
import { fromJson, toJson } from "../../../../src/data/query/json.js";
import type { Document } from "../../../../src/data/query/query.js";
import { withTextDates } from "../../../../src/data/query/text-dates.js";
import { must } from "../../../results.js";

const noon = "2026-03-01T12:00:00.000Z";
const dates = [-1, 0, 1].map((ms) => new Date(Date.parse(noon) + ms));
const values = dates.flatMap((date) => [date, date.toISOString(), [date], { on: date }]);
const docs: Document[] = [{}, ...[...values, 5, null].map((at) => ({ at }))];
const conditions = [
  ...["eq", "ne", "lt", "le", "gt", "ge"].map((op) => ({ at: { [op]: noon } })),
  { at: { in: [5, noon] } },
  { at: { eq: { on: noon } } },
];
const filters = conditions.flatMap((a) => [a, { $not: a }, ...conditions.map((b) => ({ $or: [a, { $not: b }] }))]);

const holds = (filter: unknown, doc: unknown): boolean => matches(must(decodeFilter(filter)), doc as Document);
const sent = (op: string, filter: unknown): unknown =>
  fieldsOf(withTextDates(`foreshard.query.t.${op}`, { filter })).filter;

describe("dates in JSON", () => {
  it("match a filter as the reply shows them", () => {
    for (const filter of filters)
      for (const doc of docs)
        assert.equal(holds(sent("scan", filter), doc), holds(filter, toJson(doc)), JSON.stringify([filter, doc]));
    assert.ok(holds(sent("aggregate", { at: { contains: noon } }), { at: dates }));
  });

  it("let a range delete remove only rows that both the plain filter and a scan match", () => {
    for (const filter of filters)
      for (const doc of docs.filter((one) => holds(sent("deleteRange", filter), one)))
        assert.ok(holds(filter, doc) && holds(sent("scan", filter), doc), JSON.stringify([filter, doc]));
    assert.ok(holds(sent("deleteRange", { at: noon }), { at: noon }));
  });

  it("match the conditions of writes, whose documents stay unchanged", () => {
    const step = { op: "put", doc: { filter: { at: noon } }, if: { at: noon } };
    const rewritten = { ...step, if: sent("scan", step.if) };
    assert.deepEqual(withTextDates("put", step), rewritten);
    assert.deepEqual(withTextDates("batch", { ops: [step] }), { ops: [rewritten] });
  });

  it("never push a filter over its limit", () => {
    assert.ok(holds(sent("scan", { at: { in: Array(limits.filterNodes - 1).fill(noon) } }), { at: noon }));
  });

  it("may have any number of fraction digits", () => {
    for (const digits of [3, 6, 7, 9, 20])
      assert.deepEqual(must(fromJson({ $date: `2026-03-01T12:59:59.${"9".repeat(digits)}+01:00` })), dates[0]);
  });
});
