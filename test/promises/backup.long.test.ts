// What docs/operate/backup.md promises about rates, times, drops, settings and existing tables.

import assert from "node:assert/strict";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { restoreBackup } from "../../cluster/backup/restore.js";
import { restoreWhole } from "../../cluster/backup/restore-whole.js";
import { takeBackup } from "../../cluster/backup/take.js";
import { pastTime } from "../../scripts/cli/time-argument.js";
import { simulate } from "../cluster/backup/simulated.js";
import { backUp, restore, rowsOf } from "../cluster/backup/support.js";
import { codeIn, pageText, tableIn } from "../project/docs/pages.js";

const page = pageText("docs/operate/backup.md");
const MiB = 2 ** 20;

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1000;
}

describe("the manual on backups", function () {
  this.timeout(120_000);

  it("keeps a backup and a restore to their rate, and leaves a restore without one unlimited", () =>
    simulate(async ({ db, root }) => {
      db.cluster.publications = async () => [];
      await db.admin.createTable({ name: "t", fragments: 1 });
      for (let key = 0; key < 16; key++) await db.table("t").put(`${key}`, { text: "x".repeat(MiB / 8) });
      const [folder, rateBytes] = [join(root, "slow"), MiB / 8];
      const options = { folder, tables: undefined, since: undefined, rateBytes, onProgress() {} };
      const backupS = await secondsOf(() => takeBackup(db, options));
      const limitedS = await secondsOf(() => restore(db, folder, { t: "limited" }, { rateBytes }));
      const freeS = await secondsOf(() => restore(db, folder, { t: "free" }));
      const fastS = await secondsOf(() => backUp(db, root, ["t"]));
      // One pass over the rows takes 16 s at this rate. Verifying them counts too.
      assert.deepEqual(
        [backupS, limitedS, fastS, freeS].map((seconds) => seconds >= 16),
        [true, true, false, false],
      );
    }));

  it("reads each example of a time", () => {
    const [absolute, unix, relative] = tableIn(page.split("### Choose a time")[1] ?? "").map(([, cell]) =>
      codeIn(cell),
    );
    const read = pastTime("--at");
    const times = [absolute, unix].flatMap((texts = []) => texts.map(read));
    assert.deepEqual(times, Array(4).fill(Date.UTC(2026, 2, 1, 9, 30)));
    const [now = 0, earlier = 0] = relative?.map(read) ?? [];
    assert.equal(Math.round((now - earlier) / 60_000), 10);
  });

  for (const force of [false, true])
    it(`ends a table at its last checkpoint if ${force ? "the drop is forced" : "the backup is over five seconds late"}`, () =>
      simulate(async (site) => {
        const { admin } = site.db;
        await admin.createTable({ name: "t", fragments: 1 });
        await site.startBackup();
        const earlyMs = await site.put("t", "a");
        await sleep(2000);
        const journal = admin.journal.bind(admin);
        const delay = sleep(8000);
        admin.journal = (...args) => delay.then(() => journal(...args));
        await sleep(1500);
        const lateMs = await site.put("t", "b");
        assert.equal(Math.round(await secondsOf(() => admin.dropTable("t", { force }))), force ? 0 : 5);
        await sleep(20_000);
        assert.equal(await site.keysAt("t", earlyMs), "a");
        await assert.rejects(site.keysAt("t", lateMs), { code: /NOT_POSSIBLE|UNKNOWN_TABLE/ });
      }));

  it("restores the latest logins and settings, even as of an earlier time", () =>
    simulate(async (site) => {
      const { db, folder } = site;
      db.cluster.publications = async () => [];
      await db.admin.createTable({ name: "t", fragments: 1 });
      await site.startBackup();
      const atMs = await site.put("t", "a");
      await sleep(12_000);
      await site.put("t", "b");
      site.loginsRevision = "after a revocation";
      await db.admin.setPolicy({ mode: "reactive" });
      await sleep(12_000);
      await site.stopBackup();
      await db.admin.dropTable("t", { force: true });
      await db.admin.setPolicy({ mode: "static" });
      const imported: unknown[] = [];
      db.admin.importLogins = async ({ revision }) => {
        imported.push(revision);
        return { users: [], skipped: [], revocations: 0 } as never;
      };
      await restoreWhole(db, { folder, atMs, tables: undefined, names: new Map(), onProgress() {} });
      assert.deepEqual(
        [await db.table("t").count(), imported, (await db.cluster.plan())[0]?.policy.mode],
        [1, [site.loginsRevision], "reactive"],
      );
    }));

  it("never overwrites a table, even an empty one or without a check in advance", () =>
    simulate(async ({ db, root }) => {
      db.cluster.publications = async () => [];
      for (const name of ["t", "empty"]) await db.admin.createTable({ name, fragments: 1 });
      await db.table("t").put("k", { n: 1 });
      const folder = await backUp(db, root, ["t"]);
      await db.table("t").put("k", { n: 2 });
      for (const name of ["t", "empty"]) {
        const before = await rowsOf(db, name);
        const options = { folder, tables: undefined, names: new Map([["t", name]]), onProgress() {} };
        await assert.rejects(restoreBackup(db, options), { code: "TABLE_EXISTS" });
        assert.deepEqual(await rowsOf(db, name), before);
      }
    }));
});
