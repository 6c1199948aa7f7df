import assert from "node:assert/strict";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { type Course, peakTenantOf } from "../../../../src/prediction/forecast/peak-tenant.js";
import { LargestTenants, maxSelectedTenants } from "../../../../src/prediction/load/largest-tenants.js";

describe("the largest tenants", () => {
  it("are found among a million tenants with one request each, in constant memory", () => {
    const tenants = new LargestTenants();
    const selected = new Set<string>();
    let maxSize = 0;
    for (let n = 0; n < 1_000_000; n++) {
      for (const tenant of n % 10 === 0 ? [`t${n}`, "large"] : [`t${n}`])
        if (tenants.note(0, tenant, 1)) selected.add(tenant);
      if (n % 10_000 === 0) tenants.age();
      maxSize = Math.max(maxSize, tenants.size);
    }
    assert.deepEqual([...selected], ["large"]);
    assert.ok(maxSize <= 100, `${maxSize} tenants held`);
  });

  it("of 10,000 with a skewed load are stable, stay through a quiet time, and yield to a flood", () => {
    const [tenants, random] = [new LargestTenants(), seededRandom(1)];
    const run = (samples: number, draw: () => number): Set<string> => {
      const selected = new Set<string>();
      for (let n = 1; n <= samples * 1000; n++) {
        const tenant = `t${draw()}`;
        if (tenants.note(0, tenant, 1)) selected.add(tenant);
        if (n % 1000 === 0) tenants.age();
      }
      return selected;
    };
    const skewed = run(100, () => Math.floor(20_000 ** random.next() / 2));
    assert.ok(skewed.has("t0") && skewed.has("t1") && skewed.size <= 4, [...skewed].join());
    assert.equal(run(100, () => 10 + random.below(10_000)).size, 0);
    assert.ok(tenants.note(0, "t0", 1));
    run(50, () => 100 + random.below(12));
    assert.equal(run(50, () => 100 + random.below(12)).size, maxSelectedTenants);
    assert.ok(run(3, () => 77).has("t77"));
  });
});

describe("the tenant behind a peak", () => {
  const course = (group: string, now: number, later: number): Course => ({
    group,
    past: [Number.NaN, now],
    ahead: [now, later],
  });

  it("is the one that rises, and the largest only if the load is level", () => {
    const [large, rest] = [course("tenant:large", 500, 500), course("app", 100, 100)];
    assert.deepEqual(peakTenantOf([large, rest, course("tenant:sale", 0, 400)]), { tenant: "sale", share: 0.4 });
    assert.equal(peakTenantOf([large, rest, course("tenant:sale", 10, 20)])?.tenant, "large");
  });

  it("is nobody if the small tenants rise together, or without load", () => {
    assert.equal(peakTenantOf([course("tenant:large", 500, 550), course("app", 100, 900)]), undefined);
    assert.equal(peakTenantOf([course("tenant:idle", 0, 0)]), undefined);
    assert.equal(peakTenantOf([]), undefined);
  });
});
