#!/usr/bin/env node
// Accounts for one get and one put at each stage, alone and at the peak, beside those of a JetStream key-value bucket.

import { setTimeout as sleep } from "node:timers/promises";
import { Command } from "commander";
import { type Costs, StageMeter, stages } from "../comparison/stage-costs.js";
import { wholeNumber } from "../live/arguments.js";
import { type Cleanup, runTrial, withCleanup } from "../live/cleanup.js";
import { printProgress, printTable } from "../live/figures.js";
import { temporaryFolder } from "../live/trial-cluster.js";
import { foreshardPeer } from "../load/peers/foreshard.js";
import { jetstreamPeer } from "../load/peers/nats.js";
import type { Peer } from "../load/peers/peer.js";
import { Clients } from "../load/processes.js";
import { summarize } from "../load/statistics.js";
import { gets, mixed, puts } from "../load/workloads.js";

const { seconds } = new Command("bench requests")
  .description("Counts the CPU time, wake-ups, system calls, bytes and allocations of a request at each stage.")
  .option("--seconds <count>", "length of each measurement, and of its warm-up", wholeNumber, 5)
  .parse()
  .opts<{ readonly seconds: number }>();

const [rows, documentBytes, peakCallers] = [10_000, 1000, 128];
const peers = [
  foreshardPeer("Foreshard", {
    nodes: 3,
    natsServers: 3,
    isolation: "processes",
    durability: "always",
    fragments: 16,
    rows,
  }),
  jetstreamPeer("bucket"),
];
const phases = [
  ["get alone", gets, 1],
  ["put alone", puts, 1],
  ["get at the peak", gets, peakCallers],
  ["put at the peak", puts, peakCallers],
] as const;
const heads = [
  "request",
  "system",
  "stage",
  "CPU, µs",
  "wake-ups",
  "reads and writes",
  "their bytes",
  "bytes allocated",
];

function cellsOf(before: Costs | undefined, after: Costs, requests: number): string[] {
  const each = (counter: keyof Costs): number => (after[counter] - (before?.[counter] ?? 0)) / requests;
  const rounded = (value: number): string => Number(value.toPrecision(2)).toLocaleString("en-US");
  const figures = [each("cpuNs") / 1000, each("wakeUps"), each("calls"), each("bytes")];
  return [...figures.map(rounded), after.allocated === 0 ? "-" : rounded(each("allocated"))];
}

async function account(cleanup: Cleanup, peer: Peer, meter: StageMeter): Promise<string[][]> {
  const running = await peer.start(cleanup);
  const clients = await Clients.start(cleanup, running.address, {
    rows,
    documents: documentBytes,
    seed: 1,
    connections: 1,
  });
  await clients.load();
  await clients.run(mixed, { callers: 16, seconds: 2 * seconds });
  const read = async () => ({
    requests: await clients.succeeded(),
    costs: await meter.read(await running.family(), clients.pids),
  });
  const lines: string[][] = [];
  for (const [name, workload, callers] of phases) {
    printProgress(`${peer.name}: ${name}`);
    const [played, [before, after]] = await clients.during(
      workload,
      { callers },
      async () => [await sleep(1000 * seconds).then(read), await sleep(1000 * seconds).then(read)] as const,
    );
    const { failed, firstError } = summarize(played);
    if (failed > 0) throw new Error(`${failed} requests failed; first error: ${firstError}`);
    for (const stage of stages) {
      const costs = after.costs.get(stage);
      if (costs !== undefined)
        lines.push([
          name,
          peer.name,
          stage,
          ...cellsOf(before.costs.get(stage), costs, after.requests - before.requests),
        ]);
    }
  }
  return lines;
}

await runTrial(async (cleanup) => {
  const meter = new StageMeter(await temporaryFolder(cleanup));
  process.env.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ""} ${meter.preloadOption}`.trim();
  const lines: string[][] = [];
  for (const peer of peers) lines.push(...(await withCleanup(cleanup, (own) => account(own, peer, meter))));
  printTable(
    heads,
    phases.flatMap(([name]) => lines.filter(([request]) => request === name)),
  );
  return true;
});
