// Loads the large table under the limits, and keeps the data folder with the measurements of the load.
// Rows are inserted one by one into the empty table, which is then emptied again. The system's own bulk loader fills it
// from a file, and the last rows are inserted one by one. All keys are in random order.

import { existsSync } from "node:fs";
import { appendFile, mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type Cleanup, withCleanup } from "../live/cleanup.js";
import { mebibytes, percent, printProgress } from "../live/figures.js";
import { type Finding, requirement, target } from "../live/findings.js";
import { nodeLimitsOf } from "../live/node-limits.js";
import { temporaryFolder } from "../live/trial-cluster.js";
import { orderKeyOf, orderOf } from "../load/orders.js";
import { Clients } from "../load/processes.js";
import { errorsText, type Summary, summarize, summaryText } from "../load/statistics.js";
import { type Cost, costOf, cpuFindings, jsonBytesOf } from "./bulk-cost.js";
import { LightClient } from "./light-client.js";
import { type LargeOptions, type Open, type Subject, tables, transfer } from "./subject.js";

interface LoadRates extends Pick<Summary, "failed" | "errors"> {
  readonly inserts: number;
  /** In rows per second. */
  readonly firstRate: number;
  readonly lastRate: number;
  readonly bulk: { readonly cost: Cost; readonly lightCores: number; readonly light: Finding };
  /** The device reads of one server for each of the last inserts. */
  readonly readsPerInsert: number;
}

export interface Loaded extends LoadRates {
  readonly storedBytes: number;
  readonly oomKills: number;
  /** When and under which limits the table was loaded. */
  readonly origin: string;
}

const deadlineMs = 60_000;
const rowsPerWrite = 1000;
const targetBulkRate = 25_000;

export async function loadRows(cleanup: Cleanup, subject: Subject, options: LargeOptions): Promise<LoadRates> {
  const { rows, callers } = options;
  const inserts = Math.min(options.inserts ?? Math.ceil(rows / 10), Math.floor(rows / 2));
  const address = await subject.addressOf(tables.large);
  const insertUpTo = async (end: number) => {
    const clients = await Clients.start(cleanup, address, { rows: end, documents: "orders", deadlineMs });
    const seconds = await clients.load(callers, end - inserts).finally(() => clients.end());
    printProgress(`  inserts: ${summaryText(summarize(seconds))}`);
    return seconds;
  };
  const first = await insertUpTo(inserts);
  await subject.empty();
  const bulk = await withCleanup(cleanup, (own) => bulkLoad(own, subject, rows - inserts, options.seconds));
  const readsBefore = subject.limiter.usage().reads;
  const last = await insertUpTo(rows);
  const readsPerInsert = (subject.limiter.usage().reads - readsBefore) / inserts / subject.servers;
  const { failed, errors } = summarize([...first, ...last]);
  const rates = { firstRate: summarize(first).goodput, bulk, lastRate: summarize(last).goodput };
  return { failed, errors, inserts, readsPerInsert, ...rates };
}

async function bulkLoad(cleanup: Cleanup, subject: Subject, to: number, seconds: number): Promise<LoadRates["bulk"]> {
  const file = join(await temporaryFolder(cleanup), "orders.jsonl");
  for (let row = 0; row < to;) {
    let lines = "";
    for (const end = Math.min(to, row + rowsPerWrite); row < end; row++)
      lines += `${subject.lineOf(orderKeyOf(row), orderOf(row))}\n`;
    await appendFile(file, lines);
  }
  printProgress(`  loading ${to} rows from a file`);
  const client = await LightClient.start(cleanup, subject);
  const lightCores = await client.cores(seconds);
  const { result, finding } = await client.beside(() => costOf(subject, () => subject.bulkLoad(file)));
  return { cost: result, lightCores, light: finding };
}

/** Leaves the data in `folder`/data. If an earlier run has completed that folder, returns its measurements. */
export async function loadOnce(parent: Cleanup, open: Open, options: LargeOptions, folder: string): Promise<Loaded> {
  const [data, file] = [join(folder, "data"), join(folder, "load.json")];
  if (existsSync(file)) return JSON.parse(await readFile(file, "utf8"));
  await rm(data, { recursive: true, force: true });
  await mkdir(folder, { recursive: true });
  return withCleanup(parent, async (cleanup) => {
    const subject = await open(cleanup, options);
    const loaded = {
      ...(await loadRows(cleanup, subject, options)),
      storedBytes: await subject.storedBytes(),
      oomKills: subject.limiter.usage().oomKills,
      origin: `${new Date().toISOString()} with ${JSON.stringify(nodeLimitsOf(options))}`,
    };
    await subject.stop();
    await transfer("move", subject.dataDir, data);
    await writeFile(file, JSON.stringify(loaded));
    return loaded;
  });
}

export function loadFindings(loaded: Loaded, { rows, nodeMemory }: LargeOptions): Finding[] {
  const { failed, oomKills, storedBytes, inserts, readsPerInsert, firstRate: first, bulk, lastRate: last } = loaded;
  const [jsonBytes, bulkRate] = [jsonBytesOf(rows), (1000 * (rows - inserts)) / bulk.cost.ms];
  const exceedsMemory = (kind: typeof target, what: string, bytes: number, min: number): Finding => {
    const times = bytes / nodeMemory / 2 ** 20;
    // The size of a store varies with the state of its compaction, so the advice adds a tenth.
    const remedy = times < min ? `; use --rows ${Math.ceil((1.1 * rows * min) / times)}` : "";
    return kind(`${what} ${min} times a node's memory`, `${times.toFixed(1)} times${remedy}`, times >= min);
  };
  return [
    requirement("no request fails", errorsText(loaded), failed === 0, loaded),
    requirement("no out-of-memory kill", String(oomKills), oomKills === 0),
    exceedsMemory(requirement, "a stored replica is", storedBytes, 3),
    exceedsMemory(target, "the documents are", jsonBytes, 10),
    target(
      `the last ${inserts} rows load at half the rate of the first`,
      `${last.toFixed(0)}/s, ${percent(last / first)} of ${first.toFixed(0)}/s`,
      last >= first / 2,
    ),
    target(
      "an insert makes at most 0.2 device reads on each replica",
      readsPerInsert.toFixed(2),
      readsPerInsert <= 0.2,
    ),
    target(`bulk load reaches ${targetBulkRate} rows/s`, `${bulkRate.toFixed(0)}/s`, bulkRate >= targetBulkRate),
    ...cpuFindings(bulk.cost, bulk.lightCores, jsonBytesOf(rows - inserts), "an import", 100),
    bulk.light,
    target(
      "a replica takes at most 0.8 of the JSON size",
      `${(storedBytes / jsonBytes).toFixed(2)}, ${mebibytes(storedBytes)}`,
      storedBytes <= 0.8 * jsonBytes,
    ),
  ];
}
