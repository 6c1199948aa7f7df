// Describes this machine to the other supervisors: its hosts, disks, NATS servers and clock.

import { setTimeout as pause } from "node:timers/promises";
import { type HostStatistics, hostStatistics } from "../../monitoring/collector/host-stats.js";
import { type Inventory, type MachineReport, machineReportSchema } from "../../monitoring/health/machine-status.js";
import type { EngineAccess } from "../../nats-server/access.js";
import { serverFolder } from "../../nats-server/disks.js";
import { spaceAt } from "../../platform/file-system-space.js";
import { packageVersion } from "../../platform/version.js";
import { folderOf } from "../plans.js";
import type { HostStatus, Supervisor } from "../processes/supervisor.js";
import type { Peers } from "./peers.js";
import { inventoryQuestion, type Question } from "./survey.js";

export interface ReportPorts {
  readonly peers: Peers;
  /** Undefined without `--machine`. */
  readonly machine: string | undefined;
  readonly dataDir: string;
  readonly access: Pick<EngineAccess, "source" | "servers">;
  readonly supervisor: Pick<Supervisor, "hosts" | "stats">;
  natsVersions(): Readonly<Record<string, string>>;
}

/** A reading covers the time since the previous one, so the first one only starts the measurement. */
const readings = 4;
const readingMs = 120;
const statsTimeoutMs = 2_000;

export const reportQuestion: Question<MachineReport> = {
  topic: "report",
  reply: machineReportSchema,
  takesMs: readings * readingMs,
};

export function serveReports(ports: ReportPorts): void {
  /** Requests that arrive together share one measurement. */
  let measuring: Promise<Omit<MachineReport, "nowMs">> | undefined;
  ports.peers.on(inventoryQuestion.topic, () => inventoryOf(ports));
  ports.peers.on(reportQuestion.topic, async (): Promise<MachineReport> => {
    measuring ??= measure(ports).finally(() => {
      measuring = undefined;
    });
    return { ...(await measuring), nowMs: Date.now() };
  });
}

/** The server of a grown cluster has the name of its machine, which would be ambiguous in a list of processes. */
export function serverNames(access: ReportPorts["access"]): string[] {
  return access.servers().map(({ name }) => (name.startsWith("nats-") ? name : `nats-${name}`));
}

function inventoryOf({ peers, machine = "", supervisor, access }: ReportPorts): Inventory {
  return {
    id: peers.id,
    name: machine,
    hosts: supervisor.hosts().map(({ id, role, incarnation }) => ({ id, role, incarnation })),
    servers: serverNames(access),
  };
}

async function measure(ports: ReportPorts): Promise<Omit<MachineReport, "nowMs">> {
  const [hosts, disks] = await Promise.all([hostsOf(ports), disksOf(ports)]);
  const nats = { natsSource: ports.access.source, natsVersions: ports.natsVersions() };
  return { ...inventoryOf(ports), version: packageVersion(), hosts, disks, ...nats };
}

async function hostsOf({ supervisor }: ReportPorts): Promise<MachineReport["hosts"]> {
  const hosts = supervisor.hosts();
  const endMs = performance.now() + statsTimeoutMs;
  const taken: ReadonlyMap<string, HostStatistics | undefined>[] = [];
  while (taken.length < readings && performance.now() < endMs) {
    if (taken.length > 0) await pause(readingMs);
    taken.push(hostStatistics(await supervisor.stats(statsTimeoutMs)));
  }
  return hosts.map((host) => {
    const delays = taken.slice(taken.length > 1 ? 1 : 0).flatMap((all) => all.get(host.id)?.loopDelayMs ?? []);
    const median = delays.toSorted((a, b) => a - b)[delays.length >> 1];
    const { id, role, incarnation } = host;
    return median === undefined
      ? { id, role, incarnation, state: silenceOf(host) }
      : { id, role, incarnation, state: "up", loopDelayMs: median };
  });
}

function silenceOf({ isStarting, pid }: HostStatus): "starting" | "down" | "unresponsive" {
  if (isStarting === true) return "starting";
  return pid === 0 ? "down" : "unresponsive";
}

function disksOf({ dataDir, supervisor, access }: ReportPorts): Promise<MachineReport["disks"]> {
  const folders = [
    ...supervisor.hosts().flatMap(({ id, role }) => (role === "node" ? { id, path: folderOf(dataDir, role, id) } : [])),
    ...serverNames(access).map((id, index) => ({ id, path: serverFolder(dataDir, index) })),
  ];
  return Promise.all(
    folders.map(async ({ id, path }) => {
      const disk = await spaceAt(path).catch(() => undefined);
      return { usedBy: id, freeBytes: disk?.freeBytes ?? null };
    }),
  );
}
