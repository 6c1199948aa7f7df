// What the pages for developers promise about quotas, tenants and locks on several nodes, and after failures.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { type Fields, fieldsOf } from "../../src/base/kernel/fields.js";
import { streams, subjects } from "../../src/base/names/subjects.js";
import { Outage } from "../actors/leader/recovery/outage.js";
import { SimulatedCluster } from "../actors/router/simulated-cluster.js";
import { simulate } from "../cluster/backup/simulated.js";
import { testHash } from "../hash.js";
import { startForecaster } from "../sim/launch/forecaster.js";

describe("the manual on several nodes", function () {
  this.timeout(120_000);

  it("applies tenant:* to each tenant on each node, and a tenant's own quota to all nodes together", () =>
    simulate(
      async ({ db }) => {
        await db.admin.createTable({ name: "t", tenantKey: "prefix:/", fragments: 3 });
        await db.admin.setQuota({ group: "tenant:*", perSecond: 10 });
        await db.admin.setQuota({ group: "tenant:own", perSecond: 10 });
        await sleep(3000);
        const served = { one: 0, spread: 0, own: 0 };
        for (let tick = 0; tick < 100; tick++, await sleep(100))
          for (const tenant of ["one", "spread", "own"] as const)
            for (let n = 0; n < 6; n++)
              db.table("t")
                .get(`${tenant}/${tenant === "one" ? 0 : 6 * tick + n}`, { deadlineMs: 100 })
                .then(
                  () => (served[tenant] += tick < 50 ? 0 : 1),
                  () => undefined,
                );
        const perSecond = Object.values(served).map((count) => Math.round(count / 50) * 10);
        assert.deepEqual(perSecond, [10, 30, 10], JSON.stringify(served));
      },
      { nodes: 3 },
    ));

  it("exceeds a storage quota after a crash by no more than the crashed node's last writes", () => {
    const cluster = new Outage();
    cluster.createTable("t", ["h", "p"]);
    cluster.admin("setQuota", { group: "acme", rows: 40, keys: ["t"] });
    for (let n = 0; n < 20; n++) cluster.put("t", `a${n}`, n);
    cluster.pass(3000);
    const { primary } = cluster.fragment("t");
    const unreported = 3;
    for (let n = 0; n < unreported; n++) cluster.put("t", `b${n}`, n);
    cluster.stop("crash", primary);
    const put = (key: string): unknown =>
      fieldsOf(cluster.request(subjects.query("t", "put"), { key, doc: {} }).fault).code;
    for (let n = 0; n < 60; n++) put(`${"iq"[n % 2]}${n}`);
    cluster.pass(5000);
    for (let n = 0; n < 20; n++) put(`c${n}`);
    const { length } = cluster.scan("t");
    assert.ok(length >= 40 && length <= 40 + unreported, `${length} rows`);
    assert.equal(fieldsOf((cluster.admin("quotas").quotas as Fields[])[0]?.rows).used, length);
    assert.equal(put("last"), "NOT_POSSIBLE");
    cluster.close();
  });

  it("holds a crashed router's locks until an unavailable participant has recovered", () => {
    const cluster = new SimulatedCluster();
    const { world } = cluster;
    cluster.ok("_cluster", "createTable", { name: "t", partitioning: "range", splitAt: ["m"], replicas: 1 });
    const [first, second] = cluster.ok("_cluster", "fragments", { table: "t" }).fragments as Fields[];
    assert.notEqual(first?.primary, second?.primary);
    cluster.loses = ({ kind }) => kind !== "prepare";
    cluster.send("_cluster", "transact", { ops: ["a", "x"].map((key) => ({ table: "t", op: "put", key, doc: {} })) });
    cluster.pass(200);
    const participant = world.seats.find(({ name }) => name === second?.primary) ?? assert.fail();
    world.restSeat(participant, "by the test");
    cluster.killRouter();
    // Well beyond the three seconds, but before the fragment is rebuilt from its log.
    cluster.pass(7000);
    assert.notEqual(cluster.send("t", "put", { key: "a", doc: { other: true }, deadlineMs: 1000 })().fault, undefined);
    cluster.ok("t", "put", { key: "b", doc: {} });
    world.wakeSeat(participant);
    assert.deepEqual([cluster.get("t", "a")?.doc, cluster.get("t", "x")?.doc], [{}, {}]);
    world.close();
  });

  it("keeps the old tenant names in the load history when the tenant key changes", () =>
    simulate(
      async ({ db, world }) => {
        startForecaster(world, 1000, testHash);
        await db.admin.createTable({ name: "t", tenantKey: "prefix:/", fragments: 1 });
        const namesAfterLoad = async (): Promise<string[]> => {
          for (let n = 0; n < 400; n++, await sleep(10)) await db.table("t").get("acme/eu:1");
          const stored = world.log.records(streams.load).map(({ bytes }) => Buffer.from(bytes).toString("latin1"));
          return ["tenant:acme", "tenant:acme/eu"].filter((name) =>
            stored.some((text) => new RegExp(`${name}(?!/)`).test(text)),
          );
        };
        assert.deepEqual(await namesAfterLoad(), ["tenant:acme"]);
        await db.admin.alterTable({ name: "t", tenantKey: "prefix::" });
        assert.deepEqual(await namesAfterLoad(), ["tenant:acme", "tenant:acme/eu"]);
      },
      { sampleIntervalMs: 1000 },
    ));
});
