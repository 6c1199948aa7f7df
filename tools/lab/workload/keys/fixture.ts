// Runs the key clients on a real cluster: creates their tables, sends their requests through a router and through the
// client library, and verifies all rows at the end.

import * as z from "zod";
import { type BatchStep, connect, FaultError, type Key, type Table } from "../../../../cluster/client/index.js";
import type { AggregateOptions } from "../../../../cluster/client/table-types.js";
import { until } from "../../../../cluster/nats-server/until.js";
import { loadHash } from "../../../../cluster/platform/hash.js";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import type { Cleanup } from "../../live/cleanup.js";
import { probeKeys, readViews } from "../../live/locations.js";
import { Prober } from "../../live/prober.js";
import { type AttemptOutcome, type Login, openQueryClient, type QueryClient } from "../../live/query-client.js";
import { TrialCluster, type TrialClusterOptions } from "../../live/trial-cluster.js";
import { type CheckResult, passed } from "../verdict.js";
import { checkHistory, lostRows } from "./checks.js";
import { KeyClients } from "./clients.js";
import { type Body, liveConnection, subjectOf } from "./connection.js";
import type { Entry } from "./history.js";
import { createPlans, type WorkloadTable } from "./plans.js";
import { type ReceiptCount, Receipts, receiptKey, receiptTable } from "./receipts.js";
import { Transactions, transactionTable } from "./transactions.js";

export interface FixtureOptions {
  readonly seed: number;
  readonly clients: number;
  readonly fragmentsPerTable: number;
}

/** The client side of a fixture: workloads and their recorded results. */
export interface Workloads {
  readonly queryClient: QueryClient;
  readonly load: KeyClients;
  readonly receipts: Receipts;
  readonly prober: Prober;
  readonly transactions: Transactions;
  start(): void;
  stop(): Promise<void>;
}

export interface Fixture extends Workloads {
  readonly cluster: TrialCluster;
}

/** The result of verifying all writes. */
export interface ReadBack {
  readonly receipts: ReceiptCount;
  readonly verdicts: readonly CheckResult[];
  /** Rows whose last read contradicts an acknowledged write. */
  readonly lost: readonly string[];
}

const receiptWriters = 3;
const clientsEndMs = 300_000;

/** Starts the cluster and creates the tables, without starting the load. */
export async function openFixture(
  cleanup: Cleanup,
  clusterOptions: TrialClusterOptions,
  options: FixtureOptions,
): Promise<Fixture> {
  const cluster = await TrialCluster.run(cleanup, clusterOptions);
  return { cluster, ...(await openWorkloads(cleanup, cluster.login, options)) };
}

/** Like `openFixture`, for a cluster that is already running. */
export async function openWorkloads(cleanup: Cleanup, login: Login, options: FixtureOptions): Promise<Workloads> {
  const random = seededRandom(options.seed);
  const queryClient = await openQueryClient(login);
  const library = await openLibraryClient(login);
  const probeClient = await openQueryClient(login, { name: "foreshard-trial-prober" });
  for (const open of [queryClient, library, probeClient]) cleanup.later(() => open.close());
  await createTables(queryClient, options.fragmentsPerTable);

  const mix = { tables: workTables, hot: 0.1, maxStaleMs: 2_000, relaxed: 0.25 };
  const plain = liveConnection({ query: (table, op, ...rest) => queryClient.ask(subjectOf(table, op), ...rest) });
  const routed = liveConnection(library);
  const load = new KeyClients(createPlans(random.fork("workload"), mix), random.fork("think"), {
    clients: options.clients,
    thinkMs: 15,
    retryForMs: 20_000,
    connectionOf: (client) => (client % 2 === 0 ? plain : routed),
  });
  const receipts = new Receipts(queryClient, {
    table: receiptTable,
    writers: receiptWriters,
    rowsPerRequest: 1,
    thinkMs: 5,
  });
  const transactions = new Transactions(plain, random.fork("transactions"), false);
  const prober = new Prober(probeClient, probeKeys(await readViews(queryClient), await loadHash()));
  return {
    queryClient,
    load,
    receipts,
    prober,
    transactions,
    start() {
      load.start();
      transactions.open();
      receipts.start();
      prober.start();
    },
    async stop() {
      load.stop();
      transactions.stop();
      await Promise.all([ended(load), receipts.stop(), prober.stop(), ended(transactions)]);
    },
  };
}

