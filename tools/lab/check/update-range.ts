#!/usr/bin/env node

// Increments every row of a table with one range update, while a node is killed and a fragment is split. The client
// then stops, and the command line resumes the update. Exits with 0 only if each row was changed exactly once.

import { setTimeout as sleep } from "node:timers/promises";
import { Command } from "commander";
import { type Client, FaultError } from "../../../cluster/client/index.js";
import { limits } from "../../../src/base/config/limits.js";
import { wholeNumber } from "../live/arguments.js";
import { type Cleanup, runTrial } from "../live/cleanup.js";
import { printChecked, printProgress } from "../live/figures.js";
import { forEachOf } from "../live/loops.js";
import { TrialCluster } from "../live/trial-cluster.js";

const options = new Command("check update-range")
  .description("Checks that a range update changes each row once, through a node kill, a split and a resume.")
  .option("--rows <count>", "rows to update", wholeNumber, 1_000_000)
  .option("--pause <ms>", "time before the resume", wholeNumber, limits.requestWindowMs + 10_000)
  .option("--json", "print the results as JSON")
  .allowExcessArguments(false)
  .parse()
  .opts<{ rows: number; pause: number; json?: true }>();

const { rows } = options;
const name = "counters";
const requestId = "increment";
const change = { n: { add: 1 } };
const deadlineMs = 60_000;
const batchRows = 500;

const keyOf = (row: number): string => String(row).padStart(9, "0");

async function check(cleanup: Cleanup): Promise<boolean> {
  const cluster = await TrialCluster.run(cleanup, { nodes: 3, isolation: "processes" });
  cleanup.later(() => cluster.stop());
  const client = await cluster.client(cleanup);
  const schema = { properties: { n: { type: "integer" } } };
  await client.admin.createTable({ name, partitioning: "range", splitAt: [keyOf(rows >> 2)], schema, deadlineMs });
  await forEachOf(Math.ceil(rows / batchRows), 4, (batch) => {
    const keys = Array.from(
      { length: Math.min(batchRows, rows - batch * batchRows) },
      (_, at) => batch * batchRows + at,
    );
    const ops = keys.map((row) => ({ op: "put", key: keyOf(row), doc: { n: 0 } }) as const);
    return client.table(name).batch(ops, { deadlineMs });
  });
  printProgress(`${rows} rows written`);
  const { killed, child } = await updateUnderFaults(cluster, client);
  const before = await countByValue(client);
  printProgress(`the client stopped after ${before.get(1)} rows; waiting ${options.pause} ms`);
  await sleep(options.pause);
  const resume = ["update-range", name, "--all", "--change", JSON.stringify(change), "--id", requestId, "--json"];
  const { updated } = JSON.parse(await cluster.command(...resume, "--deadline", String(deadlineMs)));
  const repeated = await client.table(name).updateRange({ change, requestId, deadlineMs });
  const after = await countByValue(client);
  return printChecked(
    options.json === true,
    [
      ["killed during the update", killed ?? "no node", killed !== undefined],
      ["split during the update", `new fragment ${child}`, child != null],
      ["rows left for the resume", String(before.get(0) ?? 0), (before.get(0) ?? 0) > 0 && before.has(1)],
      [
        "rows reported, and when repeated",
        `${updated}, ${repeated.updated}`,
        updated === rows && repeated.updated === rows,
      ],
      ["rows changed exactly once", `${after.get(1)} of ${rows}`, after.size === 1 && after.get(1) === rows],
    ],
    { rows, counts: Object.fromEntries(after) },
  );
}

/** Each fault starts together with a step, at the fragment that the step writes to. */
async function updateUnderFaults(cluster: TrialCluster, client: Client) {
  const { fragments } = await client.cluster.table(name);
  const stop = new AbortController();
  let kill: Promise<string | undefined> | undefined;
  let split: Promise<number | null> | undefined;
  const onProgress = ({ rows: done }: { readonly rows: number }): void => {
    const node = fragments[0]?.primary ?? "";
    if (done >= rows * 0.1) kill ??= cluster.signal(node, "SIGKILL").then((isKilled) => (isKilled ? node : undefined));
    if (done >= rows * 0.4) split ??= splitAt(client, keyOf(done + 100));
    if (done >= rows * 0.7) stop.abort();
  };
  // The rate keeps a small update from ending within a step or two.
  const update = { change, requestId, rowsPerSecond: Math.max(1, rows / 5), signal: stop.signal, onProgress };
  while (!stop.signal.aborted)
    await client
      .table(name)
      .updateRange(update)
      .catch((error: unknown) => {
        if (error instanceof FaultError && error.retry !== "no") printProgress(error.message);
        else if (error !== stop.signal.reason) throw error;
      });
  return { killed: await kill, child: await split };
}

/** A split is refused while the killed node's replicas are being repaired. */
async function splitAt(client: Client, at: string): Promise<number | null> {
  for (let tries = 0; tries < 60; tries++, await sleep(500)) {
    const { fragments } = await client.cluster.table(name);
    const fragment = fragments.findLast(({ from }) => from === null || String(from) < at)?.id ?? 0;
    const done = await client.admin.split({ table: name, fragment, at, deadlineMs }).catch((error: Error) => error);
    if (!(done instanceof Error)) return done.child;
    printProgress(done.message);
  }
  return null;
}

async function countByValue(client: Client): Promise<ReadonlyMap<number, number>> {
  const { groups } = await client.table(name).aggregate({ aggregates: [{ fn: "count" }], groupBy: ["n"] });
  return new Map(groups.map(({ group, count }) => [Number(group.n), Number(count)]));
}

await runTrial(check);
