// Metrics of continuous backups.

import type { ClusterMonitor } from "../collector/monitor.js";
import type { MetricSet } from "./metric-set.js";

export function backupMetrics({ gauge }: MetricSet, monitor: ClusterMonitor): () => void {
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
