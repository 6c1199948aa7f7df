// Renders `/metrics`.
// - Names follow the Prometheus conventions: base units, and `_total` for counters.
// - There are no per-fragment series; cardinality depends on tables, nodes and streams.
// - A scrape waits up to `scrapeWaitMs` for fresh data and then uses cached values.

import { setTimeout as pause } from "node:timers/promises";
import { dayMs, storageTuning } from "../../../src/control/storage/tuning.js";
import { packageVersion } from "../../platform/version.js";
import type { ClusterMonitor } from "../collector/monitor.js";
import type { StatePoller } from "../collector/poller.js";
import { collectorTuning } from "../tuning.js";
import { clusterMetrics } from "./cluster-metrics.js";
import { forecastMetrics } from "./forecast-metrics.js";
import { healthMetrics } from "./health-metrics.js";
import { hostMetrics } from "./host-metrics.js";
import type { MetricSet } from "./metric-set.js";
import { createMetricSet } from "./metric-set.js";
import { operationMetrics } from "./operation-metrics.js";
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

// Metrics of continuous backups.

function backupMetrics({ gauge }: MetricSet, monitor: ClusterMonitor): () => void {
  const lag = gauge("foreshard_backup_lag_seconds", "Age of the latest time that can be restored", ["backup"]);
  const count = gauge("foreshard_backup_gaps", "Periods that cannot be restored", ["backup"]);
  const length = gauge("foreshard_backup_gap_seconds", "Total length of the periods that cannot be restored", [
    "backup",
  ]);
  return () => {
    for (const { name: backup, lagMs, gaps } of monitor.poller.backups()) {
      lag(Math.max(0, lagMs) / 1000, { backup });
      count(gaps.length, { backup });
      length(gaps.reduce((sum, { fromMs, toMs }) => sum + toMs - fromMs, 0) / 1000, { backup });
    }
  };
}

// Metrics of the load on each NATS server.

function natsMetrics({ gauge }: MetricSet, monitor: ClusterMonitor): () => void {
  const perServer = (name: string, help: string) => gauge(name, help, ["server"]);
  const up = perServer("foreshard_nats_server_up", "1 if the NATS server responds");
  const leaders = perServer("foreshard_nats_stream_leaders", "Streams that the server leads");
  const copies = perServer("foreshard_nats_stream_copies", "Streams that the server stores");
  const stored = perServer("foreshard_nats_stored_bytes", "Size of the streams that the server stores");
  const appends = perServer("foreshard_nats_appends_per_second", "Appends to the streams that the server leads");
  const appended = perServer("foreshard_nats_appended_bytes_per_second", "Estimated size of those appends");
  const blocked = gauge("foreshard_nats_balancing_blocked", "1 if the NATS servers cannot be balanced");
  return () => {
    const load = monitor.poller.natsStatus()?.load;
    if (load === undefined) return;
    blocked(load.isBlocked ? 1 : 0);
    for (const { name: server, ...one } of load.servers) {
      up(one.isUp ? 1 : 0, { server });
      leaders(one.leaders, { server });
      copies(one.copies, { server });
      stored(one.storedBytes, { server });
      appends(one.messagesPerS, { server });
      appended(one.bytesPerS, { server });
    }
  };
}

// Metrics of tables that publish their changes.

function publicationMetrics({ gauge }: MetricSet, monitor: ClusterMonitor): () => void {
  const lag = gauge("foreshard_publication_lag_seconds", "Lag of published changes", ["table"]);
  const stuck = gauge("foreshard_publication_stuck", "1 while an error blocks publishing", ["table"]);
  return () => {
    for (const { table, lagMs, why } of monitor.poller.publications()) {
      if (lagMs !== undefined) lag(lagMs / 1000, { table });
      stuck(why === undefined ? 0 : 1, { table });
    }
  };
}

// Metrics of quota usage. Only a bounded number of the most heavily used quotas is exported.

const maxQuotas = 300;
const names = { perSecond: "rate", rows: "rows", bytes: "bytes" } as const;

function quotaMetrics({ gauge }: MetricSet, monitor: ClusterMonitor): () => void {
  const labels = ["group", "quota"];
  const share = gauge("foreshard_quota_used_ratio", "Quota usage: rate, rows or bytes", labels);
  const until = gauge("foreshard_quota_full_seconds", "Predicted time until the limit is reached", labels);
  return () => {
    const limited = monitor.poller.quotas().flatMap((quota) =>
      (["perSecond", "rows", "bytes"] as const).flatMap((field) => {
        const { limit, used, fullMs } = quota[field];
        const at = { group: quota.group, quota: names[field] };
        return limit === null ? [] : [{ at, share: used / limit, fullMs }];
      }),
    );
    for (const one of limited.sort((a, b) => b.share - a.share).slice(0, maxQuotas)) {
      share(one.share, one.at);
      if (one.fullMs !== null) until(Math.max(0, one.fullMs - Date.now()) / 1000, one.at);
    }
  };
}

// Metrics of disk space and its forecast.

export function storageMetrics({ gauge }: MetricSet, poller: Pick<StatePoller, "storage">): () => void {
  const data = gauge("foreshard_storage_bytes", "Disk space of all replicas");
  const planned = gauge("foreshard_storage_planned_bytes", "Disk space that leaves room to rebuild a lost node");
  const growth = gauge("foreshard_storage_growth_bytes_per_second", "Expected growth of all replicas in the next day");
  const full = gauge("foreshard_storage_full_seconds", "Expected time until the first disk is full; at most ten years");
  const used = gauge("foreshard_node_disk_used_ratio", "Share of the disk that is not free or reclaimable", ["node"]);
  return () => {
    const outlook = poller.storage();
    if (outlook === undefined) return;
    data(outlook.dataBytes);
    planned(outlook.plannedBytes);
    growth((1000 * outlook.bytesPerDay) / dayMs);
    full((outlook.fullInMs ?? storageTuning.maxAheadMs) / 1000);
    for (const { nodes, usedShare } of outlook.disks) for (const node of nodes) used(usedShare, { node });
  };
}
