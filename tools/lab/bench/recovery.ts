#!/usr/bin/env node

// Benchmarks recovery from each kind of crash under load. Measures the time until all fragments serve strong reads and
// writes again, and checks that replicas are rebuilt and no acknowledged write is lost.

import { setTimeout as sleep } from "node:timers/promises";
import { type Cleanup, createCleanup } from "../live/cleanup.js";
import { printProgress, printResults, secondsText, spreadText } from "../live/figures.js";
import { leaderNames, readViews, underReplicated } from "../live/locations.js";
import { busiestServer, handOver } from "../live/nats-admin.js";
import { nodeLimitsOf } from "../live/node-limits.js";
import type { Recovery } from "../live/prober.js";
import { countOf } from "../workload/keys/checks.js";
import { type Fixture, isIntact, openFixture, readBack } from "../workload/keys/fixture.js";
import { type BenchOptions, runBench } from "./options.js";

/** Repeated measurements of one kind of failure. */
interface Measured {
  readonly what: string;
  readonly mark: string;
  readonly timesMs: readonly (number | undefined)[];
}

interface Part {
  readonly measured: readonly Measured[];
  readonly acknowledged: number;
  readonly lost: number;
  readonly isRight: boolean;
}

const fragmentsPerTable = 6;
const clients = 8;
const recoveryLimitMs = 60_000;
const rebuildLimitMs = 120_000;
const restMs = 1_500;

async function recovery(choice: BenchOptions, cleanup: Cleanup): Promise<boolean> {
  const parts = [
    await inFixture(choice, cleanup, { nodes: 4, natsServers: 1, restart: "always" }, singleCrashes),
    await inFixture(choice, cleanup, { nodes: 4, natsServers: 1, restart: "never" }, permanentNodeLoss),
    await inFixture(choice, cleanup, { nodes: 3, natsServers: 3, restart: "always" }, serverCrashes),
  ];
  const measured = parts.flatMap((part) => part.measured);
  const acknowledged = parts.reduce((sum, part) => sum + part.acknowledged, 0);
  const lost = parts.reduce((sum, part) => sum + part.lost, 0);
  printResults(
    choice.isJson,
    ["what", "target", "measured"],
    [
      ...measured.map(({ what, mark, timesMs }) => [what, mark, spreadText(timesMs)]),
      ["acknowledged writes lost", "0", `${lost} of ${acknowledged}`],
    ],
    { measured, acknowledged, lost },
  );
  return parts.every(({ isRight }) => isRight);
}

type ClusterOptions = { readonly nodes: number; readonly natsServers: 1 | 3; readonly restart: "always" | "never" };

/** Runs one part of the benchmark on a fresh cluster under load, then verifies the data. */
async function inFixture(
  { seed, tries, ...choice }: BenchOptions,
  outer: Cleanup,
  options: ClusterOptions,
  work: (fixture: Fixture, tries: number) => Promise<readonly Measured[]>,
): Promise<Part> {
  const cleanup = createCleanup();
  const done = outer.later(() => cleanup.all());
  const fixture = await openFixture(
    cleanup,
    { ...options, isolation: "processes", ...nodeLimitsOf(choice) },
    { seed, clients, fragmentsPerTable },
  );
  fixture.start();
  await sleep(restMs);
  const measured = await work(fixture, tries);
  await fixture.stop();
  const read = await readBack(fixture, 100);
  const isRight = isIntact(read) && measured.every(({ timesMs }) => timesMs.every((ms) => ms !== undefined));
  if (!isRight) printProgress(JSON.stringify(read, null, 2));
  const { acknowledged, lost, strange } = read.receipts;
  const shared = countOf(fixture.load.history, true).acknowledged;
  await done();
  return { measured, acknowledged: acknowledged + shared, lost: lost + strange + read.lost.length, isRight };
}

async function singleCrashes(fixture: Fixture, tries: number): Promise<readonly Measured[]> {
  const node = (at: number): string => `n${1 + (at % 4)}`;
  const leader = async (): Promise<string> => (await leaderNames(fixture.queryClient))[0] ?? "c1";
  return [
    await measure(fixture, "kill -9 of a node", "3 s", tries, async (at) => kill(fixture, node(at))),
    await measure(fixture, "kill -9 of the leader's host", "3 s", tries, async () => kill(fixture, await leader())),
    await measure(fixture, "kill -9 of the router", "3 s", tries, async () => kill(fixture, "r1")),
    await measure(fixture, "kill -9 of the only nats-server", "-", tries, async () => kill(fixture, "nats-0")),
    await measure(fixture, "kill -9 of all processes, then restart", "-", 1, () => killAndRestart(fixture)),
  ];
}

