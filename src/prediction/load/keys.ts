// Tracks a fragment's key accesses: the latest samples and those of its busiest time, which give split keys, and the
// hottest keys.
// - Accesses are sampled at random, down to one in `every` at high rates; the others cost one subtraction.
// - Memory is bounded by twice `sampleKeys` samples and `heavyKeys` counters.
// - Old data decays: the oldest samples are dropped, and counters are halved every `fadeAfter` samples.
// Hot keys use the space-saving algorithm (Metwally, Agrawal, El Abbadi, "Efficient computation of frequent and top-k
// elements in data streams"): a count overestimates by at most its `over`.

import { type Bytes, byteText, compareBytes, copyBytes } from "../../base/kernel/bytes.js";

export interface KeyLoad {
  /** Records one access to `key`. A write that `mayInsert` says nothing about later load, as in an import. */
  touch(key: Bytes, nowMs: number, mayInsert?: boolean): void;
  /** The hottest recent keys, in descending order. `share` is a lower bound on a key's fraction of all accesses. */
  heaviest(limit: number): readonly HeavyKey[];
  /** Recent accesses per second. */
  perSecond(nowMs: number): number;
  /** The latest sampled keys, sorted, including duplicates. */
  sample(): readonly Bytes[];
  /** The samples that may describe later load: the latest ones, and those from the busiest time of the last day. */
  lasting(nowMs: number): { readonly latest: RatedKeys; readonly peak: RatedKeys };
  /** Moves the statistics for keys from `at` onwards into a new tracker. */
  splitOff(at: Bytes, seed: number): KeyLoad;
}

export interface HeavyKey {
  readonly key: Bytes;
  readonly share: number;
}

export interface RatedKeys {
  /** In no order. */
  readonly keys: readonly Bytes[];
  readonly perSecond: number;
}

interface PeakKeys extends RatedKeys {
  readonly atMs: number;
}

interface Sample {
  readonly key: Bytes;
  readonly mayInsert: boolean;
}

interface Counter {
  readonly name: string;
  readonly key: Bytes;
  count: number;
  over: number;
}

const every = 8;
/** The rate of samples at which fewer accesses are sampled. */
const samplesPerSecond = 100;
const sampleKeys = 1024;
/** Older samples may precede the present load. */
const latestKeys = 512;
const heavyKeys = 64;
const fadeAfter = 8192;
const rateWindowMs = 10_000;
/** The sample covers at most this long, because a node may have thousands of quiet fragments. */
const sampledSeconds = 60;
const peakKeptMs = 25 * 3_600_000;

/** Initial state of a fragment created by a split. */
interface Past {
  readonly places: readonly Sample[];
  readonly counters: readonly Counter[];
  readonly weight: number;
  readonly rate: number;
  readonly peak: PeakKeys;
}

/** `seed` determines which accesses are sampled. */
export function createKeyLoad(seed: number, past?: Past): KeyLoad {
  let places: Sample[] = [...(past?.places ?? [])];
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
  let peak: PeakKeys = past?.peak ?? { keys: [], perSecond: 0, atMs: 0 };

  /** xorshift32: cheap, and uniform enough for sampling. */
  function draw(below: number): number {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    state >>>= 0;
    return state % below;
  }

  function sampleKey(key: Bytes, nowMs: number, mayInsert: boolean): void {
    const perSecond = Math.max(lastRate, (counted * 1000) / rateWindowMs);
    const stride = Math.min(every, Math.ceil(perSecond / samplesPerSecond)) || 1;
    const size = Math.min(sampleKeys, Math.max(minSamples, perSecond * sampledSeconds));
    const own = copyBytes(key);
    skip = 1 + draw(2 * stride - 1);
    // Dropping a quarter at a time keeps the cost of a sample constant.
    if (places.push({ key: own, mayInsert }) >= 1.25 * size) {
      places = places.slice(-size);
      const latest = lastingAt(perSecond);
      if (latest.perSecond >= peak.perSecond || nowMs - peak.atMs > peakKeptMs) peak = { ...latest, atMs: nowMs };
    }
    if (draw(every) >= stride) return;
    count(own);
    weight++;
    if (++sampled % fadeAfter === 0) fade();
  }

  function lastingAt(perSecond: number): RatedKeys {
    const keys = places.flatMap(({ key, mayInsert }) => (mayInsert ? [] : [key]));
    return { keys, perSecond: (perSecond * keys.length) / (places.length || 1) };
  }

  function rateAt(nowMs: number): number {
    roll(nowMs);
    const spentMs = nowMs - sinceMs;
    return spentMs < 1000 ? lastRate : (counted * 1000 + lastRate * (rateWindowMs - spentMs)) / rateWindowMs;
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
    touch(key, nowMs, mayInsert = false) {
      counted++;
      if (--skip > 0) return;
      roll(nowMs);
      sampleKey(key, nowMs, mayInsert);
    },
    heaviest(limit) {
      return counters
        .map(({ key, count: times, over }) => ({ key, share: weight === 0 ? 0 : Math.max(0, times - over) / weight }))
        .sort((a, b) => b.share - a.share || compareBytes(a.key, b.key))
        .slice(0, limit);
    },
    perSecond: rateAt,
    sample: () =>
      places
        .slice(-latestKeys)
        .map(({ key }) => key)
        .sort(compareBytes),
    lasting: (nowMs) => ({ latest: lastingAt(rateAt(nowMs)), peak }),
    splitOff(at, other) {
      const isUpper = (key: Bytes): boolean => compareBytes(key, at) >= 0;
      const share = places.length === 0 ? 0 : places.filter(({ key }) => isUpper(key)).length / places.length;
      const peakOf = (keys: readonly Bytes[]): PeakKeys => ({
        ...peak,
        keys,
        perSecond: (peak.perSecond * keys.length) / (peak.keys.length || 1),
      });
      const upper = {
        peak: peakOf(peak.keys.filter(isUpper)),
        places: places.filter(({ key }) => isUpper(key)),
        counters: counters.filter(({ key }) => isUpper(key)),
        weight: weight * share,
        rate: lastRate * share,
      };
      peak = peakOf(peak.keys.filter((key) => !isUpper(key)));
      places = places.filter(({ key }) => !isUpper(key));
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
export const minSamples = 64;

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
