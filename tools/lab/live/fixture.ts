// Common fixture for live tests: a cluster with tables, load through the router and the client library, and a record of
// acknowledged rows.

import { until } from "../../../cluster/nats-server/until.js";
import { loadHash } from "../../../cluster/platform/hash.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { type CheckResult, passed } from "../consistency/history.js";
import { Transactions, type TransactionsWorld } from "../consistency/transactions.js";
import { createWorkload } from "../consistency/workload.js";
import { checkHistory, lostRows } from "./checks.js";
import type { Cleanup } from "./cleanup.js";
import { openLibraryClient } from "./library-client.js";
import { Load } from "./load.js";
import { probeKeys, readViews } from "./locations.js";
import { Prober } from "./prober.js";
import { type Login, openQueryClient, type QueryClient } from "./query-client.js";
import { type ReceiptCount, Receipts } from "./receipts.js";
import { createTables, receiptTable, workTables } from "./tables.js";
import { TrialCluster, type TrialClusterOptions } from "./trial-cluster.js";

export interface FixtureOptions {
  readonly seed: number;
  readonly clients: number;
  readonly fragmentsPerTable: number;
}

/** The client side of a fixture: workloads and their recorded results. */
export interface Workloads {
  readonly queryClient: QueryClient;
  readonly load: Load;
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
const transactionsEndMs = 120_000;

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
  const workload = createWorkload(random.fork("workload"), mix);
  const load = new Load([queryClient, library], workload, random.fork("think"), {
    clients: options.clients,
    thinkMs: 15,
  });
  const receipts = new Receipts(queryClient, {
    table: receiptTable,
    writers: receiptWriters,
    rowsPerRequest: 1,
    thinkMs: 5,
  });
  const transactions = new Transactions(transactionsWorld(queryClient), random.fork("transactions"), false);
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
      transactions.stop();
      await Promise.all([load.stop(), receipts.stop(), prober.stop(), ended(transactions)]);
    },
  };
}

function transactionsWorld(client: QueryClient): TransactionsWorld {
  return {
    nowMs: () => performance.now(),
    after: (ms, work) => void setTimeout(work, ms),
    ask: (subject, body, timeoutMs, done) => void client.ask(subject, body, timeoutMs).then(done),
  };
}

/** Waits for the transaction clients, each of which times out within seconds. */
async function ended(transactions: Transactions): Promise<void> {
  await until(() => !transactions.busy, transactionsEndMs, 50);
}

/** Reads all rows and checks the history after the load has stopped. Requires at least `needed` strong operations. */
export async function readBack({ load, receipts, transactions }: Workloads, needed: number): Promise<ReadBack> {
  transactions.finish();
  await ended(transactions);
  const finalReads = await load.finalReads();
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
