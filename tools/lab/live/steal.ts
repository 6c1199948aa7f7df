// Detects CPU time that the hypervisor gave to other virtual machines, which makes throughput figures unreliable.

import { readFile } from "node:fs/promises";
import { printProgress } from "./figures.js";

/** A result, and the share of the CPU time that was stolen while it was measured. */
interface Measured<T> {
  readonly result: T;
  readonly share: number;
}

const minReportedShare = 0.02;
/** The columns of /proc/stat up to `steal`. Later ones are included in these. */
const columns = 8;

export async function reportingSteal<T>(work: () => Promise<T>): Promise<T> {
  const { result, share } = await withSteal(work);
  if (share >= minReportedShare) printProgress(`  the hypervisor took ${(100 * share).toFixed(0)} % of the CPU time`);
  return result;
}

export async function withSteal<T>(work: () => Promise<T>): Promise<Measured<T>> {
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
