// Detects changes in the speed of the CPU. On a shared host the same work can take half as much CPU time again while
// another virtual machine uses the same physical core, and the kernel does not report that as stolen time.

import { withSteal } from "./steal.js";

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
