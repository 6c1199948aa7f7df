#!/usr/bin/env node
// Tests three machines in network namespaces under load: one is partitioned and rejoins, another is lost with its disk
// and replaced. Exits with 0 only if all replies are correct, no acknowledged write is lost and all replicas recover.
// Requires root on Linux.

import { setTimeout as sleep } from "node:timers/promises";
import { Command } from "commander";
import { until } from "../../cluster/nats-server/until.js";
import { startMachines } from "./hosts/cluster.js";
import type { Machine } from "./hosts/machine.js";
import { refuse, runInNamespaces, setLink, type Topology } from "./hosts/networks.js";
import type { Cleanup } from "./live/cleanup.js";
import { printProgress, printTable, secondsText } from "./live/figures.js";
import { readViews, underReplicated } from "./live/locations.js";
import { countOf } from "./workload/keys/checks.js";
import { isIntact, openWorkloads, readBack, type Workloads } from "./workload/keys/fixture.js";
import { describe, passed } from "./workload/verdict.js";

const baselineMs = 5_000;
const recoveryLimitMs = 90_000;
const replicationTimeoutMs = 180_000;

const command = new Command("hosts")
  .description(
    "Tests three machines in network namespaces under load: one is partitioned and rejoins, another is lost and replaced.",
  )
  .option("--cut <seconds>", "duration of the network partition", "30")
  .option("--seed <number>", "random seed of the workload", "1")
  .allowExcessArguments(false)
  .parse();
const options = command.opts<{ cut: string; seed: string }>();
const cutMs = Number(options.cut) * 1000;
if (!(cutMs >= 1_000 && cutMs <= 600_000)) refuse("--cut must be from 1 to 600 seconds");

async function trial(cleanup: Cleanup, lanes: Topology): Promise<boolean> {
  const { machines, login } = await startMachines(cleanup, lanes.lanes, { isolation: "processes" });
  const play = await openWorkloads(cleanup, login, { seed: Number(options.seed), clients: 8, fragmentsPerTable: 6 });
  play.start();
  const slowMs = await play.prober.calibrate(baselineMs);
  printProgress(`baseline measured; replies slower than ${Math.round(slowMs)} ms now count as unavailability`);
  const [, west, north] = machines;
  if (west === undefined || north === undefined) throw new Error("three machines are needed");
  const outcomes = [await cutOff(play, lanes, west), await replace(play, north)];
  await play.stop();
  printTable(
    ["fault", "from its start until all fragments answer", "from its end until all replicas are ready"],
    outcomes.map(({ what, answeredMs, wholeMs }) => [what, secondsText(answeredMs), secondsText(wholeMs)]),
  );
  return judge(play, outcomes);
}

interface Healed {
  readonly what: string;
  /** Time from the start of the fault until requests succeeded again; undefined if they never did. */
  readonly answeredMs: number | undefined;
  /** Time from the end of the fault until all replicas were ready. */
  readonly wholeMs: number | undefined;
}

async function cutOff(play: Workloads, lanes: Topology, machine: Machine): Promise<Healed> {
  const beganMs = performance.now();
  await setLink(lanes, machine.lane, false);
  printProgress(`${machine.name} is partitioned`);
  await sleep(cutMs);
  const served = countOf(play.load.history, true).acknowledged;
  await setLink(lanes, machine.lane, true);
  const endedMs = performance.now();
  printProgress(
    `${machine.name} is back after ${secondsText(endedMs - beganMs)}; ${served} writes acknowledged so far`,
  );
  return heal(play, `${machine.name} partitioned for ${secondsText(cutMs)}`, beganMs, endedMs);
}

async function replace(play: Workloads, machine: Machine): Promise<Healed> {
  const beganMs = performance.now();
  await machine.kill();
  await machine.wipe();
  printProgress(`${machine.name} and its disk are lost`);
  await sleep(baselineMs);
  await machine.startServer();
  await machine.startHosts();
  const endedMs = performance.now();
  printProgress(`a new machine replaces ${machine.name}`);
  const healed = await heal(play, `${machine.name} lost and replaced`, beganMs, endedMs);
  await machine.served();
  return healed;
}

async function heal(play: Workloads, what: string, beganMs: number, endedMs: number): Promise<Healed> {
  const { recoveredMs, slowest } = await play.prober.recovery(beganMs, recoveryLimitMs, endedMs);
  printProgress(
    recoveredMs === undefined
      ? `NOT recovered: ${slowest}`
      : `all fragments recovered ${secondsText(recoveredMs)} after the fault began; slowest: ${slowest}`,
  );
  const replicasAreRestored = async (): Promise<boolean> =>
    (await lacking(play).catch(() => "the cluster state is unavailable")) === undefined;
  const isBack = await until(replicasAreRestored, replicationTimeoutMs, 250);
  const wholeMs = isBack ? performance.now() - endedMs : undefined;
  printProgress(
    `all replicas are ready ${secondsText(wholeMs)} after the fault ended${isBack ? "" : `: ${await lacking(play)}`}`,
  );
  return { what, answeredMs: recoveredMs, wholeMs };
}

async function lacking({ queryClient }: Workloads): Promise<string | undefined> {
  const views = await readViews(queryClient);
  const nodes = views.flatMap((view) => [...view.nodes.values()]);
  const down = nodes.filter(({ state }) => state !== "up");
  if (down.length > 0 || nodes.length === 0) return `${down.map(({ id }) => id).join(", ")} is not up`;
  const fragments = underReplicated(views);
  return fragments === 0 ? undefined : `${fragments} fragments are under-replicated`;
}

async function judge(play: Workloads, outcomes: readonly Healed[]): Promise<boolean> {
  printProgress("verifying the data");
  const read = await readBack(play, 100);
  for (const verdict of read.verdicts) printProgress(`  ${describe(verdict)}`);
  const { acknowledged, lost, strange } = read.receipts;
  printProgress(`  receipts: ${acknowledged} rows acknowledged, ${lost} lost, ${strange} unexpected`);
  const why = [
    ...(isIntact(read) ? [] : read.verdicts.filter((verdict) => !passed(verdict)).map(describe)),
    ...(read.lost.length + lost + strange > 0 ? [`${read.lost.length + lost + strange} rows lost or unexpected`] : []),
    ...outcomes.filter(({ answeredMs }) => answeredMs === undefined).map(({ what }) => `no recovery: ${what}`),
    ...outcomes.filter(({ wholeMs }) => wholeMs === undefined).map(({ what }) => `replicas were not restored: ${what}`),
  ];
  for (const failing of why) printProgress(`FAILED: ${failing}`);
  if (why.length === 0 && isIntact(read)) printProgress("passed: nothing acknowledged was lost");
  return why.length === 0 && isIntact(read);
}

await runInNamespaces(trial);
