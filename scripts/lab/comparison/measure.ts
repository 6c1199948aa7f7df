// Runs one round of the comparison on a fresh instance of a system. Peak writes come last, so that the background work
// they leave behind does not count towards another phase.

import { setTimeout as sleep } from "node:timers/promises";
import type { Cleanup } from "../live/cleanup.js";
import { printProgress } from "../live/figures.js";
import { cpuMsBetween } from "../live/processes.js";
import type { RunOptions } from "../load/generator.js";
import type { Outcome } from "../load/messages.js";
import type { Peer, RunningPeer } from "../load/peers/peer.js";
import { Callers } from "../load/processes.js";
import { addUp, quantileMs } from "../load/second.js";
import { gets, mixed, puts } from "../load/workloads.js";
import type { Phase, Round, Settings } from "./results.js";

type Load = Omit<RunOptions, "rows" | "seed">;

/** Unmeasured time at the start of each phase. */
const leadInMs = 500;
/** Few callers form small batches, so the code that runs once per batch is compiled too. */
const warmUpCallers = 16;

export async function measureRound(cleanup: Cleanup, peer: Peer, settings: Settings, seed: number): Promise<Round> {
  const { rows, valueBytes, seconds } = settings;
  const running = await peer.start(cleanup);
  const clients = Callers.start(cleanup, 1);
  await clients.broadcast(() => ({ kind: "connect", address: running.address, valueBytes }));
  await clients.broadcast(() => ({ kind: "load", from: 0, to: rows }));
  let phases = 0;
  const apply = async (load: Load, forSeconds: number): Promise<Phase> => {
    const runMs = forSeconds * 1000;
    const [outcomes, cores] = await Promise.all([
      clients.run({ kind: "run", ...load, rows, seed: seed * 100 + phases++, warmMs: leadInMs, runMs }),
      serverCores(running, leadInMs, runMs),
    ]);
    for (const { failed, firstFailure } of outcomes)
      if (failed > 0) printProgress(`  ${failed} requests failed; first error: ${firstFailure}`);
    return phaseOf(outcomes, cores, forSeconds);
  };
  await apply({ workload: mixed, callers: warmUpCallers }, settings.warmSeconds);
  const round: Round = {};
  for (const workload of [puts, gets])
    round[`single ${workload.name}`] = await apply({ workload, callers: 1 }, seconds / 3);
  for (const perSecond of settings.rates)
    round[`mixed ${perSecond}`] = await apply({ workload: mixed, callers: 1, perSecond, isPaced: true }, seconds);
  const withoutLoad = async (forSeconds: number): Promise<Phase> =>
    phaseOf([], await serverCores(running, 0, forSeconds * 1000), forSeconds);
  round.settling = await withoutLoad(settings.settleSeconds);
  round.idle = await withoutLoad(settings.idleSeconds);
  for (const workload of [gets, puts])
    round[`peak ${workload.name}`] = await apply({ workload, callers: settings.callers }, seconds);
  return round;
}

async function serverCores(running: RunningPeer, afterMs: number, forMs: number): Promise<number> {
  await sleep(afterMs);
  const before = await running.family();
  const startMs = performance.now();
  await sleep(forMs);
  return cpuMsBetween(before, await running.family()) / (performance.now() - startMs);
}

function phaseOf(outcomes: readonly Outcome[], cores: number, seconds: number): Phase {
  const { ok, latencies } = addUp(outcomes.flatMap((outcome) => outcome.seconds));
  const rounded = (value = 0): number => Number(value.toFixed(4));
  return {
    perSecond: Math.round(ok / seconds),
    p50Ms: rounded(quantileMs(latencies, 0.5)),
    p99Ms: rounded(quantileMs(latencies, 0.99)),
    serverCores: rounded(cores),
    clientCores: rounded(outcomes.reduce((sum, { cpuMs }) => sum + cpuMs, 0) / seconds / 1000),
    failed: outcomes.reduce((sum, { failed }) => sum + failed, 0),
  };
}
