// Samples the resource use of a soak run. A value that cannot be read, as during a fault, is NaN.

import { relative } from "node:path";
import * as z from "zod";
import { streams } from "../../../src/base/names/subjects.js";
import { filesUnder } from "../live/disk-usage.js";
import { specOf } from "../live/nats-admin.js";
import { anonymousBytesOf, descriptorCountOf, type NamedProcess } from "../live/processes.js";
import type { TrialCluster } from "../live/trial-cluster.js";
import { sum } from "../load/statistics.js";
import type { Resource, Sample } from "./levels.js";
import { processesOf, type Testbed } from "./testbed.js";

type Reading = Omit<Sample, "atMs">;
type Server = z.infer<typeof serverCounts> & { readonly name: string };

const MiB = 1024 * 1024;
const historyStreams: readonly string[] = [streams.load, streams.history, streams.audit];
const serverCounts = z.object({ connections: z.number(), streams: z.number(), consumers: z.number() });

export async function readResources(testbed: Testbed): Promise<readonly Reading[]> {
  const { cluster } = testbed;
  const servers = await Promise.all(cluster.ready.natsServers.map((_, at) => readServer(cluster, `nats-${at}`)));
  const totals = (["connections", "consumers", "streams"] as const).map((resource) => ({
    resource,
    owner: "all NATS servers",
    value: sum(servers.map((server) => server[resource])),
  }));
  return [...(await readProcesses(testbed, servers)), ...totals, ...(await readDisk(cluster.dataDir))];
}

async function readProcesses({ cluster, survivors }: Testbed, servers: readonly Server[]): Promise<Reading[]> {
  const all = [{ name: "supervisor", pid: cluster.pid }, ...(await processesOf(cluster))];
  const read = (resource: Resource, of: (one: NamedProcess) => number): Reading[] => [
    ...survivors.map((one) => ({ resource, owner: `${one.name} (never killed)`, value: of(one) })),
    { resource, owner: "whole cluster", value: sum(all.map(of)) },
  ];
  // The clients of killed servers collect on the surviving one, so connections are judged only in total.
  const connectionsOf = (name: string): number => servers.find((server) => server.name === name)?.connections ?? 0;
  return [
    ...read("memory MiB", ({ pid }) => anonymousBytesOf(pid) / MiB),
    ...read("descriptors", ({ name, pid }) => descriptorCountOf(pid) - connectionsOf(name)),
  ];
}

/** Uses the server's monitoring port, which covers all accounts. Each replica counts. */
async function readServer(cluster: TrialCluster, name: string): Promise<Server> {
  try {
    const { monitorPort } = await specOf(cluster, name);
    const read = async (page: string): Promise<unknown> =>
      (await fetch(`http://127.0.0.1:${monitorPort}/${page}`, { signal: AbortSignal.timeout(3000) })).json();
    return { name, ...serverCounts.parse(Object.assign({}, await read("jsz"), await read("varz"))) };
  } catch {
    return { name, connections: Number.NaN, consumers: Number.NaN, streams: Number.NaN };
  }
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
