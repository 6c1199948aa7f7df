// A change that one router has acknowledged is not denied by another, however far that one lags behind the ledger.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { logServer } from "../../sim/log.js";
import { SimulatedCluster } from "./simulated-cluster.js";

describe("a router that has not seen a table change", () => {
  let cluster: SimulatedCluster;
  let [table, tables] = ["", 0];

  before(() => {
    cluster = new SimulatedCluster(undefined, { routers: 2, partitions: 2 });
    cluster.create("other");
  });
  beforeEach(() => {
    table = `t${++tables}`;
  });

  const create = (key = "string"): Fields => cluster.ok("_cluster", "createTable", { name: table, key, fragments: 1 });
  const put = (name: string, key: unknown): Fields => ({ table: name, op: "put", key, doc: {} });
  const codeAfter = (change: () => void, request: readonly [string, string, Fields]): string | undefined =>
    faultIn(cluster.askLagging(change, ...request))?.code;

  const rowRequests = (key: unknown): Record<string, readonly [string, string, Fields]> => ({
    get: [table, "get", { key }],
    put: [table, "put", { key, doc: {} }],
    transaction: ["_cluster", "transact", { ops: [put("other", "a"), put(table, key)] }],
  });
  for (const name of ["get", "put", "transaction"]) {
    const request = (key: unknown) => rowRequests(key)[name] ?? assert.fail(name);

    it(`serves a ${name} on a new table`, () => {
      assert.equal(codeAfter(create, request("a")), undefined);
    });

    it(`rejects a ${name} on a table that does not exist`, () => {
      assert.equal(
        codeAfter(() => undefined, request("a")),
        "UNKNOWN_TABLE",
      );
    });

    for (const [key, code] of [
      ["a", undefined],
      [true, "BAD_KEY"],
    ] as const)
      it(`${code ? "rejects" : "serves"} a ${name} with a ${typeof key} key on a table recreated for strings`, () => {
        create("number");
        const recreate = (): void => {
          cluster.ok("_cluster", "dropTable", { name: table });
          create();
        };
        assert.equal(codeAfter(recreate, request(key)), code);
      });
  }

  it("accepts a cursor of a recreated table", () => {
    create("number");
    const body: Record<string, unknown> = { limit: 1 };
    const recreate = (): void => {
      cluster.ok("_cluster", "dropTable", { name: table });
      create();
      for (const key of ["a", "b"]) cluster.ok(table, "put", { key, doc: {} });
      body.cursor = cluster.ok(table, "scan", body).cursor;
    };
    assert.equal(codeAfter(recreate, [table, "scan", body]), undefined);
    assert.equal(typeof body.cursor, "string");
  });

  it("times out instead of rejecting a table, key or cursor while it cannot read the ledger", () => {
    cluster.world.network.block(logServer, "r1");
    const replies = [
      cluster.send(table, "get", { key: "a", deadlineMs: 500 }),
      cluster.send("other", "get", { key: true, deadlineMs: 500 }),
      cluster.send("other", "scan", { cursor: "wrong", deadlineMs: 500 }),
    ];
    const codes = replies.map((reply) => faultIn(reply())?.code);
    cluster.world.network.heal();
    assert.deepEqual(codes, Array(3).fill("DEADLINE_EXCEEDED"));
  });

  it("sets a quota on the keys of a new table", () => {
    assert.equal(codeAfter(create, ["_cluster", "setQuota", { group: "g", rows: 1, keys: [`${table}:a`] }]), undefined);
  });

  it("reads the journal of a recreated table", () => {
    create();
    const body = { table, id: 0, detail: "rows", from: "now" };
    const recreate = (): void => {
      cluster.ok("_cluster", "dropTable", { name: table });
      create();
      body.id =
        cluster
          .views()
          .flatMap(({ tables }) => [...tables.values()])
          .find(({ name }) => name === table)?.id ?? 0;
    };
    assert.equal(codeAfter(recreate, ["_cluster", "journal", body]), undefined);
  });

  it("previews an event on a list of new tables", () => {
    const event = { group: "shop", table: [table], at: "+1h", for: "1h", rate: 100, dryRun: true };
    assert.equal(codeAfter(create, ["_cluster", "expect", event]), undefined);
  });
});
