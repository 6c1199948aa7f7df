// Metrics of processes, threads, stores and JetStream.

import type { HostStatistics } from "../collector/host-stats.js";
import type { ClusterMonitor } from "../collector/monitor.js";
import type { MetricSet } from "./metric-set.js";

export function hostMetrics({ gauge, counter }: MetricSet, monitor: ClusterMonitor): () => void {
  const up = gauge("foreshard_host_up", "1 if the process or thread responds", ["host", "role"]);
  const connected = gauge("foreshard_host_connected", "1 if connected to NATS", ["host"]);
  const actors = gauge("foreshard_host_actors", "Running actors", ["host"]);
  const messages = gauge("foreshard_host_messages_waiting", "Queued messages", ["host"]);
  const requests = gauge("foreshard_host_requests_under_way", "Requests in flight", ["host"]);
  const follows = gauge("foreshard_host_follows", "Streams and subjects followed", ["host"]);
  const resident = gauge("foreshard_host_resident_bytes", "Resident memory of the process, shared by its threads", [
    "host",
  ]);
  const heap = gauge("foreshard_host_heap_bytes", "JavaScript heap", ["host"]);
  const late = gauge("foreshard_event_loop_delay_p99_seconds", "p99 event-loop delay", ["host"]);
  const latest = gauge("foreshard_event_loop_delay_max_seconds", "Maximum event-loop delay", ["host"]);
  const taken = counter("foreshard_host_requests_total", "Requests received", ["host", "result"]);
  const caught = counter("foreshard_host_errors_caught_total", "Exceptions in message handlers", ["host"]);
  const cpu = counter("foreshard_node_cpu_seconds_total", "CPU time of the main thread", ["node"]);
  const read = counter("foreshard_node_read_bytes_total", "Bytes read from disk", ["node"]);
  const written = counter("foreshard_node_written_bytes_total", "Bytes written to disk", ["node"]);
  const lost = counter("foreshard_node_samples_lost_total", "Load samples not delivered", ["node"]);
  const aliased = (define: typeof gauge, [own, former]: [string, string], help: string, labels = ["node"]) => {
    const both = [define(own, help, labels), define(former, `Alias of ${own}`, labels)];
    return (...sample: Parameters<ReturnType<typeof gauge>>): void => {
      for (const set of both) set(...sample);
    };
  };
  const waiting = aliased(
    gauge,
    ["foreshard_store_waiting_bytes", "foreshard_lmdb_waiting_bytes"],
    "Bytes not yet flushed",
  );
  const used = aliased(
    gauge,
    ["foreshard_store_used_bytes", "foreshard_lmdb_used_bytes"],
    "Bytes of stored keys and values",
  );
  const file = aliased(gauge, ["foreshard_store_file_bytes", "foreshard_lmdb_file_bytes"], "Size of the store's files");
  const entries = aliased(
    gauge,
    ["foreshard_store_entries", "foreshard_lmdb_entries"],
    "Estimated number of stored keys",
  );
  const compacting = aliased(
    gauge,
    ["foreshard_store_compacting", "foreshard_lmdb_compacting"],
    "1 while the store is being rewritten or converted",
  );
  const compactions = aliased(
    counter,
    ["foreshard_store_compactions_total", "foreshard_lmdb_compactions_total"],
    "Instances compacted or deleted",
    ["node", "result"],
  );
  const reclaimed = aliased(
    counter,
    ["foreshard_store_reclaimed_bytes_total", "foreshard_lmdb_reclaimed_bytes_total"],
    "Disk space that they returned",
  );
  const readers = gauge("foreshard_lmdb_readers", "Always 0 since release 0.5", ["node"]);
  const instances = gauge("foreshard_store_instances", "Open RocksDB instances; 0 until the conversion", ["node"]);
  const pending = gauge("foreshard_store_pending_compaction_bytes", "Bytes that compactions have yet to write", [
    "node",
  ]);
  const stalled = counter("foreshard_store_write_stall_seconds_total", "Time that writes waited for those", ["node"]);
  const storage = gauge("foreshard_jetstream_storage_bytes", "Bytes stored by JetStream for this account");
  const consumers = gauge("foreshard_jetstream_consumers", "JetStream consumers of this account");
  const calls = counter("foreshard_jetstream_api_calls_total", "API calls");
  const errors = counter("foreshard_jetstream_api_errors_total", "Failed API calls");
  const streamMessages = gauge("foreshard_jetstream_stream_messages", "Messages in the stream", ["stream"]);
  const streamBytes = gauge("foreshard_jetstream_stream_bytes", "Size of the stream", ["stream"]);
  const streamAge = gauge("foreshard_jetstream_stream_age_seconds", "Age of the oldest message", ["stream"]);
  const lagging = gauge("foreshard_jetstream_stream_lagging_copies", "Lagging stream replicas", ["stream"]);

  function writeHost(host: string, figures: HostStatistics): void {
    connected(figures.connected ? 1 : 0, { host });
    actors(figures.actors, { host });
    messages(figures.messagesWaiting, { host });
    requests(figures.requestsUnderWay, { host });
    follows(figures.follows, { host });
    resident(figures.rssBytes, { host });
    heap(figures.heapBytes, { host });
    if (figures.role !== "node") {
      late(figures.loopDelayMs / 1000, { host });
      latest(figures.loopDelayMaxMs / 1000, { host });
    }
    caught(figures.errorsCaught, { host });
    taken(figures.requests.taken, { host, result: "taken" });
    taken(figures.requests.refused, { host, result: "refused" });
    taken(figures.requests.undelivered, { host, result: "undelivered" });
    const { store } = figures;
    if (store === undefined) return;
    waiting(figures.storeWaitingBytes, { node: host });
    used(store.usedBytes, { node: host });
    file(store.fileBytes, { node: host });
    entries(store.entries, { node: host });
    readers(store.readers, { node: host });
    instances(store.instances, { node: host });
    if (store.compaction === undefined) return;
    pending(store.compaction.pendingBytes, { node: host });
    stalled(store.compaction.writeStallMs / 1000, { node: host });
    compacting(store.compaction.isRunning ? 1 : 0, { node: host });
    compactions(store.compaction.completed, { node: host, result: "completed" });
    compactions(store.compaction.failed, { node: host, result: "failed" });
    reclaimed(store.compaction.reclaimedBytes, { node: host });
  }

  function writeJetStream(): void {
    const figures = monitor.engine.figures();
    if (figures === undefined) return;
    storage(figures.storageBytes);
    consumers(figures.consumers);
    calls(figures.apiCalls);
    errors(figures.apiErrors);
    for (const { name, messages: count, bytes, firstMs, laggingCopies } of figures.streams) {
      streamMessages(count, { stream: name });
      streamBytes(bytes, { stream: name });
      if (count > 0) streamAge(Math.max(0, Date.now() - firstMs) / 1000, { stream: name });
      lagging(laggingCopies, { stream: name });
    }
  }

  return () => {
    const figures = monitor.figures();
    for (const [host, role] of monitor.roles()) {
      const own = figures.get(host);
      up(own === undefined ? 0 : 1, { host, role });
      if (own !== undefined) writeHost(host, own);
    }
    caught(monitor.errorsCaught(), { host: "supervisor" });
    for (const [node, count] of monitor.traffic.nodes()) {
      cpu(count.cpuMs / 1000, { node });
      read(count.readBytes, { node });
      written(count.writtenBytes, { node });
      lost(count.lostSamples, { node });
    }
    for (const [node, { load }] of monitor.traffic.now()) {
      late(load.loopDelayMs / 1000, { host: node });
      latest(load.loopDelayMaxMs / 1000, { host: node });
    }
    writeJetStream();
  };
}
