// Reads the CPU quota of this process from cgroup v1 or v2. Both the group and its quota may change at run time.

import { controlGroupReader, type ReadText } from "./control-groups.js";

export interface CpuQuota {
  /** The folder of the group that sets the quota. */
  readonly group: string;
  readonly cores: number;
  /** Cumulative CPU time of the group; 0 if cgroup v1 accounts it in another hierarchy. */
  readonly usedMs: number;
  /** Cumulative length of the periods in which the quota ran out. */
  readonly exhaustedMs: number;
}

interface Limit extends Pick<CpuQuota, "group" | "cores"> {
  readonly periodUs: number;
  readonly version: 1 | 2;
}

/** Returns a function that finds the tightest quota of the process's group and its ancestors, and its use. */
export function cpuQuotaReader(read: ReadText): () => CpuQuota | undefined {
  const readLimit = cpuLimitReader(read);
  return () => {
    const limit = readLimit();
    if (limit === undefined) return undefined;
    const { group, cores, periodUs, version } = limit;
    const stat = read(`${group}/cpu.stat`);
    const usedMs = version === 2 ? field(stat, "usage_usec") / 1000 : Number(read(`${group}/cpuacct.usage`)) / 1e6;
    return { group, cores, usedMs, exhaustedMs: (field(stat, "nr_throttled") * periodUs) / 1000 };
  };
}

/** Like `cpuQuotaReader`, but cheaper, because it does not read the use. */
export function cpuLimitReader(read: ReadText): () => Limit | undefined {
  const groups = controlGroupReader(read, "cpu");
  return () => {
    let tightest: Limit | undefined;
    for (const { folder, version } of groups()) {
      const limit = (version === 2 ? limitV2 : limitV1)(read, folder);
      if (limit !== undefined && (tightest === undefined || limit.cores < tightest.cores)) tightest = limit;
    }
    return tightest;
  };
}

function limitV2(read: ReadText, group: string): Limit | undefined {
  const [quotaUs = 0, periodUs = 0] = read(`${group}/cpu.max`).split(" ").map(Number);
  return quotaUs > 0 && periodUs > 0 ? { group, cores: quotaUs / periodUs, periodUs, version: 2 } : undefined;
}

function limitV1(read: ReadText, group: string): Limit | undefined {
  const quotaUs = Number(read(`${group}/cpu.cfs_quota_us`));
  const periodUs = quotaUs > 0 ? Number(read(`${group}/cpu.cfs_period_us`)) : 0;
  return periodUs > 0 ? { group, cores: quotaUs / periodUs, periodUs, version: 1 } : undefined;
}

function field(text: string, name: string): number {
  return Number(new RegExp(`^${name} (\\d+)$`, "m").exec(text)?.[1] ?? 0);
}
