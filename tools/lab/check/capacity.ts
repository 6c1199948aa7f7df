#!/usr/bin/env node

// Checks capacity estimates and behaviour under overload on real processes with kernel CPU quotas. Exits with 0 only if
// every requirement of the selected parts is met.

import { Command, Option } from "commander";
import { limits } from "../../../src/base/config/limits.js";
import { checkAccounting } from "../capacity/accounting.js";
import { checkEstimate } from "../capacity/estimate.js";
import { checkFivefold, checkGoodput, checkUsers, type Flood, findPeak } from "../capacity/overload.js";
import { checkScaleOut, checkUnevenNodes } from "../capacity/placement.js";
import { type Scenario, Suite, type SuiteOptions, scenarioText } from "../capacity/suite.js";
import { positiveNumber, positiveNumbers } from "../live/arguments.js";
import { type Cleanup, runTrial } from "../live/cleanup.js";
import { type Finding, Findings } from "../live/findings.js";
import { type Path, paths } from "../load/peers/peer.js";
import { type Mix, mixes } from "../load/workloads.js";

/** Runs parts of `check overload` in a scenario. */
function flooding(times: number, seconds: number, check: (flood: Flood) => Promise<readonly Finding[]>) {
  return (suite: Suite, scenario: Scenario): Promise<readonly Finding[]> =>
    suite.withCluster(scenario, {}, async (testbed, generator) => {
      const workload = mixes[scenario.mix];
      const load = { peak: await findPeak(generator, workload), times, seconds: suite.seconds(seconds) };
      return check({ testbed, generator, workload, via: scenario.via, deadlineMs: limits.defaultDeadlineMs, ...load });
    });
}

const checkOverload = flooding(2, 60, async (flood) => [
  ...(await checkGoodput(flood)),
  ...(await checkFivefold(flood)),
]);

const parts = {
  estimate: checkEstimate,
  overload: checkOverload,
  unlimited: checkOverload,
  scale: checkScaleOut,
  uneven: checkUnevenNodes,
  fairness: flooding(3, 15, checkUsers),
  accounting: checkAccounting,
};
type Part = keyof typeof parts;

interface Options extends SuiteOptions {
  readonly parts: readonly Part[];
  readonly nodeCpu?: readonly number[];
  readonly mix?: readonly Mix[];
  readonly via?: readonly Path[];
  readonly json?: true;
}

const options = new Command("check capacity")
  .description("Checks capacity estimates, overload and scaling under CPU quotas. Needs an otherwise idle machine.")
  .addOption(
    new Option("--parts <names...>", "parts to run; unlimited and accounting need no control groups")
      .choices(Object.keys(parts))
      .default(Object.keys(parts), "all"),
  )
  .addOption(new Option("--mix <names...>", "request mixes to use in every part").choices(Object.keys(mixes)))
  .addOption(new Option("--via <paths...>", "how requests are sent in every part").choices(paths))
  .option("--node-cpu <cores>", "CPU quotas at which estimates are checked (default: 0.1,0.15)", positiveNumbers)
  .option("--cpu-period <ms>", "period of the CPU quota (default: 20)", positiveNumber)
  .option("--latency-objective <ms>", "p99 that defines capacity", positiveNumber, 1000)
  .option("--sample-interval <seconds>", "load sample interval (default: 2; scale and accounting: 10)", positiveNumber)
  .option("--short", "a smoke test with one quota, one mix, one path and shorter phases")
  .option("--json", "print the results and all measurements as JSON")
  .parse()
  .opts<Options>();

function scenariosOf(part: Part): readonly Scenario[] {
  const { short, nodeCpu = short ? [0.1] : [0.1, 0.15] } = options;
  const smallest = [Math.min(...nodeCpu)];
  const quotas: Record<Part, readonly (number | undefined)[]> = {
    estimate: nodeCpu,
    overload: smallest,
    unlimited: [undefined],
    scale: smallest,
    uneven: [2 * Math.min(...nodeCpu)],
    fairness: smallest,
    accounting: [undefined],
  };
  const usedMixes = options.mix ?? (part === "estimate" && !short ? (Object.keys(mixes) as Mix[]) : ["mixed"]);
  const usedPaths = options.via ?? (parts[part] === checkOverload && !short ? paths : (["library"] as const));
  return quotas[part].flatMap((cores) => usedMixes.flatMap((mix) => usedPaths.map((via) => ({ cores, mix, via }))));
}

async function check(cleanup: Cleanup): Promise<boolean> {
  const suite = new Suite(cleanup, options);
  const findings = new Findings();
  for (const part of options.parts)
    for (const scenario of scenariosOf(part))
      await findings.collect(`${part}: ${scenarioText(scenario)}`, () => parts[part](suite, scenario));
  return findings.print(options.json === true, { options, ramps: Object.fromEntries(suite.ramps) });
}

await runTrial(check);
