// Keeps every node process of a test cluster under a CPU quota, including nodes that are restarted or added later.
// The cluster is not told about the quota.

import { setTimeout as sleep } from "node:timers/promises";
import { type Command, InvalidArgumentError } from "commander";
import type { Cleanup } from "./cleanup.js";
import { CpuGroups } from "./cpu-groups.js";
import { allProcessIds, namedProcessesOf, processTreeOf } from "./processes.js";

export interface NodeCpuOptions {
  /** Cores for n1, n2 and so on. The last value applies to all further nodes. */
  readonly nodeCpu?: readonly number[] | undefined;
  /** The period over which the kernel enforces the quota, in milliseconds. */
  readonly cpuPeriod?: number | undefined;
  /** Also weights each node by its quota. Otherwise, on a full machine, each competes equally with all other processes. */
  readonly isWeighted?: boolean;
}

const defaultPeriodMs = 20;
const pollMs = 200;
/** A process that has just been forked does not have its name yet. */
const pollsPerChange = 5;

export function withNodeCpuOptions(command: Command): Command {
  return command
    .option(
      "--node-cpu <cores>",
      "run each node as a process under a kernel CPU quota, e.g. 0.15; a list sets one per node",
      positiveNumbers,
    )
    .option("--cpu-period <ms>", `period of the CPU quota (default: ${defaultPeriodMs})`, positiveNumber);
}

/** Extracts the quota from a command's options. */
export function nodeCpuOf({ nodeCpu, cpuPeriod }: NodeCpuOptions): NodeCpuOptions {
  return { nodeCpu, cpuPeriod };
}

export function positiveNumber(text: string): number {
  const value = Number(text);
  if (!(value > 0 && Number.isFinite(value))) throw new InvalidArgumentError("Expected a positive number.");
  return value;
}

export function positiveNumbers(text: string): number[] {
  return text.split(",").map(positiveNumber);
}

/** The quota of a process, or undefined if it is not a node. */
export function coresOf(name: string, nodeCpu: readonly number[]): number | undefined {
  return /^n\d+$/.test(name) ? (nodeCpu[Number(name.slice(1)) - 1] ?? nodeCpu.at(-1)) : undefined;
}

export class NodeCpuLimiter {
  private readonly limitedPids = new Map<string, number>();
  private nodeCpu: readonly number[] = [];
  private isRunning = true;

  private constructor(
    private readonly groups: CpuGroups,
    private readonly supervisorPid: () => number | undefined,
    private readonly periodMs: number,
    private readonly isWeighted: boolean,
  ) {}

  /** Limits nothing until `set` is called. Throws if control groups are unavailable. */
  static async open(
    cleanup: Cleanup,
    supervisorPid: () => number | undefined,
    { cpuPeriod = defaultPeriodMs, isWeighted = false }: NodeCpuOptions = {},
  ): Promise<NodeCpuLimiter> {
    const limiter = new NodeCpuLimiter(await CpuGroups.open(), supervisorPid, cpuPeriod, isWeighted);
    const polling = limiter.poll();
    cleanup.later(async () => {
      limiter.isRunning = false;
      await polling;
      await limiter.groups.remove();
    });
    return limiter;
  }

  /** Sets or changes the quotas. */
  async set(nodeCpu: readonly number[]): Promise<void> {
    // Fail now if the kernel would reject the quota of a node that starts later.
    for (const [index, cores] of nodeCpu.entries()) this.groups.setQuota(`n${index + 1}`, cores, this.periodMs);
    this.nodeCpu = nodeCpu;
    this.limitedPids.clear();
    await this.limitNewProcesses();
  }

  /** Reading every process takes CPU from the measurement, so that is done only for a while after the list changes. */
  private async poll(): Promise<void> {
    for (let known = "", pollsLeft = 0; this.isRunning; await sleep(pollMs)) {
      const current = allProcessIds().join();
      if (current !== known) pollsLeft = pollsPerChange;
      known = current;
      if (pollsLeft-- > 0)
        await this.limitNewProcesses().catch((error) => process.stderr.write(`a node has no CPU quota: ${error}\n`));
    }
  }

  private async limitNewProcesses(): Promise<void> {
    const root = this.supervisorPid();
    if (root === undefined) return;
    for (const { name, pid } of namedProcessesOf(await processTreeOf(root))) {
      const cores = coresOf(name, this.nodeCpu);
      if (cores === undefined || this.limitedPids.get(name) === pid) continue;
      this.groups.setQuota(name, cores, this.periodMs);
      if (this.isWeighted) this.groups.setWeight(name, cores);
      this.groups.add(name, pid);
      this.limitedPids.set(name, pid);
    }
  }
}
