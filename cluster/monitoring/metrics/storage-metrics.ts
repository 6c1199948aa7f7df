// Metrics of disk space and its forecast.

import { dayMs, storageTuning } from "../../../src/control/storage/tuning.js";
import type { StatePoller } from "../collector/poller.js";
import type { MetricSet } from "./metric-set.js";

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
