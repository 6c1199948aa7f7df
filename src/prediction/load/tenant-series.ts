// Bounds the series of tenants. Nodes report only the largest tenants of a fragment, but those change over time.

import { partsOfKey, type SeriesKey } from "./aggregator.js";
import { maxSelectedTenants } from "./largest-tenants.js";
import { isTenantGroup } from "./tenant-group.js";

const usualPerFragment = 3 * maxSelectedTenants;
/** Up to this limit, a tenant is kept from one daily peak to the next. */
const maxPerFragment = 16 * maxSelectedTenants;
/** 25 hours of long-horizon slots. */
const dailySlots = 300;

/**
 * The tenant series to forget: those of each fragment that were seen longest ago, beyond the limits. A series seen
 * within the last slot is kept, because its load would otherwise be missing from the forecast.
 */
export function surplusTenantSeries(
  seen: ReadonlyMap<SeriesKey, { readonly atMs: number }>,
  nowMs: number,
  slotMs: number,
): SeriesKey[] {
  const byFragment = new Map<number, { readonly key: SeriesKey; readonly atMs: number }[]>();
  for (const [key, { atMs }] of seen) {
    const { fragment, group } = partsOfKey(key);
    if (!isTenantGroup(group)) continue;
    const series = byFragment.get(fragment) ?? [];
    byFragment.set(fragment, series);
    series.push({ key, atMs });
  }
  const isSurplus = ({ atMs }: { readonly atMs: number }, rank: number): boolean =>
    rank >= usualPerFragment && nowMs - atMs > slotMs * (rank < maxPerFragment ? dailySlots : 1);
  return [...byFragment.values()]
    .flatMap((series) => series.sort((a, b) => b.atMs - a.atMs).filter(isSurplus))
    .map(({ key }) => key);
}
