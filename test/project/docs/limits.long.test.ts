// Each limit in the manual has the value of the code. A request at the limit succeeds, and one beyond it fails.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import { limits } from "../../../src/base/config/limits.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { SimulatedCluster } from "../../actors/router/simulated-cluster.js";
import { times } from "../../src/data/query/costly.js";
import { codeIn, pageText, rowsIn } from "./pages.js";

type Name = keyof typeof limits;
type Request = readonly [table: string, op: string, body: Fields];

const x = (length: number): string => "x".repeat(length);
const nested = <T>(depth: number, wrap: (inner: T) => T, leaf: T): T =>
  times(depth, () => wrap).reduce((inner, next) => next(inner), leaf);
const names = (count: number): string[] => times(count, (at) => `f${at}`);
const put = (doc: unknown): Request => ["t", "put", { key: "big", doc }];
const scan = (body: Fields): Request => ["empty", "scan", body];
const withSchema = (schema: unknown): Request => [
  "_cluster",
  "alterTable",
  { name: "empty", schema, checkRows: false },
];
const count = [{ fn: "count" }];

/** A request of a given size. Sizes in bytes leave up to `slack` for the encoding. */
const requests: Partial<Record<Name, (size: number) => Request>> = {
  keyBytes: (size) => ["t", "get", { key: x(size) }],
  keyDepth: (size) => ["t", "get", { key: [nested<unknown>(size, (inner) => [inner], 1)] }],
  documentBytes: (size) => put({ v: x(size) }),
  documentDepth: (size) => put(nested<unknown>(size, (v) => ({ v }), 1)),
  documentNodes: (size) => put({ v: times(size - 1, () => 0) }),
  fieldNameBytes: (size) => put({ [x(size)]: 1 }),
  nameLength: (size) => ["_cluster", "createTable", { name: x(size), fragments: 1 }],
  requestIdLength: (size) => ["t", "put", { key: "a", doc: {}, requestId: x(size) }],
  batchOps: (size) => ["t", "batch", { ops: times(size, (key) => ({ op: "put", key, doc: { key } })) }],
  batchBytes: (size) => [
    "t",
    "batch",
    { ops: ["b", "c"].map((key) => ({ op: "put", key, doc: { v: x(Math.ceil(size / 2)) } })) },
  ],
  getManyKeys: (size) => ["t", "getMany", { keys: names(size) }],
  scanLimit: (limit) => scan({ limit }),
  filterDepth: (size) => scan({ filter: nested<Fields>(size - 1, ($not) => ({ $not }), { v: 1 }) }),
  filterNodes: (size) => scan({ filter: { v: { in: names(size - 1) } } }),
  projectionFields: (size) => scan({ fields: names(size) }),
  aggregates: (size) => ["empty", "aggregate", { aggregates: names(size).map((as) => ({ fn: "count", as })) }],
  groupByFields: (size) => ["empty", "aggregate", { aggregates: count, groupBy: names(size) }],
  orderByFields: (size) => scan({ orderBy: names(size).map((field) => ({ field })) }),
  deadlineMs: (deadlineMs) => scan({ deadlineMs }),
  watchChanges: (limit) => ["empty", "watch", { limit, waitMs: 0 }],
  replicas: (replicas) => ["_cluster", "createTable", { name: `r${replicas}`, fragments: 1, replicas }],
  indexFields: (size) => ["_cluster", "createIndex", { table: "empty", name: `i${size}`, fields: names(size) }],
  schemaBytes: (size) => withSchema({ description: x(size) }),
  subschemas: (size) => withSchema({ properties: Object.fromEntries(names(size - 1).map((name) => [name, true])) }),
  schemaDepth: (size) => {
    const $defs = Object.fromEntries(times(size - 2, (at) => [at, { $ref: `#/$defs/${at + 1}` }]));
    return withSchema({ $ref: "#/$defs/0", $defs: { ...$defs, [size - 2]: {} } });
  },
  patternStates: (size) =>
    withSchema({ properties: { v: { pattern: "a{500}".repeat(size / 500) + "a".repeat(size % 500) } } }),
  quotaKeys: (size) => [
    "_cluster",
    "setQuota",
    { group: "q", keys: names(size).map((key) => `empty:${key}`), rows: 10 },
  ],
};
const slack: Partial<Record<Name, number>> = {
  keyBytes: 8,
  documentBytes: 16,
  batchBytes: 64,
  schemaBytes: 20,
  patternStates: 100,
};

/** Limits on a total, which are lowered for the test: the lowered value, and the requests that add one more. */
const totals: Partial<Record<Name, readonly [number, (at: number) => Request]>> = {
  indexes: [
    limits.indexes,
    (at) => ["_cluster", "createIndex", { table: "indexed", name: `i${at}`, fields: [`f${at}`] }],
  ],
  groups: [3, (at) => ["t", "aggregate", { aggregates: count, groupBy: ["key"], filter: { key: { le: at } } }]],
  fragmentsPerTable: [3, (at) => ["_cluster", "createTable", { name: `p${at}`, fragments: at + 1 }]],
  // One quota remains from the test of `quotaKeys`, and is set again first.
  quotas: [3, (at) => ["_cluster", "setQuota", { group: at === 0 ? "q" : `q${at}`, perSecond: 10 }]],
};

