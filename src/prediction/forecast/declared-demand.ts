// Adds declared demand to forecasts, subtracts it from observations, and tracks how far each declaration is trusted.
// - Trust is in [0, 1]. It falls whenever a declaration scores below it, and never rises faster than it falls.
// - A series learns only undeclared load, so declared load is not forecast twice. No more is subtracted than arrived.
// - Shifting keeps a row of quantiles monotonic and non-negative.

import { quantileCount, quantileLevels } from "./quantiles.js";

/** Trust in a declaration that has not been scored yet. */
export const initialTrust = 0.8;
const shrinking = 0.5;
const growing = 0.25;
/** Relative error within which a declaration counts as accurate. */
const slack = 0.2;

/** Trust after a window in which `promised` was declared and `extra` arrived above the baseline (same unit). */
export function scoreDeclared(trust: number, promised: number, extra: number): number {
  if (promised === 0) return trust;
  const kept = 1 - Math.min(1, Math.max(0, Math.abs(extra - promised) / Math.abs(promised) - slack) / (1 - slack));
  const next = trust + (kept < trust ? shrinking : growing) * (kept - trust);
  return Math.min(1, Math.max(0, next));
}

/** The declared part of `value`, to subtract before learning. `usual` is the forecast without declarations. */
export function declaredPart(value: number, usual: number, promised: number): number {
  const extra = value - usual;
  return promised > 0 ? Math.min(Math.max(extra, 0), promised) : Math.max(Math.min(extra, 0), promised);
}

/**
 * Adds declared demand to a row of quantiles, in place. The demand arrives (± `slack`) with probability `trust`, or not
 * at all. Upper quantiles therefore include it immediately, lower ones only when trust is high.
 */
export function addDeclared(rows: Float64Array, from: number, promised: number, trust: number): void {
  if (promised === 0 || trust <= 0) return;
  let floor = 0;
  for (let q = 0; q < quantileCount; q++) {
    const shifted = (rows[from + q] ?? 0) + promised * shareAt(quantileLevels[q] ?? 0.5, trust, promised > 0);
    floor = Math.max(floor, shifted, 0);
    rows[from + q] = floor;
  }
}

/** Quantile of the demand that arrives (see `addDeclared`), as a fraction of the declared demand. */
function shareAt(level: number, trust: number, isMore: boolean): number {
  if (isMore) {
    const within = (level - (1 - trust)) / trust;
    return within <= 0 ? 0 : 1 - slack + 2 * slack * within;
  }
  const within = level / trust;
  return within >= 1 ? 0 : 1 + slack - 2 * slack * within;
}

/** Updates the quantiles of the maximum after the steps were shifted, preserving its margin over the highest step. */
export function shiftMax(max: Float64Array, before: ArrayLike<number>, after: ArrayLike<number>): void {
  let floor = 0;
  for (let q = 0; q < quantileCount; q++) {
    let maxBefore = 0;
    let maxAfter = 0;
    for (let at = q; at < before.length; at += quantileCount) {
      maxBefore = Math.max(maxBefore, before[at] ?? 0);
      maxAfter = Math.max(maxAfter, after[at] ?? 0);
    }
    floor = Math.max(floor, (max[q] ?? 0) + maxAfter - maxBefore, maxAfter);
    max[q] = floor;
  }
}

export interface ReplayedHistory {
  /** The values without declared demand. */
  readonly values: Float32Array;
  readonly trust: ReadonlyMap<string, number>;
}

export interface DeclaredLoad {
  readonly name: string;
  readonly rate: number;
}

const usualSlots = 6;

/** Replays a history, subtracting the declared demand that arrived and scoring each declaration as its windows end. */
export function replayDeclared(
  first: number,
  values: ArrayLike<number>,
  promisedAt: (slot: number) => readonly DeclaredLoad[],
): ReplayedHistory {
  const plain = Float32Array.from(values);
  const reliability = createReliability();
  const usual: number[] = [];
  for (let at = 0; at < plain.length; at++) {
    const value = plain[at] ?? Number.NaN;
    if (Number.isNaN(value)) continue;
    const declared = promisedAt(first + at);
    const mean = usual.length === 0 ? 0 : usual.reduce((sum, one) => sum + one, 0) / usual.length;
    plain[at] = value - reliability.see(declared, value, mean);
    if (declared.length > 0) continue;
    usual.push(value);
    if (usual.length > usualSlots) usual.shift();
  }
  reliability.see([], 0, 0);
  return { values: plain, trust: reliability.trust };
}

export interface Reliability {
  readonly trust: Map<string, number>;
  /** Records a slot: accumulates active declarations and scores ended ones. Returns the declared part of `value`. */
  see(declared: readonly DeclaredLoad[], value: number, usual: number): number;
}

/** Tracks trust in load declarations, scoring each one when one of its scheduled time windows ends. */
export function createReliability(trust = new Map<string, number>()): Reliability {
  const open = new Map<string, { promised: number; extra: number }>();
  return {
    trust,
    see(declared, value, usual) {
      for (const [name, { promised, extra }] of open) {
        if (declared.some((promise) => promise.name === name)) continue;
        trust.set(name, scoreDeclared(trust.get(name) ?? initialTrust, promised, extra));
        open.delete(name);
      }
      const all = declared.reduce((sum, { rate }) => sum + rate, 0);
      if (all === 0) return 0;
      for (const { name, rate } of declared) {
        const outcome = open.get(name) ?? { promised: 0, extra: 0 };
        outcome.promised += rate;
        outcome.extra += (value - usual) * (rate / all);
        open.set(name, outcome);
      }
      return declaredPart(value, usual, all);
    },
  };
}
