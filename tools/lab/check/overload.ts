#!/usr/bin/env node

// Offers a cluster more than it can serve. Exits with 0 only if every requirement of the selected parts is met.

import { Command, Option } from "commander";
import { limits } from "../../../src/base/config/limits.js";
import {
  checkBulkLoad,
  checkFivefold,
  checkGoodput,
  checkTenants,
  checkUsers,
  findPeak,
} from "../capacity/overload.js";
import { Testbed } from "../capacity/testbed.js";
import { integerIn, positiveNumber, wholeNumber } from "../live/arguments.js";
import { type Cleanup, runTrial, withCleanup } from "../live/cleanup.js";
import { printProgress } from "../live/figures.js";
import { Findings } from "../live/findings.js";
import { type NodeLimits, nodeLimitsOf, withNodeLimitOptions } from "../live/node-limits.js";
import { type Path, paths } from "../load/peers/peer.js";
import { type Mix, mixes } from "../load/workloads.js";

/** In the order in which they run on one cluster. */
const floods = { goodput: checkGoodput, tenants: checkTenants, users: checkUsers, fivefold: checkFivefold };

interface Options extends NodeLimits {
  readonly parts: readonly string[];
  readonly via?: readonly Path[];
  readonly mix: Mix;
  readonly duration: number;
  readonly warmUp: number;
  readonly times: number;
  readonly peak?: number;
  readonly deadline: number;
  readonly rows: number;
  readonly capacity: number;
  readonly nodes: number;
  readonly processes: number;
  readonly isolation: "threads" | "processes";
  readonly start: string;
  readonly json?: true;
}

const seconds = (text: string): number => Math.ceil(positiveNumber(text.replace(/s$/, "")));

const options = withNodeLimitOptions(new Command("check overload"))
  .description("Checks goodput, leases, recovery and fairness under overload. Needs an otherwise idle machine.")
  .addOption(
    new Option("--parts <names...>", "parts to run")
      .choices([...Object.keys(floods), "bulk"])
      .default(["goodput", "tenants", "fivefold"]),
  )
  .addOption(new Option("--via <paths...>", "how requests are sent (default: both; bulk: library)").choices(paths))
  .addOption(new Option("--mix <name>", "request mix").choices(Object.keys(mixes)).default("mixed"))
  .option("--duration <seconds>", "length of each overload; from 60, memory is judged too", seconds, 10)
  .option("--warm-up <seconds>", "load before the peak is measured", seconds, 8)
  .option("--times <number>", "offered load as a multiple of the peak", positiveNumber, 2)
  .option("--peak <number>", "peak goodput in queries per second (default: measure it)", positiveNumber)
  .option("--deadline <ms>", "request deadline", wholeNumber, limits.defaultDeadlineMs)
  .option("--rows <count>", "rows of 1 kB that the part bulk loads", wholeNumber, 1_000_000)
  .option("--capacity <number>", "limit of each node in queries/s; none if 0", integerIn(0), 0)
  .option("--nodes <count>", "number of nodes", wholeNumber, 3)
  .option("--processes <count>", "number of client processes", wholeNumber, 1)
  .addOption(new Option("--isolation <kind>", "of the hosts").choices(["threads", "processes"]).default("threads"))
  .option("--start <options>", 'further options for the cluster, e.g. "--routers 2"', "")
  .option("--json", "print the results as JSON")
  .parse()
  .opts<Options>();

function startCluster(cleanup: Cleanup): Promise<Testbed> {
  const { nodes, isolation, capacity, start } = options;
  const more = [...(capacity === 0 ? [] : ["--capacity", String(capacity)]), ...(start.match(/\S+/g) ?? [])];
  return Testbed.start(cleanup, { nodes, isolation, more, ...nodeLimitsOf(options) });
}

async function runFloods(cleanup: Cleanup, findings: Findings, via: Path): Promise<void> {
  const { parts, mix, times, duration, processes, deadline: deadlineMs } = options;
  const chosen = Object.entries(floods).filter(([name]) => parts.includes(name));
  if (chosen.length === 0) return;
  printProgress(`peak, ${via}`);
  const workload = mixes[mix];
  const testbed = await startCluster(cleanup);
  const generator = await testbed.generator({ via, deadlineMs, processes });
  await generator.run(workload, { callers: 128, seconds: options.warmUp });
  await testbed.cluster.limitNodes();
  const peak = options.peak ?? (await findPeak(generator, workload));
  const flood = { testbed, generator, workload, via, deadlineMs, peak, times, seconds: duration };
  for (const [name, part] of chosen) await findings.collect(`${name}, ${via}`, () => part(flood));
}

async function runBulkLoad(cleanup: Cleanup, findings: Findings, via: Path): Promise<void> {
  const testbed = await startCluster(cleanup);
  await testbed.cluster.limitNodes();
  await findings.collect(`bulk, ${via}`, () => checkBulkLoad(testbed, via, options.rows));
}

await runTrial(async (cleanup) => {
  const findings = new Findings();
  for (const via of options.via ?? paths) await withCleanup(cleanup, (own) => runFloods(own, findings, via));
  if (options.parts.includes("bulk"))
    for (const via of options.via ?? ["library"]) await withCleanup(cleanup, (own) => runBulkLoad(own, findings, via));
  return findings.print(options.json === true, { options });
});
