// A range update that is continued or repeated after a restore changes no row twice, and skips none.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { readCatalog } from "../../../cluster/backup/continuous/catalog.js";
import { checkRestore } from "../../../cluster/backup/restore.js";
import type { Client, Row } from "../../../cluster/client/index.js";
import { limits } from "../../../src/base/config/limits.js";
import { skippedEpochs } from "../../../src/base/kernel/lost-versions.js";
import { exportedProgress } from "../../../src/data/query/restored-progress.js";
import { type Site, simulate } from "./simulated.js";
import { backUp, restore } from "./support.js";

const rows = 300;
const raise = { filter: { price: { ge: 0 } }, change: { price: { add: 5 } }, requestId: "raise" };

async function fill(db: Client, partitioning: "hash" | "range" = "hash"): Promise<void> {
  db.cluster.publications = async () => [];
  await db.admin.createTable({
    name: "t",
    key: "number",
    partitioning,
    ...(partitioning === "hash" && { fragments: 2 }),
  });
  const puts = Array.from({ length: rows }, (_, key) => ({ op: "put", key, doc: { price: 0 } }) as const);
  while (puts.length > 0) await db.table<object>("t").batch(puts.splice(0, 50));
}

/** Advances the update by one small step. */
async function advance(db: Client, table = "t"): Promise<void> {
  const stop = new AbortController();
  const options = { rowsPerSecond: 50, signal: stop.signal, onProgress: () => stop.abort(new Error("interrupted")) };
  await assert.rejects(db.table<object>(table).updateRange({ ...raise, ...options }), /interrupted/);
}

async function raisedIn(db: Client, table: string): Promise<number> {
  return (await db.table<object>(table).page({ filter: { price: 5 }, limit: 1000 })).rows.length;
}

/** Returns the number of rows that had been changed before. */
async function assertCompletes(db: Client, table: string): Promise<number> {
  const before = await raisedIn(db, table);
  assert.equal((await db.table<object>(table).updateRange(raise)).updated, rows);
  assert.equal(await raisedIn(db, table), rows);
  return before;
}

async function originOf(db: Client): Promise<object> {
  return { name: "t", id: (await db.admin.journalTables()).tables.find(({ name }) => name === "t")?.id };
}

let copies = 0;
async function restoredAs({ db }: Site, folder: string, atMs?: number, table = "t"): Promise<string> {
  const copy = `copy${++copies}`;
  await restore(db, folder, { [table]: copy }, { tables: [table], atMs });
  return copy;
}

