// Benchmark adapter for Foreshard: a complete cluster, accessed through the client library or a router.

import { join } from "node:path";
import { pathToFileURL } from "node:url";
import * as z from "zod";
import { type Client, connect, FaultError } from "../../../../cluster/client/index.js";
import { findBinary } from "../../../../cluster/nats-server/binary.js";
import { until } from "../../../../cluster/nats-server/until.js";
import { type FaultCode, faultCodes } from "../../../../src/kernel/fault.js";
import { type NodeCpuOptions, nodeCpuOf } from "../../live/node-cpu.js";
import { openQueryClient } from "../../live/query-client.js";
import { TrialCluster, type TrialClusterOptions } from "../../live/trial-cluster.js";
import { scriptOf } from "../../upgrade/release.js";
import { keyOf } from "../keys.js";
import {
  type Caller,
  everything,
  NoAnswer,
  type Peer,
  type PeerAddress,
  pointCaller,
  pointwise,
  type RawAccess,
} from "./peer.js";

const table = "rows";
const readyMs = 60_000;

export interface ForeshardOptions extends NodeCpuOptions, Pick<TrialClusterOptions, "natsServers" | "isolation"> {
  /** The folder of another build, which provides both the cluster and the library. */
  readonly build?: string | undefined;
  readonly nodes: number;
  readonly durability: "always" | "interval";
  readonly fragments: number;
  /** Rows that will be loaded: the fragments divide them evenly. */
  readonly rows: number;
  /** Node.js command-line options. */
  readonly nodeOptions?: readonly string[];
  /** Sends raw requests through a router, which does the batching instead of the client. */
  readonly raw?: true;
}

export function foreshardPeer(name: string, options: ForeshardOptions): Peer {
  const { nodes, durability, fragments, rows, nodeOptions = [], raw } = options;
  const { natsServers = 1, isolation = "threads", build } = options;
  return {
    name,
    says: `Foreshard, ${nodes} node${nodes === 1 ? "" : "s"}, ${nodes} cop${nodes === 1 ? "y" : "ies"}, durability ${durability}, ${fragments} fragments${raw === true ? ", raw requests through a router" : ""}`,
    offers: raw === true ? pointwise : [...everything, "putTwo"],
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
        nodeOptions,
        ...nodeCpuOf(options),
      });
      const client = await connectWith(build, cluster.ready.natsUrl);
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
      return {
        address: {
          kind: "foreshard",
          url: cluster.ready.natsUrl,
          table,
          build,
          ...(raw === true ? { raw: { ...cluster.login, deadlineMs: 15_000 } } : {}),
        },
        family: () => cluster.family(),
        stop: () => cluster.stop(),
      };
    },
  };
}

export function foreshardCaller(address: Extract<PeerAddress, { kind: "foreshard" }>): Promise<Caller> {
  return address.raw === undefined ? libraryCaller(address) : rawCaller(address.table, address.raw);
}

async function connectWith(build: string | undefined, url: string): Promise<Client> {
  if (build === undefined) return connect(url);
  const library: { connect: typeof connect } = await import(pathToFileURL(join(build, "dist/cluster/index.js")).href);
  return library.connect(url);
}

async function libraryCaller(address: Extract<PeerAddress, { kind: "foreshard" }>): Promise<Caller> {
  const client = await connectWith(address.build, address.url);
  const rows = client.table<{ value: string }>(address.table);
  return {
    get: async (key) => (await rows.get(key))?.doc.value,
    put: (key, value) => rows.put(key, { value }),
    insert: (key, value) => rows.put(key, { value }),
    scan: async (key, limit) => (await rows.page({ from: key, limit })).rows.length,
    async rows(keys) {
      let received = 0;
      let cursor: string | null | undefined;
      // A page is limited to the size of one message.
      while (received < keys.length && cursor !== null) {
        const at = cursor === undefined ? {} : { cursor };
        const page = await rows.page({ from: keys[0] ?? "", limit: keys.length - received, ...at });
        received += page.rows.length;
        cursor = page.cursor;
      }
      return received;
    },
    putTwo: (keys, value) =>
      client.transact(keys.map((key) => ({ table: address.table, op: "put", key, doc: { value } }))),
    close: () => client.close(),
  };
}

const rawAnswer = z.object({
  fault: z
    .object({
      code: z.custom<FaultCode>((code) => typeof code === "string" && code in faultCodes),
      message: z.string(),
    })
    .optional(),
  row: z.object({ doc: z.object({ value: z.string() }) }).nullish(),
});
/** How long after the deadline to keep waiting for a reply. */
const replyGraceMs = 4_000;

/** One request and one reply of NATS for each operation, as a client in any language would send them. */
async function rawCaller(table: string, { deadlineMs, ...login }: RawAccess): Promise<Caller> {
  const queryClient = await openQueryClient(login);
  const ask = async (op: string, body: object): Promise<z.infer<typeof rawAnswer>> => {
    const outcome = await queryClient.query(table, op, { ...body, deadlineMs }, deadlineMs + replyGraceMs);
    if (outcome.kind !== "answer") throw new NoAnswer(`${op} was not answered: ${outcome.kind}`);
    const answer = rawAnswer.parse(outcome.body);
    if (answer.fault !== undefined) throw new FaultError(answer.fault);
    return answer;
  };
  return pointCaller({
    get: async (key) => (await ask("get", { key })).row?.doc.value,
    put: (key, value) => ask("put", { key, doc: { value } }),
    close: () => queryClient.close(),
  });
}
