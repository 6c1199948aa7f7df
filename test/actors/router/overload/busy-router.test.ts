// Admission control in a router that is itself the bottleneck: nodes always have room, but few queries start per turn.

import assert from "node:assert/strict";
import { Admission, type AdmissionPorts } from "../../../../actors/router/overload/admission.js";
import { admissionPolicies } from "../../../../actors/router/overload/tuning.js";
import type { Arrival } from "../../../../actors/router/request-tracker.js";
import { tenantUserOf } from "../../../../src/api/tenant/credential.js";
import type { Context } from "../../../../src/base/kernel/context.js";
import { seededRandom } from "../../../../src/base/kernel/random.js";

const turnMs = 100;
const key = { partition: "string" };

class BusyRouter {
  private readonly context = { nowMs: 0, random: seededRandom(1) };
  private readonly running: (Arrival | undefined)[] = [];
  private readonly admission = new Admission(admissionPolicies.core, {
    config: { reach: "core" },
    tracker: { hasRoom: () => true, usedShare: () => 0 },
    windows: { isAnyFull: () => false },
    reports: { add: () => undefined, isRateLimited: () => false },
    locations: {
      views: () => [{ tables: new Map([["t", { name: "t", key, tenantKey: "partition" }]]) }],
      table: () => undefined,
    },
    start: (_request: unknown, _context: unknown, arrival?: Arrival) => {
      this.running.push(arrival);
      return [];
    },
  } as unknown as AdmissionPorts);

  constructor(private readonly user = "") {
    this.admission.viewChanged();
  }

  /** Returns how many of 100 gets are rejected before they reach the router. */
  shedEarly(user: string, body?: object): number {
    const decide = () => this.admission.shedEarly(user, this.context.nowMs, "foreshard.query.t.get", body);
    return Array.from({ length: 100 }, decide).filter((rejection) => rejection !== undefined).length;
  }

  /** Returns the number of rejected gets. */
  get(tenant: string, count: number): number {
    const request = { kind: "request", subject: "foreshard.query.t.get", user: this.user, from: { reply: 0 } } as const;
    const replies = Array.from({ length: count }, () =>
      this.admission.accept({ ...request, body: { key: tenant, deadlineMs: 2000 } }, this.context as Context),
    );
    return replies.flat().length;
  }

  /** Each turn starts 1,024 queries and receives `perTenant` from each tenant. Returns the number rejected on arrival. */
  flood(seconds: number, tenants: readonly string[], perTenant: number): number {
    let rejected = 0;
    for (let turn = 0; turn < (seconds * 1000) / turnMs; turn++) {
      this.context.nowMs += turnMs;
      this.admission.nowMs = this.context.nowMs;
      for (const arrival of this.running.splice(0)) arrival?.finished(false);
      this.admission.resume(this.context as Context);
      for (const tenant of tenants) rejected += this.get(tenant, perTenant);
    }
    return rejected;
  }
}

describe("a busy router", () => {
  it("sheds only while a flood lasts", () => {
    const router = new BusyRouter();
    assert.equal(router.flood(1, ["t0"], 800), 0);
    assert.ok(router.flood(4, ["t0"], 1600) > 0);
    router.flood(2, ["t0"], 10);
    assert.equal(router.get("t0", 10_000), 0);
  });

  it("sheds a flooding tenant early if its credential or a decoded body names it, and no other tenant", () => {
    const claims = { id: "i", issuedAtMs: 0, expiresAtMs: 1, role: "writer", tables: [] } as const;
    const [heavy, light] = [tenantUserOf({ ...claims, tenant: "t0" }), tenantUserOf({ ...claims, tenant: "t1" })];
    const router = new BusyRouter(heavy);
    router.flood(3, ["t0"], 2000);
    assert.ok(router.shedEarly(heavy) > 90 && router.shedEarly(heavy, { key: "t0" }) > 90);
    assert.deepEqual([router.shedEarly(light), router.shedEarly(heavy, { key: "t0", deadlineMs: 60_000 })], [0, 0]);
  });

  it("sheds early what exceeds the bound of its queue, before an overload is detected", () => {
    const router = new BusyRouter();
    assert.equal(router.get("t0", 1024 + admissionPolicies.core.maxQueued + 1), 1);
    assert.deepEqual([router.shedEarly("", { key: "t0" }), router.shedEarly("", { key: "t1" })], [99, 0]);
  });

  it("accepts a small burst of a quiet tenant while many others flood it", () => {
    const router = new BusyRouter();
    const tenants = Array.from({ length: 100 }, (_, at) => `t${at}`);
    router.flood(3, tenants, 16);
    assert.ok(router.flood(0.5, tenants, 16) > 0, "the router is shedding");
    assert.equal(router.get("quiet", 20), 0);
  });
});
