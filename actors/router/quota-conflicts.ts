// Finds the quotas that would reject a part of an announced load.

import type { QuotaLine } from "../../src/api/protocol/admin.js";
import { ownedKeys } from "../../src/control/quota/quota.js";
import {
  everyGroup,
  isMultiplier,
  type Profile,
  rateOf,
  tenantOfProfile,
} from "../../src/prediction/forecast/profile.js";
import { isWrite, loadKinds } from "../../src/prediction/load/kinds.js";
import { everyTenant, isTenantGroup } from "../../src/prediction/load/tenant-group.js";

/** A quota that an announced load would exceed. */
export interface QuotaConflict {
  readonly group: string;
  readonly amount: "perSecond" | "rows" | "bytes";
  readonly limit: number;
  /** The expected use during the event. */
  readonly needed: number;
  /** The cause and the remedy. */
  readonly text: string;
}

export interface AnnouncedLoad {
  readonly profile: Profile;
  readonly toMs: number;
  /** Queries per second of the profile's group without the announcement, and what the announcement adds. */
  readonly usualRate: number;
  readonly rate: number;
}

export function quotaConflicts(quotas: readonly QuotaLine[], load: AnnouncedLoad): QuotaConflict[] {
  const hasOwnRate = quotas.some(({ group, perSecond }) => group === load.profile.group && perSecond.limit !== null);
  return quotas.flatMap((quota) => [
    ...(quota.group === everyTenant && hasOwnRate ? [] : rateConflict(quota, load)),
    ...(chargesRows(quota, load.profile) ? storageConflicts(quota, load) : []),
  ]);
}

function rateConflict({ group, perSecond }: QuotaLine, { profile, rate, usualRate }: AnnouncedLoad): QuotaConflict[] {
  const { limit, used } = perSecond;
  if (limit === null) return [];
  const conflict = (exact: number, cause: string, raised = group): QuotaConflict[] => {
    const needed = Math.round(exact);
    const remedy = `raise it with: foreshard quota set ${raised} --rate ${Math.ceil(needed * 1.2)}`;
    const text = `${cause} ${limit} operations/s, and about ${needed} are expected; ${remedy}`;
    return needed > limit ? [{ group, amount: "perSecond", limit, needed, text }] : [];
  };
  const own = `the quota of ${group} is`;
  if (profile.group === everyGroup) return group === everyTenant ? [] : conflict(used * profile.factor, own);
  if (group === profile.group)
    return conflict(Math.max(Math.max(used, usualRate) + rate, isMultiplier(profile) ? used * profile.factor : 0), own);
  if (!isTenantGroup(profile.group) || isTenantGroup(group)) return [];
  return group === everyTenant
    ? conflict(usualRate + rate, "on each node, the default quota of tenants is", profile.group)
    : conflict(used + rate, `if the requests come from client group ${group}, its quota is`);
}

/** Whether the rows that the profile's group writes may count towards this quota. */
function chargesRows({ group, keys }: QuotaLine, profile: Profile): boolean {
  const tenant = tenantOfProfile(profile);
  return keys.map(ownedKeys).some(({ table, key }) => {
    const isOwn = key === undefined || group === profile.group || key.replace(/\W+$/, "") === tenant;
    return isOwn && profile.targets.some((target) => target.table === table);
  });
}

function storageConflicts({ group, rows, bytes }: QuotaLine, { profile, toMs }: AnnouncedLoad): QuotaConflict[] {
  const writes = loadKinds.filter((kind, at) => isWrite(at) && kind !== "update" && kind !== "delete");
  const perSecond = writes.reduce((sum, kind) => sum + (profile.rates[kind] ?? 0), 0);
  if (perSecond === 0 && rateOf(profile) > 0) return [];
  const added = (perSecond * profile.durationMs) / 1000;
  const amounts = [
    { amount: "rows", use: rows, more: added },
    { amount: "bytes", use: bytes, more: (added * bytes.used) / Math.max(1, rows.used) },
  ] as const;
  return amounts.flatMap(({ amount, use: { limit, used, fullMs }, more }) => {
    const needed = Math.round(used + more);
    if (limit === null || (needed < limit && (fullMs ?? toMs) >= toMs)) return [];
    const cause = needed > used ? `if the writes add rows, about ${needed} are expected` : "it will be reached by then";
    const remedy = `raise it with: foreshard quota set ${group} --${amount} N`;
    return {
      group,
      amount,
      limit,
      needed,
      text: `the quota of ${group} is ${limit} ${amount}, and ${cause}; ${remedy}`,
    };
  });
}
