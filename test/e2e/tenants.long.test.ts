// Tenants behind one login, on a real cluster.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { headers } from "nats";
import { until } from "../../cluster/nats-server/until.js";
import { backUp, restore } from "../cluster/backup/support.js";
import { hangMs } from "../hang.js";
import { answerOf, GuardedCluster, told } from "./guarded-cluster.js";

const program = new URL("../../scripts/foreshard.js", import.meta.url).pathname;
const hostile = "<b>\u001b[2J *.>";
const encoded = "%3Cb%3E%1B%5B2J%20%2A.%3E";

describe("tenants", function () {
  this.timeout(120_000);
  const bench = new GuardedCluster();
  const typed = headers();
  typed.set("Content-Type", "application/json");

  const cli = async (...words: string[]): Promise<string> => {
    const env = { ...process.env, FORESHARD_URL: bench.cluster.natsUrl };
    return (await promisify(execFile)(process.execPath, [program, ...words], { env })).stdout;
  };
  /** Sends a plain NATS request, and returns `ok` or the error. */
  const plain = async (subject: string, body: object): Promise<string> => {
    const options = { headers: typed, timeout: hangMs };
    const answer = answerOf(await bench.nats.request(`foreshard.query.${subject}`, JSON.stringify(body), options));
    return "fault" in answer ? `${told(answer).code} ${told(answer).message}` : "ok";
  };

  before(async () => {
    await bench.begin({ nodes: 1, forecasters: 1, sampleInterval: "100ms", capacity: "400", page: "127.0.0.1:0" });
    await cli("table", "create", "orders", "--fragments", "1", "--tenant-key", "prefix:/");
  });
  afterEach(() => bench.assertUnharmed());
  after(() => bench.close());

  it("are declared with the table, and the declaration is described and restored", async () => {
    const { client } = bench;
    assert.match(await cli("table", "describe", "orders"), /key string, tenant key prefix:\/, /);
    assert.equal(await plain("_cluster.createTable", { name: "notes", fragments: 1, tenantKey: "partition" }), "ok");
    assert.match(await plain("_cluster.createTable", { name: "bad", tenantKey: "sort" }), /^BAD_REQUEST .*prefix:\//);
    await assert.rejects(
      client.admin.createTable({ name: "bad", key: "number", tenantKey: "prefix:/" }),
      /has no prefix/,
    );
    await assert.rejects(
      client.admin.createTable({ name: "orders", ifAbsent: true }),
      /tenantKey prefix:\/ instead of none/,
    );
    await restore(client, await backUp(client, await bench.folder(), ["notes"]), { notes: "copy" });
    assert.equal((await client.cluster.table("copy")).table.tenantKey, "partition");
  });

  it("get their own rows from a batch that mixes tenants and keys without one", async () => {
    const orders = bench.client.table("orders");
    const keys = ["a/1", "b/1", "none", "a/2", "/1", `${hostile}/1`, "b/2"];
    await Promise.all(keys.map((key) => orders.put(key, { key })));
    assert.deepEqual(
      (await orders.getMany(keys)).map((row) => row?.doc.key),
      keys,
    );
  });

  it("are limited to their own rate or the default", async () => {
    const { admin } = bench.client;
    const rejection = async (key: string): Promise<string | undefined> =>
      (await Promise.all(Array.from({ length: 8 }, () => plain("orders.get", { key, deadlineMs: 1000 })))).find(
        (one) => one !== "ok",
      );
    const isLimited = (key: string, pattern: RegExp) =>
      until(async () => pattern.test((await rejection(key)) ?? ""), hangMs, 10);
    await admin.setQuota({ group: "tenant:a", perSecond: 1 });
    assert.ok(await isLimited("a/1", /^OVERLOADED group tenant:a .*quota of 1 /));
    assert.equal(await rejection("b/1"), undefined);
    await admin.setQuota({ group: "tenant:c", perSecond: 1000 });
    await admin.setQuota({ group: "tenant:*", perSecond: 1 });
    assert.ok(await isLimited("b/1", /^OVERLOADED tenant:b exceeds the default of 1 /));
    assert.deepEqual([await rejection("c/1"), await rejection("none")], [undefined, undefined]);
    await assert.rejects(
      admin.setQuota({ group: `tenant:${hostile}`, perSecond: 1 }),
      new RegExp(`as tenant:${encoded}$`),
    );
    await assert.rejects(admin.setQuota({ group: "tenant:*", rows: 1, keys: "orders" }), /takes only a rate/);
    await admin.removeQuota("tenant:*");
    assert.ok(await until(async () => (await rejection("b/1")) === undefined, hangMs, 10));
  });

  it("are served while another floods, which is named as the cause of the peak", async () => {
    const page = async (path: string): Promise<string> => (await fetch(new URL(path, bench.cluster.pageUrl))).text();
    let [isFlooding, rejected] = [true, 0];
    const flooding = Array.from({ length: 150 }, async () => {
      while (isFlooding) if ((await plain("orders.get", { key: `${hostile}/1`, deadlineMs: 300 })) !== "ok") rejected++;
    });
    try {
      assert.ok(await until(async () => rejected > 100, hangMs, 10));
      for (let n = 0; n < 40; n++) assert.equal(await plain("orders.get", { key: `light${n % 20}/1` }), "ok");
      const lines = [`Busiest tenants by work: ${encoded} (`, `In orders, tenant ${encoded} causes `];
      const isShown = async (): Promise<boolean> => {
        const html = await page("/");
        return lines.every((line) => html.includes(line));
      };
      assert.ok(await until(isShown, hangMs, 100));
      const { series, peakTenant } = await bench.client.cluster.forecast({ table: "orders" });
      assert.equal(peakTenant?.tenant, encoded);
      // The planner may have split the flooded fragment by now, and each half has its own series.
      assert.deepEqual(
        new Set(series.map(({ group }) => group).filter((group) => /^tenant:(%|light)/.test(group))),
        new Set([`tenant:${encoded}`]),
      );
      assert.equal(new Set(series.map(({ fragment, group }) => `${fragment}/${group}`)).size, series.length);
    } finally {
      isFlooding = false;
      await Promise.all(flooding);
    }
    assert.doesNotMatch(await page("/metrics"), /%3Cb|<b>|light\d/);
  });
});
