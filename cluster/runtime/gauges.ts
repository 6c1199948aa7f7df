// Measures a node's CPU, memory, disk I/O and event loop delay.
// - A reading takes microseconds and never throws; unavailable values are 0.
// - CPU time is that of the calling thread, from /proc. Disk and memory cover the whole process.
// - Event loop monitoring wakes the thread constantly, so it starts only with the first reading.

import { readFileSync } from "node:fs";
import { type IntervalHistogram, monitorEventLoopDelay } from "node:perf_hooks";
import type { GaugeReading, Gauges } from "../../src/load/gauges.js";

/** Sampling interval for event loop delay. It is long because each sample wakes an idle host. */
const resolutionMs = 50;
const nsPerMs = 1e6;

export interface OpenGauges extends Gauges {
  close(): void;
}

export function openGauges(): OpenGauges {
  let delay: IntervalHistogram | undefined;
  function watched(): IntervalHistogram {
    if (delay !== undefined) return delay;
    delay = monitorEventLoopDelay({ resolution: resolutionMs });
    delay.enable();
    return delay;
  }
  return {
    read(): GaugeReading {
      const delay = watched();
      const memory = process.memoryUsage();
      const cpu = process.cpuUsage();
      const io = ioOf(textOf("/proc/self/io"));
      // The histogram's values include the sampling interval, so subtract it.
      const late = (ns: number): number => (Number.isFinite(ns) ? Math.max(0, ns / nsPerMs - resolutionMs) : 0);
      const reading = {
        threadCpuMs: runMsOf(textOf("/proc/thread-self/schedstat")),
        processCpuMs: (cpu.user + cpu.system) / 1000,
        residentBytes: memory.rss,
        heapBytes: memory.heapUsed,
        ...io,
        loopDelayMs: late(delay.percentile(99)),
        loopDelayMaxMs: late(delay.max),
      };
      delay.reset();
      return reading;
    },
    close: () => void delay?.disable(),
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

function ioOf(text: string): { readBytes: number; writtenBytes: number } {
  const field = (name: string): number => Number(new RegExp(`^${name}: (\\d+)$`, "m").exec(text)?.[1] ?? 0);
  return { readBytes: field("read_bytes"), writtenBytes: field("write_bytes") };
}
