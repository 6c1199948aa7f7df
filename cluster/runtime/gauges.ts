// Measures a node's CPU, memory, disk I/O and event loop delay.
// - A reading takes microseconds and never throws; unavailable values are 0.
// - CPU time is the node's part of the calling thread's, from /proc. Disk and memory cover the whole process.
// - Event loop monitoring wakes the thread, so it starts only with the first reading.

import { readFileSync } from "node:fs";
import type { GaugeReading, Gauges } from "../../src/prediction/load/gauges.js";
import { type LoopDelay, monitorLoopDelay } from "../platform/loop-delay.js";
import { type ThreadAccount, ThreadAccounts } from "../platform/thread-accounts.js";

const nsPerMs = 1e6;

export interface OpenGauges extends Gauges {
  /** The event loop delay of the latest reading. Unlike `read`, this does not start a new interval. */
  lastDelay(): Pick<GaugeReading, "loopDelayMs" | "loopDelayMaxMs">;
  close(): void;
}

export function openGauges(account: ThreadAccount = new ThreadAccounts().open()): OpenGauges {
  let delay: LoopDelay | undefined;
  let last = { loopDelayMs: 0, loopDelayMaxMs: 0 };
  return {
    read(): GaugeReading {
      delay ??= monitorLoopDelay();
      const { p99Ms, maxMs } = delay.take();
      last = { loopDelayMs: p99Ms, loopDelayMaxMs: maxMs };
      const memory = process.memoryUsage();
      const cpu = process.cpuUsage();
      return {
        threadCpuMs: account.partOf(runMsOf(textOf("/proc/thread-self/schedstat"))),
        processCpuMs: (cpu.user + cpu.system) / 1000,
        residentBytes: memory.rss,
        heapBytes: memory.heapUsed,
        ...deviceBytes(),
        ...last,
      };
    },
    lastDelay: () => last,
    close: () => delay?.close(),
  };
}

function textOf(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

/** Parses the kernel's scheduler statistics: `<ns on the CPU> <ns waiting> <time slices>`. */
function runMsOf(text: string): number {
  const ns = Number(text.split(" ")[0]);
  return Number.isFinite(ns) ? ns / nsPerMs : 0;
}

/** What the process has read from and written to disks. */
export function deviceBytes(): { readBytes: number; writtenBytes: number } {
  const text = textOf("/proc/self/io");
  const field = (name: string): number => Number(new RegExp(`^${name}: (\\d+)$`, "m").exec(text)?.[1] ?? 0);
  return { readBytes: field("read_bytes"), writtenBytes: field("write_bytes") };
}
