#!/usr/bin/env node
// Measures whether the cost of a resize depends on what has changed rather than on the size of the table. Exits with 0
// only if every requirement is met.

import { join, resolve } from "node:path";
import { Command } from "commander";
import { openForeshard } from "../large/foreshard.js";
import { loadOnce } from "../large/loading.js";
import { transfer } from "../large/subject.js";
import { positiveNumbers, wholeNumber } from "../live/arguments.js";
import { type Cleanup, runTrial, withCleanup } from "../live/cleanup.js";
import { percent, secondsText } from "../live/figures.js";
import { type Finding, Findings, requirement, target } from "../live/findings.js";
import { withNodeLimitOptions } from "../live/node-limits.js";
import { temporaryFolder } from "../live/trial-cluster.js";
import { sum } from "../load/statistics.js";
import { nodeCounts, type Resize, type ResizeOptions, ResizeTrial } from "../resize/trial.js";

const limits = { nodeMemory: 768, nodeReads: 3000, nodeBandwidth: 125 };
const command = withNodeLimitOptions(new Command("bench resize"), limits)
  .description("Cycles between three and six limited nodes under load. Needs an otherwise idle machine.")
  .option("--rows <counts>", "table sizes to compare, in rows of 1 kB", positiveNumbers, [500_000, 5_000_000])
  .option("--data <folder>", "keep the loaded tables here and reuse them in later runs")
  .option("--cycles <count>", "cycles after the first copy", wholeNumber, 5)
  .option("--changes <count>", "rows that change before each resize; a quarter are deleted", wholeNumber, 20_000)
  .option("--rate <requests>", "requests per second of the steady load, a fifth of them puts", wholeNumber, 300)
  .option("--hot-rows <count>", "rows that the steady load uses", wholeNumber, 10_000)
  .option("--seconds <count>", "length of the warm-up and of the steady phase", wholeNumber, 15)
  .option("--timeout <seconds>", "time limit of each resize", wholeNumber, 1800)
  .option("--start <options>", 'further options for the cluster, e.g. "--routers 2"', "")
  .option("--json", "print the results as JSON")
  .parse();
const options = command.opts<
  Omit<ResizeOptions, "rows" | "callers" | "natsServers"> & {
    rows: number[];
    cycles: number;
    data?: string;
    json?: true;
  }
>();
if (options.rows.some((rows) => !Number.isInteger(rows) || rows < options.hotRows + options.changes))
  command.error("error: --rows must be integers of at least --hot-rows plus --changes");

const loading = { callers: 256, inserts: 1000, natsServers: 1 } as const;
const directions = [
  ["scale-in", nodeCounts.small],
  ["scale-out", nodeCounts.large],
] as const;
type Cycles = Record<(typeof directions)[number][0], Resize[]>;

function meanOf(resizes: readonly Resize[], field: keyof Resize): number {
  return Math.round(sum(resizes.map((resize) => resize[field])) / resizes.length);
}

async function measure(cleanup: Cleanup, findings: Findings, rows: number, cycles: Cycles): Promise<Finding[]> {
  const own = { ...options, ...loading, rows };
  const folder = resolve(options.data ?? (await temporaryFolder(cleanup)), `resize-${rows}`);
  await loadOnce(cleanup, openForeshard, own, folder);
  const trial = await ResizeTrial.start(cleanup, own, (to) =>
    transfer(options.data ? "copy" : "move", join(folder, "data"), to),
  );
  const steady = await trial.steady();
  const latency = (what: string, resizes: readonly Resize[]): Finding =>
    target(
      `p99 during ${what} is within twice its steady value`,
      `${resizes.map(({ p99Ms }) => p99Ms.toFixed(0)).join(", ")} ms; steady ${steady.p99Ms.toFixed(1)} ms at ${percent(steady.utilization)} load`,
      resizes.every(({ p99Ms }) => p99Ms <= 2 * steady.p99Ms),
    );
  const first = await trial.resize(nodeCounts.large);
  const rate = first.addedBytes / 1000 / first.ms;
  await findings.collect(`${rows} rows`, async () => [
    target("first copies reach 60 MB/s", `${rate.toFixed(1)} MB/s for ${secondsText(first.ms)}`, rate >= 60, first),
    latency("first copies", [first]),
  ]);
  for (let cycle = 0; cycle < options.cycles; cycle++)
    for (const [direction, nodes] of directions) {
      await trial.change();
      cycles[direction].push(await trial.resize(nodes));
    }
  const targets = Object.entries(cycles).flatMap(([direction, resizes]) => [
    target(
      `a ${direction} takes at most 20 s`,
      resizes.map(({ ms }) => secondsText(ms)).join(", "),
      resizes.every(({ ms }) => ms <= 20_000),
      resizes,
    ),
    latency(`a ${direction}`, resizes),
  ]);
  return [...targets, ...(await trial.verify())];
}

function compare(small: Cycles, large: Cycles): Finding[] {
  return directions.map(([direction]) => {
    const [few, many] = [meanOf(small[direction], "rowsRead"), meanOf(large[direction], "rowsRead")];
    const device = [large, small].map((cycles) => meanOf(cycles[direction], "deviceReads")).join(" against ");
    const measured = `${many} against ${few}; device reads ${device}`;
    return requirement(`a ${direction} reads at most twice as many rows`, measured, many > 0 && many <= 2 * few);
  });
}

await runTrial(async (cleanup) => {
  const findings = new Findings();
  let smallest: { readonly rows: number; readonly cycles: Cycles } | undefined;
  for (const rows of options.rows.toSorted((a, b) => a - b)) {
    const cycles: Cycles = { "scale-in": [], "scale-out": [] };
    await findings.collect(`${rows} rows`, () => withCleanup(cleanup, (own) => measure(own, findings, rows, cycles)));
    const base = smallest;
    if (base === undefined) smallest = { rows, cycles };
    else await findings.collect(`${rows} against ${base.rows} rows`, async () => compare(base.cycles, cycles));
  }
  return findings.print(options.json === true, { options });
});
