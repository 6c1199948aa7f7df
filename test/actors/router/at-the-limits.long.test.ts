import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import { decodeExec } from "../../../src/api/protocol/exec-codec.js";
import { limits } from "../../../src/base/config/limits.js";
import { fault } from "../../../src/base/kernel/fault.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { windowRange } from "../../../src/data/fragment/layout.js";
import { encodeDocument } from "../../../src/data/query/document.js";
import { must } from "../../results.js";
import { SimulatedCluster } from "./simulated-cluster.js";

const times = <T>(length: number, make: (n: number) => T): T[] => Array.from({ length }, (_, n) => make(n));
const nested = (depth: number): unknown => (depth === 0 ? 1 : { a: nested(depth - 1) });
const increment = (key: string, requestId: string) => ({ key, requestId, change: { n: { add: 1 } }, returnDoc: true });
const countIn = (reply: Fields | null): unknown => (reply?.doc as Fields | null | undefined)?.n;

/** A document at the limits of bytes, depth and nodes at once. */
function fullDocument(): Fields {
  const list = times(limits.documentNodes - limits.documentDepth - 3, () => 0);
  const rest = { n: 0, deep: nested(limits.documentDepth - 1), list };
  const doc = { ...rest, text: "x".repeat(limits.documentBytes - must(encodeDocument(rest)).length - 10) };
  assert.equal(must(encodeDocument(doc)).length, limits.documentBytes);
  return doc;
}

