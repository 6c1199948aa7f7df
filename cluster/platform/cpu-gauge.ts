// Measures the CPU used by the calling thread, its process, its control group and the machine.
// Without /proc, the thread's time comes from event loop utilisation and the machine's from `os.cpus()`.

import { availableParallelism, cpus, hostname } from "node:os";
import { performance } from "node:perf_hooks";
import { isMainThread } from "node:worker_threads";
import type { CpuPool, CpuUse } from "../../src/prediction/load/resources.js";
import { type ReadText, textOrEmpty } from "./control-groups.js";
import { type CpuQuota, cpuLimitReader, cpuQuotaReader } from "./cpu-quota.js";
import type { ThreadAccount } from "./thread-accounts.js";

export interface CpuGauge {
  /** Identifies the machine; the same for all processes and containers on one kernel. */
  readonly machine: string;
  /** Returns the use since the previous call. */
  take(): CpuUse;
  /** The current quota in cores, if there is one. */
  limit(): number | undefined;
}

/** Cumulative counters. */
interface Reading {
  readonly atMs: number;
  readonly processMs: number;
  readonly threadMs: number;
  /** The part of `threadMs` that this node used. */
  readonly partMs: number;
  readonly waitMs: number;
  readonly machine: MachineTimes;
  readonly quota: CpuQuota | undefined;
}

interface MachineTimes {
  readonly cores: number;
  readonly idle: number;
  readonly total: number;
}

export function openCpuGauge(read: ReadText = textOrEmpty, account?: ThreadAccount): CpuGauge {
  const readQuota = cpuQuotaReader(read);
  const readLimit = cpuLimitReader(read);
  function reading(): Reading {
    const { user, system } = process.cpuUsage();
    const [runNs = 0, waitNs = 0] = read("/proc/thread-self/schedstat").split(" ").map(Number);
    const threadMs = runNs > 0 ? runNs / 1e6 : performance.eventLoopUtilization().active;
    return {
      atMs: performance.now(),
      processMs: (user + system) / 1000,
      threadMs,
      partMs: account?.partOf(threadMs) ?? threadMs,
      waitMs: waitNs / 1e6,
      machine: allowedCoreTimes(read) ?? portableTimes(),
      quota: readQuota(),
    };
  }
  let previous = reading();
  return {
    machine: read("/proc/sys/kernel/random/boot_id").trim() || hostname(),
    limit: () => readLimit()?.cores,
    take() {
      const before = previous;
      previous = reading();
      const use = useBetween(before, previous);
      const nodes = account?.hosts() ?? 1;
      if (nodes <= 1) return use;
      const threadMs = previous.threadMs - before.threadMs;
      const own = threadMs > 0 ? (use.thread * (previous.partMs - before.partMs)) / threadMs : 0;
      return { ...use, own, thread: own, sharedThread: { nodes, used: use.thread } };
    },
  };
}

function useBetween(before: Reading, now: Reading): CpuUse {
  const rate = (from: number, to: number): number => Math.max(0, to - from) / Math.max(1, now.atMs - before.atMs);
  const ofProcess = rate(before.processMs, now.processMs);
  const thread = Math.min(ofProcess, rate(before.threadMs, now.threadMs));
  const total = now.machine.total - before.machine.total;
  const busy = total > 0 ? Math.min(1, 1 - (now.machine.idle - before.machine.idle) / total) : 0;
  const poolOf = (quota: CpuQuota): CpuPool => {
    const from = before.quota?.group === quota.group ? before.quota : quota;
    const exhausted = quota.cores * rate(from.exhaustedMs, quota.exhaustedMs);
    return { cores: quota.cores, used: Math.max(ofProcess, rate(from.usedMs, quota.usedMs), exhausted) };
  };
  return {
    own: isMainThread ? ofProcess : thread,
    thread,
    waiting: rate(before.waitMs, now.waitMs),
    machine: { cores: now.machine.cores, used: Math.max(ofProcess, busy * now.machine.cores) },
    quota: now.quota === undefined ? undefined : poolOf(now.quota),
  };
}

/** Sums the cores of the process's affinity mask. Time spent on low-priority processes counts as idle. */
function allowedCoreTimes(read: ReadText): MachineTimes | undefined {
  const list = allowedCpusOf(read("/proc/self/status"));
  if (list === undefined) return undefined;
  const sum = { cores: 0, idle: 0, total: 0 };
  for (const [, core, text = ""] of read("/proc/stat").matchAll(/^cpu(\d+) (.*)$/gm)) {
    if (!includesCpu(list, Number(core))) continue;
    // Later columns hold guest time, which the first eight already include.
    const times = text.split(" ", 8).map(Number);
    const [, nice = 0, , idle = 0, ioWait = 0] = times;
    sum.cores++;
    sum.idle += nice + idle + ioWait;
    sum.total += times.reduce((total, time) => total + time, 0);
  }
  return sum.cores > 0 ? sum : undefined;
}

function portableTimes(): MachineTimes {
  const sum = { cores: availableParallelism(), idle: 0, total: 0 };
  for (const { times } of cpus()) {
    sum.idle += times.idle + times.nice;
    sum.total += times.idle + times.nice + times.user + times.sys + times.irq;
  }
  return sum;
}

// Parses Linux CPU lists, such as `0-3,8`.

/** The list in the text of `/proc/PID/status`. */
function allowedCpusOf(status: string): string | undefined {
  return /^Cpus_allowed_list:\s*(\S+)/m.exec(status)?.[1];
}

function includesCpu(list: string, cpu: number): boolean {
  return list.split(",").some((range) => {
    const [first = 0, last = first] = range.split("-").map(Number);
    return cpu >= first && cpu <= last;
  });
}
