// Each row's key is a letter, in the order of the writes.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { clusterTimeMs } from "../../../../cluster/backup/cluster-time.js";
import { readCatalog, writeCatalog } from "../../../../cluster/backup/continuous/catalog.js";
import { program } from "../../../../scripts/cli/program.js";
import { jumpDelayMs } from "../../../../src/base/kernel/reference-clock.js";
import { override } from "../../../sim/combined/virtual-time.js";
import { type Site, simulate } from "../simulated.js";

const hourMs = 3_600_000;
const doubtful = /clock jumped/;

async function begin(site: Site): Promise<number> {
  await site.db.admin.createTable({ name: "t", fragments: 1 });
  await site.startBackup();
  return site.put("t", "a");
}

function jump({ world }: Site, byMs: number, waitMs: number): Promise<void> {
  for (const { clock } of world.seats) clock.jumpWall(byMs);
  return sleep(waitMs);
}

/** A cluster that starts has no other time than that of its clocks. */
function restartWithJump(site: Site, byMs: number): Promise<void> {
  for (const seat of site.world.seats) site.world.crash(seat, "a restart");
  return jump(site, byMs, 8000);
}

describe("a TTL that is set before the cluster has followed a clock jump", () => {
  it("lasts for its whole length", () =>
    simulate(async (site) => {
      await site.db.admin.createTable({ name: "t", fragments: 1 });
      await jump(site, 8 * hourMs, 2000);
      await site.db.table("t").put("a", {}, { ttlMs: 2 * jumpDelayMs });
      await sleep(jumpDelayMs + 4000);
      assert.notEqual(await site.db.table("t").get("a"), null);
      await sleep(jumpDelayMs);
      assert.equal(await site.db.table("t").get("a"), null);
    }));
});

describe("a continuous backup across a clock jump", () => {
  for (const byMs of [192 * hourMs, -hourMs]) {
    it(`is unaffected by five seconds with an error of ${byMs} ms, as is expiry`, () =>
      simulate(async (site) => {
        const before = await begin(site);
        await site.db.table("t").put("b", {}, { ttlMs: 600_000 });
        await jump(site, byMs, 5000);
        await jump(site, -byMs, 0);
        await site.db.table("t").put("c", {}, { expiresAt: new Date(site.nowMs() + 600_000) });
        assert.notEqual(await site.db.table("t").get("b"), null);
        assert.deepEqual(
          [await site.keysAt("t", await site.put("t", "d")), await site.keysAt("t", before)],
          ["abcd", "a"],
        );
        assert.deepEqual(site.warnings, []);
      }));

    it(`refuses only the times that a lasting error of ${byMs} ms has skipped`, () =>
      simulate(async (site) => {
        const before = await begin(site);
        await jump(site, byMs, jumpDelayMs + 4000);
        const during = (await site.put("t", "b")) - byMs;
        await jump(site, -byMs, 4000);
        await site.db.table("t").put("c", {}, { expiresAt: new Date(site.nowMs() + 600_000) });
        const after = await site.put("t", "d");
        await site.put("t", "e");
        assert.deepEqual([await site.keysAt("t", after), await site.keysAt("t", before)], ["abcd", "a"]);
        await assert.rejects(site.keysAt("t", during), doubtful);
        assert.match(await site.doctor(), /up to date.*\n.*gap/);
        assert.doesNotMatch(site.warnings.join(), /copied again/);
      }));

    for (const seesError of [true, false])
      it(`survives restarts with an error of ${byMs} ms that it ${seesError ? "sees" : "misses"}`, () =>
        simulate(async (site) => {
          const before = await begin(site);
          await site.stopBackup();
          await restartWithJump(site, byMs);
          if (seesError) await site.startBackup();
          await site.put("t", "b");
          await site.stopBackup();
          await restartWithJump(site, -byMs);
          const unseen = await site.put("t", "c");
          await site.startBackup();
          const after = await site.put("t", "d");
          await site.put("t", "e");
          assert.deepEqual([await site.keysAt("t", after), await site.keysAt("t", before)], ["abcd", "a"]);
          await assert.rejects(site.keysAt("t", unseen), doubtful);
          assert.doesNotMatch(site.warnings.join(), /copied again/);
        }));
  }

  it("refuses a time that the clock showed twice, but restores the latest state", () =>
    simulate(async (site) => {
      const once = await begin(site);
      await sleep(20_000);
      await restartWithJump(site, -20_000);
      await sleep(5000);
      const twice = await site.put("t", "b");
      await assert.rejects(site.keysAt("t", twice), doubtful);
      assert.deepEqual([await site.keysAt("t", once), await site.keysAt("t")], ["a", "ab"]);
    }));

  it("resumes a catalog of release 0.3 that ends in the future", () =>
    simulate(async (site) => {
      await begin(site);
      await site.stopBackup();
      await restartWithJump(site, 600_000);
      await site.startBackup();
      await site.stopBackup();
      const catalog = await readCatalog(site.folder);
      assert.equal(catalog?.format, 1);
      await writeCatalog(site.folder, { ...catalog, periods: undefined });
      await restartWithJump(site, -600_000);
      const unseen = await site.put("t", "b");
      await site.startBackup();
      assert.equal(await site.keysAt("t", await site.put("t", "c")), "abc");
      await assert.rejects(site.keysAt("t", unseen), doubtful);
      assert.equal((await readCatalog(site.folder))?.format, 2);
    }));

  it("is not called up to date if its last report is from the future", () =>
    simulate(async (site) => {
      await site.db.admin.reportBackup({ name: "dead", oldestMs: 1, gaps: [], coveredUntilMs: site.nowMs() + hourMs });
      assert.match(await site.doctor(), /dead is behind .*ahead of.* clock/);
    }));

  it("does not depend on the clock of its own machine", async () => {
    const command = await program(["restore"]);
    await simulate(async (site) => {
      const before = await begin(site);
      override(Date, { now: () => site.nowMs() + 192 * hourMs });
      assert.equal(await site.keysAt("t", await site.put("t", "b")), "ab");
      assert.ok(Math.abs((await clusterTimeMs(site.db, "t")) - site.nowMs()) < 1000);
      override(Date, { now: () => site.nowMs() - hourMs });
      assert.deepEqual(
        [await site.keysAt("t", await site.put("t", "c")), await site.keysAt("t", before)],
        ["abc", "a"],
      );
      const words = ["restore", "--files-only", "--from", site.folder, "--at", "1s ago"];
      await assert.rejects(command.parseAsync(words, { from: "user" }), /give --at an absolute time/);
    });
  });
});
