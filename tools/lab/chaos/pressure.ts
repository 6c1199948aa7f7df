// Resource faults: a full disk, and ten times the normal load.

import type { KeyClients } from "../workload/keys/clients.js";
import { type Draw, type FaultContext, type FaultKind, type Injection, seconds } from "./fault.js";

export const floodTable = "flood";
/** Maximum number of concurrent writers in an overload. */
export const floodWriters = 5_000;

const minWriters = 500;
const times = 10;
const lookBackMs = 3_000;
const MiB = 1024 * 1024;

export const pressureFaults: readonly FaultKind[] = [
  { name: "disk", groups: [], needs: ["disk"], joins: false, lastsMs: [2_000, 5_000], inject: fillDisk },
  { name: "overload", groups: [], needs: [], joins: false, lastsMs: [2_000, 5_000], inject: overload },
];

async function fillDisk({ fixture }: FaultContext, { lastsMs }: Draw): Promise<Injection | undefined> {
  const { disk } = fixture.cluster;
  if (typeof disk === "string") return undefined;
  const bytes = await disk.fill();
  return {
    words: `the disk of ${where(fixture)} is full (${Math.round(bytes / MiB)} MiB of ballast) for ${seconds(lastsMs)}`,
    atMs: performance.now(),
    lasting: { forMs: lastsMs, end: () => disk.free() },
  };
}

function where({ cluster }: FaultContext["fixture"]): string {
  return cluster.ready.natsServers.length === 1 ? "everything" : "one nats-server";
}

/**
 * Concurrency is ten times the replies per second so far. Each request is retried until it gets a reply or times out.
 */
async function overload({ fixture, flood }: FaultContext, { lastsMs }: Draw): Promise<Injection | undefined> {
  const rate = answeredPerSecond(fixture.load);
  const writers = Math.min(floodWriters, Math.max(minWriters, Math.round(rate * times)));
  flood.start(writers);
  return {
    words: `${writers} concurrent writers for ${seconds(lastsMs)} (baseline ${Math.round(rate)} operations/s)`,
    atMs: performance.now(),
    lasting: {
      forMs: lastsMs,
      async end() {
        await flood.stop();
      },
    },
  };
}

function answeredPerSecond({ history }: KeyClients): number {
  const sinceNs = (performance.now() - lookBackMs) * 1e6;
  let answered = 0;
  for (let at = history.length - 1; at >= 0 && (history[at]?.returnNs ?? 0) >= sinceNs; at--)
    if (history[at]?.ending === "ok") answered++;
  return (answered / lookBackMs) * 1_000;
}