async function permanentNodeLoss(fixture: Fixture): Promise<readonly Measured[]> {
  const beganMs = await kill(fixture, "n2");
  const answered = await fixture.prober.recovery(beganMs, recoveryLimitMs);
  printRecovery("permanent node loss", answered);
  const rebuiltMs = await untilRebuilt(fixture, beganMs);
  printProgress(`every lost replica rebuilt elsewhere after ${secondsText(rebuiltMs)}`);
  return [
    { what: "permanent node loss: available again", mark: "3 s", timesMs: [answered.recoveredMs] },
    { what: "permanent node loss: replicas rebuilt", mark: "-", timesMs: [rebuiltMs] },
  ];
}

async function serverCrashes(fixture: Fixture, tries: number): Promise<readonly Measured[]> {
  const busiest = (): Promise<string> => busiestServer(fixture.cluster);
  return [
    await measure(fixture, "kill -9 of the busiest of 3 nats-servers", "12 s", tries, async () =>
      kill(fixture, await busiest()),
    ),
    ...(await measurePlanned(fixture, tries)),
  ];
}

async function measure(
  fixture: Fixture,
  what: string,
  mark: string,
  tries: number,
  injectFault: (at: number) => Promise<number>,
): Promise<Measured> {
  const timesMs: (number | undefined)[] = [];
  for (let at = 0; at < tries; at++) {
    await sleep(restMs);
    const beganMs = await injectFault(at);
    const found = await fixture.prober.recovery(beganMs, recoveryLimitMs);
    printRecovery(what, found);
    timesMs.push(found.recoveredMs);
  }
  return { what, mark, timesMs };
}

/** Measures a planned stop, which transfers leadership first. Reports maximum latency and total time to recovery. */
async function measurePlanned(fixture: Fixture, tries: number): Promise<readonly Measured[]> {
  const waitsMs: (number | undefined)[] = [];
  const timesMs: (number | undefined)[] = [];
  for (let at = 0; at < tries; at++) {
    // Let a restarted server catch up before stopping the next.
    await sleep(restMs * 4);
    const server = await busiestServer(fixture.cluster);
    const beganMs = performance.now();
    await handOver(fixture.cluster, server);
    await fixture.cluster.signal(server, "SIGTERM");
    const found = await fixture.prober.recovery(beganMs, recoveryLimitMs);
    printRecovery(`planned stop of ${server}`, found);
    timesMs.push(found.recoveredMs);
    waitsMs.push(found.recoveredMs === undefined ? undefined : found.longestMs);
  }
  return [
    { what: "planned stop of the busiest of 3 nats-servers: longest wait", mark: "1.5 s", timesMs: waitsMs },
    { what: "planned stop: from leadership transfer until available", mark: "-", timesMs },
  ];
}

/** Returns the time of the fault. Finding the victim, which can take seconds, is not part of the recovery. */
async function kill(fixture: Fixture, name: string): Promise<number> {
  const beganMs = performance.now();
  if (!(await fixture.cluster.signal(name, "SIGKILL"))) throw new Error(`cannot kill ${name}: it is not running`);
  return beganMs;
}

async function killAndRestart({ cluster }: Fixture): Promise<number> {
  const beganMs = performance.now();
  const killed = await cluster.killAll();
  await cluster.start();
  printProgress(`killed ${killed} processes at once; ready again in ${secondsText(cluster.readyMs)}`);
  return beganMs;
}

async function untilRebuilt({ queryClient }: Fixture, sinceMs: number): Promise<number | undefined> {
  while (performance.now() < sinceMs + rebuildLimitMs) {
    const views = await readViews(queryClient);
    const isDown = views.some((view) => [...view.nodes.values()].some(({ state }) => state === "down"));
    if (isDown && underReplicated(views) === 0) return performance.now() - sinceMs;
    await sleep(250);
  }
  return undefined;
}

function printRecovery(what: string, { recoveredMs, longestMs, slowest, fragments }: Recovery): void {
  printProgress(
    recoveredMs === undefined
      ? `${what}: NOT recovered: ${slowest}`
      : `${what}: all ${fragments} fragments recovered after ${secondsText(recoveredMs)} (longest wait ${secondsText(longestMs)}, slowest: ${slowest})`,
  );
}

await runBench(
  {
    name: "bench recovery",
    hasNodes: true,
    description: "Kills each kind of process under load and measures the time until all fragments are available.",
    tries: 5,
  },
  recovery,
);
