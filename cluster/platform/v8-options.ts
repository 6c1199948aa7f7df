// Adjusts V8 in Foreshard's own processes, not in embedding applications.

import { setFlagsFromString } from "node:v8";
import { repeatAligned } from "./aligned-timer.js";
import { memoryLimitMiB } from "./memory.js";

export interface V8Conditions {
  readonly v8Version: string;
  readonly memoryMiB: number;
  /** The process's recent CPU use. */
  readonly cores: number;
  /** The recent share of time in which the main thread was not waiting for events. */
  readonly loopUtilization: number;
}

/**
 * V8 counts message buffers towards the heap limit, so by default a node's small heap is collected several times a
 * second under heavy load. This lets it grow to four times its live size, the largest factor that V8 chooses by itself.
 */
const largeHeap = ["--heap-growing-percent=300", "--semi-space-growth-factor=2"];
/** At light load a large heap only holds garbage, but V8 would enlarge even the young generation sooner or later. */
const smallHeap = ["--heap-growing-percent=50", "--semi-space-growth-factor=1"];
/** Under a small CPU quota, heavy load shows only in the event loop. */
const heavyLoad = { cores: 0.25, loopUtilization: 0.8 };
/** With less memory, frequent collections are preferable to heaps that are mostly garbage. */
const minMemoryMiB = 2048;
/** When a thread becomes idle, the first full collection frees nearly everything. V8 would run up to three. */
const oneIdleCollection = "--memory-reducer-single-gc";
/** A request passes through hundreds of small functions, which would be compiled again for each of their callers. */
const lessInlining = ["--max-inlined-bytecode-size=60", "--max-inlined-bytecode-size-cumulative=120"];
/** Node 20 has no mid-tier compiler, and at a moderate rate those functions would take a minute to be optimized. */
const frequentTicks = "--interrupt-budget=8000";
const optimizeSoon = ["--ticks-before-optimization=3", "--max-bytecode-size-for-early-opt=81"];
/** Compiling the periodic work of an idle process would cost more than running it. */
const optimizeLate = ["--ticks-before-optimization=1000", "--max-bytecode-size-for-early-opt=0"];
const busyCores = 0.08;
/** Changing an option invalidates all code caches, including Node's own, so wait until the threads have started. */
const afterStartMs = 4000;
/** Coincides with heartbeats. */
const reviewEveryMs = 800;

/** V8 prints an error for an unknown option, and the names change between its versions. */
export function v8OptionsFor({ v8Version, memoryMiB, cores, loopUtilization }: V8Conditions): readonly string[] {
  const isHeavy = cores >= heavyLoad.cores || loopUtilization >= heavyLoad.loopUtilization;
  const heap = isHeavy ? largeHeap : smallHeap;
  const optimizing = isHeavy || cores >= busyCores ? optimizeSoon : optimizeLate;
  return [
    ...(memoryMiB >= minMemoryMiB ? heap : []),
    ...(v8Version.startsWith("11.") ? [oneIdleCollection, ...lessInlining, frequentTicks, ...optimizing] : []),
  ];
}

export function tuneV8(): void {
  const fixed = { v8Version: process.versions.v8, memoryMiB: memoryLimitMiB() };
  let applied: readonly string[] = [];
  let last = { cpuMs: 0, activeMs: 0, atMs: 0 };
  function review(): void {
    const { user, system } = process.cpuUsage();
    const now = {
      cpuMs: (user + system) / 1000,
      activeMs: performance.eventLoopUtilization().active,
      atMs: performance.now(),
    };
    const shareOf = (time: "cpuMs" | "activeMs"): number => (now[time] - last[time]) / (now.atMs - last.atMs);
    const options = v8OptionsFor({ ...fixed, cores: shareOf("cpuMs"), loopUtilization: shareOf("activeMs") });
    for (const option of options) if (!applied.includes(option)) setFlagsFromString(option);
    applied = options;
    last = now;
  }
  setTimeout(() => {
    review();
    repeatAligned(reviewEveryMs, review);
  }, afterStartMs).unref();
}
