// Reads the CPU quota of this process from cgroup v1 or v2. Both the group and its quota may change at run time.

import { posix } from "node:path";

/** Returns the text of a file, or "" if it cannot be read. */
export type ReadText = (path: string) => string;

export interface CpuQuota {
  /** The folder of the group that sets the quota. */
  readonly group: string;
  readonly cores: number;
  /** Cumulative CPU time of the group; 0 if cgroup v1 accounts it in another hierarchy. */
  readonly usedMs: number;
  /** Cumulative length of the periods in which the quota ran out. */
  readonly exhaustedMs: number;
}

/** Returns a function that finds the tightest quota of the process's group and its ancestors. */
export function cpuQuotaReader(read: ReadText): () => CpuQuota | undefined {
  const mounts = read("/proc/self/mountinfo").split("\n");
  const v1 = mounts.find((line) => / - cgroup \S+ \S*\bcpu\b/.test(line));
  const [, , , root, mount] = (v1 ?? mounts.find((line) => line.includes(" - cgroup2 ")) ?? "").split(" ");
  const membership = v1 === undefined ? /^0::(.*)$/m : /^\d+:[^:]*\bcpu\b[^:]*:(.*)$/m;
  return () => {
    // Without /proc, fall back to the standard mount point, where a container sees its own cgroup.
    if (root === undefined || mount === undefined)
      return quotaV2(read, "/sys/fs/cgroup") ?? quotaV1(read, "/sys/fs/cgroup/cpu");
    const path = posix.relative(root, membership.exec(read("/proc/self/cgroup"))?.[1] ?? root);
    const names = path === "" || path.startsWith("..") ? [] : path.split("/");
    let tightest: CpuQuota | undefined;
    for (let depth = names.length; depth >= 0; depth--) {
      const quota = (v1 === undefined ? quotaV2 : quotaV1)(read, posix.join(mount, ...names.slice(0, depth)));
      if (quota !== undefined && (tightest === undefined || quota.cores < tightest.cores)) tightest = quota;
    }
    return tightest;
  };
}

function quotaV2(read: ReadText, group: string): CpuQuota | undefined {
  const [quotaUs = 0, periodUs = 0] = read(`${group}/cpu.max`).split(" ").map(Number);
  if (!(quotaUs > 0 && periodUs > 0)) return undefined;
  const stat = read(`${group}/cpu.stat`);
  const exhaustedMs = (field(stat, "nr_throttled") * periodUs) / 1000;
  return { group, cores: quotaUs / periodUs, usedMs: field(stat, "usage_usec") / 1000, exhaustedMs };
}

function quotaV1(read: ReadText, group: string): CpuQuota | undefined {
  const quotaUs = Number(read(`${group}/cpu.cfs_quota_us`));
  const periodUs = quotaUs > 0 ? Number(read(`${group}/cpu.cfs_period_us`)) : 0;
  if (!(periodUs > 0)) return undefined;
  const exhaustedMs = (field(read(`${group}/cpu.stat`), "nr_throttled") * periodUs) / 1000;
  return { group, cores: quotaUs / periodUs, usedMs: Number(read(`${group}/cpuacct.usage`)) / 1e6, exhaustedMs };
}

function field(text: string, name: string): number {
  return Number(new RegExp(`^${name} (\\d+)$`, "m").exec(text)?.[1] ?? 0);
}
