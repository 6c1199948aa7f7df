// Conditions on the elements of lists, changes to them, grouping by them, and the warnings about paths into them.

import assert from "node:assert/strict";
import { limits } from "../../../../src/base/config/limits.js";
import { type Fields, fieldsOf } from "../../../../src/base/kernel/fields.js";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { entryValues } from "../../../../src/data/indexes/entries.js";
import { explainPlan } from "../../../../src/data/indexes/explain.js";
import { addRow, createGroups, finishGroups } from "../../../../src/data/query/aggregate.js";
import { applyFieldChanges } from "../../../../src/data/query/apply-change.js";
import { decodeChange, encodeChange } from "../../../../src/data/query/change.js";
import { decodeAggregates } from "../../../../src/data/query/decode.js";
import { decodeFilter, encodeFilter, matches } from "../../../../src/data/query/filter.js";
import { decodeGroupTerm } from "../../../../src/data/query/grouping.js";
import { listCheckOf } from "../../../../src/data/query/list-warnings.js";
import type { Document } from "../../../../src/data/query/query.js";
import { withTextDates } from "../../../../src/data/query/text-dates.js";
import { selects } from "../../../../tools/lab/workload/document-model.js";
import { drawFilter, drawListing } from "../../../../tools/lab/workload/listings.js";
import { faultOf, must } from "../../../results.js";

const bedroom = { kind: "bedroom", beds: 1 };
const attic = { kind: "attic", beds: 3, extras: ["tv"] };
const flat = { rooms: [bedroom, attic], tags: ["WiFi", 4, [5], null], empty: [], title: "Sunny Cabin" };
const holds = (filter: unknown, doc: Document = flat): boolean => matches(must(decodeFilter(filter)), doc);

describe("filters on lists", () => {
  it("apply all conditions of some to the same element", () => {
    assert.equal(holds({ rooms: { some: { kind: "bedroom", beds: { ge: 2 } } } }), false);
    assert.equal(holds({ $and: [{ rooms: { some: { kind: "bedroom" } } }, { rooms: { some: { beds: 3 } } }] }), true);
    assert.equal(holds({ rooms: { some: { extras: { some: "tv" } } } }), true);
  });

  it("leave paths and comparisons outside lists, as earlier releases do", () => {
    for (const filter of [
      { "rooms.beds": 1 },
      { "rooms.0.beds": 1 },
      { tags: 4 },
      { rooms: { contains: { beds: 1 } } },
    ])
      assert.equal(holds(filter), false, JSON.stringify(filter));
  });

  it("define mixed, nested, empty and missing lists", () => {
    const matching = [{ tags: { some: { ge: 4 } } }, { tags: { some: { some: 5 } } }, { tags: { some: null } }];
    for (const filter of [...matching, { empty: { every: 1 } }, { tags: { every: { kind: { exists: false } } } }])
      assert.equal(holds(filter), true, JSON.stringify(filter));
    const others = [
      { tags: { some: 5 } },
      { empty: { some: {} } },
      { absent: { every: {} } },
      { title: { every: {} } },
    ];
    for (const filter of others) assert.equal(holds(filter), false, JSON.stringify(filter));
  });

  it("tell operators from fields of the same name", () => {
    const filter = must(decodeFilter({ stays: { some: { "$.in": 3, "$.$x": 1, $: { exists: true } } } }));
    assert.equal(matches(filter, { stays: [{ in: 3, $x: 1 }] }), true);
    assert.deepEqual(must(decodeFilter(encodeFilter(filter))), filter);
    assert.match(faultOf(decodeFilter({ a: { some: { prefix: "+47", number: 1 } } })).message, /written "\$.prefix"/);
    for (const some of [undefined, new Map(), { $tenant: "a" }, { $or: [] }])
      assert.equal(faultOf(decodeFilter({ a: { some } })).code, "BAD_FILTER");
    const deep = Array.from({ length: limits.filterDepth }).reduce((inner) => ({ some: inner }), 1);
    assert.equal(faultOf(decodeFilter({ a: deep })).code, "TOO_DEEP");
  });

  it("find a substring or an element with icontains", () => {
    assert.deepEqual(
      [{ title: { icontains: "cabin" } }, { tags: { icontains: "wifi" } }, { tags: { icontains: "wi" } }].map((one) =>
        holds(one),
      ),
      [true, true, false],
    );
  });

  it("agree with the reference model, also after encoding", () => {
    const random = seededRandom(1);
    const docs = Array.from({ length: 20 }, () => drawListing(random));
    for (let count = 0; count < 300; count++) {
      const given = drawFilter(random);
      const filter = must(decodeFilter(given));
      assert.deepEqual(must(decodeFilter(encodeFilter(filter))), filter);
      for (const doc of docs)
        assert.equal(matches(filter, doc as Document), selects(given, doc), JSON.stringify([given, doc]));
    }
  });

  it("match dates by their text in JSON, except to delete more rows", () => {
    const doc = { visits: [{ at: new Date(0) }] };
    const where = { at: "1970-01-01T00:00:00.000Z" };
    const sent = (op: string, body: Fields): Fields => fieldsOf(withTextDates(op, body));
    const found = ["scan", "deleteRange"].map((op) =>
      holds(sent(op, { filter: { visits: { some: where } } }).filter, doc),
    );
    assert.deepEqual(found, [true, false]);
    assert.deepEqual(changed(sent("change", { change: { visits: { removeWhere: where } } }).change, doc), {
      visits: [],
    });
    assert.deepEqual(sent("deleteRange", { filter: { $and: [] } }).filter, { $and: [] });
  });

  it("use an index of an earlier release only for scalars, and explain why", () => {
    const old = { id: 1, name: "old", fields: [["rooms", "beds"]] };
    const plan = (index: typeof old, filter: object) =>
      explainPlan({ name: "t", indexes: [index] }, [index], must(decodeFilter(filter)));
    assert.deepEqual([entryValues(old, flat).length, entryValues({ ...old, entersLists: true }, flat).length], [0, 2]);
    assert.match(plan(old, { rooms: { some: { beds: 1 } } }).why, /^all rows are read: index old .* no entries/);
    assert.deepEqual(plan({ ...old, fields: [["tags"]] }, { tags: { some: { gt: 1 } } }).indexes, ["old"]);
  });
});

