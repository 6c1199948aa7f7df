// Runs every node of a test cluster under limits of CPU, memory and disk reads.
// Invariant: a node is in its control group before Node.js starts, also when it is restarted or added later.

import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Command } from "commander";
import { positiveNumber, positiveNumbers } from "./arguments.js";
import type { Cleanup } from "./cleanup.js";
import {
  ControlGroups,
  diskOf,
  type GroupUsage,
  memoryFiles,
  quotaFiles,
  type Resource,
  readLimitFiles,
  weightFiles,
} from "./control-groups.js";

export interface NodeLimits {
  /** Cores for n1, n2 and so on. The last value applies to all further nodes. */
  readonly nodeCpu?: readonly number[] | undefined;
  /** The period over which the kernel enforces the quota, in milliseconds. */
  readonly cpuPeriod?: number | undefined;
  /** Also weights each node by its quota. Otherwise, on a full machine, each competes equally with all other processes. */
  readonly isWeighted?: boolean;
  /** In MiB, including the page cache. */
  readonly nodeMemory?: number | undefined;
  /** Disk reads per second, and their megabytes per second. */
  readonly nodeReads?: number | undefined;
  readonly nodeBandwidth?: number | undefined;
}

const defaultPeriodMs = 20;

export function withNodeLimitOptions(command: Command, defaults: NodeLimits = {}): Command {
  return command
    .option(
      "--node-cpu <cores>",
      "run each node as a process under a kernel CPU quota, e.g. 0.15; a list sets one per node",
      positiveNumbers,
    )
    .option("--cpu-period <ms>", `period of the CPU quota (default: ${defaultPeriodMs})`, positiveNumber)
    .option(
      "--node-memory <MiB>",
      "memory limit of each node, including its page cache",
      positiveNumber,
      defaults.nodeMemory,
    )
    .option("--node-reads <count>", "disk reads per second of each node", positiveNumber, defaults.nodeReads)
    .option(
      "--node-bandwidth <MB>",
      "megabytes per second that each node can read from disk",
      positiveNumber,
      defaults.nodeBandwidth,
    );
}

/** Extracts the limits from a command's options. */
export function nodeLimitsOf({ nodeCpu, cpuPeriod, nodeMemory, nodeReads, nodeBandwidth }: NodeLimits): NodeLimits {
  return { nodeCpu, cpuPeriod, nodeMemory, nodeReads, nodeBandwidth };
}

export function limitedResources({ nodeCpu, nodeMemory, nodeReads, nodeBandwidth }: NodeLimits): readonly Resource[] {
  const limits = { cpu: nodeCpu, memory: nodeMemory, io: nodeReads ?? nodeBandwidth };
  return (["cpu", "memory", "io"] as const).filter((resource) => limits[resource] !== undefined);
}

/**
 * Returns a Node.js option under which each child process that has one of the names as an argument starts in that name's
 * groups. It replaces the executable that `fork` uses with a shell script, which is written to `folder`.
 */
export async function launchOption(folder: string, groups: ReadonlyMap<string, readonly string[]>): Promise<string> {
  const quoted = (path: string): string => `'${path.replaceAll("'", "'\\''")}'`;
  const enter = (group: string): string => `echo $$ > ${quoted(join(group, "cgroup.procs"))}`;
  const cases = [...groups].map(([name, folders]) => `*" ${name} "*) ${folders.map(enter).join("; ")};;`);
  const lines = ["#!/bin/sh -e", 'case " $* " in', ...cases, "esac", `exec ${quoted(process.execPath)} "$@"`];
  const [script, preload] = [join(folder, "launch.sh"), join(folder, "launch.cjs")];
  await writeFile(script, `${lines.join("\n")}\n`, { mode: 0o700 });
  await writeFile(preload, `process.execPath = ${JSON.stringify(script)};\n`);
  return `--require ${JSON.stringify(preload)}`;
}

export class NodeLimiter {
  readonly groups: ControlGroups;
  /** n1, n2 and so on. */
  readonly names: readonly string[];
  private readonly disk: string;

  /** Limits memory and disk at once, and CPU when `limitCpu` is called. Throws if control groups are unavailable. */
  constructor(
    cleanup: Cleanup,
    nodes: number,
    private readonly limits: NodeLimits,
  ) {
    const { nodeMemory = 0, nodeReads, nodeBandwidth } = limits;
    const resources = limitedResources(limits);
    this.names = Array.from({ length: nodes }, (_, index) => `n${index + 1}`);
    this.disk = resources.includes("io") ? diskOf(tmpdir()) : "";
    this.groups = new ControlGroups(cleanup, resources, this.names);
    for (const name of this.names) {
      this.groups.set(name, "memory", (version) => memoryFiles(version, nodeMemory));
      this.groups.set(name, "io", (version) => readLimitFiles(version, this.disk, nodeReads, nodeBandwidth));
    }
  }

  limitCpu(): void {
    const { nodeCpu = [], cpuPeriod = defaultPeriodMs, isWeighted } = this.limits;
    for (const [index, name] of this.names.entries()) {
      const cores = nodeCpu[index] ?? nodeCpu.at(-1) ?? 0;
      this.groups.set(name, "cpu", (version) => quotaFiles(version, cores, cpuPeriod));
      if (isWeighted) this.groups.set(name, "cpu", (version) => weightFiles(version, cores));
    }
  }

  launchOption(folder: string): Promise<string> {
    return launchOption(folder, new Map(this.names.map((name) => [name, this.groups.foldersOf(name)])));
  }

  /** The total of all nodes. */
  usage(): GroupUsage {
    const all = this.names.map((name) => this.groups.usage(name, this.disk));
    const total = (field: keyof GroupUsage): number => all.reduce((sum, usage) => sum + usage[field], 0);
    return { reads: total("reads"), readBytes: total("readBytes"), oomKills: total("oomKills") };
  }
}
