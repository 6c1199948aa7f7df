// Renders `/metrics`.
// - Names follow the Prometheus conventions: base units, and `_total` for counters.
// - There are no per-fragment series; cardinality depends on tables, nodes and streams.
// - A scrape waits up to `scrapeWaitMs` for fresh data and then uses cached values.

import { setTimeout as pause } from "node:timers/promises";
import { packageVersion } from "../../platform/version.js";
import type { ClusterMonitor } from "../collector/monitor.js";
import { collectorTuning } from "../tuning.js";
import { backupMetrics } from "./backup-metrics.js";
import { clusterMetrics } from "./cluster-metrics.js";
import { forecastMetrics } from "./forecast-metrics.js";
import { healthMetrics } from "./health-metrics.js";
import { hostMetrics } from "./host-metrics.js";
import { createMetricSet } from "./metric-set.js";
import { natsMetrics } from "./nats-metrics.js";
import { operationMetrics } from "./operation-metrics.js";
import { publicationMetrics } from "./publication-metrics.js";
import { quotaMetrics } from "./quota-metrics.js";
import { storageMetrics } from "./storage-metrics.js";
import { createTableNames } from "./tables.js";

export interface Metrics {
  readonly contentType: string;
  text(): Promise<string>;
}

/** Statistics of the page's HTTP server. */
export interface PageCounts {
  readonly viewers: number;
  readonly refused: number;
}

export function createMetrics(monitor: ClusterMonitor, page: () => PageCounts): Metrics {
  const metricSet = createMetricSet();
  const names = createTableNames(monitor.poller);
  const writers = [
    clusterMetrics(metricSet, monitor, names),
    operationMetrics(metricSet, monitor, names),
    forecastMetrics(metricSet, monitor, names),
    healthMetrics(metricSet, monitor),
    hostMetrics(metricSet, monitor),
    natsMetrics(metricSet, monitor),
    publicationMetrics(metricSet, monitor),
    backupMetrics(metricSet, monitor),
    storageMetrics(metricSet, monitor.poller),
    quotaMetrics(metricSet, monitor),
  ];
  const build = metricSet.gauge("foreshard_build_info", "Always 1; the labels give the running version", [
    "version",
    "node_version",
  ]);
  const viewers = metricSet.gauge("foreshard_page_viewers", "Open dashboards");
  const refused = metricSet.counter("foreshard_page_refused_total", "HTTP requests rejected by limits");
  const unreadable = metricSet.counter(
    "foreshard_lookout_unreadable_total",
    "Messages that the monitor could not decode",
  );

  return {
    contentType: metricSet.contentType,
    async text() {
      const timeout = new AbortController();
      await Promise.race([
        monitor.refresh(),
        pause(collectorTuning.scrapeWaitMs, undefined, { signal: timeout.signal }).catch(() => undefined),
      ]);
      timeout.abort();
      metricSet.begin();
      for (const write of writers) write();
      build(1, { version: packageVersion(), node_version: process.version });
      viewers(page().viewers);
      refused(page().refused);
      unreadable(monitor.unreadable());
      return metricSet.text();
    },
  };
}