describe("the progress of a range update", () => {
  for (const partitioning of ["hash", "range"] as const)
    it(`goes through full and incremental backups of a ${partitioning} table, and through those of its copy`, () =>
      simulate(async (site) => {
        const { db, root } = site;
        await fill(db, partitioning);
        const untouched = await backUp(db, root);
        await advance(db);
        const full = await backUp(db, root);
        await advance(db);
        const increment = await backUp(db, root, undefined, untouched);
        await assertCompletes(db, "t");
        const finished = await backUp(db, root, ["t"], increment);
        const counts: number[] = [];
        for (const folder of [untouched, full, increment, finished])
          counts.push(await assertCompletes(db, await restoredAs(site, folder)));
        assert.deepEqual(
          counts,
          [...new Set([0, ...counts, rows])].sort((a, b) => a - b),
        );

        const copy = await restoredAs(site, full);
        const second = await restoredAs(site, await backUp(db, root, [copy]), undefined, copy);
        for (const other of [{ change: { price: { add: 6 } } }, { filter: { price: 0 } }])
          await assert.rejects(db.table<object>(second).updateRange({ ...raise, ...other }), /another range, filter/);
        assert.equal(await assertCompletes(db, second), counts[1]);
        await db.admin.dropTable("t");
        await restore(db, full);
        assert.equal(await assertCompletes(db, "t"), counts[1]);
      }));

  it("is cut at the same moment as the rows while the update runs", () =>
    simulate(async (site) => {
      const { db, root } = site;
      await fill(db);
      await site.startBackup();
      const updating = db.table<object>("t").updateRange({ ...raise, rowsPerSecond: 40 });
      const places: [string, number?][] = [];
      for (let link = 0, since: string | undefined; link < 4; link++, await sleep(900)) {
        since = await backUp(db, root, ["t"], since);
        places.push([since], [site.folder, site.nowMs()]);
      }
      await updating;
      await site.stopBackup();
      const counts = new Set<number>();
      for (const [folder, atMs] of places) counts.add(await assertCompletes(db, await restoredAs(site, folder, atMs)));
      assert.ok(counts.size > 2, [...counts].join());
      assert.equal(await assertCompletes(db, await restoredAs(site, site.folder)), rows);
    }));

  it("is in a continuous backup that began later, was stopped meanwhile, or has pruned its first copy", () =>
    simulate(async (site) => {
      const { db, folder } = site;
      await fill(db);
      await advance(db);
      for (const step of [async () => undefined, () => advance(db), () => sleep(10_000)]) {
        await step();
        await site.startBackup(["t"], 4000);
        await sleep(8000);
        await site.stopBackup();
        assert.equal(await assertCompletes(db, await restoredAs(site, folder)), await raisedIn(db, "t"));
      }
      assert.deepEqual(
        (await readCatalog(folder))?.spans.map(({ changes }) => changes),
        [[]],
      );
    }));

  it("keeps its expiry, for more updates than one request holds", () =>
    simulate(async (site) => {
      const { db, root } = site;
      await fill(db);
      for (let key = 0; key < 60; key++)
        await db.table<object>("t").updateRange({ partition: key, change: raise.change });
      const expiries = async (table: string): Promise<Date[]> =>
        Object(await db.admin.savedUpdates("exportUpdates", { table })).rows.map(
          ({ expiresAt }: Row<object>) => expiresAt,
        );
      const folder = await backUp(db, root);
      assert.equal((await expiries("t")).filter(Boolean).length, 60);
      assert.deepEqual(await expiries(await restoredAs(site, folder)), await expiries("t"));
      for (const { clock } of site.world.seats) clock.jumpWall(limits.finishedUpdateMs);
      while ((await expiries("t")).length > 0) await sleep(10_000);
      assert.deepEqual(await expiries(await restoredAs(site, folder)), []);
    }));

  it("stays refused in a copy if a forced recovery has made it unreliable", () =>
    simulate(async (site) => {
      const { db, root } = site;
      await fill(db);
      await advance(db);
      const {
        rows: [{ key, doc }],
      } = Object(await db.admin.savedUpdates("exportUpdates", { table: "t" }));
      const lost = exportedProgress(doc, doc.epoch + skippedEpochs);
      await db.admin.savedUpdates("importUpdates", {
        table: "t",
        updates: [{ key, doc: { ...lost, origin: await originOf(db) } }],
      });
      const copy = await restoredAs(site, await backUp(db, root));
      await assert.rejects(db.table<object>(copy).updateRange(raise), /a recovery was forced/);
    }));

  it("is added to a continuous backup of release 0.4 by a new copy", () =>
    simulate(async (site) => {
      const { db, folder } = site;
      await fill(db);
      await advance(db);
      const journalTables = db.admin.journalTables.bind(db.admin);
      db.admin.journalTables = async () => ({ ...(await journalTables()), clusterVersion: 4 });
      await site.startBackup();
      await site.stopBackup();
      assert.equal((await readCatalog(folder))?.format, 1);
      db.admin.journalTables = journalTables;
      await site.startBackup();
      await site.stopBackup();
      assert.equal(await assertCompletes(db, await restoredAs(site, folder)), await raisedIn(db, "t"));

      db.admin.journalTables = async () => ({ ...(await journalTables()), clusterVersion: 4 });
      const options = { folder, tables: ["t"], names: new Map([["t", "refused"]]) };
      await assert.rejects(checkRestore(db, options), /range updates of t .*cluster version 5/);
    }));
});
