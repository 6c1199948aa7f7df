#!/usr/bin/env node
// Checks the nodes' stores at their real sizes, beside a client whose reads and writes are verified.

import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Command, Option } from "commander";
import type { Client } from "../../../cluster/client/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import { wholeNumber } from "../live/arguments.js";
import { type Cleanup, runTrial, withCleanup } from "../live/cleanup.js";
import { mebibytes, printProgress } from "../live/figures.js";
import { type Finding, Findings, requirement } from "../live/findings.js";
import { forEachOf } from "../live/loops.js";
import { TrialCluster } from "../live/trial-cluster.js";
import { orderKeyOf, orderOf, orderTotalOf } from "../load/orders.js";
import { Clients } from "../load/processes.js";
import { errorsText, summarize } from "../load/statistics.js";
import { mixed } from "../load/workloads.js";
import { cachedBuild, previousCommit, scriptOf } from "../upgrade/release.js";

const parts = { conversion, small, split };
const options = new Command("check store")
  .description("Converts a cluster of 0.4, fills thousands of fragments, and splits a full one. Needs root.")
  .addOption(new Option("--parts <names...>", "parts to run").choices(Object.keys(parts)).default(Object.keys(parts)))
  .option("--rows <count>", "rows that are converted", wholeNumber, 1_000_000)
  .option("--fragments <count>", "small fragments", wholeNumber, 4096)
  .option("--split-mib <size>", "size of the fragment that is split", wholeNumber, 512)
  .parse()
  .opts<{ parts: (keyof typeof parts)[]; rows: number; fragments: number; splitMib: number }>();

const [table, nodes, deadlineMs, timeoutMs] = ["rows", ["n1", "n2", "n3"], 60_000, 1_800_000];
const limits = { nodes: nodes.length, nodeMemory: 768, nodeReads: 3000 };
const rowsPerBatch = 250;

/** Writes batches of adjacent keys, in a scattered order. */
function load(client: Client, rows: number, docOf: (row: number) => object): Promise<unknown> {
  printProgress(`  loading ${rows} rows`);
  const batches = Math.ceil(rows / rowsPerBatch);
  return forEachOf(batches, 8, (batch) => {
    const first = ((batch * 7919) % batches) * rowsPerBatch;
    const keys = Array.from({ length: Math.min(rowsPerBatch, rows - first) }, (_, at) => first + at);
    return client.table<object>(table).batch(
      keys.map((key) => ({ op: "put", key, doc: docOf(key) })),
      { deadlineMs },
    );
  });
}

/** Starts a client on the first `rows` rows of a table, and returns a function that runs it during some work. */
async function lightClient(cleanup: Cleanup, { login }: TrialCluster, name: string, rows: number) {
  const address = { kind: "library", login, table: name } as const;
  const clients = await Clients.start(cleanup, address, {
    rows,
    documents: "orders",
    deadlineMs: 5000,
    isVerified: true,
  });
  await clients.load();
  return async (work: () => Promise<unknown>, mayFail = false): Promise<Finding[]> => {
    const summary = summarize((await clients.during(mixed, { rate: 100 }, work))[0]);
    const { lost, unread } = await clients.readBack();
    return [
      requirement("no write is lost", `${lost + unread} of ${rows} rows`, summary.succeeded > 0 && lost + unread === 0),
      ...(mayFail ? [] : [requirement("no request fails", errorsText(summary), summary.failed === 0)]),
    ];
  };
}

async function isVerified(cluster: TrialCluster): Promise<Finding> {
  const error = await cluster.command("verify", table).then(() => undefined, String);
  return requirement("verify passes", error ?? "all replicas agree", error === undefined);
}

async function hasAllRows(client: Client, rows: number): Promise<Finding> {
  const aggregates = [{ fn: "sum", field: "total", as: "sum" }] as const;
  const sum = Number((await client.table(table).aggregate({ aggregates })).groups[0]?.sum);
  let expected = 0;
  for (let row = 0; row < rows; row++) expected += orderTotalOf(row);
  return requirement("the rows add up", `${sum} of ${expected}`, sum === expected);
}

function isAlive({ limiter }: TrialCluster): Finding {
  return requirement("no out-of-memory kill", String(limiter?.usage().oomKills), limiter?.usage().oomKills === 0);
}

