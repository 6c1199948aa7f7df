// Single promises of the pages on schemas, quotas, forecasts and incidents.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { incidentMeanings } from "../../cluster/monitoring/messages/incidents.js";
import { accuracyCells } from "../../scripts/cli/forecast-live.js";
import { metadataKey } from "../../src/data/fragment/layout.js";
import { quantileLevels } from "../../src/prediction/forecast/quantiles.js";
import { fragment, get, put, servingAlone } from "../actors/shard/replica-world.js";
import { simulate } from "../cluster/backup/simulated.js";

describe("the manual on schemas", function () {
  this.timeout(120_000);

  it("validates bigints as integers, and limits formatted text and patterns", () =>
    simulate(async ({ db }) => {
      const properties = { n: { type: "integer" }, link: { format: "uri" }, at: { format: "time" } };
      await db.admin.createTable({ name: "t", fragments: 1, schema: { properties } });
      const link = (length: number) => ({ link: "urn:a:".padEnd(length, "a") });
      for (const [valid, invalid] of [
        [{ n: 2n ** 53n - 1n }, { n: 2n ** 53n }],
        [link(2048), link(2049)],
        [{ at: "09:30:00Z" }, { at: "09:30:00" }],
      ] as const) {
        await db.table("t").put("k", valid);
        await assert.rejects(db.table("t").put("k", invalid), { code: "BAD_DOCUMENT" });
      }
      const alter = (length: number) =>
        db.admin.alterTable({ name: "t", schema: { properties: { v: { pattern: "^".padEnd(length, "a") } } } });
      await alter(1024);
      await assert.rejects(alter(1025), /1024/);
    }));
});

describe("the manual on quotas", function () {
  this.timeout(120_000);

  it("allows every kind of delete and touch above both storage limits, also with a unique index", () =>
    simulate(async ({ db }) => {
      await db.admin.createTable({ name: "t", partitioning: "range", splitAt: ["m"] });
      await db.admin.createIndex({ table: "t", name: "i", fields: "key", unique: true });
      const table = db.table("t");
      for (const key of "abcdexyz") await table.put(key, { key });
      await db.admin.setQuota({ group: "small", rows: 1, bytes: 1, keys: ["t"] });
      await sleep(3000);
      await assert.rejects(table.put("f", {}), { code: "NOT_POSSIBLE" });
      await table.touch("a", { ttlMs: 60_000 });
      await table.touch("a", { expiresAt: null });
      await db.transact(async (tx) => {
        for (const key of "ax") await tx.table("t").change(key, {}, { ttlMs: 60_000 });
      });
      await table.delete("a");
      await table.batch([..."bx"].map((key) => ({ op: "delete", key })));
      await db.transact([..."cy"].map((key) => ({ table: "t", op: "delete", key })));
      assert.deepEqual(await table.deleteRange({}), { deleted: 3 });
    }));
});

describe("the manual on forecasts", () => {
  it("shows the share inside the 90 % interval, the loss against the last season, and drift", () => {
    // Each quantile covers half as much as it should.
    const coverage = quantileLevels.map((level) => level / 2);
    const record = { matured: 1000, coverage, maxCoverage: coverage, pinball: 1, naivePinball: 4, drifting: 1 };
    const cells = accuracyCells({ ...record, observed: 1000, missing: 0, late: 0 }, 60_000);
    assert.deepEqual([Number.parseFloat(cells[0] ?? ""), ...cells.slice(1)], [45, "0.25", "yes"]);
  });
});

describe("the manual on incidents", () => {
  it("reports storeCorrupt for damaged metadata, and keeps the node running to copy the replica", () => {
    const { n1 } = servingAlone();
    n1.exec(put("a", 1));
    n1.store.commit({ kind: "commit", writes: [{ key: metadataKey(fragment), value: Uint8Array.of(0xc1) }] });
    n1.restart();
    n1.pass(10);
    assert.match(JSON.stringify(n1.incidents), /storeCorrupt/);
    assert.equal(n1.result(n1.exec(get("a", { level: "any" })))?.op, "fault");
    assert.match(incidentMeanings.storeCorrupt?.is ?? "", /copied again/);
  });
});
