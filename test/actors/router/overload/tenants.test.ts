import assert from "node:assert/strict";
import { fault } from "../../../../src/base/kernel/fault.js";
import type { TenantKey } from "../../../../src/data/table/table.js";
import { tenantAt } from "../../../../src/data/table/tenant.js";
import { LoadModel, nodeRate } from "./load-model.js";

/** One tenant sends `burst` requests at once and then five times the capacity; another sends ten per second. */
function flood(reach: "core" | "edge", tenantKey: TenantKey | undefined, burst: number) {
  const model = new LoadModel(reach, tenantKey);
  const user = reach === "core" ? "app" : "";
  model.put(burst, { prefix: "flood/", user });
  model.run(6, 0, () => {
    model.put(nodeRate / 10, { prefix: "flood/", user });
    if (model.nowMs % 100 === 0) model.put(1, { prefix: "light/", user });
  });
  model.run(6);
  assert.equal(model.replies.length, model.sent);
  const light = model.replies.filter(({ key }) => key.startsWith("light/"));
  return { model, light, failed: light.filter((reply) => reply.fault !== undefined).length };
}

for (const reach of ["core", "edge"] as const)
  describe(`tenants behind one login in ${reach === "core" ? "a router" : "a client"}`, () => {
    for (const burst of [0, 5000])
      it(`are served while another floods${burst > 0 ? " beyond the limit of requests in flight" : ""}`, () => {
        const { model, light, failed } = flood(reach, "prefix:/", burst);
        assert.deepEqual([light.length, failed], [60, 0]);
        const waits = light.filter(({ sentMs }) => sentMs > 4000).map(({ sentMs, atMs }) => atMs - sentMs);
        assert.ok(Math.max(...waits) < 1000, `waited ${Math.max(...waits)} ms`);
        assert.ok(model.failures.length > 1000);
        assert.deepEqual([...new Set(model.reported.map(({ group }) => group))], ["tenant:flood"]);
      });

    it("are not told apart without a tenant key", () => {
      assert.ok(flood(reach, undefined, 0).failed > 10);
    });

    it("are not throttled because another exceeds its rate", () => {
      const model = new LoadModel(reach, "prefix:/");
      const table = { partitioning: "range", tenantKey: "prefix:/" } as const;
      const limited = fault("OVERLOADED", "over the rate", { retryAfterMs: 20, limit: 1, group: "tenant:flood" });
      for (let tick = 0; tick < 40; tick++) {
        model.put(50, { prefix: "flood/" });
        model.put(1, { prefix: "light/" });
        model.world.pass(30);
        model.world.serveAll((op) =>
          op.op === "write" && op.steps.every(({ position }) => tenantAt(table, position) === "light")
            ? { op: "write", versions: [1] }
            : { op: "fault", fault: limited },
        );
      }
      const served = model.replies.filter((reply) => reply.key.startsWith("light/") && reply.fault === undefined);
      assert.ok(served.length >= 39, `${served.length} served`);
    });

    it("may send a burst while another has long exceeded its rate", () => {
      const model = new LoadModel(reach, "prefix:/");
      const limited = fault("OVERLOADED", "over the rate", { retryAfterMs: 20, limit: 1, group: "tenant:flood" });
      model.limit = (key) => (key.startsWith("flood/") ? limited : undefined);
      model.rate = 1000;
      model.run(10, 0, () => {
        model.put(10, { prefix: "flood/", deadlineMs: 1000 });
        model.put(model.nowMs === 6000 ? 2000 : 1, { prefix: "light/" });
      });
      const light = model.replies.filter(({ key }) => key.startsWith("light/"));
      assert.ok(light.length > 2400);
      assert.equal(light.filter((reply) => reply.fault !== undefined).length, 0);
    });

    it("are not reported as unserved demand while their login exceeds its rate", () => {
      const model = new LoadModel(reach, "prefix:/");
      const limited = fault("OVERLOADED", "over the rate", { retryAfterMs: 20, limit: 1, group: "app" });
      model.limit = (key) => (key.endsWith("0") ? undefined : limited);
      model.run(6, 0, () => {
        for (let index = 0; index < 60; index++) model.put(1, { prefix: `a${model.sent}/`, deadlineMs: 1000 });
      });
      assert.ok(model.failures.length > 1000);
      assert.deepEqual(model.reported, []);
    });
  });
