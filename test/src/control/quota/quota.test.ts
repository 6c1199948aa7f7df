// Tests quota definitions: validation, row ownership, storage in the ledger, and predicted exhaustion.

import assert from "node:assert/strict";
import { readSize } from "../../../../src/base/text/size.js";
import { applyEvent, emptyView } from "../../../../src/control/ledger/fold.js";
import { fullByForecast, fullByGrowth } from "../../../../src/control/quota/outlook.js";
import { ownershipOf } from "../../../../src/control/quota/ownership.js";
import { claimedBy, type Quota, quotaAfter } from "../../../../src/control/quota/quota.js";
import { positionOf } from "../../../../src/data/table/key.js";
import type { KeyValue } from "../../../../src/data/table/table.js";
import { quotaText } from "../../../compat/ledger-texts.js";
import { testHash } from "../../../hash.js";
import { must } from "../../../results.js";

describe("quotas", () => {
  it("keep omitted fields and remove null ones", () => {
    const first = must(quotaAfter(undefined, { group: "acme", rows: 10, keys: "notes" }));
    assert.deepEqual(first, { group: "acme", rows: 10, keys: ["notes"] });
    const second = must(quotaAfter(first, { group: "acme", perSecond: 5, rows: null }));
    assert.deepEqual({ ...second }, { group: "acme", perSecond: 5, rows: undefined, keys: ["notes"] });
  });

  it("reject invalid values and name the valid ones", () => {
    const refusals: readonly (readonly [object, RegExp])[] = [
      [{ rows: 0 }, /from 1 to .*remove the user/],
      [{ perSecond: -5 }, /perSecond.* whole number/],
      [{ bytes: 1e300 }, /bytes must be/],
      [{ rows: "many" }, /rows must be/],
      [{ rows: 1.5 }, /whole number/],
      [{ rows: 5 }, /keys that are charged to "acme"/],
      [{ rows: 5, keys: [] }, /needs the tables or keys/],
      [{ rows: 5, keys: ["no table:x"] }, /key pattern.* table:key or table:prefix\*/],
      [{ rows: 5, keys: [7] }, /"7".* key pattern/],
      [{ rows: 5, keys: Array.from({ length: 17 }, (_, n) => `t${n}`) }, /at most 16/],
      [{ group: "" }, /name of a client group/],
    ];
    for (const [options, message] of refusals) {
      const refused = quotaAfter(undefined, { group: "acme", ...options });
      assert.ok(!refused.ok && refused.fault.code === "BAD_REQUEST", JSON.stringify(options));
      assert.match(refused.fault.message, message);
    }
  });

  it("charge a row to the closest claim on its partition key", () => {
    const of = (group: string, ...keys: string[]): Quota => ({ group, keys });
    const quotas = [
      of("all", "notes"),
      of("acme", "notes:acme", "notes:acme/*"),
      of("eu", "notes:acme/eu/*"),
      of("n", "notes:42"),
    ];
    const owner = (first: KeyValue, sort?: KeyValue): string | undefined => {
      const key =
        sort === undefined ? { partition: "any" as const } : { partition: "any" as const, sort: "any" as const };
      const table = { partitioning: "hash" as const, key };
      const position = must(positionOf(table, sort === undefined ? [first] : [first, sort], testHash));
      return ownershipOf(quotas, "notes", table)?.of(position);
    };
    assert.deepEqual(
      [
        owner("acme"),
        owner("acme", 7),
        owner("acme/1"),
        owner("acme/eu/1"),
        owner("acmeco"),
        owner(42),
        owner(["acme", 1]),
      ],
      ["acme", "acme", "acme", "eu", "all", "n", "acme"],
    );
    assert.equal(ownershipOf(quotas, "orders", { partitioning: "hash", key: { partition: "any" } }), undefined);
    assert.deepEqual(claimedBy(quotas, of("new", "x", "notes:42")), { group: "n", key: "notes:42" });
  });

  it("are read, replaced and removed in the ledger format of release 0.2", () => {
    const view = emptyView(0);
    const long = { group: "long", rows: 1, keys: Array.from({ length: 16 }, (_, at) => `${at}`.padEnd(40, "é")) };
    const other = { group: "other", perSecond: 5, keys: [] };
    const quotasWith = (slot: number, quota: Quota | undefined): Quota[] => {
      for (const event of quotaText(slot, quota)) applyEvent(view, event);
      return [...view.quotas.values()];
    };
    assert.deepEqual(quotasWith(0, long), [long]);
    assert.deepEqual(quotasWith(1, other), [long, other]);
    assert.deepEqual(quotasWith(0, { ...long, keys: [] }), [other, { ...long, keys: [] }]);
    assert.deepEqual(quotasWith(0, undefined), [other]);
  });

  it("predict when they will be reached", () => {
    const hour = 3_600_000;
    const at = (hours: number, used: number) => ({ atMs: hours * hour, used });
    assert.equal(fullByGrowth(at(0, 100), at(10, 200), 300), 20 * hour);
    assert.equal(fullByGrowth(at(0, 100), at(10, 100), 300), null);
    assert.equal(fullByGrowth(undefined, at(10, 100), 300), null);
    assert.equal(fullByGrowth(at(10, 100), at(10.01, 200), 300), null, "a few seconds of history are not extrapolated");
    assert.equal(fullByGrowth(undefined, at(10, 300), 300), 10 * hour);
    const steps = Float32Array.from({ length: 12 * 8 }, (_, at) => Math.floor(at / 8) * 10);
    const series = [
      { origin: 100, steps },
      { origin: 100, steps },
    ];
    assert.equal(fullByForecast(series, 60_000, 101 * 60_000, 100), 107 * 60_000);
    assert.equal(fullByForecast(series, 60_000, 101 * 60_000, 1000), null);
  });

  it("accept sizes with units", () => {
    assert.deepEqual(["500", "10k", "1.5 MB", "2GiB", "1 KiB", "7b"].map(readSize), [
      500,
      10_000,
      1_500_000,
      2 ** 31,
      1024,
      7,
    ]);
    assert.deepEqual(["", "-1", "1.5", "many", "1e9", "2 GB/s"].map(readSize), [
      undefined,
      undefined,
      undefined,
      undefined,
      undefined,
      undefined,
    ]);
  });
});
