// Admission control in a router that is itself the bottleneck: nodes always have room, but few queries start per turn.

import assert from "node:assert/strict";
import { Admission, type AdmissionPorts } from "../../../../actors/router/overload/admission.js";
import { admissionPolicies } from "../../../../actors/router/overload/tuning.js";
import type { Arrival } from "../../../../actors/router/request-tracker.js";
import type { Context } from "../../../../src/kernel/context.js";
import { seededRandom } from "../../../../src/kernel/random.js";

const turnMs = 10;
const key = { partition: "string" };

class BusyRouter {
  private readonly context = { nowMs: 0, random: seededRandom(1) };
  private readonly running: (Arrival | undefined)[] = [];
  private readonly admission = new Admission(admissionPolicies.core, {
    config: { reach: "core" },
    tracker: { hasRoom: () => true },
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

  constructor() {
    this.admission.viewChanged();
  }

  /** Returns the number of rejected gets. */
  get(tenant: string, count: number): number {
    const request = { kind: "request", subject: "foreshard.query.t.get", user: "", from: { reply: 0 } } as const;
    const replies = Array.from({ length: count }, () =>
      this.admission.accept({ ...request, body: { key: tenant, deadlineMs: 2000 } }, this.context as Context),
    );
    return replies.flat().length;
  }

  /** Each turn starts 256 queries and receives `perTenant` from each tenant. Returns the number rejected on arrival. */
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
    assert.equal(router.flood(1, ["t0"], 200), 0);
    assert.ok(router.flood(4, ["t0"], 400) > 0);
    router.flood(2, ["t0"], 10);
    assert.equal(router.get("t0", 10_000), 0);
  });

  it("accepts a small burst of a quiet tenant while many others flood it", () => {
    const router = new BusyRouter();
    const tenants = Array.from({ length: 100 }, (_, at) => `t${at}`);
    router.flood(3, tenants, 4);
    assert.ok(router.flood(0.5, tenants, 4) > 0, "the router is shedding");
    assert.equal(router.get("quiet", 20), 0);
  });
});
