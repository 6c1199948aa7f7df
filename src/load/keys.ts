// Tracks a fragment's key accesses: a decaying sample, used to find the load median, and the hottest keys.
// - One access in `every` is sampled at random; the others cost one subtraction.
// - Memory is bounded by `sampleKeys` samples and `heavyKeys` counters.
// - Old data decays: samples are overwritten at random, and counters are halved every `fadeAfter` samples.
// Hot keys use the space-saving algorithm (Metwally, Agrawal, El Abbadi, "Efficient computation of frequent and top-k
// elements in data streams"): a count overestimates by at most its `over`.

import { type Bytes, byteText, compareBytes, copyBytes } from "../kernel/bytes.js";

export interface KeyLoad {
  /** Records one access to `key`. */
  touch(key: Bytes, nowMs: number): void;
  /** The hottest recent keys, in descending order. `share` is a lower bound on a key's fraction of all accesses. */
  heaviest(limit: number): readonly HeavyKey[];
  /** Recent accesses per second. */
  perSecond(nowMs: number): number;
  /** The sampled keys, sorted, including duplicates. */
  sample(): readonly Bytes[];
  /** Moves the statistics for keys from `at` onwards into a new tracker. */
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
/** Below this rate the sample stays minimal, because a node may have thousands of such fragments. */
const quietPerSecond = 10;

/** Initial state of a fragment created by a split. */
interface Past {
  readonly places: readonly Bytes[];
  readonly counters: readonly Counter[];
  readonly weight: number;
  readonly rate: number;
}

/** `seed` determines which accesses are sampled. */
export function createKeyLoad(seed: number, past?: Past): KeyLoad {
  let places: Bytes[] = [...(past?.places ?? [])];
  const heavy = new Map<string, Counter>((past?.counters ?? []).map((counter) => [counter.name, counter]));
  /** The same counters as an array, which is much faster to scan for the minimum, as each new key requires. */
  let counters: Counter[] = [...heavy.values()];
  /** No count is below `minCount`, and none before `minFrom` equals it. At `heavyKeys`, the minimum is unknown. */
  let minCount = 0;
  let minFrom = heavyKeys;
  let state = (seed ^ 0x9e3779b9) >>> 0;
  let skip = 1;
  let sampled = 0;
  let weight = past?.weight ?? 0;
  let sinceMs = 0;
  let counted = 0;
  let lastRate = past?.rate ?? 0;

  /** xorshift32: cheap, and uniform enough for sampling. */
  function draw(below: number): number {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    state >>>= 0;
    return state % below;
  }

  function sampleKey(key: Bytes): void {
    const own = copyBytes(key);
    const isQuiet = Math.max(lastRate, (counted * 1000) / rateWindowMs) < quietPerSecond;
    if (places.length < (isQuiet ? minSamples : sampleKeys)) places.push(own);
    else places[draw(places.length)] = own;
    count(own);
    weight++;
    if (++sampled % fadeAfter === 0) fade();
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
      minFrom = heavyKeys;
      return;
    }
    const at = indexOfMin();
    heavy.delete((counters[at] as Counter).name);
    add({ name, key, count: minCount + 1, over: minCount }, at);
  }

  /** While all counters are in use, counts only rise, so the search continues where the last one ended. */
  function indexOfMin(): number {
    while (minFrom < counters.length && countAt(minFrom) > minCount) minFrom++;
    if (minFrom < counters.length) return minFrom;
    minFrom = 0;
    for (let at = 1; at < counters.length; at++) if (countAt(at) < countAt(minFrom)) minFrom = at;
    minCount = countAt(minFrom);
    return minFrom;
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
    minFrom = heavyKeys;
    for (const counter of counters) {
      counter.count /= 2;
      counter.over /= 2;
      if (counter.count < 1) heavy.delete(counter.name);
    }
    counters = counters.filter(({ count: times }) => times >= 1);
  }

  function roll(nowMs: number): void {
    if (nowMs - sinceMs < rateWindowMs) return;
    // If a whole window passed without a sample, the rate is zero.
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
      sampleKey(key);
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

/** Minimum sample size for estimating the load distribution. */
const minSamples = 64;

/** Fraction of the sampled accesses at or after `at`; undefined if the sample is too small. */
export function shareFrom(sample: readonly Bytes[], at: Bytes): number | undefined {
  if (sample.length < minSamples) return undefined;
  return sample.filter((key) => compareBytes(key, at) >= 0).length / sample.length;
}

/** A split that leaves less than this fraction on one side is useless. */
const minSideShare = 0.1;

/** Whether a split would be useless because one key, or an inseparable group of keys, has most of the load. */
export function isIndivisible(sample: readonly Bytes[], at: Bytes | undefined): boolean {
  if (sample.length < minSamples) return false;
  const share = at === undefined ? 0 : (shareFrom(sample, at) ?? 0);
  return Math.min(share, 1 - share) < minSideShare;
}

/**
 * The split key that comes closest to halving the sampled accesses. `cutBefore` maps a key to a valid split key, if
 * any. Returns undefined if the sample is too small or yields no split key.
 */
export function halvingCut(sample: readonly Bytes[], cutBefore: (key: Bytes) => Bytes | undefined): Bytes | undefined {
  if (sample.length < minSamples) return undefined;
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
