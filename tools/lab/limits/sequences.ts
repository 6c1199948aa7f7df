// Builds lists and nested values of a given size.

import type { Random } from "../../../src/base/kernel/random.js";

export function times<T>(count: number, make: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

export function nested<T>(levels: number, leaf: T, wrap: (inner: T) => T): T {
  return levels === 0 ? leaf : wrap(nested(levels - 1, leaf, wrap));
}

export function chunksOf<T>(items: readonly T[], size: number): T[][] {
  return times(Math.ceil(items.length / size), (index) => items.slice(index * size, (index + 1) * size));
}

export function shuffled<T>(random: Random, items: readonly T[]): T[] {
  const ranked = items.map((item) => ({ item, rank: random.next() }));
  return ranked.sort((a, b) => a.rank - b.rank).map(({ item }) => item);
}

/** Like `Promise.all`, but leaves nothing running when it throws. */
export async function allEnded<T>(tasks: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(tasks);
  return Promise.all(tasks);
}
