// Warns if the machine is too busy for the demo's latencies to mean anything.

import { availableParallelism, cpus } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import type { MeterWindow } from "../replay/meter.js";

const minFreeCores = 1.5;
const maxLateShare = 0.1;
const sampleMs = 500;
const advice = "Queries may be delayed or rejected under any policy; try again on an idle machine.";

export async function freeCores(): Promise<number> {
  const idleMs = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0);
  const [before, startMs] = [idleMs(), performance.now()];
  await sleep(sampleMs);
  return Math.min(availableParallelism(), (idleMs() - before) / (performance.now() - startMs));
}

export function warningsBefore(cores: number): string[] {
  return cores >= minFreeCores
    ? []
    : [`Warning: this machine is too busy, with ${cores.toFixed(1)} idle cores. ${advice}`];
}

export function warningsAfter(windows: readonly Pick<MeterWindow, "isLate">[]): string[] {
  const late = windows.filter(({ isLate }) => isLate).length;
  if (late <= maxLateShare * windows.length) return [];
  return [
    `Warning: this machine was too busy to send the load on time in ${late} of ${windows.length} seconds. ${advice}`,
  ];
}
