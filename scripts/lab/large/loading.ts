// Loads the large table under the limits, and keeps the data folder with the measurements of the load.

import { existsSync } from "node:fs";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type Cleanup, withCleanup } from "../live/cleanup.js";
import { mebibytes, percent, printProgress } from "../live/figures.js";
import { type Finding, requirement, target } from "../live/findings.js";
import { nodeLimitsOf } from "../live/node-limits.js";
import { orderOf } from "../load/orders.js";
import { Clients } from "../load/processes.js";
import { errorsText, type Summary, sum, summarize, summaryText } from "../load/statistics.js";
import { type LargeOptions, type Open, type Subject, tables, transfer } from "./subject.js";

export interface Loaded extends Pick<Summary, "goodput" | "failed" | "errors"> {
  readonly rowsBySecond: readonly number[];
  readonly storedBytes: number;
  readonly oomKills: number;
  /** When and under which limits the table was loaded. */
  readonly origin: string;
}

const deadlineMs = 60_000;
const sampledRows = 2000;

export async function loadRows(cleanup: Cleanup, subject: Subject, { rows, callers }: LargeOptions) {
  const clients = await Clients.start(cleanup, await subject.addressOf(tables.large), {
    rows,
    documents: "orders",
    deadlineMs,
  });
  return clients.load(callers).finally(() => clients.end());
}

/** Leaves the data in `folder`/data. If an earlier run has completed that folder, returns its measurements. */
export async function loadOnce(parent: Cleanup, open: Open, options: LargeOptions, folder: string): Promise<Loaded> {
  const [data, file] = [join(folder, "data"), join(folder, "load.json")];
  if (existsSync(file)) return JSON.parse(await readFile(file, "utf8"));
  await rm(data, { recursive: true, force: true });
  await mkdir(folder, { recursive: true });
  return withCleanup(parent, async (cleanup) => {
    const subject = await open(cleanup, options);
    const seconds = await loadRows(cleanup, subject, options);
    const loaded = {
      ...summarize(seconds),
      rowsBySecond: seconds.map(({ completed }) => completed),
      storedBytes: await subject.storedBytes(),
      oomKills: subject.limiter.usage().oomKills,
      origin: `${new Date().toISOString()} with ${JSON.stringify(nodeLimitsOf(options))}`,
    };
    printProgress(`  ${summaryText(loaded)}`);
    await subject.stop();
    await transfer("move", subject.dataDir, data);
    await writeFile(file, JSON.stringify(loaded));
    return loaded;
  });
}

export function loadFindings(loaded: Loaded, { rows, nodeMemory }: LargeOptions): Finding[] {
  const { failed, oomKills, rowsBySecond, storedBytes } = loaded;
  const sizes = Array.from({ length: sampledRows }, (_, row) => JSON.stringify(orderOf(row)).length);
  const jsonBytes = (rows * sum(sizes)) / sampledRows;
  const compared = Math.min(1_000_000, Math.ceil(rows / 5));
  const [first, last] = [initialRate(rowsBySecond, compared), initialRate(rowsBySecond.toReversed(), compared)];
  const exceedsMemory = (kind: typeof target, what: string, bytes: number, min: number): Finding => {
    const times = bytes / nodeMemory / 2 ** 20;
    const remedy = times < min ? `; use --rows ${Math.ceil((rows * min) / times)}` : "";
    return kind(`${what} ${min} times a node's memory`, `${times.toFixed(1)} times${remedy}`, times >= min);
  };
  return [
    requirement("no request fails", errorsText(loaded), failed === 0, loaded),
    requirement("no out-of-memory kill", String(oomKills), oomKills === 0),
    exceedsMemory(requirement, "a stored replica is", storedBytes, 3),
    exceedsMemory(target, "the documents are", jsonBytes, 10),
    target(
      `the last ${compared} rows load at half the rate of the first`,
      `${last.toFixed(0)}/s, ${percent(last / first)} of ${first.toFixed(0)}/s`,
      last >= first / 2,
    ),
    target(
      "a replica takes at most 0.8 of the JSON size",
      `${(storedBytes / jsonBytes).toFixed(2)}, ${mebibytes(storedBytes)}`,
      storedBytes <= 0.8 * jsonBytes,
    ),
  ];
}

/** The rate at which the first `rows` rows were completed. */
function initialRate(rowsBySecond: readonly number[], rows: number): number {
  let left = rows;
  for (const [second, count] of rowsBySecond.entries()) {
    if (count >= left) return rows / (second + left / count);
    left -= count;
  }
  return Number.NaN;
}
