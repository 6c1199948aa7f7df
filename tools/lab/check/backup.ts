#!/usr/bin/env node

// Measures client p99 latency before, during and after a large backup, and verifies a restore. Exits with 0 only if p99
// during the backup is at most 1.5 times the baseline, digests match, all requests succeed and no acknowledged write is
// lost.

import { rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Command, InvalidArgumentError } from "commander";
import { checkBackup } from "../../../cluster/backup/restore.js";
import type { Client } from "../../../cluster/client/index.js";
import { type Cleanup, runTrial } from "../live/cleanup.js";
import { type CheckedLine, printChecked, printProgress, secondsText } from "../live/figures.js";
import { forEachOf } from "../live/loops.js";
import { TrialCluster } from "../live/trial-cluster.js";
import type { ReadBack } from "../load/generator.js";
import { readBackText } from "../load/generator.js";
import { Clients } from "../load/processes.js";
import { type SecondStats, type Summary, summarize } from "../load/statistics.js";
import { mixed } from "../load/workloads.js";

const units = { MB: 1_000_000, GB: 1_000_000_000 } as const;

const command = new Command("check backup")
  .description("Backs up a table under load, measures p99 before, during and after, and verifies a restore.")
  .option("--size <size>", "bytes of documents, e.g. 200MB or 1GB", bytes, units.GB)
  .option("--rate <MiB>", "read rate limit of the backup (default: that of foreshard backup)")
  .option("--restore-rate <MiB>", "rate limit of the restore", "32")
  .option("--load <number>", "concurrent load in queries per second, 20 % writes", Number, 300)
  .option("--seconds <number>", "duration of the baseline measurements before and after", Number, 45)
  .option("--rounds <number>", "backups", Number, 1)
  .option("--json", "print the results as JSON")
  .allowExcessArguments(false)
  .parse();
const options = command.opts<{
  size: number;
  rate?: string;
  restoreRate: string;
  load: number;
  seconds: number;
  rounds: number;
  json?: true;
}>();

function bytes(text: string): number {
  const found = /^(\d+)(MB|GB)$/.exec(text);
  if (found === null) throw new InvalidArgumentError("a size such as 200MB or 1GB");
  return Number(found[1]) * units[found[2] === "GB" ? "GB" : "MB"];
}

const table = "bulk";
const restored = "bulk-again";
const documentBytes = 8_000;
const fillers = 128;
const deadlineMs = 5_000;
const maxRatio = 1.5;

interface Window {
  readonly seconds: readonly SecondStats[];
  readonly name: string;
}

async function check(cleanup: Cleanup): Promise<boolean> {
  const cluster = await TrialCluster.run(cleanup, { nodes: 3 });
  cleanup.later(() => cluster.stop());
  const client = await cluster.client(cleanup);
  await client.admin.createTable({ name: table, fragments: 12 });
  await fill(client);
  const address = { kind: "router", login: cluster.login, table } as const;
  const load = await Clients.start(cleanup, address, { rows: 1000, documents: 200, deadlineMs, isVerified: true });
  await load.load();
  const during = async (name: string, work: () => Promise<unknown>): Promise<Window> => {
    const [seconds] = await load.during(mixed, { rate: options.load }, work);
    printProgress(`${name}: ${seconds.length} s`);
    return { name, seconds };
  };
  const idle = (name: string): Promise<Window> => during(name, () => sleep(options.seconds * 1000));
  await load.run(mixed, { rate: options.load, seconds: 5 });
  const windows: Window[] = [await idle("before")];
  const folders: string[] = [];
  for (let round = 0; round < options.rounds; round++) {
    const folder = join(cluster.folder, `backup-${round}`);
    cleanup.later(() => rm(folder, { recursive: true, force: true }));
    folders.push(folder);
    const more = options.rate === undefined ? [] : ["--rate", options.rate];
    windows.push(await during("backup", () => cluster.command("backup", "--out", folder, "--tables", table, ...more)));
    windows.push(await idle("after"));
  }
  const restore = [
    "restore",
    "--from",
    folders[0] ?? "",
    "--as",
    `${table}=${restored}`,
    "--rate",
    options.restoreRate,
  ];
  windows.push(await during("restore", () => cluster.command(...restore)));
  const rows = await load.readBack();
  return judge(windows, rows, folders[0] ?? "", await digests(client));
}

async function fill(client: Client): Promise<void> {
  const rows = Math.ceil(options.size / documentBytes);
  const beganMs = performance.now();
  await forEachOf(rows, fillers, (n) => {
    const text = `${n} `.padEnd(documentBytes - 30, String.fromCharCode(97 + (n % 26)));
    return client.table(table).put(`row/${n}`, { n, text }, { deadlineMs: 60_000 });
  });
  printProgress(`${rows} rows of ${documentBytes} bytes written in ${secondsText(performance.now() - beganMs)}`);
}

interface Digests {
  readonly rows: number;
}

async function digests(client: Client): Promise<Digests> {
  const { groups } = await client.table(restored).aggregate({ aggregates: [{ fn: "count" }], deadlineMs: 60_000 });
  return { rows: Number(groups[0]?.count) };
}

async function judge(windows: readonly Window[], rows: ReadBack, folder: string, again: Digests): Promise<boolean> {
  const of = (...names: readonly string[]): Summary =>
    summarize(windows.flatMap(({ name, seconds }) => (names.includes(name) ? seconds : [])));
  const [without, backup, restore] = [of("before", "after"), of("backup"), of("restore")];
  const ratio = backup.p99Ms / without.p99Ms;
  const manifest = (await checkBackup(folder, [table])).at(0);
  const unanswered = without.failed + backup.failed + restore.failed;
  const line = (name: string, { p50Ms, p99Ms, succeeded, writeP99Ms }: Summary): CheckedLine => [
    name,
    `p50 ${p50Ms.toFixed(1)} ms, p99 ${p99Ms.toFixed(1)} ms of ${succeeded} queries; writes only: ${writeP99Ms.toFixed(1)} ms`,
    true,
  ];
  const lines: readonly CheckedLine[] = [
    line("without", without),
    line("during the backup", backup),
    ["p99 during the backup relative to the baseline", ratio.toFixed(2), ratio <= maxRatio],
    line("during the restore", restore),
    ["rejected, late or unanswered", String(unanswered), unanswered === 0],
    [
      "restored",
      `${again.rows} rows, ${manifest?.rows} in the backup; the restore compared digests (${manifest?.digest})`,
      again.rows === manifest?.rows,
    ],
    ["written rows read back", readBackText(rows), rows.lost + rows.unread === 0],
  ];
  return printChecked(options.json === true, lines, { without, backup, restore, ratio, rows, again });
}

await runTrial(check);
