// Detects changes in the speed of the CPU. On a shared host the same work can take half as much CPU time again while
// another virtual machine uses the same physical core, and the kernel does not report that as stolen time.

import { printProgress } from "./figures.js";
import { withSteal } from "./steal.js";

/** A result, and the machine's speed when it was measured relative to the speed when its reference was. */
export interface Comparison<T> {
  readonly result: T;
  readonly speedRatio: number;
}

const sampleIntervalMs = 250;
const maxSpeedFactor = 1.12;
const maxAttempts = 3;
/** Parsing this takes about a millisecond. The parser is native code, so its speed does not depend on JIT warm-up. */
const sampleText = JSON.stringify(Array.from({ length: 2000 }, (_, at) => ({ at, text: `${at}`.padEnd(40, "x") })));

/** Also returns the mean speed, in arbitrary units, during the last `windowMs` of `work`, less stolen time. */
export async function withSpeed<T>(
  work: () => Promise<T>,
  windowMs = Number.POSITIVE_INFINITY,
): Promise<{ readonly result: T; readonly speed: number }> {
  const samples: number[] = [];
  const timer = setInterval(() => samples.push(sampleSpeed()), sampleIntervalMs);
  const { result, share } = await withSteal(work).finally(() => clearInterval(timer));
  const recent = [...samples, sampleSpeed()].slice(-Math.ceil(windowMs / sampleIntervalMs));
  return { result, speed: ((1 - share) * recent.reduce((sum, speed) => sum + speed, 0)) / recent.length };
}

/**
 * Repeats a comparison whose two sides ran at different speeds, and returns the attempt with the most similar speeds,
 * whatever its result.
 */
export async function atEqualSpeed<T>(compare: (isRepeat: boolean) => Promise<Comparison<T>>): Promise<Comparison<T>> {
  let best = await compare(false);
  for (let attempt = 1; attempt < maxAttempts && speedFactor(best) > maxSpeedFactor; attempt++) {
    printProgress("  the machine's speed changed; repeating the comparison");
    const next = await compare(true);
    if (speedFactor(next) < speedFactor(best)) best = next;
  }
  return best;
}

function speedFactor({ speedRatio }: Comparison<unknown>): number {
  return Math.max(speedRatio, 1 / speedRatio);
}

function sampleSpeed(): number {
  const before = process.cpuUsage();
  JSON.parse(sampleText);
  const { user, system } = process.cpuUsage(before);
  return 1000 / Math.max(1, user + system);
}
