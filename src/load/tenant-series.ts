// Bounds the series of tenants. Nodes report only the largest tenants of a fragment, but those change over time.

import { partsOfKey, type SeriesKey } from "./aggregator.js";
import { maxSelectedTenants } from "./largest-tenants.js";
import { isTenantGroup } from "./tenant-group.js";

const maxPerFragment = 3 * maxSelectedTenants;

/**
 * The tenant series to forget: those of each fragment that were seen longest ago, beyond the limit. A series seen after
 * `idleSinceMs` is kept, because its load would otherwise be missing from the forecast.
 */
export function surplusTenantSeries(
  seen: ReadonlyMap<SeriesKey, { readonly atMs: number }>,
  idleSinceMs: number,
): SeriesKey[] {
  const byFragment = new Map<number, { readonly key: SeriesKey; readonly atMs: number }[]>();
  for (const [key, { atMs }] of seen) {
    const { fragment, group } = partsOfKey(key);
    if (!isTenantGroup(group)) continue;
    const series = byFragment.get(fragment) ?? [];
    byFragment.set(fragment, series);
    series.push({ key, atMs });
  }
  return [...byFragment.values()]
    .flatMap((series) => series.sort((a, b) => b.atMs - a.atMs).slice(maxPerFragment))
    .flatMap(({ key, atMs }) => (atMs < idleSinceMs ? [key] : []));
}
