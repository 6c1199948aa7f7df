import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import * as z from "zod";
import { readClusterFile } from "../../../../cluster/backup/cluster/files.js";
import { readCatalog } from "../../../../cluster/backup/continuous/catalog.js";
import { type Site, simulate } from "../simulated.js";

/** The logins in the first catalog that covers the present moment. */
async function revisionOnceCovered(site: Site): Promise<string> {
  for (const nowMs = site.nowMs(); ; await sleep(10)) {
    const { coveredMs = 0, cluster } = (await readCatalog(site.folder)) ?? {};
    if (coveredMs > nowMs)
      return (await readClusterFile(site.folder, cluster?.logins ?? "", z.object({ revision: z.string() }))).revision;
  }
}

describe("the logins in a continuous backup", function () {
  this.timeout(120_000);

  it("are as recent as the rows, and are reported while they cannot be read", () =>
    simulate(async (site) => {
      await site.db.admin.createTable({ name: "t", fragments: 1 });
      await site.startBackup();
      for (const afterMs of [0, 330, 660, 990]) {
        await sleep(afterMs);
        site.loginsRevision = `changed after ${afterMs}`;
        assert.equal(await revisionOnceCovered(site), site.loginsRevision);
      }
      site.loginsRevision = undefined;
      await site.put("t", "a");
      await sleep(35_000);
      assert.match(await site.doctor(), /logins.* no supervisor/);
      assert.equal(await site.keysAt("t"), "a");
      assert.equal(await revisionOnceCovered(site), "changed after 990");
      site.loginsRevision = "back";
      await sleep(5000);
      assert.match(await site.doctor(), /is up to date/);
      assert.equal(readdirSync(site.folder).filter((name) => name.endsWith(".cluster")).length, 2);
    }));
});
