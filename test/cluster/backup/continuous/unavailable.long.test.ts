// Tables that become unavailable or are dropped during a continuous backup. Keys are letters, in the order of writes.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { defaultTiming } from "../../../../src/base/config/limits.js";
import type { Seat } from "../../../sim/world.js";
import { type Site, simulate } from "../simulated.js";

/** `cache` has one replica of each half. `lost` holds the half from the key m on. */
function withCache(test: (site: Site, lost: Seat) => Promise<void>): Promise<void> {
  return simulate(
    async (site) => {
      const { admin, cluster } = site.db;
      await admin.createTable({ name: "cache", partitioning: "range", splitAt: ["m"], replicas: 1 });
      for (const name of ["orders", "users"]) await admin.createTable({ name, fragments: 1, replicas: 3 });
      const [low, high] = await cluster.fragments("cache");
      const lost = site.world.seats.find(({ name }) => name === high?.primary);
      assert.ok(lost !== undefined && low?.primary !== lost.name);
      await test(site, lost);
    },
    // Otherwise the lost replica would be rebuilt from its log.
    { nodes: 3, timing: { ...defaultTiming, rebuildAfterMs: 1e9 } },
  );
}

const putBoth = ({ db }: Site, key: string) =>
  db.transact(["cache", "orders"].map((table) => ({ table, op: "put", key, doc: {} })));

describe("a continuous backup with an unavailable table", () => {
  it("continues with the others, also after a restart, and catches up without a gap", () =>
    withCache(async (site, lost) => {
      await site.startBackup();
      const before = await site.put("cache", "a");
      await sleep(2000);
      site.world.restSeat(lost, "a lost machine");
      await sleep(20_000);
      await site.put("cache", "b");
      const during = await site.put("orders", "a");
      await site.put("cache", "c");
      assert.deepEqual([await site.keysAt("orders", during), await site.keysAt("cache", before)], ["a", "a"]);
      await assert.rejects(site.keysAt("cache", during), /unavailable.* ends at/);
      assert.match(await site.doctor(), /is behind .*cache is unavailable/);
      await site.stopBackup();
      await site.startBackup();
      await sleep(50_000);
      assert.equal(await site.keysAt("orders", await site.put("orders", "b")), "ab");
      assert.match(JSON.stringify(await site.db.cluster.incidents()), /is stalled: .*cache is unavailable/);
      site.world.wakeSeat(lost);
      await sleep(10_000);
      assert.deepEqual([await site.keysAt("cache", during), await site.keysAt("cache")], ["ab", "abc"]);
      assert.match(await site.doctor(), /^.* is up to date.*$/);
    }));

  for (const tables of [["orders"], undefined])
    it(`can begin meanwhile with ${tables ?? "all tables"}`, () =>
      withCache(async (site, lost) => {
        await site.db.admin.createIndex({ table: "cache", name: "by-n", fields: ["n"], unique: true });
        await site.put("orders", "a");
        site.world.restSeat(lost, "a lost machine");
        await site.startBackup(tables);
        await sleep(20_000);
        assert.equal(await site.keysAt("orders", await site.put("orders", "b")), "ab");
        assert.match(await site.doctor(), tables === undefined ? /cache is unavailable/ : /up to date/);
      }));

  it("refuses the times at which that table took part in transactions unseen", () =>
    withCache(async (site, lost) => {
      await site.startBackup();
      site.world.restSeat(lost, "a lost machine");
      await sleep(20_000);
      await putBoth(site, "a");
      const during = await site.put("orders", "b");
      await sleep(2000);
      site.world.wakeSeat(lost);
      await sleep(10_000);
      await assert.rejects(site.keysAt("cache", during), /has a gap from/);
      assert.deepEqual([await site.keysAt("orders", during), await site.keysAt("cache")], ["ab", "a"]);
    }));

  it("holds back only the tables that an undecided transaction has locked", () =>
    withCache(async (site, lost) => {
      await site.startBackup();
      site.world.restSeat(lost, "a lost machine");
      await assert.rejects(putBoth(site, "x"));
      await sleep(20_000);
      await site.put("orders", "a");
      const during = await site.put("users", "a");
      assert.equal(await site.keysAt("users", during), "a");
      await assert.rejects(site.keysAt("orders", during), /were unavailable/);
      site.world.wakeSeat(lost);
      await sleep(15_000);
      assert.equal(await site.keysAt("orders", during), "a");
    }));
});

describe("a table that is dropped during a continuous backup", () => {
  it("can be restored as of the moment before the drop", () =>
    simulate(async (site) => {
      await site.startBackup();
      for (const key of "abc") {
        await site.db.admin.createTable({ name: "t", fragments: 2 });
        await site.db.table("t").put(key, {});
        // The clocks of simulated hosts drift apart.
        const atMs = Math.max(...site.world.seats.map(({ clock }) => clock.wallMs())) + 1;
        await site.db.admin.dropTable("t");
        assert.ok(site.nowMs() < atMs + 2000, "the drop ends with the backup's report");
        assert.equal(await site.keysAt("t", atMs), key);
      }
    }));
});
