// Adjusts V8 in Foreshard's own processes, not in embedding applications.

import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { repeatAligned } from "./aligned-timer.js";
import { textOrEmpty } from "./cpu-gauge.js";
import { cpuLimitReader } from "./cpu-quota.js";
import { trimMalloc } from "./malloc-trim.js";
import { memoryLimitMiB } from "./memory.js";

export interface V8Conditions {
  readonly v8Version: string;
  readonly memoryMiB: number;
  /** The process's CPU use in each of the last `keptPeriods`, oldest first. */
  readonly cores: readonly number[];
  /** Its CPU quota in cores, or infinity. */
  readonly quotaCores: number;
  /** Whether its work comes in short bursts, which should not enlarge the heap. */
  readonly isBursty?: boolean;
  /** The size of the young generation. Undefined if hosts run in other threads, whose heaps are not visible. */
  readonly youngMiB?: number | undefined;
}

/**
 * V8 counts message buffers towards the heap limit, so by default a node's small heap is collected several times a
 * second under heavy load. This lets it grow to four times its live size, the largest factor that V8 chooses by itself.
 */
const largeHeap = ["--heap-growing-percent=300", "--semi-space-growth-factor=2"];
/** V8 resets this option whenever a worker thread starts. */
const fixedYoungSize = "--semi-space-growth-factor=1";
/** At light load a large heap only holds garbage, but V8 would enlarge even the young generation sooner or later. */
const smallHeap = ["--heap-growing-percent=50", fixedYoungSize];
/** Within a small CPU quota, a full collection stalls the process for long, so the threshold is lower there. */
const heavyLoad = { cores: 0.25, shareOfQuota: 0.3 };
/** Memory is returned when the load has been light on average for this long. */
const calmPeriods = 15;
/** By itself V8 shrinks a larger young generation only in a process that allocates almost nothing. */
const maxCalmYoungMiB = 8;
/** With less memory, frequent collections are preferable to heaps that are mostly garbage. */
const minMemoryMiB = 2048;
/** When a thread becomes idle, the first full collection frees nearly everything. V8 would run up to three. */
const oneIdleCollection = "--memory-reducer-single-gc";
/**
 * Bytecode inlined into one caller; `full` is V8's default. A request passes through hundreds of small functions, so
 * inlining makes it cheaper, but they are compiled again for each caller. Within less than a core, that delays requests.
 * Do not lower `--max-inlined-bytecode-size` here: V8 aborts the process if it changes during a compilation.
 */
const inlinedBytes = { full: 920, reduced: 120 };
/** Node 20 has no mid-tier compiler, and at a moderate rate those functions would take a minute to be optimized. */
const frequentTicks = "--interrupt-budget=8000";
/**
 * Ticks before a function is optimized. `steady` is about as much work as V8 requires by default. Compiling the periodic
 * work of an idle process would cost more than running it.
 */
const ticks = { warmingUp: 3, steady: 48, idle: 1000 };
/** V8's default size of the functions that it optimizes at their first tick. */
const smallFunctionBytes = 81;
/** The warm-up lasts until the process has spent this many periods at no less than this share of its current load. */
const warmUp = { periods: 20, shareOfLoad: 0.5 };
const periodsPerDoubling = 15;
const keptPeriods = 150;
const idleCores = 0.03;
/**
 * A light load must show in several periods. One garbage collection also exceeds `idleCores`, and the compilations that
 * followed would keep the process above it.
 */
const lightLoad = { periods: 3, outOf: 5 };
/** Changing an option invalidates all code caches, including Node's own, so wait until the threads have started. */
const afterStartMs = 4000;
/** Coincides with heartbeats. */
const reviewEveryMs = 800;

/** V8 prints an error for an unknown option, and the names change between its versions. */
export function v8OptionsFor(conditions: V8Conditions): readonly string[] {
  const { v8Version, memoryMiB, cores, quotaCores, isBursty } = conditions;
  const latest = cores.at(-1) ?? 0;
  const heavyCores = heavyCoresWithin(quotaCores);
  const isHeavy = latest >= heavyCores;
  const recent = cores.slice(-lightLoad.outOf);
  const isSustained = recent.filter((used) => used >= heavyCores).length >= lightLoad.outOf;
  const isLasting = recent.filter((used) => used >= idleCores).length >= lightLoad.periods;
  // A process that stays lightly loaded keeps most of the memory that a burst has added to its heap.
  const heap = (isBursty === true ? isSustained : isHeavy) ? largeHeap : smallHeap;
  const threshold = latest >= idleCores && (isHeavy || isLasting) ? ticksUnderLoad(cores, latest) : ticks.idle;
  const optimizing = [
    `--max-inlined-bytecode-size-cumulative=${quotaCores < 1 ? inlinedBytes.reduced : inlinedBytes.full}`,
    `--ticks-before-optimization=${threshold}`,
    `--max-bytecode-size-for-early-opt=${threshold === ticks.idle ? 0 : smallFunctionBytes}`,
  ];
  return [
    ...(memoryMiB >= minMemoryMiB ? heap : []),
    ...(v8Version.startsWith("11.") ? [oneIdleCollection, frequentTicks, ...optimizing, ...shrinking(conditions)] : []),
  ];
}

