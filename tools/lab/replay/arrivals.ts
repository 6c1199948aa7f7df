// Generates query arrival times from a seeded Poisson process whose rate follows the demand. The times depend only on
// seed and demand, so every policy gets the same queries.

import type { Random } from "../../../src/base/kernel/random.js";

const sliceMs = 20;

/** `rateAt`: queries per second at a time from the beginning. */
export function* arrivalsOf(rateAt: (ms: number) => number, untilMs: number, random: Random): Iterable<number> {
  for (let fromMs = 0; fromMs < untilMs; fromMs += sliceMs) {
    const length = poisson((rateAt(fromMs + sliceMs / 2) * sliceMs) / 1000, random);
    yield* Array.from({ length }, () => fromMs + random.next() * sliceMs).sort((a, b) => a - b);
  }
}

/** Larger means are sampled as a sum of smaller ones, to avoid underflow. */
const maxMeanPerDraw = 200;

/** Knuth's algorithm. */
export function poisson(mean: number, random: Random): number {
  let count = 0;
  for (let left = mean; left > 0; left -= maxMeanPerDraw) {
    const limit = Math.exp(-Math.min(left, maxMeanPerDraw));
    for (let product = random.next(); product > limit; product *= random.next()) count++;
  }
  return count;
}
