// Ordered scans, grouping and case-insensitive indexes, through a router and real nodes in the simulator.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import type { Row, ScanPlan } from "../../../cluster/client/table-types.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { SimulatedCluster } from "./simulated-cluster.js";

const descending = { field: "amount", direction: "desc" };
const count = 1200;
const keyOf = (n: number): string => `${"abc"[Math.floor((3 * n) / count)]}/${String(n).padStart(4, "0")}`;

describe("router: ordered scans", () => {
  let cluster: SimulatedCluster;
  const index = (table: string, name: string, more: Fields): void => {
    cluster.ok("_cluster", "createIndex", { table, name, ...more });
    cluster.pass(2500);
  };
  const page = (table: string, body: Fields) => {
    const { rows, cursor, plan } = cluster.ok(table, "scan", { orderBy: descending, limit: 20, ...body });
    return { keys: (rows as Row<Fields>[]).map(({ key }) => key), cursor, plan: plan as ScanPlan };
  };
  const failure = (table: string, op: string, body: Fields) => faultIn(cluster.send(table, op, body)());
  const highest = (from: number, to: number): string[] =>
    Array.from({ length: to - from }, (_, at) => keyOf(count - 1 - from - at));

  before(() => {
    cluster = new SimulatedCluster();
    cluster.ok("_cluster", "createTable", { name: "hashed", fragments: 6, tenantKey: "prefix:/" });
    cluster.create("ranged", ["b", "c"]);
    for (const table of ["hashed", "ranged"]) {
      const doc = (n: number) => ({ amount: n, rare: n % 100 === 0, at: new Date(n * 3_600_000) });
      for (const first of [0, count / 2]) {
        const ops = Array.from({ length: count / 2 }, (_, n) => ({
          op: "put",
          key: keyOf(first + n),
          doc: doc(first + n),
        }));
        cluster.ok(table, "batch", { ops });
      }
      index(table, "by-amount", { fields: ["amount"] });
    }
  });
  after(() => cluster.world.close());

  it("examine about a page per fragment, even if one fragment has all the top rows", () => {
    for (const table of ["hashed", "ranged"]) {
      const { keys, plan } = page(table, { explain: true });
      assert.deepEqual(keys, highest(0, 20));
      assert.deepEqual(plan.indexes, ["by-amount"]);
      assert.ok(plan.fragments.length >= 3);
      for (const { rowsExamined, entriesRead } of plan.fragments) assert.ok(rowsExamined <= 21 && entriesRead <= 21);
    }
  });

  it("fill the page under a selective filter, and name a better index", () => {
    const { keys, plan } = page("hashed", { filter: { rare: true }, limit: 5, explain: true });
    assert.deepEqual(keys, [1100, 1000, 900, 800, 700].map(keyOf));
    assert.deepEqual(plan.suggestedIndex, { fields: ["rare", "amount"] });
    const { why } = page("hashed", { orderBy: { field: "at" }, explain: true }).plan;
    assert.match(why, /^all rows are read.*foreshard index create hashed by-at at$/);
  });

  it("reject the cursor of another query, and bad options", () => {
    const { cursor } = page("hashed", {});
    const others = [{ direction: "asc" }, { field: "at" }, { caseInsensitive: true }];
    for (const body of [
      ...others.map((other) => ({ orderBy: { ...descending, ...other }, cursor })),
      { orderBy: descending, filter: { rare: true }, cursor },
      { reverse: true, cursor },
      { orderBy: descending, cursor: cluster.ok("hashed", "scan", { limit: 1 }).cursor },
    ])
      assert.equal(failure("hashed", "scan", body)?.code, "BAD_CURSOR", JSON.stringify(body));
    for (const [body, message] of [
      [{ orderBy: "amount" }, /orderBy must be an object/],
      [{ orderBy: { field: "amount", dir: "desc" } }, /orderBy has no field "dir"/],
      [{ orderBy: { field: "amount", direction: "down" } }, /"asc" or "desc"/],
      [{ orderBy: { field: "a..b" } }, /orderBy: .*empty part/],
      [{ orderBy: descending, reverse: true }, /use "direction"/],
    ] as const)
      assert.match(failure("hashed", "scan", body)?.message ?? "", message);
  });

  it("continue after a split and a dropped index, and end with the rows that have no value", () => {
    cluster.ok("ranged", "put", { key: "a/none", doc: {} });
    cluster.ok("ranged", "put", { key: "c/none", doc: { amount: null } });
    cluster.ok("ranged", "put", { key: "b/expired", doc: { amount: 1e6 }, ttlMs: 50 });
    cluster.pass(100);
    const tail = page("ranged", { limit: 2000 });
    assert.deepEqual([tail.keys, tail.cursor], [[...highest(0, count), "c/none", "a/none"], null]);
    const first = page("ranged", {});
    cluster.ok("_cluster", "split", { table: "ranged", fragment: cluster.fragments("ranged")[2], at: keyOf(1170) });
    const second = page("ranged", { cursor: first.cursor });
    cluster.ok("_cluster", "dropIndex", { table: "ranged", name: "by-amount" });
    assert.deepEqual([...second.keys, ...page("ranged", { cursor: second.cursor }).keys], highest(20, 60));
  });

  it("shorten a page of large rows, and lose none", () => {
    cluster.create("large", ["k3"]);
    for (let n = 0; n < 6; n++) cluster.ok("large", "put", { key: `k${n}`, doc: { amount: `${n}`.repeat(200_000) } });
    const first = page("large", {});
    const second = page("large", { cursor: first.cursor });
    assert.deepEqual(
      [first.keys, second.keys],
      [
        ["k5", "k4"],
        ["k3", "k2"],
      ],
    );
  });

  it("group by tenant and time, and reject a group that would mislead", () => {
    const aggregates = [{ fn: "count" }];
    const groupBy = [{ key: "tenant" }, { field: "at", bucket: "month", timeZone: "America/New_York", as: "month" }];
    const { groups } = cluster.ok("hashed", "aggregate", { aggregates, groupBy, filter: { amount: { lt: 500 } } });
    assert.deepEqual(groups, [
      { count: 5, group: { tenant: "a", month: new Date("1969-12-01T05:00Z") } },
      { count: 395, group: { tenant: "a", month: new Date("1970-01-01T05:00Z") } },
      { count: 100, group: { tenant: "b", month: new Date("1970-01-01T05:00Z") } },
    ]);
    cluster.ok("ranged", "aggregate", { aggregates, groupBy: ["key"] });
    for (const [terms, message] of [
      [[{ key: "tenant" }], /no tenant key/],
      [[{ key: "sort" }], /no sort key/],
      [[{ key: "sort", field: "at" }], /either field or key/],
      [[{ field: "at", bucket: "decade" }], /"week"/],
      [[{ field: "at", bucket: "day", timeZone: "Oslo" }], /no time zone "Oslo"/],
      [["at", { field: "at", bucket: "day" }], /two groups have the name "at"/],
    ] as const)
      assert.match(failure("ranged", "aggregate", { aggregates, groupBy: terms })?.message ?? "", message);
  });

  for (const fragments of [1, 4])
    it(`keep an address unique in any case in ${fragments} fragments, and name its row`, () => {
      const table = `users${fragments}`;
      const key = { partition: "bytes", sort: "date" };
      const [ada, bob] = [1, 2].map((n) => [Uint8Array.of(n), new Date(n)]);
      cluster.ok("_cluster", "createTable", { name: table, fragments, key });
      cluster.ok(table, "put", { key: ada, doc: { mail: "Ada@Straße.example" } });
      index(table, "by-mail", { fields: ["mail"], unique: true, caseInsensitive: true });
      const taken = failure(table, "put", { key: bob, doc: { mail: ["ADA@STRASSE.example"] } });
      assert.deepEqual([taken?.code, taken?.detail?.table], ["EXISTS", table]);
      assert.ok(cluster.ok(table, "get", { key: taken?.detail?.rowKey }).row !== null);
      cluster.ok(table, "put", { key: ada, doc: { mail: "aDa@strasse.example" } });
      cluster.ok(table, "put", { key: bob, doc: { mail: "bob@example" } });
      const found = (mail: unknown) => page(table, { orderBy: undefined, filter: { mail }, explain: true });
      for (const mail of [{ ieq: "ADA@straße.example" }, { iprefix: "Ad" }, "aDa@strasse.example"]) {
        const { keys, plan } = found(mail);
        assert.deepEqual([keys.length, plan.indexes, plan.rowsExamined], [1, ["by-mail"], 1]);
      }
      assert.deepEqual(found("ada@strasse.example").keys, []);
      assert.equal(found({ lt: "aa" }).keys.length, 1);
      cluster.ok(table, "delete", { key: ada });
      cluster.ok(table, "put", { key: bob, doc: { mail: "ADA@STRASSE.example" } });
    });
});
