// Where tables may be split, and where the rows of a tenant lie.

import assert from "node:assert/strict";
import { contains } from "../../../../src/data/fragment/range.js";
import { positionOf } from "../../../../src/data/table/key.js";
import { splitKeyBefore } from "../../../../src/data/table/split-key.js";
import type { KeyValue } from "../../../../src/data/table/table.js";
import { tenantOfKey } from "../../../../src/data/table/tenant.js";
import { tenantRanges } from "../../../../src/data/table/tenant-range.js";
import { testHash } from "../../../hash.js";

describe("split keys", () => {
  const position = Uint8Array.of(1, 2, 3, 4, 5, 6);

  it("keep a partition of a hash table together, unless the table allows partition splits", () => {
    assert.deepEqual(splitKeyBefore({ partitioning: "hash" }, position), Uint8Array.of(1, 2, 3, 4));
    assert.deepEqual(splitKeyBefore({ partitioning: "hash", partitionSplits: true }, position), position);
    assert.deepEqual(splitKeyBefore({ partitioning: "range" }, position), position);
  });
});

describe("the ranges of a tenant", () => {
  const date = new Date(0);
  const scalars: KeyValue[] = ["7", "70", "7/a", "7/\0", "70/a", 7, 70, date, date.toISOString(), Uint8Array.of(7)];
  const values = [...scalars, ...scalars.map((one) => [one, "x"]), ...scalars.map((one) => [[one], 1])];

  for (const partitioning of ["hash", "range"] as const)
    for (const tenantKey of ["partition", "prefix:/"] as const)
      it(`hold exactly its rows in a ${partitioning} table with the tenant key ${tenantKey}`, () => {
        for (const partition of ["string", "number", "date", "bytes", "tuple", "any"] as const)
          for (const tenant of ["7", "07", "0x07", date.toISOString()]) {
            const table = { partitioning, tenantKey, key: { partition, sort: "number" } } as const;
            const ranges = tenantRanges(table, tenant, testHash);
            const isScattered = tenantKey !== "partition" || partition === "tuple" || partition === "any";
            assert.equal(ranges === undefined, partitioning === "hash" && isScattered);
            for (const value of values) {
              const at = positionOf(table, [value, 1], testHash);
              if (!at.ok || ranges === undefined) continue;
              const holders = ranges.filter((range) => contains(range, at.value)).length;
              assert.equal(
                holders,
                Number(tenantOfKey(tenantKey, value) === tenant),
                `${partition} ${tenant} ${value}`,
              );
            }
          }
      });
});
