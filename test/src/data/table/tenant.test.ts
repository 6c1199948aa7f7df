import assert from "node:assert/strict";
import * as fc from "fast-check";
import { compareBytes } from "../../../../src/base/kernel/bytes.js";
import { positionOf, rangeOfPartition, rangeOfPrefix } from "../../../../src/data/table/key.js";
import type { KeyValue, Partitioning, TenantKey } from "../../../../src/data/table/table.js";
import { isTenantKey, tenantAt, tenantOfKey, tenantOfRange } from "../../../../src/data/table/tenant.js";
import { isGroup } from "../../../../src/prediction/load/group.js";
import {
  correctedTenantGroup,
  everyTenant,
  isTenantGroup,
  tenantGroup,
} from "../../../../src/prediction/load/tenant-group.js";
import { testHash } from "../../../hash.js";
import { must } from "../../../results.js";

const tableOf = (tenantKey: TenantKey, partitioning: Partitioning = "range") =>
  ({ partitioning, key: { partition: "any" }, tenantKey }) as const;

describe("the tenant of a key", () => {
  const examples: readonly (readonly [TenantKey, KeyValue, string | undefined])[] = [
    ["partition", "acme/1", "acme/1"],
    ["partition", [["acme", 1], 2], "acme"],
    ["partition", 17, "17"],
    ["partition", Uint8Array.of(0, 255), "0x00ff"],
    ["partition", "", undefined],
    ["partition", [], undefined],
    ["prefix:/", "acme/1/2", "acme"],
    ["prefix:::", ["a:\0é::1", 2], "a:\0é"],
    ["prefix:/", "acme", undefined],
    ["prefix:/", "/1", undefined],
    ["prefix:.", 1.5, undefined],
  ];

  it("is the same for a key, its position and its partition's range", () => {
    for (const [tenantKey, key, tenant] of examples)
      for (const table of [tableOf(tenantKey), tableOf(tenantKey, "hash")]) {
        const { from, to } = must(rangeOfPartition(table, key, testHash));
        const position = must(positionOf(table, [key], testHash));
        const found = [tenantOfKey(tenantKey, key), tenantAt(table, position), tenantOfRange(table, from, to)];
        assert.deepEqual(found, [tenant, tenant, tenant], `${tenantKey} ${String(key)}`);
      }
  });

  it("is found for a prefix only if the prefix includes the whole name", () => {
    const of = (tenantKey: TenantKey, prefix: KeyValue) => {
      const { from, to } = must(rangeOfPrefix(new Uint8Array(0), prefix));
      return tenantOfRange(tableOf(tenantKey), from, to);
    };
    assert.deepEqual([of("prefix:/", "acme/é"), of("partition", ["acme"])], ["acme", "acme"]);
    assert.deepEqual([of("prefix:/", "acme"), of("partition", "acme")], [undefined, undefined]);
  });

  it("of a range is that of every key in it", async () => {
    const key = fc.string({ unit: fc.constantFrom("a", "/", "é", "è"), maxLength: 4 });
    const table = tableOf("prefix:/");
    let judged = 0;
    const holds = fc.property(fc.array(key, { minLength: 3, maxLength: 3 }), key, (keys, start) => {
      const [from, middle, to] = keys.map((one) => must(positionOf(table, [start + one], testHash))).sort(compareBytes);
      assert.ok(from && middle);
      const tenant = tenantOfRange(table, from, to);
      if (tenant === undefined) return;
      judged++;
      assert.equal(tenantAt(table, middle), tenant);
    });
    await fc.assert(holds, { seed: 1, numRuns: 500 });
    assert.ok(judged > 50);
  });

  it("needs a valid declaration", () => {
    for (const given of ["", "sort", "prefix:", "prefix:\n", "prefix:123456789", 1, null])
      assert.ok(!isTenantKey(given));
  });
});

describe("the group name of a tenant", () => {
  it("is bounded, distinct and free of special characters", async () => {
    const hostile = [
      "*",
      ">",
      "a b",
      "a%20b",
      '"}\n',
      "<script>",
      "\u001b[2J",
      "\u202e",
      "\ud800",
      "𝒜".repeat(40),
      "$(x)",
    ];
    const random = await fc.sample(fc.string({ unit: "binary", minLength: 1, maxLength: 90 }), {
      seed: 1,
      numRuns: 500,
    });
    const names = new Set([...hostile, ...random, `${"x".repeat(900)}1`, `${"x".repeat(900)}2`]);
    const groups = new Set([...names].map(tenantGroup));
    assert.equal(groups.size, names.size);
    for (const group of groups) {
      assert.ok(isGroup(group) && isTenantGroup(group) && group !== everyTenant, group);
      assert.doesNotMatch(group, /[\s\p{C}<>&"'`$*\\]/u);
    }
  });

  it("is suggested for a name that needs encoding", () => {
    const given = ["tenant:a b", "tenant:a%20b", "tenant:müller", everyTenant, "a b"];
    assert.deepEqual(given.map(correctedTenantGroup), ["tenant:a%20b", undefined, undefined, undefined, undefined]);
  });
});
