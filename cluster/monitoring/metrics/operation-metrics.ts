// Rate, error and duration metrics: by table and operation at nodes, by operation at routers, and by node.

import { loadKinds } from "../../../src/prediction/load/kinds.js";
import { endings, serviceBoundsMs } from "../../../src/prediction/load/tally.js";
import type { ClusterMonitor } from "../collector/monitor.js";
import type { TableCount } from "../collector/traffic.js";
import type { MetricSet } from "./metric-set.js";
import type { TableNames } from "./tables.js";

type Sum = Pick<TableCount, "ended" | "byTime"> & { serviceMs: number };

export function operationMetrics(
  { gauge, counter, histogram }: MetricSet,
  monitor: ClusterMonitor,
  names: TableNames,
): () => void {
  const operations = counter(
    "foreshard_operations_total",
    "Operations by outcome: done, refused, again (to be retried), unknown",
    ["table", "operation", "outcome"],
  );
  const duration = histogram("foreshard_operation_duration_seconds", "Latency within the node", ["table", "operation"]);
  const byNode = counter("foreshard_node_operations_total", "Operations answered", ["node"]);
  const rate = gauge("foreshard_node_operations_per_second", "Operation rate in the last sample", ["node"]);
  const overloaded = counter("foreshard_node_overloaded_total", "Operations rejected for overload", ["node"]);
  const requestCount = counter("foreshard_router_requests_total", "Requests answered", ["router", "operation"]);
  const failed = counter("foreshard_router_errors_total", "Failed requests", ["router", "operation"]);
  const busy = counter("foreshard_router_seconds_total", "Total request duration", ["router", "operation"]);

  function writeTables(): void {
    for (const { table, operation, sum } of byName(monitor, names)) {
      const labels = { table, operation };
      // Export zeros too: a counter that appears with its first error has no rate until the second.
      for (const [at, outcome] of endings.entries()) operations(sum.ended[at] ?? 0, { ...labels, outcome });
      const bounds = serviceBoundsMs.map((ms) => ms / 1000);
      duration({ bounds, counts: sum.byTime, sum: sum.serviceMs / 1000 }, labels);
    }
  }

  return () => {
    writeTables();
    for (const [node, count] of monitor.traffic.nodes()) {
      byNode(count.operations, { node });
      overloaded(count.overloaded, { node });
    }
    for (const [node, { perSecond }] of monitor.traffic.now()) rate(perSecond, { node });
    for (const { router, operation, requests, errors, busySeconds } of monitor.routers()) {
      requestCount(requests, { router, operation });
      failed(errors, { router, operation });
      busy(busySeconds, { router, operation });
    }
  };
}

function byName(monitor: ClusterMonitor, names: TableNames) {
  const sums = new Map<string, { readonly table: string; readonly operation: string; readonly sum: Sum }>();
  for (const count of monitor.traffic.tables()) {
    const table = names.of(count.partition, count.table);
    const operation = loadKinds[count.kind];
    if (table === undefined || operation === undefined) continue;
    const key = `${table} ${operation}`;
    const known = sums.get(key);
    const sum = { ended: [...count.ended], byTime: [...count.byTime], serviceMs: count.serviceMs };
    sums.set(key, { table, operation, sum: known === undefined ? sum : added(known.sum, sum) });
  }
  return sums.values();
}

function added(a: Sum, b: Sum): Sum {
  return {
    ended: a.ended.map((count, at) => count + (b.ended[at] ?? 0)),
    byTime: a.byTime.map((count, at) => count + (b.byTime[at] ?? 0)),
    serviceMs: a.serviceMs + b.serviceMs,
  };
}
