// Metrics of the health verdict, and of each node's capacity and pressure.

import { bottlenecks } from "../../../src/control/health/report.js";
import { isTroubled } from "../../../src/control/health/verdict.js";
import type { ClusterMonitor } from "../collector/monitor.js";
import type { MetricSet } from "./metric-set.js";

export function healthMetrics({ gauge }: MetricSet, monitor: Pick<ClusterMonitor, "health">): () => void {
  const saturated = gauge("foreshard_saturated", "1 while the cluster is saturated");
  const unexplained = gauge("foreshard_unexplained_rejections", "1 while queries are rejected without a bottleneck");
  const degraded = gauge(
    "foreshard_degraded",
    "1 while requests keep failing or missing the objective without a bottleneck",
  );
  const bottleneck = gauge("foreshard_bottleneck", "1 for the resource that limits the cluster", ["resource"]);
  const helps = gauge("foreshard_more_nodes_help", "1 if more nodes would relieve the bottleneck", ["where"]);
  const source = gauge("foreshard_node_capacity_source", "1 for the source of the capacity estimate", [
    "node",
    "source",
  ]);
  const perNode = (name: string, help: string): ((node: string, value: number | undefined) => void) => {
    const put = gauge(name, help, ["node"]);
    return (node, value) => (value === undefined ? undefined : put(value, { node }));
  };
  const nodeSaturated = perNode("foreshard_node_saturated", "1 while the node is saturated");
  const utilization = perNode("foreshard_node_utilization_ratio", "Demand divided by capacity");
  const uncertainty = perNode("foreshard_node_capacity_uncertainty_ratio", "Factor by which the capacity may be wrong");
  const work = perNode("foreshard_node_work_per_second", "Work served, replicated and rejected");
  const capacityWork = perNode("foreshard_node_capacity_work_per_second", "Estimated sustainable work");
  const cpuUsed = perNode("foreshard_node_cpu_used_cores", "CPU used in the last sample");
  const cpuAvailable = perNode("foreshard_node_cpu_available_cores", "CPU available to the node");
  const queueDelay = perNode("foreshard_node_queue_delay_p99_seconds", "p99 wait for admission");
  const shed = perNode("foreshard_node_shed_operations_per_second", "Demand rejected by the node or its clients");
  const diskReads = perNode("foreshard_node_disk_reads_per_second", "Device reads for requests and replication");
  const backgroundReads = perNode("foreshard_node_disk_background_reads_per_second", "Device reads for other work");
  const readLimit = perNode("foreshard_node_disk_read_limit_per_second", "Measured or stated limit of device reads");
  const readTime = perNode("foreshard_node_disk_read_seconds", "Mean duration of a device read, including queues");
  const diskUse = perNode("foreshard_node_disk_utilization_ratio", "Share of the disk's limit that requests use");
  const cacheHits = perNode("foreshard_node_cache_hit_ratio", "Share of reads that did not need the device");
  const ioWait = perNode("foreshard_node_io_wait_ratio", "Share of the time in which a request waited for a read");

  return () => {
    const { verdict, nodes } = monitor.health();
    unexplained(Number(verdict.symptom === "rejections" && isTroubled(verdict)));
    degraded(Number(verdict.symptom !== undefined && isTroubled(verdict)));
    if (verdict.state !== "unknown" || verdict.symptom !== undefined) {
      saturated(Number(verdict.state === "saturated"));
      for (const resource of bottlenecks) bottleneck(Number(verdict.bottleneck === resource), { resource });
      helps(Number(verdict.addNodes === "yes"), { where: "anywhere" });
      helps(Number(verdict.addNodes !== "no"), { where: "elsewhere" });
    }
    for (const node of nodes) {
      source(1, { node: node.id, source: node.source });
      nodeSaturated(node.id, Number(node.bottleneck !== null));
      utilization(node.id, node.utilization);
      uncertainty(node.id, node.uncertainty);
      work(node.id, node.work);
      capacityWork(node.id, node.capacityWork);
      cpuUsed(node.id, node.cpuUsed);
      cpuAvailable(node.id, node.cpuAvailable);
      queueDelay(node.id, node.queueMs === undefined ? undefined : node.queueMs / 1000);
      shed(node.id, node.shedQps);
      if (node.disk === undefined) continue;
      diskReads(node.id, node.disk.readsPerSecond);
      backgroundReads(node.id, node.disk.backgroundReadsPerSecond);
      readLimit(node.id, node.disk.readLimit);
      readTime(node.id, node.disk.readMs / 1000);
      diskUse(node.id, node.disk.utilization);
      cacheHits(node.id, node.disk.cacheHitRate);
      ioWait(node.id, node.disk.ioWait);
    }
  };
}
