// Benchmark adapter for Foreshard: a complete cluster, accessed through the client library or a router.

import { findBinary } from "../../../../cluster/nats-server/binary.js";
import { until } from "../../../../cluster/nats-server/until.js";
import { type NodeLimits, nodeLimitsOf } from "../../live/node-limits.js";
import { TrialCluster, type TrialClusterOptions } from "../../live/trial-cluster.js";
import { scriptOf } from "../../upgrade/release.js";
import { keyOf } from "../dataset.js";
import { connectLibrary } from "./library.js";
import type { Peer } from "./peer.js";

const table = "rows";
const readyMs = 60_000;

export interface ForeshardOptions extends NodeLimits, Pick<TrialClusterOptions, "natsServers" | "isolation"> {
  /** The folder of another build, which provides both the cluster and the library. */
  readonly build?: string | undefined;
  readonly nodes: number;
  readonly durability: "always" | "interval";
  readonly fragments: number;
  /** Rows that will be loaded: the fragments divide them evenly. */
  readonly rows: number;
  /** Sends raw requests through a router, which does the batching instead of the client. */
  readonly raw?: true;
}

export function foreshardPeer(name: string, options: ForeshardOptions): Peer {
  const { nodes, durability, fragments, rows, raw } = options;
  const { natsServers = 1, isolation = "threads", build } = options;
  return {
    name,
    says: `Foreshard, ${nodes} node${nodes === 1 ? "" : "s"}, ${nodes} cop${nodes === 1 ? "y" : "ies"}, durability ${durability}, ${fragments} fragments${raw === true ? ", raw requests through a router" : ""}`,
    missing: () => Promise.resolve(undefined),
    async start(cleanup) {
      // Releases search for a server in different orders, and its version affects the results.
      const server = await findBinary(undefined);
      if (!server.ok) throw new Error(server.fault.message);
      const cluster = await TrialCluster.run(cleanup, {
        nodes,
        natsServers,
        isolation,
        ...(build === undefined ? {} : { startScript: scriptOf(build, "start") }),
        restart: "never",
        more: ["--durability", durability, "--nats-server", server.value.path],
        ...nodeLimitsOf(options),
      });
      const address = { kind: raw ? "router" : "library", login: cluster.login, table, build } as const;
      const client = await connectLibrary(address);
      const step = rows / fragments;
      const splitAt = Array.from(
        { length: fragments - 1 },
        (_, at) => [keyOf(Math.round((at + 1) * step))] as [string],
      );
      const key = { partition: "string" } as const;
      await client.admin.createTable({ name: table, partitioning: "range", key, splitAt, deadlineMs: 60_000 });
      const serves = async (): Promise<boolean> => (await client.cluster.table(table)).table.serving === fragments;
      if (!(await until(serves, readyMs, 200)))
        throw new Error(`not all of the ${fragments} fragments became available`);
      await client.close();
      return { address, family: () => cluster.family(), stop: () => cluster.stop() };
    },
  };
}
