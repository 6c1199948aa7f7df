import assert from "node:assert/strict";
import { storageChecks, storageOutlookSchema } from "../../../../cluster/monitoring/health/storage.js";
import { createMetricSet } from "../../../../cluster/monitoring/metrics/metric-set.js";
import { storageMetrics } from "../../../../cluster/monitoring/metrics/metrics.js";
import { capacityBytes, nodesForData, nodesForWorkingSet } from "../../../../src/control/storage/node-count.js";
import { StorageForecast } from "../../../../src/control/storage/outlook.js";
import { isShortOfSpace, type NodeSpace, trackSpace } from "../../../../src/control/storage/space.js";
import { storageSentences } from "../../../../src/control/storage/texts.js";
import { dayMs } from "../../../../src/control/storage/tuning.js";
import { volumesOf } from "../../../../src/control/storage/volumes.js";

const GiB = 2 ** 30;
const nodes = ["n1", "n2", "n3"];
/** Rows take twice their size. */
const space: NodeSpace = {
  ...{ volume: "", totalBytes: 100 * GiB, freeBytes: 40 * GiB, fileBytes: 60 * GiB, usedBytes: 60 * GiB },
  ...{ isSettled: true, cacheBytes: GiB, rowBytes: 30 * GiB, foreignBytes: 0, parkedBytes: 0, reads: 0 },
};

function forecastOf(changes: Partial<NodeSpace> = {}, rowsPerDay = GiB): StorageForecast {
  const reports = new Map(nodes.map((id) => [id, trackSpace(undefined, { ...space, volume: id, ...changes }, 0)]));
  const growth = { trend: rowsPerDay / dayMs, burst: 0, burstMs: 0, historyMs: 7 * dayMs };
  const table = { name: "events", bytes: changes.rowBytes ?? space.rowBytes, replicas: 3, growth };
  return new StorageForecast([table], volumesOf(reports), nodes);
}

describe("the node count for data", () => {
  const disks = (...nodeBytes: number[]) => ({ nodeBytes, newNodeBytes: 100, replicas: 3 });

  it("leaves room to rebuild a lost node, where there is a node to rebuild on", () => {
    assert.deepEqual(
      [10, 300, 301, 401].map((bytes) => nodesForData(disks(100, 100, 100), bytes)),
      [3, 3, 5, 6],
    );
    assert.equal(nodesForData({ ...disks(100), replicas: 1 }, 150), 2);
  });

  it("gains nothing from one large disk, and scales in only with a margin", () => {
    assert.equal(capacityBytes(disks(100, 100, 900), 3), 300);
    assert.deepEqual(
      [295, 280].map((bytes) => nodesForData(disks(100, 100, 100, 100, 100), bytes)),
      [5, 3],
    );
  });

  it("gives every zone room for its replicas, unless new nodes go elsewhere", () => {
    const nodesFor = (zones: string, bytes: number): number =>
      nodesForData({ ...disks(...Array.from(zones, () => 100)), zones: [...zones] }, bytes);
    assert.deepEqual(
      ["abc", "abcab", "abcabcabc", "abcd", "aaaabc"].map((zones) => nodesFor(zones, 301)),
      [6, 6, 6, 5, 6],
    );
    assert.deepEqual([nodesFor("abcabc", 280), nodesFor("abcabc", 601)], [3, 9]);
  });

  it("keeps the memory that the reads may need", () => {
    const caches = { nodes: 6, cacheBytes: 10, readLimit: 3000, reads: 60_000, misses: 0 };
    assert.equal(nodesForWorkingSet(caches, 1000), 5);
    assert.equal(nodesForWorkingSet({ ...caches, misses: 10_000 }, 1000), 6);
    assert.equal(nodesForWorkingSet({ ...caches, reads: 1000 }, 1000), 1);
    assert.equal(nodesForWorkingSet(caches, 30), 3);
  });
});

