// Detects changes in the speed of the CPU. On a shared host the same work can take half as much CPU time again while
// another virtual machine uses the same physical core, and the kernel does not report that as stolen time.

import { readFile } from "node:fs/promises";
import { printProgress } from "./figures.js";

const sampleIntervalMs = 250;
/** Parsing this takes about a millisecond. The parser is native code, so its speed does not depend on JIT warm-up. */
const sampleText = JSON.stringify(Array.from({ length: 2000 }, (_, at) => ({ at, text: `${at}`.padEnd(40, "x") })));

/** Also returns the mean speed, in arbitrary units, during `work`, less stolen time. */
export async function withSpeed<T>(work: () => Promise<T>): Promise<{ readonly result: T; readonly speed: number }> {
  const samples: number[] = [];
  const timer = setInterval(() => samples.push(sampleSpeed()), sampleIntervalMs);
  const { result, share } = await withSteal(work).finally(() => clearInterval(timer));
  samples.push(sampleSpeed());
  return { result, speed: ((1 - share) * samples.reduce((sum, speed) => sum + speed, 0)) / samples.length };
}

function sampleSpeed(): number {
  const before = process.cpuUsage();
  JSON.parse(sampleText);
  const { user, system } = process.cpuUsage(before);
  return 1000 / Math.max(1, user + system);
}

/** A result, and the share of the CPU time that was stolen while it was measured. */
interface Measured<T> {
  readonly result: T;
  readonly share: number;
}

const minReportedShare = 0.02;
/** The columns of /proc/stat up to `steal`. Later ones are included in these. */
const columns = 8;

/** Detects CPU time that the hypervisor gave to other virtual machines, which makes throughput figures unreliable. */
export async function reportingSteal<T>(work: () => Promise<T>): Promise<T> {
  const { result, share } = await withSteal(work);
  if (share >= minReportedShare) printProgress(`  the hypervisor took ${(100 * share).toFixed(0)} % of the CPU time`);
  return result;
}

async function withSteal<T>(work: () => Promise<T>): Promise<Measured<T>> {
  const before = await readTicks();
  const result = await work();
  const ticks = (await readTicks()).map((count, at) => count - (before[at] ?? 0));
  const share = (ticks[columns - 1] ?? 0) / ticks.reduce((sum, count) => sum + count, 1);
  return { result, share };
}

/** Empty without /proc. */
async function readTicks(): Promise<number[]> {
  const [, ...ticks] = (await readFile("/proc/stat", "utf8").catch(() => "")).split(/\s+/, columns + 1);
  return ticks.map(Number);
}
