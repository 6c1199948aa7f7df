// Statistics on sorted samples of keys, in which each key stands for an equal share of a load.

import { type Bytes, compareBytes } from "../../base/kernel/bytes.js";

/** The value of Kuiper's statistic that chance exceeds once in ten times, for one sample. */
const chanceDistance = 1.62;
/** The rows count as this many sampled requests. */
const rowsWeight = 8;

/** Up to `count` keys at equal distances. */
export function thinned(sorted: readonly Bytes[], count: number): readonly Bytes[] {
  return sorted.length <= count ? sorted : resampled(sorted, count);
}

function resampled(sorted: readonly Bytes[], count: number): Bytes[] {
  return Array.from({ length: count }, (_, at) => sorted[Math.floor((at * sorted.length) / count)] ?? []).flat();
}

/** `count` keys from a sample and from the rows. A small sample misses most keys, which still have some load. */
export function mixed(sample: readonly Bytes[], rows: readonly Bytes[], count: number): Bytes[] {
  const own = rows.length === 0 ? count : Math.round((count * sample.length) / (sample.length + rowsWeight));
  return [...resampled(sample, own), ...resampled(rows, count - own)].sort(compareBytes);
}

/** Whether a random `sample` has more of its keys in some range than `exact` has, by more than chance. */
export function differsFrom(sample: readonly Bytes[], exact: readonly Bytes[]): boolean {
  let [below, behind, ahead] = [0, 0, 0];
  for (const [at, key] of sample.entries()) {
    while (below < exact.length && compareBytes(exact[below] ?? key, key) < 0) below++;
    const [low, high] = [below / exact.length, (below + 1) / exact.length];
    behind = Math.max(behind, low - at / sample.length);
    ahead = Math.max(ahead, (at + 1) / sample.length - high);
  }
  return exact.length === 0 || behind + ahead > chanceDistance / Math.sqrt(sample.length);
}

export interface Piece {
  /** Undefined for the first piece. */
  readonly from: Bytes | undefined;
  readonly share: number;
  /** Whether no split could divide its load any further. */
  readonly isIndivisible: boolean;
}

/** A piece in which one key has this share of the load is not worth splitting. */
const indivisibleShare = 0.9;

/**
 * Divides the load into at most `count` pieces of about equal shares. `cutBefore` gives the split key before a key.
 * Keys with the same split key stay together, and get a piece of their own if they exceed a share.
 */
export function piecesOf(sorted: readonly Bytes[], count: number, cutBefore: (key: Bytes) => Bytes): Piece[] {
  const cuts = sorted.map(cutBefore);
  const isNew = (at: number): boolean => compareBytes(cuts[at - 1] as Bytes, cuts[at] as Bytes) !== 0;
  const edges = [...cuts.keys(), cuts.length].filter((at) => at === 0 || at === cuts.length || isNew(at));
  const nearest = (target: number): number =>
    edges.reduce((a, b) => (Math.abs(b - target) < Math.abs(a - target) ? b : a));
  const chosen = [...new Set(Array.from({ length: count + 1 }, (_, at) => nearest((at * cuts.length) / count)))];
  const runsIn = (from: number, to: number): number[] =>
    edges.flatMap((edge, at) => (edge >= from && edge < to ? (edges[at + 1] ?? to) - edge : []));
  if (Math.max(...runsIn(0, cuts.length)) >= indivisibleShare * cuts.length)
    return [{ from: undefined, share: 1, isIndivisible: true }];
  return chosen.slice(1).map((to, at) => {
    const from = chosen[at] ?? 0;
    const longest = Math.max(...runsIn(from, to));
    return {
      from: at === 0 ? undefined : cuts[from],
      share: (to - from) / cuts.length,
      isIndivisible: longest > 1 && longest >= indivisibleShare * (to - from),
    };
  });
}

/** A mean rate of requests. */
export interface Observed {
  readonly qps: number;
  readonly seconds: number;
}

/**
 * Each part's share of a load, from its `prior` weight and from the requests that were `observed` on it. They matter
 * only as far as they differ from the prior by more than a standard deviation (a James-Stein estimate), and less on a
 * part that has been observed for a shorter time than the others.
 */
export function blendedShares(prior: readonly number[], observed: readonly Observed[]): number[] {
  const sumOf = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0);
  const weight = sumOf(prior);
  const parts = observed.map((one, at) => ({
    ...one,
    share: weight > 0 ? (prior[at] ?? 0) / weight : 1 / prior.length,
  }));
  const known = parts.filter(({ seconds }) => seconds > 0);
  // The rate of the whole load.
  const total =
    sumOf(known.map(({ qps, seconds }) => qps * seconds)) / sumOf(known.map(({ share, seconds }) => share * seconds));
  if (!(total > 0 && total < Infinity)) return parts.map(({ share }) => share);
  const chiSquare = sumOf(
    known.map(
      ({ qps, seconds, share }) => ((qps - share * total) * seconds) ** 2 / Math.max(1, share * total * seconds),
    ),
  );
  const freedom = known.length - 1;
  const trust = chiSquare > 0 ? Math.max(0, 1 - (freedom + Math.sqrt(2 * freedom)) / chiSquare) : 0;
  const maxSeconds = Math.max(...known.map(({ seconds }) => seconds));
  const blended = parts.map(({ qps, seconds, share }) => {
    const evidence = (trust * seconds) / maxSeconds;
    const own = evidence > 0 ? evidence / (evidence + 1 - trust) : 0;
    return (1 - own) * share + (own * qps) / total;
  });
  const sum = sumOf(blended);
  return blended.map((share) => share / sum);
}
