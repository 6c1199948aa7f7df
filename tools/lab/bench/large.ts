#!/usr/bin/env node
// Measures a table that is much larger than the nodes' memory, on disks with limited reads, beside PostgreSQL and
// MongoDB. Exits with 0 only if Foreshard meets every requirement of the selected parts.

import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Command, Option } from "commander";
import { checkHealth, checkInMemory, checkJoin, checkRestart, checkScaleOut } from "../large/cluster-parts.js";
import { type Foreshard, openForeshard } from "../large/foreshard.js";
import { loadFindings, loadOnce } from "../large/loading.js";
import { mongoOrToolsMissing, openMongo, openPostgres } from "../large/peers.js";
import { type LargeOptions, type Open, type Subject, transfer } from "../large/subject.js";
import { LargeTrial } from "../large/trial.js";
import { wholeNumber } from "../live/arguments.js";
import { type Cleanup, runTrial, withCleanup } from "../live/cleanup.js";
import { printProgress } from "../live/figures.js";
import { type Finding, Findings, requirement, target } from "../live/findings.js";
import { withNodeLimitOptions } from "../live/node-limits.js";
import { temporaryFolder } from "../live/trial-cluster.js";
import { postgresMissing } from "../load/peers/postgres.js";

interface Selection {
  readonly parts: readonly string[];
  readonly data?: string;
  readonly postgres: boolean;
  readonly mongodb: boolean;
  readonly json?: true;
}

const partNames = ["load", "gets", "flood", "sum", "index", "backup", "restore", "restart", "scale", "join", "memory"];

const limits = { nodeMemory: 768, nodeReads: 3000, nodeBandwidth: 125 };
const rivals = [
  { name: "postgres", title: "PostgreSQL", open: openPostgres, missing: postgresMissing },
  { name: "mongodb", title: "MongoDB", open: openMongo, missing: mongoOrToolsMissing },
] as const;

const given = withNodeLimitOptions(new Command("bench large"), limits)
  .description(
    "Measures a table that is much larger than memory, beside other stores. Needs an otherwise idle machine.",
  )
  .addOption(new Option("--parts <names...>", "parts to run").choices(partNames).default(partNames, "all"))
  .option("--rows <count>", "rows of 1 kB", wholeNumber, 5_000_000)
  .option("--inserts <count>", "rows inserted singly before and after the bulk load (default: a tenth)", wholeNumber)
  .option("--data <folder>", "keep the loaded tables here, and reuse them in later runs with the same --rows")
  .option("--callers <count>", "concurrent inserts or gets", wholeNumber, 256)
  .option("--seconds <count>", "length of the warm-up and of each phase of reads", wholeNumber, 30)
  .option("--timeout <seconds>", "time limit of each long operation", wholeNumber, 1800)
  .option("--start <options>", 'further options for the cluster, e.g. "--routers 2"', "")
  .option("--no-postgres", "do not measure PostgreSQL")
  .option("--no-mongodb", "do not measure MongoDB")
  .option("--json", "print the results as JSON")
  .parse()
  .opts<Omit<LargeOptions, "natsServers"> & Selection>();
const options = { ...given, natsServers: 3 } as const;

type Parts<System extends Subject> = Record<
  string,
  (trial: LargeTrial<System>, cleanup: Cleanup) => Promise<Finding[]>
>;

function flood(trial: LargeTrial, atEnd = async (): Promise<Finding[]> => []): Promise<Finding[]> {
  return trial.besideLightClient(() => trial.flooding(() => sleep(1000 * options.seconds).then(atEnd)));
}

/** In the order in which they run on one copy of the loaded table. */
const commonParts: Parts<Subject> = {
  gets: (trial) => trial.gets(),
  flood: (trial) => flood(trial),
  sum: (trial) => trial.sum(),
  index: (trial) => trial.finishes(trial.subject.buildIndex),
  backup: (trial) => trial.backup(),
  restore: (trial) => trial.restore(),
};
const foreshardParts: Parts<Foreshard> = {
  ...commonParts,
  flood: (trial) => flood(trial, () => checkHealth(trial.subject)),
  restart: (trial, cleanup) => checkRestart(cleanup, trial.subject, options),
  scale: checkScaleOut,
  join: checkJoin,
};

/** Returns the findings, and the rates on which the systems are compared. */
async function measure<System extends Subject>(
  parent: Cleanup,
  name: string,
  open: Open<System>,
  parts: Parts<System>,
) {
  const [findings, rates] = [new Findings(), new Map<string, number>()];
  const chosen = Object.entries(parts).filter(([part]) => options.parts.includes(part));
  const run = async (cleanup: Cleanup): Promise<Finding[]> => {
    const folder = resolve(options.data ?? (await temporaryFolder(cleanup)), `${name}-${options.rows}`);
    const loaded = await loadOnce(cleanup, open, options, folder);
    printProgress(`  the table was loaded at ${loaded.origin}`);
    await findings.collect("load", async () => loadFindings(loaded, options));
    rates.set("inserts into the large table", loaded.lastRate);
    if (chosen.length === 0) return [];
    printProgress("starting with an empty cache");
    const subject = await open(cleanup, options, (to) =>
      transfer(options.data ? "copy" : "move", join(folder, "data"), to),
    );
    const trial = await LargeTrial.start(cleanup, subject, options);
    for (const [part, check] of chosen) await findings.collect(part, () => check(trial, cleanup));
    if (options.parts.includes("gets")) for (const [keys, rate] of trial.rates) rates.set(`${keys} gets`, rate);
    return [];
  };
  if (chosen.length > 0 || options.parts.includes("load")) await findings.collect(name, () => withCleanup(parent, run));
  return { findings, rates };
}

await runTrial(async (cleanup) => {
  const others = rivals.filter(({ name }) => options[name]);
  for (const { name, missing } of others) {
    const problem = await missing();
    if (problem !== undefined) throw new Error(`${problem}. To run without it, add --no-${name}`);
  }
  const { findings, rates } = await measure(cleanup, "foreshard", openForeshard, foreshardParts);
  if (options.parts.includes("memory"))
    await findings.collect("memory", () => withCleanup(cleanup, (own) => checkInMemory(own, options)));
  const beside: Record<string, Findings> = {};
  for (const { name, title, open } of others) {
    const other = await measure(cleanup, name, open, commonParts);
    beside[title] = other.findings;
    await findings.collect("three nodes against one server", async () =>
      [...rates].map(([what, rate]) => {
        const theirs = other.rates.get(what);
        if (theirs === undefined) return requirement(`${title}'s ${what} can be measured`, "see above", false);
        return target(`${what} beat ${title}'s`, `${rate.toFixed(0)}/s against ${theirs.toFixed(0)}/s`, rate > theirs);
      }),
    );
  }
  return findings.print(options.json === true, { options }, beside);
});
