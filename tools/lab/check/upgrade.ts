#!/usr/bin/env node
// Upgrades three machines from release 0.4 under the combined workload. Exits with 0 only if every step succeeds,
// every reply agrees with the reference model and no acknowledged write is lost.

import { join } from "node:path";
import { Command } from "commander";
import { connect } from "../../../cluster/client/index.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { wholeNumber } from "../live/arguments.js";
import { type Cleanup, runTrial } from "../live/cleanup.js";
import { printProgress, printResults } from "../live/figures.js";
import { temporaryFolder } from "../live/trial-cluster.js";
import { Machine } from "../upgrade/machine.js";
import { OldApplication } from "../upgrade/old-application.js";
import { buildCommit, existingBuild, previousCommit } from "../upgrade/release.js";
import { Rollout } from "../upgrade/rollout.js";
import { NatsServers } from "../upgrade/servers.js";
import { allFeatures } from "../workload/features.js";
import { liveEnvironment } from "../workload/live.js";
import { describe, passed } from "../workload/verdict.js";
import { CombinedWorkload } from "../workload/workload.js";

/** Time from the last step until every valid request must succeed. */
const recoveryMs = 5000;

const options = new Command("check upgrade")
  .description("Performs a rolling upgrade from release 0.4 under load, with a rollback and a crash during migration.")
  .option("--from <folder>", `a built checkout of release 0.4 (default: build ${previousCommit} from git)`)
  .option("--seed <number>", "random seed of the workload", wholeNumber, 1)
  .option("--dwell <seconds>", "how long the workload runs after each step", wholeNumber, 10)
  .option("--json", "print the results as JSON")
  .parse()
  .opts<{ from?: string; seed: number; dwell: number; json?: true }>();

async function upgrade(cleanup: Cleanup, previousBuild: string) {
  const folder = await temporaryFolder(cleanup);
  const servers = await NatsServers.start(cleanup, previousBuild, join(folder, "nats"));
  const machine = (name: string): Machine => new Machine(cleanup, name, folder, servers.startOptions);
  const machines = [machine("east"), machine("west"), machine("north")] as const;
  await Promise.all(machines.map((each) => each.start(previousBuild)));
  const { login, clientUrl: natsUrl } = servers;
  const [db, core] = await Promise.all([connect(natsUrl), servers.connectCore()]);
  cleanup.later(() => Promise.all([db.close(), core.close()]));

  const cluster = { login, folder, ready: { natsUrl } };
  const environment = await liveEnvironment(cleanup, cluster, false);
  const workload = await CombinedWorkload.open(environment, options.seed, allFeatures);
  const application = await OldApplication.start(cleanup, previousBuild, natsUrl, seededRandom(options.seed));
  const dwellMs = options.dwell * 1000;
  const newcomer = machine("south");
  const rollout = new Rollout({ previousBuild, machines, newcomer, db, core, application, dwellMs });
  workload.start();
  await rollout.run();

  printProgress("  verifying the data");
  const [oldClient] = await Promise.all([application.finish(), workload.finish(recoveryMs)]);
  const { verdicts, outcomes } = workload.report();
  const checks = [...verdicts, oldClient];
  for (const { checker, violations } of checks)
    for (const text of violations.slice(0, 5)) printProgress(`${checker}: ${text}`);
  printProgress(`  requests: ${JSON.stringify(outcomes)}`);
  return { steps: rollout.completed, checks, outcomes, incidents: await db.cluster.incidents() };
}

await runTrial(async (cleanup) => {
  const build =
    options.from === undefined
      ? await buildCommit(previousCommit, join(await temporaryFolder(cleanup), "previous"))
      : existingBuild(options.from);
  const result = await upgrade(cleanup, build);
  const rows = [
    ...result.steps.map((step) => [step, "pass"]),
    ...result.checks.map((check) => [describe(check), passed(check) ? "pass" : "FAIL"]),
  ];
  printResults(options.json === true, ["check", "result"], rows, { seed: options.seed, ...result });
  return result.checks.every(passed);
});
