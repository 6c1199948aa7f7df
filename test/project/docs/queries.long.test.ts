// The promises of the pages on queries and indexes, on a simulated cluster of real actors.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { changeOperators } from "../../../src/data/query/change.js";
import { groupShape } from "../../../src/data/query/request.js";
import { SimulatedCluster } from "../../actors/router/simulated-cluster.js";
import { times } from "../../src/data/query/costly.js";
import { codeIn, pageText, rowsUnder } from "./pages.js";

const page = pageText("docs/develop/queries.md");

describe("the manual on queries and indexes", function () {
  this.timeout(120_000);
  let cluster: SimulatedCluster;
  let table = "";
  let tables = 0;
  before(() => {
    cluster = new SimulatedCluster();
  });
  after(() => cluster.world.close());

  /** Creates the table of the following calls. The key of a row is its index. */
  function fill(docs: readonly Fields[], layout: Fields = { partitioning: "range", splitAt: [2] }): void {
    table = `t${++tables}`;
    cluster.ok("_cluster", "createTable", { name: table, key: "number", ...layout });
    cluster.ok(table, "batch", { ops: docs.map((doc, key) => ({ op: "put", key, doc })) });
  }
  const values = (...all: unknown[]): Fields[] => all.map((v) => (v === undefined ? {} : { v }));
  const keys = (query: Fields): unknown[] => (cluster.ok(table, "scan", query).rows as Fields[]).map(({ key }) => key);
  const matching = (filter: Fields): unknown[] => keys({ filter });
  const groups = (...groupBy: unknown[]) =>
    (cluster.ok(table, "aggregate", { aggregates: [{ fn: "count" }], groupBy }).groups as Fields[]).map(
      ({ group, count }) => [...Object.values(Object(group)), count],
    );
  const plan = (filter: Fields): Fields => Object(cluster.ok(table, "scan", { filter, explain: true }).plan);
  const refusal = (op: string, body: Fields) => faultIn(cluster.send(table, op, body)());
  function index(fields: string[], more: Fields = {}): void {
    cluster.ok("_cluster", "createIndex", { table, name: `i${fields.length}`, fields, ...more });
    cluster.pass(3000);
  }

  it("lists: only a list matches some and every, and a path does not enter one", () => {
    fill(values([], [1], 1, undefined, [[1]], [{ prefix: 1 }], ["ab"]));
    assert.deepEqual(matching({ v: { every: 1 } }), [0, 1]);
    assert.deepEqual(matching({ v: { some: 1 } }), [1]);
    assert.deepEqual(matching({ v: { some: { some: 1 } } }), [4]);
    assert.deepEqual(matching({ v: { some: { "$.prefix": 1 } } }), [5]);
    assert.deepEqual(matching({ v: { some: { prefix: "a" } } }), [6]);
    assert.deepEqual(matching({ v: { some: { length: { exists: true } } } }), []);
    assert.deepEqual(matching({ "v.prefix": 1 }), []);
  });

  it("each read level returns the rows", () => {
    fill(values(1, 2, 3));
    cluster.pass(1000);
    for (const [cell] of rowsUnder(page, "Read levels")) {
      const [level] = codeIn(cell);
      assert.deepEqual(keys({ level, ...(level === "bounded" && { maxStaleMs: 10 }) }), [0, 1, 2]);
    }
  });

  for (const isIndexed of [false, true])
    it(`types sort in the listed order, and other values last, ${isIndexed ? "with" : "without"} an index`, () => {
      const examples: Fields = { boolean: true, number: -1, string: "", date: new Date(-5), bytes: new Uint8Array(0) };
      const listed = /Types sort ([a-z <]+)\./.exec(page)?.[1]?.split(" < ") ?? [];
      fill(values(undefined, null, [0], {}, ...listed.map((type) => examples[type]).reverse()));
      if (isIndexed) index(["v"]);
      assert.deepEqual(keys({ orderBy: { field: "v" } }), [8, 7, 6, 5, 4, 0, 1, 2, 3]);
      assert.deepEqual(keys({ orderBy: { field: "v", direction: "desc" } }), [4, 5, 6, 7, 8, 3, 2, 1, 0]);
    });

  it("equal rows are in the order of a plain scan, which in a hash table is not that of the keys", () => {
    const sorted = times(20, (at) => at);
    for (const layout of [undefined, { fragments: 4 }]) {
      fill(
        times(20, () => ({ a: 1, b: 1 })),
        layout,
      );
      const plain = keys({});
      assert.equal(plain.join() === sorted.join(), layout === undefined);
      assert.deepEqual(keys({ orderBy: [{ field: "a", direction: "desc" }, { field: "b" }] }), plain);
      assert.deepEqual(keys({ orderBy: [{ field: "a" }, { field: "b", direction: "desc" }] }), plain.toReversed());
    }
  });

  it("strings sort by code point or ignoring case, and by their first 16 KiB", () => {
    const long = (length: number, end: string): string => "z".repeat(length) + end;
    fill(
      values(
        "\u{10000}",
        "\ue000",
        "a",
        "B",
        long(16_000, "b"),
        long(16_000, "a"),
        long(17_000, "b"),
        long(17_000, "a"),
      ),
    );
    assert.deepEqual(keys({ orderBy: { field: "v" } }), [3, 2, 5, 4, 6, 7, 1, 0]);
    assert.deepEqual(keys({ orderBy: { field: "v", caseInsensitive: true }, limit: 2 }), [2, 3]);
  });

  it("each bucket begins where it should, for each form of a time", () => {
    const starts: Fields = {
      minute: "08-13T10:35",
      hour: "08-13T10:00",
      day: "08-13T00:00",
      week: "08-10T00:00",
      month: "08-01T00:00",
      year: "01-01T00:00",
    };
    const listed = codeIn(/A `bucket` is (.*?), in UTC/.exec(page)?.[1]);
    assert.deepEqual(listed, groupShape.shape.bucket.unwrap().options);
    const ms = Date.parse("2026-08-13T10:35:20Z");
    fill(
      values(new Date(ms), "2026-08-13T12:35:20+02:00", ms, ms / 1e3, ms * 1e3, ms * 1e6, "2026-08-13T10:35:20", true),
    );
    for (const bucket of listed)
      assert.deepEqual(groups({ field: "v", bucket }), [[2], [new Date(`2026-${starts[bucket]}Z`), 6]]);
  });

  it("groups by each part of the key, and by the elements of one list", () => {
    table = "parts";
    cluster.ok("_cluster", "createTable", {
      name: table,
      key: ["string", "number"],
      tenantKey: "prefix:/",
      fragments: 1,
    });
    cluster.ok(table, "put", { key: ["acme/a", 7], doc: { v: [1, 1, 2], w: [] } });
    const parts = codeIn(/parts of the key \((.*?)\)/.exec(page)?.[1]);
    assert.deepEqual(parts, groupShape.shape.key.unwrap().options);
    assert.deepEqual(groups(...parts.map((key) => ({ key }))), [["acme", "acme/a", 7, 1]]);
    const [v, w] = ["v", "w"].map((field) => ({ field, each: true }));
    assert.deepEqual(
      [groups(v), groups(w)],
      [
        [
          [1, 2],
          [2, 1],
        ],
        [[1]],
      ],
    );
    assert.equal(refusal("aggregate", { aggregates: [{ fn: "count" }], groupBy: [v, w] })?.code, "BAD_REQUEST");
  });

  it("differs from MongoDB as listed", () => {
    fill(values(null, undefined, [2], { a: 1, b: 2 }, Uint8Array.of(2), "Straße", ["a"]));
    assert.deepEqual(matching({ v: null }), [0]);
    assert.deepEqual(matching({ v: "a" }), []);
    assert.deepEqual(matching({ v: { some: { a: { ne: 1 } } } }), [2, 6]);
    assert.deepEqual(matching({ v: { eq: { b: 2, a: 1 } } }), [3]);
    assert.deepEqual(matching({ v: { gt: Uint8Array.of(1, 9) } }), [4]);
    assert.deepEqual(matching({ v: { ieq: "STRASSE" } }), [5]);
  });

  it("a quoted name reaches any field in filters, projections, orders, groups, changes and indexes", () => {
    for (const name of ["a.b", "$price", "", 'say "a.b"\\']) {
      const path = `.${JSON.stringify(name)}`;
      fill([{ [name]: 2, a: { b: 1 } }, { [name]: 1 }, { list: [{ [name]: 1 }] }]);
      index([path]);
      assert.deepEqual([matching({ [path]: 1 }), plan({ [path]: 1 }).indexes], [[1], ["i1"]]);
      assert.deepEqual([matching({ "a.b": 1 }), matching({ list: { some: { [path]: 1 } } })], [[0], [2]]);
      assert.deepEqual(keys({ orderBy: { field: path } }), [1, 0, 2]);
      assert.deepEqual(groups(path), [[1], [1, 1], [2, 1]]);
      assert.deepEqual(Object(cluster.ok(table, "scan", { fields: [path], limit: 1 }).rows)[0].doc, { [name]: 2 });
      cluster.ok(table, "updateRange", {
        all: true,
        filter: { [path]: { ge: 0 } },
        change: { [path]: { rename: "a.c" } },
      });
      assert.deepEqual(keys({ filter: { "a.c": { ge: 0 }, [path]: { exists: false } } }), [0, 1]);
    }
  });

  it("lists every operator of a change", () => {
    const rows = rowsUnder(pageText("docs/reference/protocol.md"), "Changes");
    const listed = rows.flatMap(([cell]) => codeIn(cell)).map((code) => code.split(":")[0]);
    assert.deepEqual(listed.sort(), changeOperators.toSorted());
  });

  it("an index serves contains and some, but not every, and finds a row with more than 64 entries", () => {
    fill([
      ...values(
        [1, 2],
        [2],
        times(65, (at) => at + 1),
      ),
      ...times(30, () => ({ v: [0] })),
    ]);
    index(["v"]);
    for (const filter of [{ v: { contains: 1 } }, { v: { some: 1 } }])
      assert.deepEqual([matching(filter), plan(filter).indexes], [[0, 2], ["i1"]]);
    assert.deepEqual([matching({ v: { every: 2 } }), plan({ v: { every: 2 } }).indexes], [[1], []]);
    assert.equal(plan({ v: { contains: 99 } }).rowsExamined, 1);
  });

  it("no index is suggested for a filter that treats a list as one value", () => {
    fill(times(20, () => ({ tags: ["a"], n: 1 })));
    for (const filter of [{ tags: "a" }, { n: 2 }]) keys({ filter });
    const lines = cluster.ok("_cluster", "queries", { table }).queries as Fields[];
    assert.deepEqual(
      lines.flatMap(({ suggestedIndex }) => suggestedIndex ?? []),
      [{ fields: ["n"] }],
    );
    const { why, suggestedIndex } = plan({ tags: "a" });
    assert.deepEqual(
      [/tags is a list/.test(String(why)), /index create/.test(String(why)), suggestedIndex],
      [true, false, undefined],
    );
  });

  for (const layout of [undefined, { partitioning: "range" }])
    it(`a unique index keeps its rules in ${layout ? "one fragment" : "two fragments"}`, () => {
      fill([{ v: "Straße" }, { v: "é" }, { v: null }, {}, { v: ["ı"] }], layout);
      index(["v"], { unique: true, caseInsensitive: true });
      const clash = (v: unknown): unknown =>
        refusal("put", { key: 9, doc: v === undefined ? {} : { v } })?.detail?.rowKey;
      assert.deepEqual(["STRASSE", "E\u0301", "ı", "e", "i", null, undefined].map(clash), [
        0,
        1,
        4,
        ...times(4, () => undefined),
      ]);
      cluster.ok(table, "batch", { ops: ["é", "Straße"].map((v, key) => ({ op: "put", key, doc: { v } })) });
      assert.deepEqual([matching({ v: "straße" }), matching({ v: { iprefix: "STRASS" } })], [[], [1]]);
      cluster.ok(table, "put", { key: 8, doc: { v: "brief" }, ttlMs: 1000 });
      assert.equal(clash("brief"), 8);
      cluster.pass(1500);
      assert.equal(clash("brief"), undefined);
      const split = cluster.send("_cluster", "split", { table, fragment: cluster.fragments(table)[0], at: 1 })();
      assert.equal(faultIn(split)?.code, layout && "NOT_POSSIBLE");
    });
});
