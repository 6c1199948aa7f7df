// Locates and modifies a test cluster's files. A fault may damage only one replica, while its process is down and all
// other replicas are intact, because no guarantee covers the loss of the last replica.

import { cp, mkdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { untilFullyReplicated } from "../live/replication.js";
import type { TrialCluster } from "../live/trial-cluster.js";
import { type FaultKind, seconds } from "./fault.js";

const replicationTimeoutMs = 40_000;

export function fileFault(name: string, group: string, strike: FaultKind["inject"]): FaultKind {
  return { name, groups: [group], needs: [], joins: false, lastsMs: [0, 0], inject: whenFullyReplicated(strike) };
}

function whenFullyReplicated(strike: FaultKind["inject"]): FaultKind["inject"] {
  return async (stage, draw) => {
    const { cluster, queryClient } = stage.fixture;
    const lacks = await untilFullyReplicated(cluster, queryClient, replicationTimeoutMs);
    if (lacks === undefined) return strike(stage, draw);
    stage.log(`cannot inject file damage safely: after ${seconds(replicationTimeoutMs)}, ${lacks}`);
    return undefined;
  };
}

export async function isFullyReplicated({
  cluster,
  queryClient,
}: {
  readonly cluster: TrialCluster;
  readonly queryClient: Parameters<typeof untilFullyReplicated>[1];
}): Promise<boolean> {
  return (await untilFullyReplicated(cluster, queryClient, replicationTimeoutMs)) === undefined;
}

export function nodeStore(cluster: TrialCluster, node: string): string {
  return join(cluster.dataDir, "nodes", node, "store");
}

export function serverStore(cluster: TrialCluster, server: string): string {
  return join(cluster.dataDir, "nats", String(serverIndex(server)), "jetstream");
}

export function serverIndex(server: string): number {
  return Number(server.replace("nats-", ""));
}

/** A path outside the data folder, which takes no space on a small disk. */
export function scratchPathOf(cluster: TrialCluster, name: string): string {
  return join(cluster.folder, "beside", name);
}

/** Replaces the contents of `to` with those of `from`. */
export async function replace(from: string, to: string): Promise<void> {
  await mkdir(join(to, ".."), { recursive: true });
  const next = `${to}.next`;
  await rm(next, { recursive: true, force: true });
  await cp(from, next, { recursive: true });
  await rm(to, { recursive: true, force: true });
  await rename(next, to);
}
