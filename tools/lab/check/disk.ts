#!/usr/bin/env node
// Fills a table, drops it, and measures how much of its disk space the nodes and NATS return. Exits with 0 only if 80 %
// is back within a minute.

import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Command, InvalidArgumentError, Option } from "commander";
import type { Client } from "../../../cluster/client/index.js";
import { type Cleanup, runTrial } from "../live/cleanup.js";
import { allocatedBytes } from "../live/disk-usage.js";
import { type CheckedLine, printChecked, printProgress, secondsText } from "../live/figures.js";
import { forEachOf } from "../live/loops.js";
import { TrialCluster } from "../live/trial-cluster.js";

const options = new Command("check disk")
  .description("Drops the only table and measures the disk space that is returned within a minute.")
  .option("--rows <count>", "rows of 1,000 bytes", positive, 200_000)
  .addOption(new Option("--nats-servers <count>", "managed NATS servers").choices(["1", "3"]).default("1"))
  .addOption(new Option("--compaction <state>", "the start option").choices(["on", "off"]).default("on"))
  .option("--json", "print the results as JSON")
  .allowExcessArguments(false)
  .parse()
  .opts<{ rows: number; natsServers: string; compaction: string; json?: true }>();

function positive(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError("Expected a positive whole number.");
  return Number(text);
}

const table = "bulk";
const documentBytes = 1000;
const fillers = 512;
const waitMs = 60_000;
const targetShare = 0.8;
/** Longer than the delay before a node flushes its commits. */
const flushMs = 3000;

/** Allocated bytes. */
interface Usage {
  readonly nodes: number;
  readonly nats: number;
  readonly total: number;
}

async function check(cleanup: Cleanup): Promise<boolean> {
  const natsServers = options.natsServers === "3" ? 3 : 1;
  const more = ["--compaction", options.compaction];
  const cluster = await TrialCluster.run(cleanup, { nodes: 3, natsServers, more });
  cleanup.later(() => cluster.stop());
  const client = await cluster.client(cleanup);
  const empty = await usageOf(cluster.dataDir);
  await fill(client);
  const full = await usageOf(cluster.dataDir);
  const droppedMs = performance.now();
  await client.admin.dropTable(table);
  let after = full;
  let reachedMs: number | undefined;
  const share = (part: keyof Usage): number => (full[part] - after[part]) / (full[part] - empty[part]);
  while (performance.now() - droppedMs < waitMs - 1000) {
    await sleep(500);
    after = await usageOf(cluster.dataDir);
    if (share("total") >= targetShare) reachedMs ??= performance.now() - droppedMs;
  }
  const line = (name: string, part: keyof Usage): CheckedLine => [
    name,
    `${megabytes(full[part])} before, ${megabytes(after[part])} a minute later: ${(100 * share(part)).toFixed(1)} % returned`,
    share(part) >= targetShare,
  ];
  const lines: readonly CheckedLine[] = [
    line("node stores", "nodes"),
    line("JetStream", "nats"),
    line("total", "total"),
    ["80 % returned after", reachedMs === undefined ? "not reached" : secondsText(reachedMs), reachedMs !== undefined],
  ];
  return printChecked(options.json === true, lines, { empty, full, after, reachedMs });
}

async function fill(client: Client): Promise<void> {
  const startMs = performance.now();
  await client.admin.createTable({ name: table, fragments: 12 });
  await forEachOf(options.rows, fillers, (n) =>
    client.table(table).put(`row/${n}`, { text: `${n} `.padEnd(documentBytes - 12, "x") }, { deadlineMs: 60_000 }),
  );
  printProgress(`${options.rows} rows written in ${secondsText(performance.now() - startMs)}`);
  await sleep(flushMs);
}

async function usageOf(dataDir: string): Promise<Usage> {
  const [nodes, nats] = [await allocatedBytes(join(dataDir, "nodes")), await allocatedBytes(join(dataDir, "nats"))];
  return { nodes, nats, total: nodes + nats };
}

function megabytes(bytes: number): string {
  return `${Math.round(bytes / 1e6)} MB`;
}

await runTrial(check);
