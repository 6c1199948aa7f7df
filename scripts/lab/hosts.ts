#!/usr/bin/env node
// Tests three machines in network namespaces under load: one is partitioned and rejoins, another is lost with its disk
// and replaced. Exits with 0 only if all replies are correct, no acknowledged write is lost and all replicas recover.
// Requires root on Linux.

import { execFile, spawn } from "node:child_process";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { Command } from "commander";
import * as z from "zod";
import { findBinary } from "../../cluster/nats-server/binary.js";
import { writePrivate } from "../../cluster/nats-server/credentials.js";
import { until } from "../../cluster/nats-server/until.js";
import { describe, passed } from "./consistency/history.js";
import { Machine } from "./hosts/machine.js";
import {
  createTopology,
  type MachineNetwork,
  removeTopology,
  setLink,
  type Topology,
  topologyFor,
} from "./hosts/networks.js";
import { countOf } from "./live/checks.js";
import { type Cleanup, createCleanup, runTrial } from "./live/cleanup.js";
import { printProgress, printTable, secondsText } from "./live/figures.js";
import { isIntact, openWorkloads, readBack, type Workloads } from "./live/fixture.js";
import { readViews, underReplicated } from "./live/locations.js";
import type { Login } from "./live/query-client.js";

const run = promisify(execFile);
const names = ["east", "west", "north"] as const;
const baselineMs = 5_000;
const recoveryLimitMs = 90_000;
const replicationTimeoutMs = 180_000;
const port = 4222;
const insideMark = "FORESHARD_TRIAL_MARK";
const program = fileURLToPath(new URL("../foreshard.js", import.meta.url));
const creds = z.object({ client: z.object({ user: z.string(), pass: z.string() }) });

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

function refuse(why: string): never {
  process.stderr.write(`CONFIG: ${why}\n`);
  process.exit(1);
}

/** Creates the network and re-executes this program inside it. */
async function outside(): Promise<void> {
  if (process.platform !== "linux" || process.getuid?.() !== 0)
    refuse("network namespaces need root on Linux; nothing was started");
  const cleanup = createCleanup();
  const mark = String(process.pid % 100_000);
  const lanes = topologyFor(names, mark);
  cleanup.later(() => removeTopology(lanes));
  for (const name of ["SIGINT", "SIGTERM"] as const) process.on(name, () => undefined);
  let code = 1;
  try {
    await createTopology(lanes);
    const words = ["netns", "exec", lanes.hub, process.execPath, ...process.argv.slice(1)];
    const child = spawn("ip", words, { stdio: "inherit", env: { ...process.env, [insideMark]: mark } });
    code = await new Promise<number>((resolve) => child.once("exit", (status) => resolve(status ?? 1)));
  } catch (error) {
    process.stderr.write(`ENGINE: cannot create the network: ${error instanceof Error ? error.message : error}\n`);
  } finally {
    await cleanup.all();
  }
  process.exit(code);
}

async function trial(cleanup: Cleanup, lanes: Topology): Promise<boolean> {
  const { machines, login } = await startAll(cleanup, lanes.lanes);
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

interface Started {
  readonly machines: readonly Machine[];
  readonly login: Login;
}

async function startAll(cleanup: Cleanup, lanes: readonly MachineNetwork[]): Promise<Started> {
  const folder = await mkdtemp(join(tmpdir(), "foreshard-hosts-"));
  cleanup.later(() => rm(folder, { recursive: true, force: true, maxRetries: 5, retryDelay: 200 }));
  const binary = await findBinary(undefined);
  if (!binary.ok) throw new Error(binary.fault.message);
  const files = join(folder, "machines");
  const place = join(folder, "disk");
  await writeFiles(lanes, files, place);
  const machines = lanes.map(
    (lane) =>
      new Machine({
        lane,
        files: join(files, lane.name),
        folder: join(place, lane.name),
        natsUrls: urlsFor(lane, lanes),
        natsServer: binary.value.path,
      }),
  );
  for (const machine of machines) cleanup.later(() => machine.kill());
  const begunMs = performance.now();
  for (const machine of machines) await machine.startServer();
  for (const machine of machines) await machine.startHosts();
  await Promise.all(machines.map((machine) => machine.served()));
  printProgress(`three machines serve after ${secondsText(performance.now() - begunMs)}`);
  const { client } = creds.parse(JSON.parse(await readFile(join(files, names[0], "creds.json"), "utf8")));
  return { machines, login: { servers: lanes.map(({ address }) => `${address}:${port}`), ...client } };
}

/** Runs `foreshard machines`, then gives each machine its own folder because all share one file system. */
async function writeFiles(lanes: readonly MachineNetwork[], files: string, place: string): Promise<void> {
  const servers = lanes.map(({ name, address }) => `${name}=${address}`).join(",");
  await run(process.execPath, [program, "machines", "--servers", servers, "--out", files, "--folder", place]);
  for (const { name } of lanes) {
    const path = join(files, name, "nats.conf");
    const text = await readFile(path, "utf8");
    await writePrivate(
      path,
      text.replaceAll(`"${place}/`, () => `"${join(place, name)}/`),
    );
  }
}

/** Lists the machine's own server first. */
function urlsFor(own: MachineNetwork, lanes: readonly MachineNetwork[]): string {
  return [own, ...lanes.filter(({ name }) => name !== own.name)]
    .map(({ address }) => `nats://${address}:${port}`)
    .join(",");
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

const mark = process.env[insideMark];
if (mark === undefined) await outside();
else await runTrial((cleanup) => trial(cleanup, topologyFor(names, mark)));