function heavyCoresWithin(quotaCores: number): number {
  return Math.min(heavyLoad.cores, heavyLoad.shareOfQuota * quotaCores);
}

function isCalm({ cores, quotaCores }: V8Conditions): boolean {
  const mean = cores.slice(-calmPeriods).reduce((sum, used) => sum + used, 0) / calmPeriods;
  return cores.length >= calmPeriods && Math.max(mean, cores.at(-1) ?? 0) < heavyCoresWithin(quotaCores);
}

/** Makes the next full collection shrink the heap. It takes longer than others, too long for a small CPU quota. */
function shrinking(conditions: V8Conditions): readonly string[] {
  const { youngMiB, quotaCores } = conditions;
  if (youngMiB === undefined) return [];
  const isDue = youngMiB > maxCalmYoungMiB && quotaCores >= 1 && isCalm(conditions);
  return [isDue ? "--optimize-for-size" : "--no-optimize-for-size"];
}

/** A busy process would need the memory again at once, and one that has long been idle has freed none. */
export function shouldTrim(conditions: V8Conditions, periodsSinceTrim: number): boolean {
  return periodsSinceTrim >= calmPeriods && isCalm(conditions) && conditions.cores.some((used) => used >= idleCores);
}

export function youngGenerationMiB(): number {
  return (getHeapSpaceStatistics().find((space) => space.space_name === "new_space")?.space_size ?? 0) / 2 ** 20;
}

/**
 * With a constant low threshold, heartbeats and other periodic work would be compiled for minutes after the request path.
 * After the warm-up it therefore rises with time, so that only frequently called functions reach it. It doubles at each
 * step, because every combination of options has its own code cache.
 */
function ticksUnderLoad(cores: readonly number[], latest: number): number {
  const periods = cores.filter((used) => used >= Math.max(idleCores, warmUp.shareOfLoad * latest)).length;
  const doublings = Math.max(0, Math.ceil((periods - warmUp.periods) / periodsPerDoubling));
  return Math.min(ticks.steady, ticks.warmingUp * 2 ** doublings);
}

export function applyV8Options(options: readonly string[], previous: readonly string[]): void {
  for (const option of options) if (option === fixedYoungSize || !previous.includes(option)) setFlagsFromString(option);
}

/** `isHost`: whether the calling thread runs a host. */
export function tuneV8({ isHost = false, isBursty = false } = {}): void {
  const fixed = { v8Version: process.versions.v8, memoryMiB: memoryLimitMiB(), isBursty };
  const readLimit = cpuLimitReader(textOrEmpty);
  let applied: readonly string[] = [];
  let recent: readonly number[] = [];
  let last = { cpuMs: 0, atMs: 0 };
  let periodsSinceTrim = 0;
  function review(): void {
    const { user, system } = process.cpuUsage();
    const now = { cpuMs: (user + system) / 1000, atMs: performance.now() };
    const cores = (now.cpuMs - last.cpuMs) / (now.atMs - last.atMs);
    // Reading the quota would add to the work of an idle process.
    const quotaCores = (cores >= idleCores ? readLimit()?.cores : undefined) ?? Number.POSITIVE_INFINITY;
    recent = [...recent, cores].slice(-keptPeriods);
    const conditions = { ...fixed, cores: recent, quotaCores, youngMiB: isHost ? youngGenerationMiB() : undefined };
    const options = v8OptionsFor(conditions);
    applyV8Options(options, applied);
    applied = options;
    last = now;
    if (shouldTrim(conditions, ++periodsSinceTrim)) {
      periodsSinceTrim = 0;
      trimMalloc();
    }
  }
  setTimeout(() => {
    review();
    repeatAligned(reviewEveryMs, review);
  }, afterStartMs).unref();
}
