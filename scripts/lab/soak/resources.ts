// Samples the resource use of a soak run. A value that cannot be read, as during a fault, is NaN.

import { relative } from "node:path";
import * as z from "zod";
import { streams } from "../../../src/names/subjects.js";
import { filesUnder } from "../live/disk-usage.js";
import { specOf } from "../live/nats-admin.js";
import { anonymousBytesOf, descriptorCountOf } from "../live/processes.js";
import type { TrialCluster } from "../live/trial-cluster.js";
import type { Resource, Sample } from "./levels.js";
import { processesOf, type Testbed } from "./testbed.js";

type Reading = Omit<Sample, "atMs">;

const MiB = 1024 * 1024;
const historyStreams: readonly string[] = [streams.load, streams.history, streams.audit];
const jetStreamCounts = z.object({ streams: z.number(), consumers: z.number() });

export async function readResources(testbed: Testbed): Promise<readonly Reading[]> {
  const { cluster } = testbed;
  return (await Promise.all([readProcesses(testbed), readJetStream(cluster), readDisk(cluster.dataDir)])).flat();
}

async function readProcesses({ cluster, survivors }: Testbed): Promise<Reading[]> {
  const all = [cluster.pid, ...(await processesOf(cluster)).map(({ pid }) => pid)];
  const read = (resource: Resource, of: (pid: number) => number): Reading[] => [
    ...survivors.map(({ name, pid }) => ({ resource, owner: `${name} (never killed)`, value: of(pid) })),
    { resource, owner: "whole cluster", value: all.reduce((sum, pid) => sum + of(pid), 0) },
  ];
  return [...read("memory MiB", (pid) => anonymousBytesOf(pid) / MiB), ...read("descriptors", descriptorCountOf)];
}

/** Uses the servers' monitoring ports, which cover all accounts. Each replica counts. */
async function readJetStream(cluster: TrialCluster): Promise<Reading[]> {
  const countsOf = async (server: number): Promise<z.infer<typeof jetStreamCounts>> => {
    const { monitorPort } = await specOf(cluster, `nats-${server}`);
    const reply = await fetch(`http://127.0.0.1:${monitorPort}/jsz`, { signal: AbortSignal.timeout(3000) });
    return jetStreamCounts.parse(await reply.json());
  };
  const counts = await Promise.all(cluster.ready.natsServers.map((_, at) => countsOf(at))).catch(() => undefined);
  return (["consumers", "streams"] as const).map((resource) => ({
    resource,
    owner: "all NATS servers",
    value: counts?.reduce((sum, one) => sum + one[resource], 0) ?? Number.NaN,
  }));
}

async function readDisk(dataDir: string): Promise<Reading[]> {
  const totals = new Map<string, Reading>();
  for (const { path, bytes } of await filesUnder(dataDir)) {
    const [resource, owner] = categoryOf(relative(dataDir, path));
    totals.set(owner, { resource, owner, value: (totals.get(owner)?.value ?? 0) + bytes / MiB });
  }
  return [...totals.values()];
}

/** Classifies a file by its path in the data folder. */
export function categoryOf(path: string): readonly [Resource, owner: string] {
  const parts = path.split("/");
  if (/\.log(\.\d+)?$/.test(path)) return ["disk MiB", "text logs"];
  if (parts.some((part) => historyStreams.includes(part))) return ["history MiB", "load and audit streams"];
  if (parts[0] === "nats") return ["disk MiB", parts[1] === "0" ? "nats-0 (never killed)" : "other NATS servers"];
  return ["disk MiB", path.startsWith("nodes/n1/") ? "n1 (never killed)" : "other nodes and files"];
}
