// Metrics of the load on each NATS server.

import type { ClusterMonitor } from "../collector/monitor.js";
import type { MetricSet } from "./metric-set.js";

export function natsMetrics({ gauge }: MetricSet, monitor: ClusterMonitor): () => void {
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
