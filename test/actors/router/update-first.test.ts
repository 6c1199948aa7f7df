// `updateFirst` as a plain request: its choice of row, retries, failures, and other features of the table.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { decodeUpdateFirst } from "../../../src/data/query/update-first.js";
import type { KeyType, TableDef } from "../../../src/data/table/table.js";
import { tenantAt } from "../../../src/data/table/tenant.js";
import { hash } from "./scripted-world.js";
import { SimulatedCluster } from "./simulated-cluster.js";

describe("updateFirst", () => {
  let cluster: SimulatedCluster;
  let [table, tables] = ["", 0];
  const keys = ["a", "b", "x", "y"];

  before(() => {
    cluster = new SimulatedCluster();
  });
  function createQueue(jobs = keys): readonly number[] {
    Object.assign(cluster, { loses: () => false, lost: 0 });
    table = `t${++tables}`;
    const fragments = cluster.create(table, ["b"]);
    cluster.ok(table, "batch", { ops: jobs.map((key) => ({ op: "put", key, doc: { taken: 0 } })) });
    return fragments;
  }
  const take = (more: Fields = {}) =>
    cluster.send(table, "updateFirst", {
      filter: { taken: 0 },
      ...(more.patch ? {} : { change: { taken: { add: 1 } } }),
      ...more,
    });
  const keyIn = (reply: Fields): unknown => faultIn(reply)?.code ?? (reply.row as Fields | null)?.key;
  const taken = (): unknown[] => keys.filter((key) => cluster.get(table, key)?.doc.taken !== 0);

  it("takes rows in order, skips expired ones, and repeats each reply for its request id", () => {
    createQueue();
    cluster.ok(table, "change", { key: "b", change: {}, ttlMs: 10 });
    cluster.pass(20);
    const requests = [{ requestId: "1" }, { requestId: "2", reverse: true }, { requestId: "3", ttlMs: 60_000 }];
    const replies = requests.map((request) => take(request)());
    assert.deepEqual([replies.map(keyIn), take()()], [["a", "y", "x"], { row: null }]);
    assert.deepEqual(replies[2]?.row, cluster.get(table, "x"));
    const repeat = () => requests.map((request) => take(request)());
    assert.deepEqual(repeat(), replies);
    cluster.ok(table, "put", { key: "c", doc: { taken: 0 } });
    assert.deepEqual([repeat(), cluster.get(table, "c")?.doc], [replies, { taken: 0 }]);
    assert.equal(keyIn(take({ requestId: "1", patch: { other: true } })()), "BAD_REQUEST");
  });

  it("takes one row if a request arrives three times at once", () => {
    createQueue();
    const replies = [1, 2, 3].map(() => take({ requestId: "same" })).map((reply) => keyIn(reply()));
    assert.deepEqual([...new Set(replies)], taken());
    assert.equal(taken().length, 1);
  });

  for (const [kind, rank] of [
    ["pick", 1],
    ["prepare", undefined],
    ["prepare", "a".repeat(2000)],
  ] as const)
    it(`passes over a row whose ${typeof rank} order value changes before the ${kind} phase`, () => {
      createQueue();
      if (rank !== undefined)
        cluster.ok(table, "batch", { ops: keys.map((key) => ({ op: "update", key, patch: { rank } })) });
      cluster.loses = (phase) => phase.kind === kind;
      const reply = take({ orderBy: { field: "rank" } });
      cluster.pass(50);
      assert.ok(cluster.lost > 0, "no message was lost");
      cluster.ok(table, "update", { key: "a", patch: { rank: "z" } });
      if (rank === undefined) cluster.ok(table, "update", { key: "b", patch: { rank: "y" } });
      cluster.ok(table, "update", { key: "b", patch: { unrelated: true } });
      cluster.loses = () => false;
      assert.deepEqual([keyIn(reply()), taken()], ["b", ["b"]]);
    });

  for (const kind of ["prepare", "end", "result"])
    it(`takes one row if the router fails at the ${kind} phase and the fragment is then split`, () => {
      const [, right] = createQueue();
      take()();
      cluster.loses = (phase, fragment) => phase.kind === kind && fragment === right;
      take({ requestId: "again" });
      cluster.killRouter();
      cluster.ok("_cluster", "split", { table, fragment: right, at: "c" });
      assert.deepEqual([keyIn(take({ requestId: "again" })()), taken()], ["b", ["a", "b"]]);
    });

  it("needs fewer than 1.2 transactions per job with eight workers", () => {
    const jobs = Array.from({ length: 40 }, (_, at) => `job${100 + at}`);
    createQueue(jobs);
    const attempts = new Set<string>();
    cluster.loses = ({ kind, id }) => kind === "prepare" && attempts.add(id) === undefined;
    const workers = Array.from({ length: 8 }, () => take());
    const done: unknown[] = [];
    for (const worker of workers) {
      done.push(keyIn(worker()));
      if (workers.length < jobs.length) workers.push(take());
    }
    assert.deepEqual(done.toSorted(), jobs);
    assert.ok(attempts.size >= jobs.length && attempts.size < 1.2 * jobs.length, `${attempts.size} attempts`);
  });

  it("reports a unique violation, a counter's bound and a full quota, and leaves the row available", () => {
    createQueue();
    cluster.ok("_cluster", "createIndex", { table, name: "one", fields: ["worker"], unique: true });
    cluster.ok("_cluster", "setQuota", { group: "small", bytes: 2000, keys: [table] });
    cluster.pass(3000);
    const patch = { taken: 1, worker: "w" };
    assert.equal(keyIn(take({ patch })()), "a");
    assert.equal(keyIn(take({ patch })()), "EXISTS");
    const bound = faultIn(take({ change: { taken: { add: -1, min: 0 } } })());
    assert.deepEqual([bound?.code, bound?.detail?.rowKey], ["CONFLICT", "b"]);
    assert.equal(keyIn(take({ patch: { pad: "_".repeat(4000) } })()), "NOT_POSSIBLE");
    assert.equal(keyIn(take()()), "b");
  });

  it("rejects a request without exactly one of patch and change, or with a field of another operation", () => {
    createQueue();
    for (const body of [{}, { patch: {}, change: {} }, { patch: {}, key: "a" }, { patch: {}, limit: 2 }])
      assert.equal(keyIn(cluster.send(table, "updateFirst", body)()), "BAD_REQUEST");
  });

  it("has an anchor for all key types, within the caller's tenant", () => {
    const tenants = {
      string: "acme",
      any: "acme",
      tuple: "acme",
      number: "17",
      bytes: "0x00ff",
      date: new Date(0).toISOString(),
    };
    const types = Object.keys(tenants) as KeyType[];
    for (const partition of types)
      for (const sort of [undefined, ...types])
        for (const tenant of [undefined, tenants[partition]]) {
          const def = {
            name: "t",
            id: 1,
            partitioning: "hash",
            tenantKey: "partition",
            key: { partition, sort },
          } as TableDef;
          const request = decodeUpdateFirst({ patch: {} }, { table: def, hash }, { requestId: "r", tenant });
          assert.ok(request.ok, `${partition} ${sort}`);
          if (tenant !== undefined) assert.equal(tenantAt(def, request.value.anchor.position), tenant);
        }
  });
});
