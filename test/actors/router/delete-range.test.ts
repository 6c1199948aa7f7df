// Range deletes on a simulated cluster of real actors.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import { decodeExec } from "../../../src/api/protocol/exec-codec.js";
import { type Fields, isFields } from "../../../src/base/kernel/fields.js";
import { SimulatedCluster } from "./simulated-cluster.js";

describe("deleteRange on a router", function () {
  this.timeout(120_000);
  let cluster: SimulatedCluster;
  const keys = Array.from({ length: 120 }, (_, n) => `${"abc"[n % 3]}${String(n).padStart(3, "0")}`).sort();
  const left = () => (cluster.ok("t", "scan", {}).rows as Fields[]).map(({ key }) => key);
  const step = (body: Fields) => cluster.send("t", "deleteRange", body)();

  function allSteps(body: Fields, table = "t"): number[] {
    const counts: number[] = [];
    for (let cursor: unknown = null; counts.length === 0 || cursor !== null;) {
      const reply = cluster.ok(table, "deleteRange", { ...body, cursor });
      counts.push(Number(reply.deleted));
      cursor = reply.cursor;
    }
    return counts;
  }

  /** Lets `intercept` delay or drop each message that carries a delete. */
  function onDeletes(intercept: (send: () => void) => void): () => void {
    const { network } = cluster.world;
    const ask = network.ask;
    network.ask = (...args) => {
      const exec = isFields(args[2]) && "key" in args[2] ? undefined : decodeExec(args[2]);
      const ops = exec?.ok ? exec.value.parts.flatMap((part) => part.ops) : [];
      if (ops.some((op) => op.op === "write" && op.steps[0]?.act === "delete")) intercept(() => ask(...args));
      else ask(...args);
    };
    return () => {
      network.ask = ask;
    };
  }

  before(() => {
    cluster = new SimulatedCluster();
    cluster.create("t", ["b", "c"]);
  });
  beforeEach(() => {
    cluster.ok("t", "batch", { ops: keys.map((key, n) => ({ op: "put", key, doc: { mail: key, odd: n % 2 } })) });
  });
  after(() => cluster.world.close());

  it("deletes nothing unless the request restricts the range or says all", () => {
    const unrestricted = [{}, { filter: { odd: 1 } }, { prefix: "" }, { from: "" }, { all: false }];
    const invalid = [{ all: true, partiton: "a" }, { all: true, limit: 0 }, { all: "yes" }];
    for (const body of [...unrestricted, ...invalid]) assert.equal(faultIn(step(body))?.code, "BAD_REQUEST");
    assert.equal(faultIn(step({ partition: null }))?.code, "BAD_KEY");
    assert.equal(faultIn(step({ all: true, filter: null }))?.code, "BAD_FILTER");
    assert.deepEqual(left(), keys);
  });

  it("deletes the matching rows in steps of at most the limit, beyond the router's request slots", () => {
    assert.deepEqual(allSteps({ from: "b", filter: { odd: 1 }, limit: 15 }), [15, 15, 10]);
    assert.deepEqual(
      left(),
      keys.filter((key, n) => key < "b" || n % 2 === 0),
    );
    assert.deepEqual(allSteps({ all: true }), [80]);
  });

  it("skips no row of a hash-partitioned table between steps", () => {
    cluster.ok("_cluster", "createTable", { name: "hashed", partitioning: "hash", fragments: 4 });
    cluster.ok("hashed", "batch", { ops: keys.map((key) => ({ op: "put", key, doc: {} })) });
    assert.deepEqual(allSteps({ all: true, limit: 50 }, "hashed"), [50, 50, 20]);
  });

  it("can repeat a step, and rejects the cursor of another query", () => {
    const { cursor } = step({ prefix: "a", limit: 30 });
    const counts = [1, 2].map(() => step({ prefix: "a", cursor }).deleted);
    assert.deepEqual(counts, [10, 0]);
    assert.equal(faultIn(step({ prefix: "b", cursor }))?.code, "BAD_CURSOR");
    const scanned = cluster.ok("t", "scan", { prefix: "b", limit: 1 }).cursor;
    assert.equal(faultIn(step({ prefix: "b", cursor: scanned }))?.code, "BAD_CURSOR");
    assert.deepEqual(left(), keys.slice(40));
  });

  it("ends a step before its deadline, with an exact count", () => {
    const restore = onDeletes((send) => cluster.world.clock.after(400, send));
    const counts = allSteps({ all: true, deadlineMs: 1000 });
    restore();
    assert.ok(counts.length > 1, "one step sufficed");
    assert.equal(
      counts.reduce((sum, count) => sum + count),
      keys.length,
    );
    assert.deepEqual(left(), []);
  });

  /** Recreates the deleted rows after each step. Returns the keys that the steps deleted, with repetitions. */
  function deleteWhileRecreating(afterStep: () => void = () => undefined): string[] {
    const deleted: string[] = [];
    let [cursor, steps]: [unknown, number] = [null, 0];
    do {
      cursor = cluster.ok("t", "deleteRange", { all: true, deadlineMs: 1000, cursor }).cursor;
      afterStep();
      const present = left();
      const missing = keys.filter((key) => !present.includes(key));
      deleted.push(...missing);
      for (const key of missing) cluster.ok("t", "insert", { key, doc: {} });
    } while (++steps < 10 && cursor !== null);
    assert.ok(steps > 1, "one step sufficed");
    return deleted.sort();
  }

  it("deletes each key once if a step runs out of time within a page", () => {
    const restore = onDeletes((send) => cluster.world.clock.after(400, send));
    const deleted = deleteWhileRecreating(restore);
    assert.deepEqual(deleted, keys);
  });

  it("deletes each key once if a step leaves a reserved row between deleted ones", () => {
    cluster.ok("t", "reserve", { keys: [keys[50]], holdMs: 1500 });
    assert.deepEqual(deleteWhileRecreating(), keys);
  });

  it("keeps a row that is written after the scan", () => {
    const held: (() => void)[] = [];
    const restore = onDeletes((send) => held.push(send));
    const reply = cluster.send("t", "deleteRange", { to: "a010" });
    cluster.pass(100);
    assert.ok(held.length > 0, "no delete was sent");
    restore();
    cluster.ok("t", "put", { key: "a003", doc: { fresh: true } });
    for (const send of held) send();
    assert.deepEqual(reply(), { deleted: 3, cursor: null });
    assert.deepEqual(cluster.get("t", "a003")?.doc, { fresh: true });
  });

  it("reports an unknown outcome, with the rows known to be deleted, if deletes get no reply", () => {
    let messages = 0;
    const restore = onDeletes((send) => (messages++ === 0 ? send() : undefined));
    const why = faultIn(step({ all: true, deadlineMs: 1000 }));
    restore();
    assert.equal(why?.code, "UNKNOWN_OUTCOME");
    assert.ok(left().length < keys.length);
    assert.equal(why.detail?.deleted, keys.length - left().length);
  });

  it("completes every step when steps and their deletes compete for request slots", () => {
    const replies = keys.map((partition) => cluster.send("t", "deleteRange", { partition })).map((reply) => reply());
    assert.deepEqual(
      replies.map(({ deleted }) => deleted),
      keys.map(() => 1),
    );
    assert.deepEqual(left(), []);
  });

  it("releases unique values", () => {
    cluster.ok("_cluster", "createIndex", { table: "t", name: "mail", fields: ["mail"], unique: true });
    const insert = (mail: unknown) => faultIn(cluster.send("t", "insert", { key: `z${mail}`, doc: { mail } })())?.code;
    const isReady = () => (cluster.ok("_cluster", "indexes", { table: "t" }).indexes as Fields[])[0]?.state === "ready";
    for (let polls = 0; polls < 100 && !isReady(); polls++) cluster.pass(200);
    assert.deepEqual(allSteps({ prefix: "a" }), [40]);
    assert.deepEqual([insert(keys[0]), insert(keys[40])], [undefined, "EXISTS"]);
  });
});
