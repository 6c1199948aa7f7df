// Runs one round of the comparison on a fresh instance of a system. Peak writes come last, so that the background work
// they leave behind does not count towards another phase.

import { setTimeout as sleep } from "node:timers/promises";
import type { Cleanup } from "../live/cleanup.js";
import { printProgress } from "../live/figures.js";
import { cpuMsBetween } from "../live/processes.js";
import type { Step } from "../load/generator.js";
import type { Peer, RunningPeer } from "../load/peers/peer.js";
import { Clients } from "../load/processes.js";
import { type Summary, summarize } from "../load/statistics.js";
import { gets, mixed, puts, type Workload } from "../load/workloads.js";
import type { Phase, Round, Settings } from "./results.js";

/** Unmeasured time at the start of each phase. */
const leadInSeconds = 1;
/** Few callers form small batches, so the code that runs once per batch is compiled too. */
const warmUpCallers = 16;

export async function measureRound(cleanup: Cleanup, peer: Peer, settings: Settings, seed: number): Promise<Round> {
  const { rows, valueBytes, seconds } = settings;
  const running = await peer.start(cleanup);
  const connect = (connections: number): Promise<Clients> =>
    Clients.start(cleanup, running.address, { rows, documents: valueBytes, seed, connections });
  const shared = await connect(1);
  await shared.load();
  const apply = async (
    workload: Workload,
    step: Step,
    warmSeconds = leadInSeconds,
    clients = shared,
  ): Promise<Phase> => {
    const phase = await measurePhase(running, clients, workload, step, warmSeconds);
    const rounded = (value: number): number => (Number.isFinite(value) ? Number(value.toFixed(4)) : 0);
    return {
      perSecond: Math.round(phase.goodput),
      p50Ms: rounded(phase.p50Ms),
      p99Ms: rounded(phase.p99Ms),
      serverCores: rounded(phase.serverCores),
      clientCores: rounded(phase.clientCores),
      failed: phase.failed,
    };
  };
  await apply(mixed, { callers: warmUpCallers, seconds: settings.warmSeconds }, 0);
  const round: Round = {};
  for (const workload of [puts, gets])
    round[`single ${workload.name}`] = await apply(workload, { callers: 1, seconds: Math.ceil(seconds / 3) });
  for (const rate of settings.rates) round[`mixed ${rate}`] = await apply(mixed, { rate, isPaced: true, seconds });
  for (const [name, length] of Object.entries({ settling: settings.settleSeconds, idle: settings.idleSeconds }))
    if (length > 0) round[name] = await apply(gets, { rate: 0, seconds: length }, 0);
  const separate = settings.clients > 0 ? await connect(settings.clients) : undefined;
  for (const workload of [gets, puts]) {
    round[`peak ${workload.name}`] = await apply(workload, { callers: settings.callers, seconds });
    // A new process needs longer to compile its code.
    if (separate !== undefined)
      round[`separate ${workload.name}`] = await apply(
        workload,
        { callers: settings.clients, seconds },
        seconds,
        separate,
      );
  }
  return round;
}

/**
 * Measures one phase of a benchmark: what the clients observe, and the CPU that they and the servers use. The step is
 * preceded by `warmSeconds` of the same load, of which only the failures count.
 */
async function measurePhase(
  servers: RunningPeer,
  clients: Clients,
  workload: Workload,
  step: Step,
  warmSeconds: number,
): Promise<Summary & { readonly serverCores: number; readonly clientCores: number }> {
  const coresOf = async (side: Pick<RunningPeer, "family">): Promise<number> => {
    await sleep(1000 * warmSeconds);
    const [before, startMs] = [await side.family(), performance.now()];
    await sleep(1000 * step.seconds);
    return cpuMsBetween(before, await side.family()) / (performance.now() - startMs);
  };
  const running = clients.run(workload, { ...step, seconds: warmSeconds + step.seconds });
  const [seconds, serverCores, clientCores] = await Promise.all([running, coresOf(servers), coresOf(clients)]);
  const { failed, firstError } = summarize(seconds);
  if (failed > 0) printProgress(`  ${failed} requests failed; first error: ${firstError ?? "the client fell behind"}`);
  return { ...summarize(seconds.slice(warmSeconds)), failed, serverCores, clientCores };
}
