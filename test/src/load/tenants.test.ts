import assert from "node:assert/strict";
import fc from "fast-check";
import { type Course, peakTenantOf } from "../../../src/forecast/peak-tenant.js";
import { seededRandom } from "../../../src/kernel/random.js";
import { createAdmission } from "../../../src/load/admission.js";
import { DelayQueue, type Queued } from "../../../src/load/delay-queue.js";
import { LargestTenants, maxSelectedTenants } from "../../../src/load/largest-tenants.js";
import { TenantQueue } from "../../../src/load/tenant-queue.js";

describe("a tenant queue", () => {
  it("returns every item once, each tenant's in order, and keeps nothing afterwards", () => {
    const step = fc.tuple(fc.constantFrom("push", "push", "push", "shift", "pop", "expire"), fc.nat(3), fc.nat(9));
    const holds = fc.property(fc.array(step, { maxLength: 80, size: "max" }), (steps) => {
      const queue = new TenantQueue<{ tenant: string; work: number; at: number }>(({ work }) => work);
      const held = new Set<{ tenant: string; work: number; at: number }>();
      const shift = (): void => {
        const item = queue.shift();
        assert.equal(
          item,
          [...held].find(({ tenant }) => tenant === (item?.tenant ?? tenant)),
        );
        if (item !== undefined) held.delete(item);
      };
      steps.forEach(([what, tenant, work], at) => {
        const item = { tenant: `t${tenant}`, work, at };
        if (what === "push") queue.push(item.tenant, item);
        if (what === "push") held.add(item);
        if (what === "shift") shift();
        const removed =
          what === "pop" ? [queue.popLargest()] : queue.shiftWhile((old) => what === "expire" && old.at < at - work);
        for (const one of removed) assert.ok(one === undefined || held.delete(one));
        assert.deepEqual([queue.length, queue.work], [held.size, [...held].reduce((sum, one) => sum + one.work, 0)]);
      });
      while (held.size > 0) shift();
      assert.deepEqual([queue.length, queue.tenants, queue.first], [0, 0, undefined]);
    });
    fc.assert(holds, { seed: 1 });
  });

  it("divides work, not items, equally", () => {
    const queue = new TenantQueue<number>((work) => work);
    for (let n = 0; n < 1000; n++) for (const work of [50, 1]) queue.push(`t${work}`, work);
    const taken = Array.from({ length: 510 }, () => queue.shift());
    assert.equal(taken.filter((work) => work === 50).length, 10);
  });
});

type Arrivals = (nowMs: number) => readonly (readonly [group: string, tenant: string])[];

/** Each server handles one operation per millisecond, and returns the served and rejected ones as `group tenant`. */
const servers: Record<string, (arrivals: Arrivals) => { served: string[]; rejected: string[] }> = {
  "by delay"(arrivals) {
    const queue = new DelayQueue<Queued & { name: string }>(20, 400);
    const [served, rejected]: [string[], string[]] = [[], []];
    for (let nowMs = 0; nowMs < 2000; nowMs++) {
      const times = { sinceMs: nowMs, maxWaitMs: 50, deadlineAtMs: nowMs + 5000 };
      for (const [group, tenant] of arrivals(nowMs))
        queue.add(group, { name: `${group} ${tenant}`, work: 1, ...times }, tenant);
      rejected.push(...queue.shed(nowMs).map(({ name }) => name));
      served.push(queue.take(nowMs, () => true)?.name ?? "");
    }
    return { served, rejected };
  },
  "by configured capacity"(arrivals) {
    const admission = createAdmission<string>({ perSecond: 1000, burstMs: 1, waitMs: 40, maxWaiting: 2000 });
    const [served, rejected]: [string[], string[]] = [[], []];
    for (let nowMs = 0; nowMs < 2000; nowMs++)
      for (const [group, tenant] of arrivals(nowMs))
        for (const { kind, item } of admission.offer(group, 1, `${group} ${tenant}`, nowMs, tenant))
          (kind === "admitted" ? served : rejected).push(item);
    return { served, rejected };
  },
};

for (const [name, serve] of Object.entries(servers))
  describe(`admission ${name}`, () => {
    const flood = ["app", "flood"] as const;

    it("rejects only the flooding tenant of a group", () => {
      const { served, rejected } = serve((nowMs) => [
        flood,
        flood,
        flood,
        ...(nowMs % 4 === 0 ? [["app", "light"] as const] : []),
      ]);
      assert.deepEqual([...new Set(rejected)], ["app flood"]);
      assert.ok(served.filter((one) => one === "app light").length >= 498);
    });

    it("gives a group no larger share for having many tenants", () => {
      const { served, rejected } = serve((nowMs) => [
        ["app", `a${nowMs}`],
        ["app", `b${nowMs}`],
        ["solo", ""],
      ]);
      assert.ok(served.filter((one) => one === "solo ").length >= 980);
      assert.ok(rejected.filter((one) => one.startsWith("app")).length > 2500);
    });
  });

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
