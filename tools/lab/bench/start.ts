#!/usr/bin/env node
// Benchmarks the default cluster's start-up time and idle resource usage, and the run time of `foreshard get`.

import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { Cleanup } from "../live/cleanup.js";
import { mebibytes, median, printProgress, printResults, secondsText, spreadText } from "../live/figures.js";
import type { ProcessInfo } from "../live/processes.js";
import { TrialCluster } from "../live/trial-cluster.js";
import { type BenchOptions, runBench } from "./options.js";

/** Long enough for worker threads to start and for start-up memory to be released. */
const settleMs = 35_000;
const idleMs = 20_000;
const marks = { readyMs: 1_000, readyCpuMs: 3_000, getMs: 250, rssBytes: 500 * 1024 * 1024, cpuPercent: 3 } as const;
const commands = 9;
const foreshard = fileURLToPath(new URL("../../../scripts/foreshard.js", import.meta.url));
const run = promisify(execFile);

interface Idle {
  readonly rssBytes: number;
  readonly cpuPercent: number;
  readonly processes: number;
}

async function start({ tries, isJson }: BenchOptions, cleanup: Cleanup): Promise<boolean> {
  const readyMs: number[] = [];
  const readyCpuMs: number[] = [];
  let getMs: readonly number[] = [];
  let idle: Idle | undefined;
  let againMs = 0;
  for (let at = 0; at < tries; at++) {
    const cluster = await TrialCluster.run(cleanup, { nodes: 3 });
    readyMs.push(cluster.readyMs);
    readyCpuMs.push(sum(await cluster.family(), ({ cpuMs }) => cpuMs));
    printProgress(`ready after ${secondsText(cluster.readyMs)}`);
    if (at === tries - 1) {
      getMs = await timeGet(cluster);
      await sleep(settleMs);
      idle = await watchIdle(cluster);
    }
    await cluster.stop();
    if (at < tries - 1) continue;
    await cluster.start();
    againMs = cluster.readyMs;
    await cluster.stop();
  }
  if (idle === undefined) throw new Error("nothing was measured");
  printResults(
    isJson,
    ["what", "target", "measured"],
    [
      ["ready to serve after npm start, new folder", secondsText(marks.readyMs), spreadText(readyMs)],
      ["CPU time of startup, all processes", secondsText(marks.readyCpuMs), spreadText(readyCpuMs)],
      ["ready to serve after a restart", "-", secondsText(againMs)],
      ["duration of foreshard get", secondsText(marks.getMs), spreadText(getMs)],
      [
        "resident memory of all processes, idle",
        mebibytes(marks.rssBytes),
        `${mebibytes(idle.rssBytes)} in ${idle.processes} processes`,
      ],
      [
        `CPU while idle for ${idleMs / 1000} s`,
        `${marks.cpuPercent} % of a core`,
        `${idle.cpuPercent.toFixed(1)} % of a core`,
      ],
    ],
    { readyMs, medianReadyMs: median(readyMs), readyCpuMs, againMs, getMs, ...idle },
  );
  return true;
}

/** The first two runs warm the code cache and are discarded. */
async function timeGet(cluster: TrialCluster): Promise<readonly number[]> {
  const call = (...words: readonly string[]) =>
    run(process.execPath, [foreshard, "--data-dir", cluster.dataDir, ...words]);
  await call("table", "create", "users");
  await call("put", "users", "ada", '{"name": "Ada"}');
  const tookMs: number[] = [];
  for (let at = 0; at < commands + 2; at++) {
    const beganMs = performance.now();
    await call("get", "users", "ada");
    tookMs.push(performance.now() - beganMs);
  }
  return tookMs.slice(2);
}

async function watchIdle(cluster: TrialCluster): Promise<Idle> {
  const before = await cluster.family();
  const beganMs = performance.now();
  await sleep(idleMs);
  const after = await cluster.family();
  const tookMs = performance.now() - beganMs;
  return {
    rssBytes: sum(after, ({ rssBytes }) => rssBytes),
    cpuPercent: ((sum(after, ({ cpuMs }) => cpuMs) - sum(before, ({ cpuMs }) => cpuMs)) / tookMs) * 100,
    processes: after.length,
  };
}

function sum(family: readonly ProcessInfo[], of: (line: ProcessInfo) => number): number {
  return family.reduce((total, line) => total + of(line), 0);
}

await runBench(
  {
    name: "bench start",
    description: "Measures the default cluster's startup time, command latency, and idle CPU and memory.",
    tries: 5,
  },
  start,
);