describe("a cluster at its limits", function () {
  this.timeout(60_000);
  const usual = { ...limits };
  let cluster: SimulatedCluster;
  beforeEach(() => {
    cluster = new SimulatedCluster();
  });
  afterEach(() => {
    Object.assign(limits, usual);
    assert.deepEqual(cluster.world.thrown, []);
  });

  const together = (op: string, bodies: readonly Fields[]): Fields[] =>
    bodies.map((body) => cluster.send("t", op, body)).map((reply) => reply());

  it("reads, scans, watches, changes and deletes full rows with a TTL", () => {
    cluster.ok("_cluster", "createTable", { name: "t", fragments: 2, ttlMs: 1e9 });
    const doc = fullDocument();
    const keys = times(5, (n) => String(n).repeat(limits.keyBytes - 2));
    function readAll(op: string, body: Fields, start?: unknown): void {
      const rows: Fields[] = [];
      for (let cursor = start, pages = 0; rows.length < keys.length; pages++) {
        assert.ok(pages < 10);
        const page = cluster.ok("t", op, cursor === undefined ? body : { ...body, cursor });
        rows.push(...((page.rows ?? page.changes) as Fields[]));
        cursor = page.cursor;
      }
      assert.deepEqual(rows.map(({ key }) => key).sort(), keys);
      for (const row of rows) assert.deepEqual(row.doc, doc);
    }
    const { cursor } = cluster.ok("t", "watch", { waitMs: 0 });
    for (const key of keys) cluster.ok("t", "put", { key, doc, requestId: key.slice(0, limits.requestIdLength) });
    for (const { row } of together(
      "get",
      keys.map((key) => ({ key })),
    ))
      assert.deepEqual((row as Fields).doc, doc);
    for (const body of [{}, { fields: Object.keys(doc) }, { orderBy: { field: "text" } }]) readAll("scan", body);
    readAll("watch", {}, cursor);
    assert.equal(countIn(cluster.ok("t", "updateFirst", { patch: { n: 1 } }).row as Fields), 1);
    assert.equal(cluster.ok("t", "deleteRange", { all: true, filter: { n: { lt: 2 } } }).deleted, keys.length);
  });

  it("writes, repeats and deletes the largest batch across fragments", () => {
    const name = "t".repeat(limits.nameLength);
    cluster.ok("_cluster", "createTable", { name, partitioning: "range", splitAt: ["999"], ttlMs: 1e9 });
    const keyLength = Math.floor(limits.batchBytes / limits.batchOps) - 3;
    const ops = times(limits.batchOps, (n) => ({ op: "put", key: String(n).padEnd(keyLength, "."), doc: {} }));
    const batch = { ops, requestId: "r".repeat(limits.requestIdLength), returnDoc: true };
    assert.deepEqual(cluster.ok(name, "batch", batch), cluster.ok(name, "batch", batch));
    assert.equal(cluster.ok(name, "deleteRange", { all: true }).deleted, limits.batchOps);
  });

  it("deletes a range of the longest keys", () => {
    cluster.create("t");
    for (const round of [1, 2, 3]) {
      const keys = times(300, (n) => `${round}/${n}`.padEnd(limits.keyBytes - 2, "."));
      cluster.ok("t", "batch", { ops: keys.map((key) => ({ op: "put", key, doc: {} })) });
    }
    assert.equal(cluster.ok("t", "deleteRange", { all: true }).deleted, 900);
  });

  it("returns each document of concurrent changes that exceed a message, without relying on cached results", () => {
    Object.assign(limits, { requestResultBytes: 0 });
    cluster.create("t");
    cluster.ok("t", "put", { key: "a", doc: { text: "x".repeat(200_000) } });
    const replies = together(
      "change",
      times(40, (n) => increment("a", `r${n}`)),
    );
    assert.deepEqual(new Set(replies.map(countIn)), new Set(times(40, (n) => n + 1)));
  });

  it("evicts results before request ids, and then returns a document only if its row is unchanged", () => {
    Object.assign(limits, { requestWindow: 32, requestResultBytes: 10_000 });
    cluster.create("t");
    for (const key of ["a", "b"]) cluster.ok("t", "put", { key, doc: { text: "x".repeat(3500) } });
    const first = cluster.ok("t", "change", increment("a", "payment"));
    const [second] = times(limits.requestWindow, (n) => cluster.ok("t", "change", increment("b", `r${n}`)));
    assert.deepEqual(cluster.ok("t", "change", increment("a", "payment")), first);
    assert.deepEqual(cluster.ok("t", "change", increment("b", "r0")), { ...second, doc: null });
  });

  it("keeps both full windows and their results through a merge, a split and a restart, in small entries", () => {
    Object.assign(limits, { requestWindow: 32 });
    const [left = 0, right] = cluster.create("t", ["m"]);
    for (const key of ["a", "z"]) cluster.ok("t", "put", { key, doc: { text: "x".repeat(8000) } });
    const changes = times(60, (n) => increment(n % 2 === 0 ? "a" : "z", `r${n}`));
    const sendAll = () => changes.map((change) => cluster.ok("t", "change", change));
    const replies = sendAll();
    cluster.ok("_cluster", "merge", { table: "t", left, right });
    cluster.ok("t", "put", { key: "b", doc: {} });
    cluster.pass(1000);
    const { from, to } = windowRange(left);
    const nodes = cluster.world.seatsOf("node");
    const windows = nodes.map(({ store }) => [...(store?.bare.range(from, to, false) ?? [])]);
    assert.equal(windows[0]?.length, 2 * changes.length + 3);
    for (const window of windows) assert.deepEqual(window, windows[0]);
    assert.deepEqual(sendAll(), replies);
    cluster.ok("_cluster", "split", { table: "t", fragment: left, at: "k" });
    for (const node of nodes) cluster.world.crash(node, "by the test");
    cluster.ok("t", "put", { key: "y", doc: {} });
    assert.deepEqual(sendAll(), replies);
  });

  it("fails only the operation that a node cannot decode", () => {
    cluster.create("t");
    const { network, clock } = cluster.world;
    const ask = network.ask.bind(network);
    let shared = 0;
    network.ask = (from, subject, body, timeoutMs, settle) => {
      const exec = decodeExec(body);
      const ops = exec.ok ? exec.value.parts.flatMap((part) => part.ops) : [];
      if (!ops.some((op) => op.op === "write" && op.requestId === "r30"))
        return ask(from, subject, body, timeoutMs, settle);
      if (ops.length > 1) shared++;
      clock.after(1, () => settle({ kind: "answer", body: { fault: fault("UNDECODABLE", "by the test") } }));
    };
    const replies = together(
      "put",
      times(40, (n) => ({ key: `k${n}`, doc: {}, requestId: `r${n}` })),
    );
    assert.ok(shared > 0);
    assert.deepEqual(
      replies.map((reply) => faultIn(reply)?.code),
      times(40, (n) => (n === 30 ? "UNDECODABLE" : undefined)),
    );
  });

  for (const [op, perSecond, body] of [
    ["getMany", 50, { keys: times(200, (n) => `k${n}`) }],
    ["aggregate", 3, { aggregates: [{ fn: "count" }] }],
    ["scan", 3, { filter: { n: 1 } }],
    ["watch", 3, { waitMs: 0 }],
    ["phantoms", 3, {}],
    ["updateFirst", 3, { patch: { n: 1 }, orderBy: { field: "n" } }],
    ["batch", 3, { ops: times(200, (n) => ({ op: "delete", key: `k${n}` })) }],
  ] as const)
    it(`answers one ${op} that needs more operations than a rate quota allows at once`, () => {
      cluster.ok("_cluster", "createTable", { name: "t", fragments: 16 });
      cluster.ok("t", "batch", { ops: times(200, (n) => ({ op: "put", key: `k${n}`, doc: { n } })) });
      cluster.ok("_cluster", "setQuota", { group: "app", perSecond });
      cluster.pass(3000);
      cluster.world.network.users.set("u0", "app");
      cluster.ok("t", op, body);
    });
});
