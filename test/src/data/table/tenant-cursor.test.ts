import assert from "node:assert/strict";
import { afterBytes, byteText } from "../../../../src/base/kernel/bytes.js";
import { contains } from "../../../../src/data/fragment/range.js";
import { positionOf } from "../../../../src/data/table/key.js";
import { tenantAt } from "../../../../src/data/table/tenant.js";
import { withoutForeignKeys } from "../../../../src/data/table/tenant-range.js";
import { testHash } from "../../../hash.js";
import { must } from "../../../results.js";

const values = [
  "7",
  7,
  "7/a",
  "7/z",
  "7\u0000rival",
  "77/rival",
  "0/rival",
  "rival/7",
  new Date(0),
  Uint8Array.of(0, 255),
];
const keys = values.flatMap((value) => [value, [value], [[value, 1], 2]]);
/** Many keys collide. */
const hash = { ...testHash, h32: (bytes: Uint8Array) => bytes.length % 2 };

describe("the bounds in a tenant's cursor", () => {
  for (const partitioning of ["hash", "range"] as const)
    for (const [tenantKey, tenant] of [
      ["prefix:/", "7"],
      ["partition", "7"],
      ["partition", "0x00ff"],
      ["partition", new Date(0).toISOString()],
    ] as const)
      it(`keep the rows of ${tenant} and hide other keys: ${partitioning}, ${tenantKey}`, () => {
        const table = { partitioning, tenantKey, key: { partition: "any" } } as const;
        const positions = keys.map((key) => must(positionOf(table, [key], hash)));
        const own = positions.filter((position) => tenantAt(table, position) === tenant);
        assert.ok(own.length >= 3);
        for (const bound of [...positions, ...positions.map(afterBytes)])
          for (const range of [
            { from: bound, to: undefined },
            { from: new Uint8Array(0), to: bound },
          ]) {
            const shown = withoutForeignKeys(table, tenant, range);
            assert.doesNotMatch(byteText(shown.to ?? shown.from), /rival/);
            assert.ok(own.every((position) => contains(shown, position) === contains(range, position)));
            assert.ok(positions.every((position) => contains(range, position) || !contains(shown, position)));
          }
      });
});
