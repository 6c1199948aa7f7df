// Kills and freezes processes, one at a time. Survivors are never killed.

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cluster/nats-server/until.js";
import type { Random } from "../../../src/base/kernel/random.js";
import { leaderNames } from "../live/locations.js";
import { type NamedProcess, signal } from "../live/processes.js";
import { untilFullyReplicated } from "../live/replication.js";
import { pick } from "../workload/scenario.js";
import { processesOf, type Testbed } from "./testbed.js";

export interface Fault extends NamedProcess {
  readonly kind: "kill" | "freeze";
}

const meanPauseMs = 8000;
/** Long enough that only a stuck cluster exceeds it, even on a busy machine. */
export const stuckMs = 180_000;

export function drawFault(random: Random, running: readonly NamedProcess[], survivors: readonly NamedProcess[]): Fault {
  if (random.next() < 0.4) return { kind: "freeze", ...pick(random, running) };
  const others = running.filter(({ name }) => !survivors.some((survivor) => survivor.name === name));
  return { kind: "kill", ...pick(random, others) };
}

/** Injects at least one fault, and returns them all once the cluster has recovered. */
export async function injectFaults(
  testbed: Testbed,
  random: Random,
  shouldContinue: () => boolean,
): Promise<readonly Fault[]> {
  const { cluster, queryClient, survivors } = testbed;
  const faults: Fault[] = [];
  while (shouldContinue() || faults.length === 0) {
    const fault = drawFault(random, await processesOf(cluster), survivors);
    if (await signal(cluster.pid, fault.pid, fault.kind === "kill" ? "SIGKILL" : "SIGSTOP")) faults.push(fault);
    if (fault.kind === "freeze") {
      await sleep(2000 + random.below(3000));
      await signal(cluster.pid, fault.pid, "SIGCONT");
    }
    await sleep((0.5 + random.next()) * meanPauseMs);
    const lacking = await untilFullyReplicated(cluster, queryClient, stuckMs);
    if (lacking !== undefined) throw new Error(`no recovery from "${fault.kind} ${fault.name}": ${lacking}`);
    faults.push(...(await restoreLeader(testbed)));
  }
  return faults;
}

/**
 * Freezes any other leader until the surviving control host has taken over. As a standby, the survivor would not show a
 * leader's leaks, and the larger size of a leader would later count as growth.
 */
async function restoreLeader({ cluster, queryClient, survivors }: Testbed): Promise<readonly Fault[]> {
  const frozen: Fault[] = [];
  const isRestored = async (): Promise<boolean> => {
    const [leader] = await leaderNames(queryClient).catch(() => []);
    if (survivors.some(({ name }) => name === leader)) return true;
    const other = (await processesOf(cluster)).find(({ name }) => name === leader);
    if (other === undefined || frozen.some(({ pid }) => pid === other.pid)) return false;
    if (await signal(cluster.pid, other.pid, "SIGSTOP")) frozen.push({ kind: "freeze", ...other });
    return false;
  };
  try {
    if (!(await until(isRestored, stuckMs, 500))) throw new Error("the surviving control host did not become leader");
    return frozen;
  } finally {
    for (const { pid } of frozen) await signal(cluster.pid, pid, "SIGCONT");
  }
}
