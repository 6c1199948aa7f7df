// Measures a backup, restore, import or first copy against the size of the documents.

import { type Finding, target } from "../live/findings.js";
import { orderOf } from "../load/orders.js";
import { sum } from "../load/statistics.js";
import type { Subject } from "./subject.js";

export interface Cost {
  readonly ms: number;
  /** Not measured for the other stores. */
  readonly cpuMs: number | undefined;
}

const sampledRows = 2000;

export function jsonBytesOf(rows: number): number {
  const sizes = Array.from({ length: sampledRows }, (_, row) => JSON.stringify(orderOf(row)).length);
  return (rows * sum(sizes)) / sampledRows;
}

export async function costOf(subject: Subject, work: () => Promise<unknown>): Promise<Cost> {
  const startMs = performance.now();
  const cpuMs = await (subject.cpuMsOf?.(work) ?? work().then(() => undefined));
  return { ms: performance.now() - startMs, cpuMs };
}

/** `lightCores`: what serving the light client takes, which is no cost of the operation. The idle cluster's upkeep is. */
export function cpuFindings(
  { cpuMs, ms }: Cost,
  lightCores: number,
  bytes: number,
  what: string,
  maxPerGb: number,
): Finding[] {
  if (cpuMs === undefined) return [];
  const perGb = (usedMs: number): number => usedMs / (bytes / 1e6);
  const own = perGb(cpuMs - lightCores * ms);
  const measured = `${own.toFixed(1)}; ${perGb(cpuMs).toFixed(1)} with the light client; for ${(bytes / 1e9).toFixed(2)} GB`;
  return [target(`${what} costs at most ${maxPerGb} CPU-seconds per GB of JSON`, measured, own <= maxPerGb)];
}

export function rateFinding({ ms }: Cost, bytes: number): Finding {
  const megabytesPerS = bytes / ms / 1000;
  return target("it reaches 100 MB/s", `${megabytesPerS.toFixed(1)} MB/s`, megabytesPerS >= 100);
}
