// Draws the cache misses and disk stalls of a combined run. They have their own random streams.

import type { Random } from "../../../src/base/kernel/random.js";
import { pick } from "../../../tools/lab/workload/scenario.js";
import type { CacheConditions } from "../cache.js";
import type { World } from "../world.js";

const fullyCachedShare = 0.2;
const stallShare = 0.4;
const longestStallMs = 8000;

export function cacheConditions(random: Random): CacheConditions | undefined {
  if (random.next() < fullyCachedShare) return undefined;
  return {
    keepMs: pick(random, [1, 50, 500]),
    hitRate: pick(random, [0.3, 0.7, 0.9]),
    slowestMs: pick(random, [1, 5, 20]),
  };
}

/** In some runs, stalls the reads of one node for a part of the next `withinMs`. */
export function scheduleStall(world: World, random: Random, withinMs: number, onStall: (ms: number) => void): void {
  if (world.options.cache === undefined || random.next() >= stallShare) return;
  const stallMs = random.next() * Math.min(withinMs, longestStallMs);
  world.clock.after(random.next() * (withinMs - stallMs), () => {
    const { name, host } = pick(random, world.seatsOf("node"));
    if (host?.cache === undefined) return;
    host.cache.stalledUntilMs = world.clock.nowMs + stallMs;
    host.cache.noteDelay(stallMs);
    world.options.trace.note(world.clock.nowMs, name, "stalls", () => `disk reads, for ${Math.round(stallMs)} ms`);
    onStall(stallMs);
  });
}
