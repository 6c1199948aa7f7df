// Prepares the systems of the comparison and describes their guarantees.

import { availableCores, planNodeThreads } from "../../../cluster/platform/threads.js";
import { etcdPeer } from "../load/peers/etcd.js";
import { foreshardPeer } from "../load/peers/foreshard.js";
import { mongoPeer } from "../load/peers/mongodb.js";
import { jetstreamPeer } from "../load/peers/nats.js";
import type { Peer } from "../load/peers/peer.js";
import { postgresProgram } from "../load/peers/postgres.js";
import { postgresPeer } from "../load/peers/postgres-standbys.js";
import { cachedBuild, resolveCommit } from "../upgrade/release.js";
import { otherStores, type Variant, variantOf } from "./names.js";
import { natsVersion, versionOf } from "./provenance.js";
import type { Settings, SystemResult } from "./results.js";

export interface System extends Omit<SystemResult, "rounds"> {
  readonly peer: Peer;
}

interface Store {
  readonly peer: Peer;
  readonly reads: string;
  version(): Promise<string>;
}

const stores: Readonly<Record<(typeof otherStores)[number], Store>> = {
  postgres: {
    peer: postgresPeer("postgres"),
    reads: "from the primary, which does not check that it is still the primary",
    version: async () => `PostgreSQL ${await versionOf(postgresProgram("postgres"))}`,
  },
  mongodb: {
    peer: mongoPeer("mongodb"),
    reads: "majority-committed, from the primary, which does not check that it is still the primary",
    version: async () => `MongoDB ${await versionOf("mongod")}`,
  },
  etcd: {
    peer: etcdPeer("etcd"),
    reads: "linearizable, confirmed by a quorum",
    version: async () => `etcd ${await versionOf("etcd")}`,
  },
  kv: {
    peer: jetstreamPeer("kv"),
    reads: "from the stream leader (no direct gets); may be stale during a change of leader",
    version: natsVersion,
  },
};

/** Builds a commit if necessary. Throws if the name is unknown or a program is missing. */
export async function prepareSystem(name: string, settings: Settings): Promise<System> {
  const variant = variantOf(name);
  if (variant !== undefined) return prepareForeshard(name, variant, settings);
  const known = otherStores.find((store) => store === name);
  if (known === undefined)
    throw new Error(`unknown system "${name}"; use ${otherStores.join(", ")} or foreshard[-1][-plain][@COMMIT]`);
  const { peer, reads, version } = stores[known];
  const missing = await peer.missing();
  if (missing !== undefined) throw new Error(`${missing}. To run without it, omit ${name} from --systems`);
  return { name, peer, reads, syncedCopies: 2, setup: `${await version()}, ${peer.says}` };
}

async function prepareForeshard(name: string, variant: Variant, settings: Settings): Promise<System> {
  const { natsServers, isPlain, commit } = variant;
  const { rows, fragments, isolation } = settings;
  const build = commit === undefined ? undefined : await cachedBuild(commit);
  const options = { nodes: 3, durability: "always", rows, fragments, isolation, natsServers, build } as const;
  const threads = isolation === "threads" && commit === undefined ? planNodeThreads(availableCores(), 3) : 3;
  const setup = [
    ...(commit === undefined ? [] : [`commit ${(await resolveCommit(commit)).slice(0, 8)}`]),
    `three nodes in ${["one thread", "two threads"][threads - 1] ?? isolation}`,
    natsServers === 1 ? "one NATS server" : "three NATS servers",
    `${fragments} fragments`,
    isPlain ? "plain NATS requests" : "client library",
  ];
  return {
    name,
    peer: foreshardPeer(name, isPlain ? { ...options, raw: true } : options),
    setup: setup.join(", "),
    syncedCopies: natsServers === 1 ? 1 : 2,
    reads: "linearizable, from the primary under a lease",
  };
}
