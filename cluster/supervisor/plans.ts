// Derives a cluster's hosts from the start options: names, zones, folders and configuration.

import { join } from "node:path";
import { logTuning } from "../../actors/leader/tuning.js";
import { defaultVerifyRate } from "../../actors/node/verify.js";
import { hostSettingsOf } from "../../src/api/options/derived.js";
import { defaultTiming } from "../../src/base/config/limits.js";
import { baseClusterVersion, protocolVersion } from "../../src/base/config/versions.js";
import { defaultCopyBounds } from "../../src/data/fragment/copy-rate.js";
import type { HostSpec, Role } from "../host/spec.js";
import { severalServers } from "../nats-server/access.js";
import { serverFolder } from "../nats-server/disks.js";
import type { NatsAddress } from "../runtime/nats-address.js";
import type { DataDir } from "./data-dir.js";
import type { StartOptions } from "./options.js";
import type { HostPlan } from "./processes/supervisor.js";
import { memoryPlanOf } from "./resource-plan.js";
import { supervisorTuning } from "./tuning.js";

const MiB = 1024 * 1024;
const defaultZone = "zone1";
const initials = { node: "n", router: "r", control: "c", forecaster: "f" } as const satisfies Record<Role, string>;
const folders = {
  node: "nodes",
  router: "routers",
  control: "control",
  forecaster: "forecasters",
} as const satisfies Record<Role, string>;

export interface HostEnvironment {
  readonly dataDir: DataDir;
  /** NATS address and credentials for each role. */
  readonly inner: Readonly<Record<Role, NatsAddress>>;
  readonly copies: number;
  readonly version: string;
  /** As far as the supervisor knows it. A new cluster has none yet, and so reports the base version. */
  clusterVersion(): number;
}

export function plansOf(options: StartOptions, ground: HostEnvironment): HostPlan[] {
  return placesOf(options).map(({ role, index }) => planOf(options, ground, role, index));
}

/** The hosts that start-up waits for. */
export function firstHosts(
  options: StartOptions,
  { controlPartitions }: DataDir["facts"],
): readonly { readonly id: string; readonly role: Role }[] {
  return placesOf(options)
    .filter(({ role, index }) => !isLate(options, controlPartitions, role, index))
    .map(({ role, index }) => ({ id: idOf(options, role, index), role }));
}

function placesOf(options: StartOptions): readonly { readonly role: Role; readonly index: number }[] {
  const { control, nodes: node, routers: router, forecasters: forecaster } = options;
  const counts = { control, node, router, forecaster } as const;
  const roles: readonly Role[] = ["control", "node", "router", "forecaster"];
  return roles.flatMap((role) => Array.from({ length: counts[role] }, (_, index) => ({ role, index })));
}

/** Builds the configuration of one process. Processes of a role are numbered from 1, and `index` from 0. */
export function planOf(options: StartOptions, ground: HostEnvironment, role: Role, index: number): HostPlan {
  const id = idOf(options, role, index);
  const capacityLimit = role === "node" ? capacityLimitOf(options, index) : {};
  const zone = options.zones[index % Math.max(1, options.zones.length)] ?? options.machine ?? defaultZone;
  return {
    id,
    role,
    isLate: isLate(options, ground.dataDir.facts.controlPartitions, role, index),
    spec: (incarnation) => specOf(options, ground, { role, id, zone, incarnation, ...capacityLimit }),
  };
}

/**
 * Standbys and forecasters may start after the cluster is ready, with two exceptions: separate processes, whose pids
 * are published at that point, and control hosts that share several partitions, which they claim when they start.
 */
export function isLate({ isolation }: StartOptions, partitions: number, role: Role, index: number): boolean {
  if (isolation !== "threads") return false;
  return role === "forecaster" || (role === "control" && index > 0 && partitions === 1);
}

/** One log stream for each node and control partition. A machine with fewer nodes is usually one of three. */
export function initialLogGroups({ nodes }: StartOptions, { controlPartitions, logGroups }: DataDir["facts"]): number {
  return Math.min(logGroups, controlPartitions * Math.max(severalServers, nodes));
}

export function idOf({ machine, isOrigin }: StartOptions, role: Role, index: number): string {
  return `${machine === undefined || isOrigin ? "" : `${machine}-`}${initials[role]}${index + 1}`;
}

export function folderOf(dataDir: string, role: Role, id: string): string {
  return join(dataDir, folders[role], id);
}

function clientGroupsOf({ users }: StartOptions): Record<string, string> {
  return Object.fromEntries(users.flatMap(({ user, group }) => (group === undefined ? [] : [[user, group]])));
}

/** One capacity limit for all nodes, or one for each. */
function capacityLimitOf({ capacity }: StartOptions, index: number): Pick<HostSpec, "capacityLimit"> {
  const capacityLimit = capacity.length === 1 ? capacity[0] : capacity[index];
  return capacityLimit === undefined ? {} : { capacityLimit };
}

type Named = Pick<HostSpec, "role" | "id" | "zone" | "incarnation" | "capacityLimit">;

function specOf(options: StartOptions, ground: HostEnvironment, named: Named): HostSpec {
  const { dataDir, inner, copies, version } = ground;
  const { bufferBytes, storeBytes } = memoryPlanOf(options);
  const clusterVersion = ground.clusterVersion();
  const managedServers = options.nats === undefined ? dataDir.facts.natsServers : 0;
  return {
    ...hostSettingsOf(options),
    ...named,
    version,
    supervisorVersion: protocolVersion,
    mayRollBack: clusterVersion < protocolVersion && (clusterVersion > baseClusterVersion || options.holdVersion),
    weight: 1,
    nats: inner[named.role],
    dataDir: folderOf(dataDir.path, named.role, named.id),
    partitions: dataDir.facts.controlPartitions,
    logGroups: dataDir.facts.logGroups,
    initialLogGroups: initialLogGroups(options, dataDir.facts),
    streamReplicas: copies,
    copyBounds: {
      ...(options.copyFloor === 0 ? defaultCopyBounds : { floorBytesPerS: options.copyFloor * MiB }),
      ceilingBytesPerS: options.copyCeiling * MiB,
      chunkBytes: defaultCopyBounds.chunkBytes,
    },
    verify: { ...defaultVerifyRate, bytesPerSecond: options.scrubRate * MiB },
    clientGroups: clientGroupsOf(options),
    snapshotEvery: supervisorTuning.snapshotEvery,
    logRetainBytes: logTuning.retainBytes,
    natsFolders: Array.from({ length: managedServers }, (_, index) => serverFolder(dataDir.path, index)),
    bufferBytes,
    storeBytes,
    timing: defaultTiming,
    leaveLimitMs: supervisorTuning.leaveLimitMs,
    logToFile: options.logTo === "files",
  };
}