describe("the storage outlook", () => {
  it("says when nodes are needed and when the disks are full", async () => {
    const forecast = forecastOf();
    const outlook = storageOutlookSchema.parse(forecast.outlook());
    assert.deepEqual(
      [0, 7, 8, 21].map((days) => forecast.nodesIn(days * dayMs)),
      [3, 3, 5, 6],
    );
    assert.deepEqual(storageSentences(outlook), [
      "Replicas take 180 GiB, and the fullest disk is at 60 %; at 6 GiB a day, measured over 7 days, it will be full in 20 days.",
      "Add nodes or enlarge the disks within 7.5 days: beyond 225 GiB, too little is left for growth and repairs.",
    ]);
    assert.deepEqual(
      [false, true].map((mayGrow) => storageChecks(outlook, mayGrow)[0]?.state),
      ["warning", "well"],
    );
    assert.match(storageChecks(outlook, true)[0]?.found ?? "", /; a restore would take about \d\d min$/);
    assert.match(storageChecks({ ...outlook, dataBytes: 1e6 }, true)[0]?.found ?? "", /under a minute$/);
    const metrics = createMetricSet();
    const write = storageMetrics(metrics, { storage: () => outlook });
    metrics.begin();
    write();
    assert.match(await metrics.text(), /^foreshard_storage_full_seconds 172(7999|8000)/m);
  });

  it("counts parked rows and free pages as free", () => {
    const cluttered = { parkedBytes: 5 * GiB, usedBytes: 70 * GiB, fileBytes: 95 * GiB, freeBytes: 5 * GiB };
    assert.deepEqual(forecastOf(cluttered).outlook(), forecastOf().outlook());
    const isShort = (gib: number) =>
      isShortOfSpace({ diskSpace: () => ({ ...space, ...cluttered, usedBytes: gib * GiB }) });
    assert.deepEqual([79, 81].map(isShort), [false, true]);
  });

  it("does not take rows that are being deleted for overhead", () => {
    let tracked = trackSpace(undefined, space, 0);
    const reports = [{}, { isSettled: false }, { isSettled: false }, { usedBytes: 3 * GiB }, { usedBytes: 3 * GiB }];
    const expansions = reports.map((changes, at) => {
      tracked = trackSpace(tracked, { ...space, rowBytes: GiB, ...changes }, 5000 * (at + 1));
      return tracked.expansion;
    });
    assert.deepEqual(expansions, [2, 2, 2, 2, 3]);
  });

  it("does not take copied rows that have yet to reach the file for compression", () => {
    let tracked = trackSpace(undefined, { ...space, rowBytes: 0 }, 0);
    const expansions = [GiB, 60 * GiB, 60 * GiB].map((usedBytes, at) => {
      tracked = trackSpace(tracked, { ...space, usedBytes }, 5000 * (at + 1));
      return tracked.expansion;
    });
    assert.deepEqual(expansions, [undefined, undefined, 2]);
  });

  it("asks for no nodes that would share the same file system", () => {
    const forecast = forecastOf({ volume: "shared", totalBytes: 220 * GiB });
    assert.ok(forecast.nodesIn(100 * dayMs) <= nodes.length);
    assert.match(storageSentences(forecast.outlook()).join(), /82 %.*6\.7 days.*now.*share one file system/);
    assert.equal(storageChecks(forecast.outlook(), true)[0]?.state, "warning");
  });

  it("keeps the node count of machines that each run several nodes", () => {
    const ids = ["a1", "a2", "b1", "b2"];
    const reports = ids.map((id) => [id, trackSpace(undefined, { ...space, volume: id.charAt(0) }, 0)] as const);
    const table = {
      name: "events",
      bytes: 40 * GiB,
      replicas: 3,
      growth: { trend: 1, burst: 0, burstMs: 0, historyMs: 1 },
    };
    const forecast = new StorageForecast([table], volumesOf(new Map(reports)), ids);
    assert.deepEqual([forecast.nodesIn(dayMs), forecast.outlook().nodesNeeded], [4, null]);
  });

  it("is content with little or no data on disks that other files have nearly filled", () => {
    for (const rowBytes of [0, 1e6]) {
      const forecast = forecastOf({ freeBytes: 5 * GiB, fileBytes: 1e7, usedBytes: 1e7, rowBytes }, 0);
      assert.ok(forecast.nodesIn(dayMs) <= nodes.length);
      assert.equal(storageChecks(forecast.outlook(), false)[0]?.remedy, "");
    }
  });
});
