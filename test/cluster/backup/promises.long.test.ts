// What docs/operate/backup.md promises about the contents of backups and the effects of restores.

import assert from "node:assert/strict";
import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { readCatalog } from "../../../cluster/backup/continuous/catalog.js";
import { coverageOf } from "../../../cluster/backup/continuous/coverage.js";
import { restoreSettingsOnly } from "../../../cluster/backup/restore-whole.js";
import { takeBackup } from "../../../cluster/backup/take.js";
import { type Client, FaultError } from "../../../cluster/client/index.js";
import { backupChecks } from "../../../cluster/monitoring/health/backups.js";
import { operationNames, operationOf } from "../../../src/api/protocol/operations.js";
import { type Site, simulate } from "./simulated.js";
import { backUp, restore, rowsOf } from "./support.js";

const unavailable = new FaultError({ code: "UNAVAILABLE", message: "no primary" });

async function reshape({ admin, cluster }: Client, table: string, at?: string): Promise<void> {
  const ids = (await cluster.fragments(table)).map(({ id }) => id);
  if (at === undefined) await admin.merge({ table, left: ids[0] ?? 0, right: ids[1] ?? 0 });
  else await admin.split({ table, fragment: ids.at(-1) ?? 0, at });
}

const boundsOf = async (db: Client, table: string) => (await db.cluster.fragments(table)).map(({ from }) => from);

/** Runs `test` with each kind of backup of what `prepare` has made, which then stays unchanged. */
function inEachKind(
  prepare: (site: Site) => Promise<unknown>,
  test: (site: Site, folder: string, copy: string) => Promise<void>,
): Promise<void> {
  return simulate(async (site) => {
    site.db.cluster.publications = async () => [];
    const first = await backUp(site.db, site.root);
    await site.startBackup();
    await prepare(site);
    const [full, increment] = [await backUp(site.db, site.root), await backUp(site.db, site.root, undefined, first)];
    await sleep(12_000);
    await site.stopBackup();
    for (const [at, folder] of [full, increment, site.folder].entries()) await test(site, folder, `copy${at}`);
  });
}

describe("every kind of backup", () => {
  it("restores a table's settings and rows, also if it was split inside a partition", () =>
    inEachKind(
      async ({ db }) => {
        const key = { partition: "string", sort: "number" } as const;
        const settings = {
          ttlMs: 86_400_000,
          tenantKey: "partition",
          schema: { required: ["n"] },
          partitionSplits: true,
        } as const;
        await db.admin.createTable({ name: "t", key, fragments: 1, ...settings });
        await db.admin.createIndex({ table: "t", name: "by-n", fields: "n", unique: "partition" });
        for (let n = 0; n < 10; n++) await db.table("t").put(["acme", n], { n });
        await db.admin.split({ table: "t", fragment: (await db.cluster.fragments("t"))[0]?.id ?? 0, at: ["acme", 5] });
        assert.ok(String((await boundsOf(db, "t"))[1]).length > "0x12345678".length);
        await db.table("t").put(["acme", 10], { n: 10 });
      },
      async ({ db }, folder, copy) => {
        await restore(db, folder, { t: copy });
        assert.deepEqual({ ...(await db.cluster.table(copy)).table, name: "t" }, (await db.cluster.table("t")).table);
        assert.deepEqual(await rowsOf(db, copy), await rowsOf(db, "t"));
        await assert.rejects(db.table(copy).put(["acme", 11], { n: 1 }), { code: "EXISTS" });
      },
    ));

  it("keeps the form of a unique index, whatever the layout has become", () =>
    inEachKind(
      async ({ db }) => {
        for (const [name, splitAt] of Object.entries({ merged: ["m"], single: [] })) {
          await db.admin.createTable({ name, partitioning: "range", splitAt });
          await db.admin.createIndex({ table: name, name: "by-n", fields: "n", unique: true });
          await db.table(name).put("a", { n: 1 });
        }
        await reshape(db, "merged");
      },
      async ({ db }, folder, copy) => {
        await restore(db, folder, { merged: copy, single: `${copy}s` });
        assert.deepEqual(await boundsOf(db, copy), [null]);
        await reshape(db, copy, "m");
        await assert.rejects(db.table(copy).put("z", { n: 1 }), { code: "EXISTS" });
        await assert.rejects(reshape(db, `${copy}s`, "m"), /created for a single fragment/);
      },
    ));

  let events: unknown;
  it("restores announced events, but only with the settings", () =>
    inEachKind(
      async ({ db }) => {
        await db.admin.createTable({ name: "t", fragments: 1 });
        await db.admin.expect({
          name: "launch",
          table: "t",
          at: "2025-10-10T09:00:00Z",
          for: "1h",
          factor: 3,
        });
        events = await db.cluster.profiles();
        db.admin.importLogins = async () => ({ users: [], skipped: [], revocations: 0 }) as never;
      },
      async ({ db }, folder, copy) => {
        await db.admin.removeProfile("launch");
        await restore(db, folder, { t: copy });
        assert.deepEqual(await db.cluster.profiles(), []);
        assert.equal((await restoreSettingsOnly(db, { folder })).profiles, 1);
        assert.deepEqual(await db.cluster.profiles(), events);
      },
    ));

  it("omits the request ids of single writes", () =>
    inEachKind(
      async ({ db }) => {
        await db.admin.createTable({ name: "t", fragments: 1 });
        await db.table("t").change("k", { n: { add: 1 } }, { upsert: true, requestId: "once" });
      },
      async ({ db }, folder, copy) => {
        await restore(db, folder, { t: copy });
        await db.table(copy).change("k", { n: { add: 1 } }, { upsert: true, requestId: "once" });
        assert.deepEqual((await db.table(copy).get("k"))?.doc, { n: 2 });
      },
    ));

  it("needs operations that only operators may call", () => {
    const own = operationNames.filter((op) => ["backup", "restore"].includes(operationOf(op).command ?? ""));
    assert.ok(own.includes("journal") && own.includes("importUpdates"));
    assert.deepEqual(
      own.filter((op) => operationOf(op).isCommon),
      [],
    );
  });

  it("accepts a new volume, and names what else a folder holds", () =>
    simulate(async (site) => {
      const { db, root, folder } = site;
      const options = { folder: join(root, "once"), tables: [], since: undefined, rateBytes: 2 ** 30, onProgress() {} };
      for (const volume of [options.folder, folder]) mkdirSync(join(volume, "lost+found"), { recursive: true });
      await takeBackup(db, options);
      await site.startBackup();
      assert.ok(
        readdirSync(folder).includes("continuous.json") && readdirSync(options.folder).includes("manifest.json"),
      );
      mkdirSync(join(root, "used", "photos"), { recursive: true });
      await assert.rejects(takeBackup(db, { ...options, folder: join(root, "used") }), /is not empty.*holds photos/);
      await assert.rejects(takeBackup(db, { ...options, folder }), /another backup is writing/);
    }));
});