/** The limits that need more than a request or a count, by the file that tests their boundary. */
const others: Readonly<Record<string, readonly Name[]>> = {
  "project/docs/limits.long": ["watchWaitMs", "scanDefaultLimit", "partitionSchemaBytes", "tables"],
  "promises/limits.long": [
    ...([
      "replyBytes",
      "groupsBytes",
      "defaultDeadlineMs",
      "watchDefaultWaitMs",
      "routerRequests",
      "userShare",
    ] as const),
    ...(["requestWindowMs", "requestWindow", "requestWindowItems", "requestResultBytes"] as const),
  ],
  "promises/commands.long": ["requestBytes", "tenantUserLength"],
};

describe("the documented limits", function () {
  this.timeout(120_000);
  const listed = rowsIn(pageText("docs/reference/limits.md")).map(([name, value]) => [codeIn(name)[0], value] as const);
  let cluster: SimulatedCluster;
  before(() => {
    cluster = new SimulatedCluster();
    for (const name of ["t", "empty", "indexed"])
      cluster.ok("_cluster", "createTable", { name, partitioning: "range", key: "any" });
  });
  after(() => cluster.world.close());

  const refusal = (request: Request) => faultIn(cluster.send(...request)());
  function lowered(name: Name, value: number, use: () => void): void {
    const before = limits[name];
    Object.assign(limits, { [name]: value });
    try {
      use();
    } finally {
      Object.assign(limits, { [name]: before });
    }
  }

  it("have the values of the code", () => {
    for (const [name = "", value] of listed)
      assert.equal(value, Reflect.get(limits, name)?.toLocaleString("en-US"), name);
  });

  it("all have a test", () => {
    const tested = [...Object.keys({ ...requests, ...totals }), ...Object.values(others).flat()];
    assert.deepEqual(listed.map(([name]) => name).sort(), tested.sort());
    for (const [file, names] of Object.entries(others))
      for (const name of names) assert.match(pageText(`test/${file}.test.ts`), RegExp(`it\\("${name}\\b`));
  });

  for (const [name, request] of Object.entries(requests) as [Name, (size: number) => Request][])
    it(name, () => {
      assert.equal(refusal(request(limits[name] - (slack[name] ?? 0))), undefined);
      const { code, message } = refusal(request(limits[name] + 1)) ?? assert.fail("accepted");
      assert.match(code, /^BAD_|TOO_/);
      assert.match(message, name === "patternStates" ? /too large.*use maxLength/ : RegExp(`\\b${limits[name]}\\b`));
    });

  for (const [name, [limit, request]] of Object.entries(totals) as [Name, [number, (at: number) => Request]][])
    it(name, () =>
      lowered(name, limit, () => {
        assert.deepEqual(
          times(limit + 1, (at) => refusal(request(at)) === undefined),
          times(limit + 1, (at) => at < limit),
        );
      }),
    );

  it("watchWaitMs", () => {
    const { cursor } = cluster.ok("t", "watch", { waitMs: 0 });
    cluster.ok(...put({}));
    const outcomes = [0, 1].map((more) => refusal(["t", "watch", { cursor, waitMs: limits.watchWaitMs + more }])?.code);
    assert.deepEqual(outcomes, [undefined, "BAD_REQUEST"]);
  });

  it("scanDefaultLimit", () => {
    assert.equal(Object(cluster.ok("t", "scan", { fields: ["key"] }).rows).length, limits.scanDefaultLimit);
  });

  it("partitionSchemaBytes", () =>
    lowered("partitionSchemaBytes", 1000, () => {
      assert.equal(refusal(withSchema({ description: x(900) })), undefined);
      const more = refusal(["_cluster", "alterTable", { name: "indexed", schema: { description: x(100) } }]);
      assert.match(more?.message ?? "", /limited to 1000 bytes together/);
    }));

  it("tables, including the hidden ones", () => {
    cluster.ok("_cluster", "createTable", { name: "unique", fragments: 2 });
    cluster.ok("_cluster", "createIndex", { table: "unique", name: "u", fields: ["v"], unique: true });
    const all = [...(cluster.views()[0]?.tables.values() ?? [])];
    assert.ok(all.some(({ valuesOf }) => valuesOf === "unique"));
    lowered("tables", all.length + 1, () => {
      const outcomes = ["last", "beyond"].map((name) => refusal(["_cluster", "createTable", { name, fragments: 1 }]));
      assert.deepEqual(outcomes.map(Boolean), [false, true]);
    });
  });
});