/** Waits for clients, whose operations each time out within seconds. */
async function ended(clients: { readonly busy: number }): Promise<void> {
  if (!(await until(() => clients.busy === 0, clientsEndMs, 50))) throw new Error("the clients did not stop");
}

/** Reads all rows and checks the history after the load has stopped. Requires at least `needed` strong operations. */
export async function readBack({ load, receipts, transactions }: Workloads, needed: number): Promise<ReadBack> {
  transactions.finish();
  await ended(transactions);
  const finalReads: Entry[] = [];
  for (const plan of load.plans.finalReads())
    finalReads.push(await new Promise((resolve) => load.run(0, plan, resolve)));
  return {
    receipts: await receipts.compare(),
    verdicts: [...checkHistory(load.history, needed), ...transactions.verdicts()],
    lost: lostRows(load.history, finalReads),
  };
}

export function isIntact({ receipts, verdicts, lost }: ReadBack): boolean {
  return (
    lost.length === 0 &&
    receipts.lost === 0 &&
    receipts.strange === 0 &&
    receipts.acknowledged > 0 &&
    verdicts.every(passed)
  );
}

/** Small tables, so that the clients contend for rows. */
const workTables: readonly WorkloadTable[] = [
  { name: "events", partitioning: "hash", partitions: 16, sorts: 4 },
  { name: "ordered", partitioning: "range", partitions: 16, sorts: 4 },
  { name: "plain", partitioning: "hash", partitions: 48, sorts: 0 },
];

const created = z.object({ table: z.string() });
/** Long enough that a request is not retried while its first attempt is still running. */
const deadlineMs = 30_000;

/** About `fragments` fragments in each table. */
async function createTables(queryClient: QueryClient, fragments: number): Promise<void> {
  for (const table of workTables)
    await queryClient.cluster("createTable", optionsOf(table, fragments), created, 60_000);
  await queryClient.cluster("createTable", optionsOf(transactionTable, fragments), created, 60_000);
  const receipts = { name: receiptTable, partitioning: "hash", key: receiptKey, fragments, deadlineMs };
  await queryClient.cluster("createTable", receipts, created, 60_000);
}

function optionsOf({ name, partitioning, partitions, sorts }: WorkloadTable, fragments: number): object {
  const partition = partitioning === "hash" ? "string" : "number";
  const key = sorts === 0 ? { partition } : { partition, sort: "number" };
  if (partitioning === "hash") return { name, partitioning, key, fragments, deadlineMs };
  const step = partitions / fragments;
  const splitAt = Array.from({ length: fragments - 1 }, (_, at) => [Math.round((at + 1) * step)]);
  return { name, partitioning, key, splitAt, deadlineMs };
}

type Ask = (table: Table, body: Body) => Promise<object>;

// The casts are safe: the bodies come from the test workload, and the cluster validates them.
const asks: Readonly<Record<string, Ask>> = {
  get: async (table, { key, ...more }) => ({ row: await table.get(key as Key, more) }),
  getMany: async (table, { keys, ...more }) => ({ rows: await table.getMany(keys as Key[], more) }),
  put: (table, { key, doc, ...more }) => table.put(key as Key, doc as Body, more),
  insert: (table, { key, doc, ...more }) => table.insert(key as Key, doc as Body, more),
  update: (table, { key, patch, ...more }) => table.update(key as Key, patch as Body, more),
  delete: (table, { key, ...more }) => table.delete(key as Key, more),
  batch: (table, { ops, ...more }) => table.batch(ops as BatchStep<Body>[], more),
  scan: (table, body) => table.page(body),
  aggregate: (table, body) => table.aggregate(body as unknown as AggregateOptions),
};

/** Adapts the client library, which routes directly to nodes. */
async function openLibraryClient({ servers, user, pass }: Login): Promise<Pick<QueryClient, "query" | "close">> {
  const login = `${encodeURIComponent(user)}:${encodeURIComponent(pass)}`;
  const client = await connect({
    servers: servers.map((server) => `nats://${login}@${server}`),
    name: "foreshard-trial-library",
  });
  return {
    async query(name, op, body): Promise<AttemptOutcome> {
      const ask = asks[op];
      if (ask === undefined) throw new Error(`the library has no ${op}`);
      try {
        return { kind: "answer", body: await ask(client.table(name), { ...body }) };
      } catch (error) {
        if (!(error instanceof FaultError)) throw error;
        return { kind: "answer", body: { fault: { code: error.code, message: error.message } } };
      }
    },
    close: () => client.close(),
  };
}
