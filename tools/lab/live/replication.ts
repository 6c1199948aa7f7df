// Waits until all fragments and streams are fully replicated. Faults that destroy a replica must wait for this, or
// successive faults could destroy all replicas.

import { until } from "../../../cluster/nats-server/until.js";
import { readViews, underReplicated } from "./locations.js";
import { streamInfos, withStreams } from "./nats-admin.js";
import type { QueryClient } from "./query-client.js";
import type { TrialCluster } from "./trial-cluster.js";

/** Returns undefined on success, or describes what is still missing after `limitMs`. */
export async function untilFullyReplicated(
  cluster: TrialCluster,
  queryClient: QueryClient,
  limitMs: number,
): Promise<string | undefined> {
  let lacks: string | undefined;
  const isWhole = async (): Promise<boolean> => {
    lacks = await lacking(cluster, queryClient).catch(
      (error: unknown) => `the cluster state is unavailable (${String(error)})`,
    );
    return lacks === undefined;
  };
  await until(isWhole, limitMs, 250);
  return lacks;
}

async function lacking(cluster: TrialCluster, queryClient: QueryClient): Promise<string | undefined> {
  const views = await readViews(queryClient);
  const down = views.flatMap(({ nodes }) => [...nodes.values()].filter(({ state }) => state === "down"));
  if (down.length > 0) return `${down.map(({ id }) => id).join(", ")} is down`;
  const fragments = underReplicated(views);
  if (fragments > 0) return `${fragments} fragments are under-replicated`;
  const streams = await streamsBehind(cluster);
  return streams.length === 0 ? undefined : `the replicas of ${streams.join(", ")} are not current`;
}

/** Streams with an offline or lagging replica. Always empty with a single server. */
async function streamsBehind(cluster: TrialCluster): Promise<readonly string[]> {
  if (cluster.ready.natsServers.length === 1) return [];
  const infos = await withStreams(cluster, streamInfos);
  const behind = infos.filter(({ cluster: group }) => {
    const replicas = group?.replicas ?? [];
    const isThere = replicas.every(({ current, offline }) => current && offline !== true);
    return group?.leader === undefined || replicas.length < 2 || !isThere;
  });
  return behind.map(({ config }) => config.name);
}
