// Keys. Owns what is remembered of the keys that one fragment is asked for: a decaying sample, for the key that halves the load, and the heaviest keys.
// - One access in `every` is looked at, drawn evenly; the others cost one subtraction.
// - Memory is bounded: `sampleKeys` places and `heavyKeys` counters.
// - The past fades: a place is overwritten by chance, and counters are halved every `fadeAfter` looks.
// Heavy keys: Metwally, Agrawal, El Abbadi, "Efficient computation of frequent and top-k elements in data streams" (space-saving): a count is too high by at
// most its `over`.

import { type Bytes, byteText, compareBytes, copyBytes } from "../kernel/bytes.js";

export interface KeyLoad {
  /** One access to `key`. */
  touch(key: Bytes, nowMs: number): void;
  /** Keys with the most accesses of late, heaviest first; `share` of all accesses, at least. */
  heaviest(limit: number): readonly HeavyKey[];
  /** Accesses per second of late. */
  perSecond(nowMs: number): number;
  /** The sampled keys in order; the same key once for each time it was drawn. */
  sample(): readonly Bytes[];
  /** Gives away what it knows of the keys from `at` on: they are another fragment's now. */
  splitOff(at: Bytes, seed: number): KeyLoad;
}

export interface HeavyKey {
  readonly key: Bytes;
  readonly share: number;
}

interface Counter {
  readonly name: string;
  readonly key: Bytes;
  count: number;
  over: number;
}

const every = 8;
const sampleKeys = 512;
const heavyKeys = 64;
const fadeAfter = 8192;
const rateWindowMs = 10_000;

/** What a fragment that was split off begins with. */
interface Past {
  readonly places: readonly Bytes[];
  readonly counters: readonly Counter[];
  readonly weight: number;
  readonly rate: number;
}

/** `seed` decides which accesses are drawn. */
export function createKeyLoad(seed: number, past?: Past): KeyLoad {
  let places: Bytes[] = [...(past?.places ?? [])];
  const heavy = new Map<string, Counter>((past?.counters ?? []).map((counter) => [counter.name, counter]));
  /** The same counters: to find the smallest, which each new key does, a list is walked in a fraction of the time. */
  let counters: Counter[] = [...heavy.values()];
  let state = (seed ^ 0x9e3779b9) >>> 0;
  let skip = 1;
  let looked = 0;
  let weight = past?.weight ?? 0;
  let sinceMs = 0;
  let counted = 0;
  let lastRate = past?.rate ?? 0;

  /** xorshift32: cheap, and even enough to draw places. */
  function draw(below: number): number {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    state >>>= 0;
    return state % below;
  }

  function look(key: Bytes): void {
    const own = copyBytes(key);
    if (places.length < sampleKeys) places.push(own);
    else places[draw(sampleKeys)] = own;
    count(own);
    weight++;
    if (++looked % fadeAfter === 0) fade();
  }

  function count(key: Bytes): void {
    const name = byteText(key);
    const known = heavy.get(name);
    if (known !== undefined) {
      known.count++;
      return;
    }
    if (counters.length < heavyKeys) {
      add({ name, key, count: 1, over: 0 }, counters.length);
      return;
    }
    let at = 0;
    for (let i = 1; i < counters.length; i++) if (countAt(i) < countAt(at)) at = i;
    const fewest = countAt(at);
    heavy.delete((counters[at] as Counter).name);
    add({ name, key, count: fewest + 1, over: fewest }, at);
  }

  function countAt(at: number): number {
    return (counters[at] as Counter).count;
  }

  function add(counter: Counter, at: number): void {
    heavy.set(counter.name, counter);
    counters[at] = counter;
  }

  function fade(): void {
    weight /= 2;
    for (const counter of counters) {
      counter.count /= 2;
      counter.over /= 2;
      if (counter.count < 1) heavy.delete(counter.name);
    }
    counters = counters.filter(({ count: times }) => times >= 1);
  }

  function roll(nowMs: number): void {
    if (nowMs - sinceMs < rateWindowMs) return;
    // A window in which nothing began counts as quiet.
    lastRate = nowMs - sinceMs < 2 * rateWindowMs ? (counted * 1000) / (nowMs - sinceMs) : 0;
    counted = 0;
    sinceMs = nowMs;
  }

  return {
    touch(key, nowMs) {
      counted++;
      if (--skip > 0) return;
      skip = 1 + draw(2 * every - 1);
      roll(nowMs);
      look(key);
    },
    heaviest(limit) {
      return counters
        .map(({ key, count: times, over }) => ({ key, share: weight === 0 ? 0 : Math.max(0, times - over) / weight }))
        .sort((a, b) => b.share - a.share || compareBytes(a.key, b.key))
        .slice(0, limit);
    },
    perSecond(nowMs) {
      roll(nowMs);
      const spentMs = nowMs - sinceMs;
      return spentMs < 1000 ? lastRate : (counted * 1000 + lastRate * (rateWindowMs - spentMs)) / rateWindowMs;
    },
    sample: () => [...places].sort(compareBytes),
    splitOff(at, other) {
      const isUpper = (key: Bytes): boolean => compareBytes(key, at) >= 0;
      const share = places.length === 0 ? 0 : places.filter(isUpper).length / places.length;
      const upper = {
        places: places.filter(isUpper),
        counters: counters.filter(({ key }) => isUpper(key)),
        weight: weight * share,
        rate: lastRate * share,
      };
      places = places.filter((key) => !isUpper(key));
      counters = counters.filter(({ key }) => !isUpper(key));
      for (const { name } of upper.counters) heavy.delete(name);
      weight -= upper.weight;
      counted *= 1 - share;
      lastRate -= upper.rate;
      return createKeyLoad(other, upper);
    },
  };
}

/** Fewer say nothing about where the load lies. */
const leastSample = 64;

/** The part of the sampled accesses from `at` on; undefined: too few to tell. */
export function shareFrom(sample: readonly Bytes[], at: Bytes): number | undefined {
  if (sample.length < leastSample) return undefined;
  return sample.filter((key) => compareBytes(key, at) >= 0).length / sample.length;
}

/** With less than this on one side a cut divides nothing. */
const leastPart = 0.1;

/** Whether no cut takes a load worth speaking of off the other part: one key, or keys that stay together, have most of it. */
export function isIndivisible(sample: readonly Bytes[], at: Bytes | undefined): boolean {
  if (sample.length < leastSample) return false;
  const share = at === undefined ? 0 : (shareFrom(sample, at) ?? 0);
  return Math.min(share, 1 - share) < leastPart;
}

/**
 * The cut that comes closest to half of the sampled accesses on each side; `cutBefore` makes a cut of a key, or says that it is none.
 * Undefined: too few accesses, or none of the keys is a cut.
 */
export function halvingCut(sample: readonly Bytes[], cutBefore: (key: Bytes) => Bytes | undefined): Bytes | undefined {
  if (sample.length < leastSample) return undefined;
  let best: Bytes | undefined;
  let bestGap = sample.length;
  let last: Bytes | undefined;
  for (const [before, key] of sample.entries()) {
    const cut = cutBefore(key);
    if (cut === undefined || (last !== undefined && compareBytes(last, cut) === 0)) continue;
    last = cut;
    const gap = Math.abs(sample.length - 2 * before);
    if (gap >= bestGap) continue;
    best = cut;
    bestGap = gap;
  }
  return best;
}
