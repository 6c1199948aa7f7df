#!/usr/bin/env node

// Benchmarks imports. Loads each file with the CLI into a range table keyed by series and time, then checks that a scan
// and an aggregate match the file exactly. Files are CSV with the columns `series`, `timestamp…` and `value`.

import { symlink } from "node:fs/promises";
import { basename, join, resolve } from "node:path";
import * as z from "zod";
import type { Client } from "../../../cluster/client/index.js";
import type { Cleanup } from "../live/cleanup.js";
import { printProgress, printResults } from "../live/figures.js";
import { nodeLimitsOf } from "../live/node-limits.js";
import { TrialCluster } from "../live/trial-cluster.js";
import { type BenchOptions, runBench } from "./options.js";
import { readSeriesFile, type SeriesFile, type SeriesSums, sumsOf } from "./series-file.js";

interface Imported {
  readonly file: string;
  readonly rows: number;
  readonly rowsPerSecond: number;
  readonly rowsRead: number;
  readonly scanRowsPerSecond: number;
  readonly aggregateMs: number;
  /** Descriptions of mismatches, if any. */
  readonly differences: readonly string[];
}

const fragments = 8;
const targetRowsPerSecond = 20_000;
const differencesShown = 5;
const imported = z.object({ rows: z.number(), rowsPerSecond: z.number() });

async function importFiles({ arguments: files, isJson, ...choice }: BenchOptions, cleanup: Cleanup): Promise<boolean> {
  const cluster = await TrialCluster.run(cleanup, { nodes: 3, ...nodeLimitsOf(choice) });
  const client = await cluster.client(cleanup);
  const results: Imported[] = [];
  for (const [at, path] of files.entries())
    results.push(await importOne(cluster, client, resolve(path), `series${at}`));
  await cluster.stop();
  printResults(
    isJson,
    ["file", "rows", "rows/s acknowledged", "target", "scan rows/s", "aggregate", "compared with the file"],
    results.map((result) => [
      result.file,
      result.rows,
      result.rowsPerSecond,
      targetRowsPerSecond,
      result.scanRowsPerSecond,
      `${result.aggregateMs} ms`,
      result.differences.length === 0 ? "equal" : `MISMATCH: ${result.differences.join("; ")}`,
    ]),
    { results },
  );
  return results.every(({ differences }) => differences.length === 0);
}

async function importOne(cluster: TrialCluster, client: Client, path: string, table: string): Promise<Imported> {
  const source = await readSeriesFile(path);
  // The import writes its checkpoint next to the file; a symlink keeps it in the temporary folder.
  const link = join(cluster.folder, `${table}.csv`);
  await symlink(path, link);
  await client.admin.createTable({
    name: table,
    partitioning: "range",
    key: { partition: "string", sort: "date" },
    splitAt: splitKeys(source),
  });
  printProgress(`importing ${source.rows.length} rows of ${basename(path)}`);
  const { rows, rowsPerSecond } = imported.parse(
    JSON.parse(await cluster.command(...importArguments(table, link, source), "--json")),
  );
  const read = await compareRows(client, table, source);
  const sums = await compareSums(client, table, source);
  const count = rows === source.rows.length ? [] : [`${source.rows.length} rows in the file, ${rows} imported`];
  return {
    file: basename(path),
    rows,
    rowsPerSecond,
    rowsRead: read.rowsRead,
    scanRowsPerSecond: read.rowsPerSecond,
    aggregateMs: sums.tookMs,
    differences: [...count, ...read.differences, ...sums.differences].slice(0, differencesShown),
  };
}

function importArguments(table: string, link: string, { timeColumn }: SeriesFile): string[] {
  const types = `series:string,${timeColumn}:date,value:number`;
  return ["import", table, link, "--key", `series,${timeColumn}`, "--types", types];
}

/** Split keys that give each fragment about the same number of rows. */
function splitKeys({ rows }: SeriesFile): [string, Date][] {
  const sorted = [...rows].sort((a, b) => (a.series === b.series ? a.timeMs - b.timeMs : a.series < b.series ? -1 : 1));
  const cuts = Array.from(
    { length: fragments - 1 },
    (_, at) => sorted[Math.floor(((at + 1) * sorted.length) / fragments)],
  );
  return cuts.flatMap((row) => (row === undefined ? [] : [[row.series, new Date(row.timeMs)]]));
}

interface StoredRow {
  readonly value: number;
}

async function compareRows(client: Client, table: string, source: SeriesFile) {
  const wanted = new Map(source.rows.map(({ series, timeMs, value }) => [`${series}\n${timeMs}`, value]));
  const differences: string[] = [];
  const beganMs = performance.now();
  let rowsRead = 0;
  for await (const { key, doc } of client.table<StoredRow>(table).scan({ limit: 5_000, deadlineMs: 30_000 })) {
    rowsRead++;
    const name = Array.isArray(key) && key[1] instanceof Date ? `${key[0]}\n${key[1].getTime()}` : String(key);
    if (wanted.get(name) !== doc.value)
      differences.push(`${name}: ${doc.value} stored, ${wanted.get(name)} in the file`);
    wanted.delete(name);
  }
  const seconds = (performance.now() - beganMs) / 1000;
  for (const name of wanted.keys()) differences.push(`${name} is missing`);
  return { rowsRead, differences, rowsPerSecond: Math.round(rowsRead / seconds) };
}

async function compareSums(client: Client, table: string, source: SeriesFile) {
  const beganMs = performance.now();
  const { groups } = await client.table(table).aggregate({
    groupBy: ["series"],
    aggregates: [
      { fn: "count", as: "count" },
      { fn: "sum", field: "value", as: "sum" },
      { fn: "min", field: "value", as: "min" },
      { fn: "max", field: "value", as: "max" },
    ],
    deadlineMs: 30_000,
  });
  const tookMs = Math.round(performance.now() - beganMs);
  const wanted = sumsOf(source);
  const differences: string[] = [];
  for (const group of groups) {
    const series = seriesOf(group);
    const sums = wanted.get(series);
    wanted.delete(series);
    if (sums === undefined || !sameSums(sums, group))
      differences.push(`series ${series}: ${JSON.stringify(group)} aggregated, ${JSON.stringify(sums)} in the file`);
  }
  for (const series of wanted.keys()) differences.push(`series ${series} is missing from the aggregate`);
  return { tookMs, differences };
}

function seriesOf(group: Readonly<Record<string, unknown>>): string {
  const named = group.group;
  if (Array.isArray(named)) return String(named[0]);
  return typeof named === "object" && named !== null && "series" in named ? String(named.series) : String(named);
}

function sameSums(sums: SeriesSums, group: Readonly<Record<string, unknown>>): boolean {
  const { count, sum, min, max } = sums;
  return group.count === count && group.sum === sum && group.min === min && group.max === max;
}

await runBench(
  {
    name: "bench import",
    hasNodes: true,
    description:
      "Imports CSV time series through the command line and verifies scans and aggregates against the files.",
    argument: { name: "<files...>", description: "CSV with the columns series, timestamp… and value" },
    tries: 1,
  },
  importFiles,
);
