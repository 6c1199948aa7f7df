// Enforces the quota `tenant:*`: the rate of each tenant that has none of its own. It applies on each node separately,
// because the leader cannot divide a rate among the nodes for an unlimited number of tenants.

import { type Fault, fault } from "../kernel/fault.js";
import { createRate } from "../load/rate.js";
import { everyTenant, type TenantGroup } from "../load/tenant-group.js";
import type { Quota } from "./quota.js";

export class DefaultTenantRate {
  private readonly rate = createRate(() => this.rateOf(everyTenant) ?? 0);

  constructor(private readonly quotaOf: (group: string) => Quota | undefined) {}

  /** Admits operations, or returns the reason for rejecting them. */
  take(group: TenantGroup, count: number, nowMs: number): Fault | undefined {
    const limit = this.rateOf(everyTenant);
    if (limit === undefined || this.rateOf(group) !== undefined) return undefined;
    const retryAfterMs = this.rate.take(group, nowMs, count);
    if (retryAfterMs === 0) return undefined;
    const note = `${group} exceeds the default of ${limit} operations per second on one node; reduce the rate, or give the tenant a quota: foreshard quota set ${group} --rate N`;
    return fault("OVERLOADED", note, { retryAfterMs, group, limit });
  }

  refund(group: TenantGroup, count: number): void {
    this.rate.refund(group, count);
  }

  private rateOf(group: string): number | undefined {
    return this.quotaOf(group)?.perSecond;
  }
}
