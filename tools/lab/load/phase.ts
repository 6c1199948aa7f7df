// Measures one phase of a benchmark: what the clients observe, and the CPU that they and the servers use.

import { setTimeout as sleep } from "node:timers/promises";
import { printProgress } from "../live/figures.js";
import { cpuMsBetween } from "../live/processes.js";
import type { Step } from "./generator.js";
import type { RunningPeer } from "./peers/peer.js";
import type { Clients } from "./processes.js";
import { type Summary, summarize } from "./statistics.js";
import type { Workload } from "./workloads.js";

/** The step is preceded by `warmSeconds` of the same load, of which only the failures count. */
export async function measurePhase(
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