describe("a continuous backup", () => {
  it("follows splits and merges, with a bounded number of layouts", () =>
    simulate(async (site) => {
      const { db, folder } = site;
      await db.admin.createTable({ name: "t", partitioning: "range" });
      db.admin.pauseTransactions = () => assert.fail("a backup must not pause transactions");
      await site.startBackup();
      const beforeMs = await site.put("t", "a");
      for (const at of [..."bcdefghi", undefined]) await reshape(db, "t", at).then(() => sleep(2000));
      await restore(db, folder, { t: "latest" }, { tables: ["t"] });
      await restore(db, folder, { t: "earlier" }, { tables: ["t"], atMs: beforeMs });
      assert.deepEqual(
        [await boundsOf(db, "latest"), await boundsOf(db, "earlier")],
        [await boundsOf(db, "t"), [null]],
      );
      assert.equal((await readCatalog(folder))?.spans[0]?.definitions.length, 6);
    }));

  for (const hasCopies of [true, false])
    it(`announces ${hasCopies ? "the same first time" : "the end of its first copies"} after a stall and a restart`, () =>
      simulate(async (site) => {
        const { db, folder } = site;
        for (const name of ["a", "b"]) await db.admin.createTable({ name, fragments: 1 });
        const [journal, table] = [db.admin.journal.bind(db.admin), db.table.bind(db)];
        if (!hasCopies)
          Object.assign(db, {
            table: (name: string) => (name === "b" ? { page: () => Promise.reject(unavailable) } : table(name)),
          });
        await site.startBackup();
        const earlyMs = await site.put("a", "x");
        await sleep(2000);
        db.admin.journal = () => Promise.reject(unavailable);
        await sleep(120_000);
        assert.match(JSON.stringify(await db.cluster.incidents()), /backupStalled/);
        await site.stopBackup();
        db.admin.journal = journal;
        Object.assign(db, { table });
        await site.startBackup();
        const { oldestMs, gaps } = coverageOf((await readCatalog(folder)) ?? assert.fail());
        assert.deepEqual([oldestMs < earlyMs, gaps, await site.keysAt("a", earlyMs)], [hasCopies, [], "x"]);
        if (!hasCopies) await assert.rejects(site.keysAt("b", oldestMs - 1), /first copy/);
        assert.equal(await site.keysAt("b", oldestMs), "");
      }));

  it("waits while the cluster is down", () =>
    simulate(async (site) => {
      await site.db.admin.createTable({ name: "t", fragments: 1 });
      await site.startBackup();
      const beforeMs = await site.put("t", "a");
      for (const seat of site.world.seats) site.world.restSeat(seat, "an outage");
      await sleep(60_000);
      for (const seat of site.world.seats) site.world.wakeSeat(seat);
      await sleep(20_000);
      assert.deepEqual(
        [await site.keysAt("t", beforeMs), await site.keysAt("t", await site.put("t", "b"))],
        ["a", "ab"],
      );
      assert.match(site.warnings.join(), /the backup is waiting.*the backup continues/);
    }));

  it("has a gap if it is resumed after --forget", () =>
    simulate(async (site) => {
      await site.db.admin.createTable({ name: "t", fragments: 1 });
      await site.startBackup();
      await sleep(2000);
      await site.stopBackup();
      await site.db.admin.reportBackup({ name: (await readCatalog(site.folder))?.name ?? "", remove: true });
      const meanwhileMs = await site.put("t", "a");
      await site.startBackup();
      await assert.rejects(site.keysAt("t", meanwhileMs), /has a gap from/);
      assert.equal(await site.keysAt("t"), "a");
    }));

  it("is reported by doctor from a lag of 30 seconds on", () => {
    const report = { name: "b", oldestMs: 0, coveredUntilMs: 9, gaps: [], reportAgeMs: 0 };
    const states = [29_000, 31_000].map((lagMs) => backupChecks([{ ...report, lagMs }])[0]?.state);
    assert.deepEqual(states, ["well", "warning"]);
  });
});
