// Faults that remove log or ledger data directly in JetStream. The cluster must recover it from the replicas.

import type { JetStreamManager } from "nats";
import { streams } from "../../../src/base/names/subjects.js";
import { readIncidents } from "../live/locations.js";
import { fullestLog, isLog, withStreams } from "../live/nats-admin.js";
import type { FaultContext, FaultKind } from "./fault.js";
import { fileFault } from "./files.js";

export const streamFaults: readonly FaultKind[] = [
  streamFault("logDeleted", fullestLog, ({ streams }, log) => streams.delete(log)),
  streamFault("logPurged", fullestLog, ({ streams }, log) => streams.purge(log)),
  streamFault(
    "ledgerDeleted",
    async () => streams.ledger(0),
    ({ streams }, ledger) => streams.delete(ledger),
  ),
];

function streamFault(
  name: string,
  find: (cluster: FaultContext["fixture"]["cluster"]) => Promise<string | undefined>,
  harm: (manager: JetStreamManager, stream: string) => Promise<unknown>,
): FaultKind {
  return fileFault(name, "stream", async ({ fixture }) => {
    const { cluster, queryClient } = fixture;
    const stream = await find(cluster);
    if (stream === undefined) return undefined;
    const known = await readIncidents(queryClient);
    await withStreams(cluster, (manager) => harm(manager, stream));
    const isHeard = async () => {
      const [newest] = await readIncidents(queryClient);
      return newest !== undefined && newest.atMs > (known[0]?.atMs ?? 0);
    };
    const injected = { words: `${name}: ${stream}`, atMs: performance.now() };
    // A leader detects the loss of its ledger only when it next appends a record.
    return isLog(stream) ? { ...injected, alarm: { words: `the loss of ${stream}`, isHeard } } : injected;
  });
}
