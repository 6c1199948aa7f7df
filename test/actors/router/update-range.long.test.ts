// Range updates on a simulated cluster of real actors.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import { decodeExec } from "../../../src/api/protocol/exec-codec.js";
import { limits } from "../../../src/base/config/limits.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { SimulatedCluster } from "./simulated-cluster.js";

const keys = Array.from({ length: 90 }, (_, n) => `${"abc"[Math.floor(n / 30)]}${String(n).padStart(2, "0")}`);
const change = { n: { add: 1 } };
const once = keys.map(() => 1);

describe("updateRange on a router", function () {
  this.timeout(240_000);
  let cluster: SimulatedCluster;
  let table = "";
  let tables = 0;
  const counters = () => (cluster.ok(table, "scan", {}).rows as { doc: Fields }[]).map(({ doc }) => doc.n);
  const send = (body: Fields) => cluster.send(table, "updateRange", { all: true, change, ...body });
  const step = (body: Fields): Fields => send(body)();
  const admin = (op: string, body: Fields): Fields => cluster.ok("_cluster", op, body);

  function finish(body: Fields): unknown {
    let reply: Fields = {};
    while (reply.cursor !== null) {
      reply = step({ ...body, ...(reply.cursor !== undefined && { cursor: reply.cursor }) });
      assert.equal(faultIn(reply), undefined);
    }
    return reply.updated;
  }

  before(() => {
    cluster = new SimulatedCluster();
  });
  beforeEach(() => {
    table = `t${++tables}`;
    cluster.create(table, ["b", "c"]);
    cluster.ok(table, "batch", { ops: keys.map((key, at) => ({ op: "put", key, doc: { n: 0, at, odd: at % 2 } })) });
  });
  afterEach(() => admin("dropTable", { name: table }));
  after(() => cluster.world.close());

  it("rejects an invalid request, and an id or cursor of another update", () => {
    const invalid = [{ all: false }, { patch: {} }, { change: undefined }, { change: { n: 1 } }, { filtre: {} }];
    for (const body of invalid) assert.equal(faultIn(step(body))?.code, "BAD_REQUEST", JSON.stringify(body));
    for (const cursor of ["x", "update.eA"]) assert.equal(faultIn(step({ cursor }))?.code, "BAD_CURSOR");
    const { cursor } = step({ requestId: "a", limit: 1 });
    for (const other of [{ change: { n: { add: 2 } } }, { filter: { odd: 1 } }, { from: "b" }])
      for (const id of [{ requestId: "a" }, { cursor }])
        assert.match(faultIn(step({ ...other, ...id }))?.message ?? "", /update with another/);
    assert.deepEqual(counters(), [1, ...Array(89).fill(0)]);
  });

  it("changes the matching rows once, although they still match and steps are repeated at the same time", () => {
    const body = { filter: { odd: 1, n: { lt: 9 } }, requestId: "a", limit: 10 };
    for (const reply of [send(body), send(body), send(body)]) assert.equal(faultIn(reply()), undefined);
    assert.deepEqual([finish(body), finish(body)], [45, 45]);
    assert.deepEqual(
      counters(),
      keys.map((_, at) => at % 2),
    );
    assert.equal(finish({ filter: { odd: 7 } }), 0);
  });

  it("resumes after the router died in a commit, other writes, a split, a merge and the request window", () => {
    step({ requestId: "a", limit: 5 });
    cluster.pass(1000);
    cluster.loses = ({ kind }) => kind === "end";
    send({ requestId: "a" });
    cluster.killRouter();
    cluster.pass(limits.requestWindowMs + 5000);
    cluster.ok(table, "batch", { ops: keys.map((key) => ({ op: "update", key, patch: { other: true } })) });
    assert.equal(counters().filter((n) => n === 1).length, 6, "recovery has committed the batch");
    const [left, right, last] = cluster.fragments(table);
    admin("split", { table, fragment: last, at: "c70" });
    admin("merge", { table, left, right });
    assert.equal(finish({ requestId: "a" }), 90);
    assert.deepEqual(counters(), once);
  });

  it("passes over rows that are deleted or stop matching after the scan", () => {
    step({ requestId: "warm", change: { other: { set: 1 } } });
    cluster.loses = ({ kind }) => kind === "prepare";
    const lost = cluster.lost;
    const reply = send({ filter: { odd: 0 } });
    while (cluster.lost === lost) cluster.pass(1);
    cluster.ok(table, "delete", { key: "a02" });
    cluster.ok(table, "update", { key: "a04", patch: { odd: 1 } });
    cluster.loses = () => false;
    const { cursor } = reply();
    if (cursor !== null) finish({ filter: { odd: 0 }, cursor });
    assert.deepEqual(counters().slice(0, 6), [1, 0, 0, 0, 0, 1]);
    assert.equal(counters().filter((n) => n === 1).length, 43);
  });

  /** The update stops before the row `b50`, and finishes once `remedy` has run. */
  function stopsHalfway(body: Fields, code: string, cause: RegExp, remedy: () => void): void {
    const why = faultIn(step(body));
    assert.deepEqual([why?.code, why?.detail?.updated, why?.detail?.failedKey], [code, 50, "b50"], why?.message);
    assert.match(why?.message ?? "", cause);
    assert.match(why?.message ?? "", /^row "b50" of table t\d+ .*so far: 50;.* cursor$/);
    assert.deepEqual(counters().slice(0, 50), once.slice(0, 50));
    remedy();
    assert.equal(finish({ ...body, cursor: why?.detail?.cursor }), 90);
    assert.deepEqual(counters(), once);
  }

  it("stops at a row that violates the schema, which a dry run predicts", () => {
    cluster.ok(table, "update", { key: "b50", patch: { odd: "no" } });
    admin("alterTable", { name: table, schema: { properties: { odd: { type: "number" } } } });
    const { cursor } = step({ dryRun: true, limit: 50 });
    const { violations, ...counts } = step({ dryRun: true, cursor });
    assert.deepEqual(counts, { updated: 89, examined: 90, violating: 1, cursor: null });
    assert.equal((violations as Fields[])[0]?.key, "b50");
    assert.deepEqual(new Set(counters()), new Set([0]));
    stopsHalfway({}, "BAD_DOCUMENT", /odd must be number/, () =>
      cluster.ok(table, "update", { key: "b50", patch: { odd: 0 } }),
    );
  });

  it("stops at a row that violates a unique index", () => {
    admin("createIndex", { table, name: "at", fields: ["at"], unique: true });
    cluster.ok(table, "put", { key: "d", doc: { at: 1050 } });
    while ((admin("indexes", { table }).indexes as Fields[])[0]?.state !== "ready") cluster.pass(200);
    const body = { to: "d", change: { ...change, at: { add: 1000 } } };
    stopsHalfway(body, "EXISTS", /index at/, () => cluster.ok(table, "delete", { key: "d" }));
  });

  it("stops at a counter's bound", () => {
    cluster.ok(table, "update", { key: "b50", patch: { n: 5 } });
    stopsHalfway({ change: { n: { add: 1, max: 5 } } }, "CONFLICT", /5/, () =>
      cluster.ok(table, "update", { key: "b50", patch: { n: 0 } }),
    );
  });

  it("shifts a few consecutive unique values at once, and many in two passes", () => {
    admin("createIndex", { table, name: "at", fields: ["at"], unique: true });
    while ((admin("indexes", { table }).indexes as Fields[])[0]?.state !== "ready") cluster.pass(200);
    const add = (by: number): Fields => ({ change: { at: { add: by } } });
    assert.deepEqual([finish({ ...add(1), from: "c85" }), faultIn(step(add(1)))?.code], [5, "EXISTS"]);
    assert.deepEqual([finish(add(1001)), finish(add(-1000))], [90, 90]);
    assert.equal(cluster.get(table, "a00")?.doc.at, 1);
  });

  it("advances although only a few rows fit into the deadline", () => {
    const { network, clock } = cluster.world;
    const { ask } = network;
    network.ask = (...args) => {
      const exec = decodeExec(args[2]);
      const ops = exec.ok ? exec.value.parts.flatMap((part) => part.ops) : [];
      const steps = ops.flatMap((op) => (op.op === "write" && op.phase?.kind === "prepare" ? op.steps : []));
      clock.after(150 * steps.length, () => ask(...args));
    };
    try {
      assert.equal(finish({ deadlineMs: 2800 }), 90);
    } finally {
      network.ask = ask;
    }
    assert.deepEqual(counters(), once);
  });

  it("selects rows with each bound, and keeps or sets their expiry", () => {
    const expiryOf = (key: string): unknown => (cluster.ok(table, "get", { key }).row as Fields).expiresAt;
    const bounds = [{ partition: "a01" }, { prefix: "b" }, { from: "c80" }, { to: "a05" }];
    assert.deepEqual(bounds.map(finish), [1, 30, 10, 5]);
    finish({ prefix: "a", ttlMs: 3_600_000 });
    finish({ prefix: "b", expiresAt: "2999-01-01T00:00:00Z" });
    const before = ["a00", "b30", "c60"].map(expiryOf);
    assert.deepEqual(before.map(Boolean), [true, true, false]);
    finish({});
    assert.deepEqual(["a00", "b30", "c60"].map(expiryOf), before);
  });

  it("stops at a quota", () => {
    admin("setQuota", { group: "small", bytes: 50_000, keys: [table] });
    cluster.pass(5000);
    const body = { change: { ...change, pad: { set: "x".repeat(1000) } }, requestId: "a" };
    let reply = step(body);
    while (typeof reply.cursor === "string") reply = step(body);
    const why = faultIn(reply);
    const done = counters().filter((n) => n === 1).length;
    assert.match(why?.message ?? "", /quota/);
    assert.ok(done > 30 && done < 50, `${done} rows`);
    assert.deepEqual([why?.detail?.updated, why?.detail?.failedKey], [done, keys[done]]);
    admin("removeQuota", { group: "small" });
    cluster.pass(1000);
    assert.equal(finish(body), 90);
    assert.deepEqual(counters(), once);
  });

  it("updates rows that are too large for one transaction, and drops its progress with the table", () => {
    for (const key of keys.slice(0, 5)) cluster.ok(table, "update", { key, patch: { pad: "x".repeat(200_000) } });
    assert.equal(finish({ to: "a10" }), 10);
    const names = [...(cluster.views()[0]?.tables.values() ?? [])].map(({ name }) => name);
    assert.deepEqual(names, [table, `${table}--updates_0`]);
  });
});