async function conversion(cleanup: Cleanup): Promise<Finding[]> {
  const startScript = scriptOf(await cachedBuild(previousCommit), "start");
  const diskMiB = 2048 + Math.ceil(options.rows / 200);
  const cluster = await TrialCluster.run(cleanup, {
    nodes: nodes.length,
    isolation: "processes",
    diskMiB,
    startScript,
  });
  const { disk, dataDir } = cluster;
  if (typeof disk === "string") throw new Error(disk);
  const client = await cluster.client(cleanup);
  await client.admin.createTable({ name: table, key: "number", partitioning: "range" });
  await client.admin.createIndex({ table, name: "by-customer", fields: "customerId" });
  await client.admin.createTable({ name: "light" });
  await load(client, options.rows, (row) => {
    const { customerId, total, contact } = orderOf(row);
    return { id: orderKeyOf(row), customerId, total, contact };
  });
  const beside = await lightClient(cleanup, cluster, "light", 200);
  const logOf = (node: string) => readFile(join(dataDir, "nodes", node, "host.log"), "utf8");
  const logged = async (node: string, event: RegExp): Promise<void> => {
    if (!(await until(async () => event.test(await logOf(node)), timeoutMs, 100))) throw new Error(`no ${event}`);
    printProgress(`  ${process.uptime().toFixed(0)} s: ${node} logs ${event.source}`);
  };
  await cluster.stop();
  await cluster.start({ startScript: undefined });
  const findings = await beside(async () => {
    await logged("n1", /conversionStarted/);
    await sleep(options.rows / 200);
    await cluster.signal("n1", "SIGKILL");
    await logged("n1", /"isResumed":true/);
    await disk.fill();
    await logged("n1", /conversionFailed/);
    await disk.free();
    for (const node of nodes) await logged(node, /conversionFinished/);
  }, true);
  const names = new Set(
    (await Promise.all(nodes.map((node) => readdir(join(dataDir, "nodes", node, "store"))))).flat(),
  );
  const isConverted = requirement("only RocksDB remains", [...names].join(), [...names].join() === "rocksdb");
  return [...findings, isConverted, await isVerified(cluster), await hasAllRows(client, options.rows)];
}

async function small(cleanup: Cleanup): Promise<Finding[]> {
  const cluster = await TrialCluster.run(cleanup, limits);
  const client = await cluster.client(cleanup);
  await client.admin.createTable({ name: table, fragments: options.fragments, deadlineMs });
  const beside = await lightClient(cleanup, cluster, table, 10 * options.fragments);
  return [...(await beside(() => sleep(20_000))), isAlive(cluster)];
}

async function split(cleanup: Cleanup): Promise<Finding[]> {
  const cluster = await TrialCluster.run(cleanup, { ...limits, more: ["--fragment-size", "off"] });
  const client = await cluster.client(cleanup);
  // Otherwise the fragment would be split before it has its size.
  await client.admin.setPolicy({ mode: "static" });
  await client.admin.createTable({ name: table, key: "number", partitioning: "range" });
  await client.admin.createTable({ name: "light" });
  const rows = 1220 * options.splitMib;
  await load(client, rows, orderOf);
  const beside = await lightClient(cleanup, cluster, "light", 200);
  const [whole, ...others] = await client.cluster.fragments(table);
  if (whole === undefined || others.length > 0) throw new Error("the fragment was split during the load");
  const instancesOf = (node: string) => readdir(join(cluster.dataDir, "nodes", node, "store/rocksdb/instances"));
  const before = await Promise.all(nodes.map(instancesOf));
  const isRewritten = async (): Promise<boolean> =>
    (await Promise.all(nodes.map(instancesOf))).every((now, at) => before[at]?.some((one) => !now.includes(one)));
  const { bytes = 0 } = (await client.cluster.verify(table, whole.id, false))[0] ?? {};
  const isFull = requirement("the fragment is full", mebibytes(bytes), bytes >= options.splitMib * 2 ** 20);
  let requests = 0;
  const findings = await beside(async () => {
    let isDone = false;
    const splitting = client.admin
      .split({ table, fragment: whole.id, at: rows / 2 })
      .then(() => until(isRewritten, timeoutMs, 200))
      .finally(() => (isDone = true));
    for (; !isDone; requests++)
      await client.table<object>(table).put((requests * 7919) % rows, orderOf((requests * 7919) % rows));
    if (!(await splitting)) throw new Error("the pieces did not get files of their own");
  });
  const puts = requirement(
    "puts to the fragment succeed until its pieces are rewritten",
    String(requests),
    requests > 0,
  );
  return [isFull, ...findings, puts, isAlive(cluster), await isVerified(cluster), await hasAllRows(client, rows)];
}

await runTrial(async (cleanup) => {
  const findings = new Findings();
  for (const name of options.parts) await findings.collect(name, () => withCleanup(cleanup, parts[name]));
  return findings.print(false, { options });
});