function tryChange(change: unknown, doc: Document = flat) {
  const decoded = decodeChange(change);
  if (!decoded.ok) return decoded;
  assert.deepEqual(must(decodeChange(encodeChange(decoded.value))), decoded.value);
  return applyFieldChanges(doc, decoded.value);
}
const changed = (change: unknown, doc?: Document): Document => must(tryChange(change, doc));

describe("changes to the elements of a list", () => {
  it("change or remove the matching ones", () => {
    const each = { beds: { add: 1 }, "size.m2": { set: 9 } };
    assert.deepEqual(changed({ rooms: { each, where: { kind: "bedroom" } } }).rooms, [
      { ...bedroom, beds: 2, size: { m2: 9 } },
      attic,
    ]);
    assert.deepEqual(changed({ rooms: { removeWhere: { beds: { lt: 2 } } } }).rooms, [attic]);
    assert.deepEqual(changed({ tags: { each: { $: { add: 1 } }, where: { ge: 0 } } }).tags, ["WiFi", 5, [5], null]);
    assert.deepEqual(changed({ tags: { each: { $: { unset: true } }, where: null } }).tags, ["WiFi", 4, [5]]);
    assert.deepEqual(changed({ rooms: { each: { extras: { removeWhere: "tv" } } } }).rooms, [
      bedroom,
      { ...attic, extras: [] },
    ]);
    assert.deepEqual(
      changed({ absent: { each }, other: { removeWhere: {} }, rooms: { each, where: { kind: 1 } } }),
      flat,
    );
  });

  it("name the element or the mistake", () => {
    const deep = Array.from({ length: 4 }).reduce((inner) => ({ a: { each: inner } }), {});
    for (const [change, code, message] of [
      [{ rooms: { each: { beds: { add: 1, max: 3 } } } }, "CONFLICT", /^rooms.1.beds is 3/],
      [{ tags: { each: { beds: { set: 1 } } } }, "NOT_POSSIBLE", /^tags.0.beds cannot be set/],
      [{ title: { each: {} } }, "NOT_POSSIBLE", /title holds a string/],
      [{ "rooms.beds": { add: 1 } }, "NOT_POSSIBLE", /rooms is a list.* {"each"/],
      [{ tags: { each: { add: 1 } } }, "BAD_REQUEST", /{"\$": {"add": 1}} for the element itself/],
      [{ tags: { each: { $: { set: 1 }, a: { set: 1 } } } }, "BAD_REQUEST", /names both "\$"/],
      [{ tags: { each: {}, where: undefined } }, "BAD_FILTER", /where/],
      [{ tags: { removeWhere: { $and: [] } } }, "BAD_FILTER", /at least one/],
      [deep, "TOO_DEEP", /4 levels/],
    ] as const) {
      const found = faultOf(tryChange(change));
      assert.equal(found.code, code);
      assert.match(found.message, message);
    }
  });

  it("are limited before they multiply a value", () => {
    const list = Array.from({ length: 8000 }, () => ({}));
    assert.equal(faultOf(tryChange({ list: { each: { a: { append: list } } } }, { list })).code, "TOO_LARGE");
  });
});

describe("grouping by the elements of a list", () => {
  const groupsOf = (groupBy: readonly unknown[], aggregate: object) =>
    createGroups(
      groupBy.map((term) => must(decodeGroupTerm(term, { hasSortKey: false }))),
      must(decodeAggregates([aggregate])),
    );

  it("counts each element, and aggregates its own fields", () => {
    const groups = groupsOf([{ field: "rooms.kind", each: true, as: "kind" }, "city"], {
      fn: "sum",
      field: "rooms.beds",
      as: "beds",
    });
    for (const rooms of [[bedroom, attic, bedroom], bedroom, [], [[attic]]])
      must(addRow(groups, { rooms, city: "Oslo" }));
    assert.deepEqual(must(finishGroups(groups)), [
      { group: { city: "Oslo" }, beds: 0 },
      { group: { kind: "attic", city: "Oslo" }, beds: 3 },
      { group: { kind: "bedroom", city: "Oslo" }, beds: 3 },
    ]);
  });

  it("does not repeat a large value without limit", () => {
    const groups = groupsOf([{ field: "tags", each: true }, "text"], { fn: "count" });
    assert.equal(faultOf(addRow(groups, { tags: Array(10_000).fill(1), text: "x".repeat(200_000) })).code, "TOO_LARGE");
  });
});

describe("warnings about lists", () => {
  const warnings = (request: Fields) => listCheckOf(request)?.warnings([{ rooms: bedroom }, flat]) ?? [];

  it("show a filter that matches", () => {
    for (const filter of [
      ...[{ "rooms.beds": 1 }, { "rooms.0.beds": 1 }, { rooms: { contains: { beds: 1 } } }, { tags: "WiFi" }],
      ...[{ "rooms.extras": "tv" }, { rooms: { some: { beds: 3, extras: "tv" } } }],
    ]) {
      const [, form = ""] = /is a list, .*; write (.*)$/.exec(warnings({ filter }).join()) ?? [];
      assert.deepEqual([holds(filter), holds(JSON.parse(form))], [false, true], form);
    }
  });

  it("cover orders, groups and aggregates", () => {
    assert.match(warnings({ orderBy: [{ field: "rooms.beds" }] }).join(), /no value to sort by/);
    assert.match(warnings({ groupBy: ["tags"] }).join(), /{"field": "tags", "each": true}/);
    assert.match(warnings({ aggregates: [{ fn: "sum", field: "rooms.beds" }] }).join(), /rooms is a list/);
  });

  it("are absent for a query that suits the rows", () => {
    const filter = { rooms: { some: { beds: 1 }, contains: bedroom }, tags: { contains: 4, ne: [] }, "a.b": 1 };
    const groups = { groupBy: [{ field: "rooms.kind", each: true }], aggregates: [{ fn: "sum", field: "rooms.beds" }] };
    assert.deepEqual(warnings({ filter, orderBy: { field: "title" }, ...groups }), []);
  });
});
