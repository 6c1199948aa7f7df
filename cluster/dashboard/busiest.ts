// Describes where the load comes from: the busiest client groups, tenants and fragments, and the tenant behind a peak.

import { partitionOfFragment } from "../../src/base/names/subjects.js";
import { courseOf, peakTenantOf, peakTenantText } from "../../src/prediction/forecast/peak-tenant.js";
import { isTenantGroup, tenantName } from "../../src/prediction/load/tenant-group.js";
import type { ClusterMonitor } from "../monitoring/collector/monitor.js";

const maxBusiest = 3;

export function busiestOf(monitor: ClusterMonitor): string[] {
  const { traffic, poller } = monitor;
  const fragmentName = (id: number): string => {
    const view = poller.views().get(partitionOfFragment(id));
    return `${view?.tables.get(view.fragments.get(id)?.table ?? -1)?.name ?? "?"}/${id}`;
  };
  const groupWork = traffic.groupWork();
  return [
    ...largestShares("Busiest client groups by work", groupWork, (group) => (isTenantGroup(group) ? undefined : group)),
    ...largestShares("Busiest tenants by work", groupWork, (group) =>
      isTenantGroup(group) ? tenantName(group) : undefined,
    ),
    ...largestShares("Busiest fragments by work", traffic.fragmentWork(), fragmentName),
    ...peakTenants(monitor),
  ];
}

/** Keys without a name count only toward the total. */
function largestShares<K>(
  title: string,
  rates: ReadonlyMap<K, number>,
  nameOf: (key: K) => string | undefined,
): string[] {
  const active = [...rates].filter(([, rate]) => rate > 0).sort(([, a], [, b]) => b - a);
  const total = active.reduce((sum, [, rate]) => sum + rate, 0);
  const shares = active
    .filter(([key]) => nameOf(key) !== undefined)
    .slice(0, maxBusiest)
    .map(([key, rate]) => `${nameOf(key)} (${Math.round((rate / total) * 100)} %)`);
  return shares.length === 0 ? [] : [`${title}: ${shares.join(", ")}`];
}

/** One line for each of the busiest tables that have a tenant key. */
function peakTenants({ poller, nodeForecasts }: ClusterMonitor): string[] {
  const tables = [...poller.views().values()].flatMap((view) =>
    [...view.tables.values()].flatMap(({ id, name, tenantKey }) => {
      if (tenantKey === undefined) return [];
      const series = (view.order.get(id) ?? []).flatMap((fragment) => nodeForecasts.series(fragment, "short"));
      return [{ name, series, load: series.reduce((sum, { news }) => sum + (news.max.at(-1) ?? 0), 0) }];
    }),
  );
  return tables
    .sort((a, b) => b.load - a.load)
    .slice(0, maxBusiest)
    .flatMap(({ name, series }) => {
      const found = peakTenantOf(series.map(({ news }) => courseOf(news)));
      return found === undefined ? [] : [`In ${name}, ${peakTenantText(found)}`];
    });
}
