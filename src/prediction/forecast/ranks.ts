// Records the quantile rank of each actual value within a series' recent forecasts, by origin and step. Joint sample
// paths are drawn from these ranks.
// - A cell is 0 until its slot is observed.
// - Only forecasts made before their slot are ranked.

import { quantileCount, quantileLevels } from "./quantiles.js";

/** Number of sample paths, which is also the number of past forecasts whose ranks are retained. */
export const pathCount = 200;
const finest = 254;

export interface RankRing {
  readonly steps: number;
  /** Quantile ranks, laid out as [path × step] and stored as 1 + rank × 254. Zero means unknown. */
  readonly cells: Uint8Array;
  /** The latest forecasts, laid out as [(origin slot mod steps) × step × quantile]. */
  readonly said: Float32Array;
  readonly origins: Float64Array;
}

export function createRanks(steps: number): RankRing {
  return {
    steps,
    cells: new Uint8Array(pathCount * steps),
    said: new Float32Array(steps * steps * quantileCount),
    origins: new Float64Array(steps).fill(-1),
  };
}

/** Records the forecast made at `origin`; `rows` is steps × levels. */
export function noteForecast(ring: RankRing, origin: number, rows: ArrayLike<number>): void {
  const { steps, cells, said, origins } = ring;
  origins[origin % steps] = origin;
  said.set(Array.from(rows), (origin % steps) * steps * quantileCount);
  const row = (origin % pathCount) * steps;
  cells.fill(0, row, row + steps);
}

/** Ranks the actual value of `slot` in each forecast that covered it. */
export function noteActual(ring: RankRing, slot: number, value: number): void {
  const { steps, cells, said, origins } = ring;
  if (Number.isNaN(value)) return;
  for (let step = 1; step <= steps; step++) {
    const origin = slot - step;
    if (origin < 0 || origins[origin % steps] !== origin) continue;
    const row = ((origin % steps) * steps + step - 1) * quantileCount;
    cells[(origin % pathCount) * steps + step - 1] = 1 + Math.round(rankIn(said, row, value) * finest);
  }
}

/** Copies a ring with the same number of steps. */
export function takeRanks(into: RankRing, from: RankRing): void {
  into.cells.set(from.cells);
  into.said.set(from.said);
  into.origins.set(from.origins);
}

/** Discards all ranks and pending forecasts. */
export function forgetRanks({ cells, origins }: RankRing): void {
  cells.fill(0);
  origins.fill(-1);
}

/** The cells written by `noteActual(slot)`, per step: the delta for remote copies of the ring. */
export function cellsOf({ steps, cells }: Pick<RankRing, "steps" | "cells">, slot: number): Uint8Array {
  return Uint8Array.from({ length: steps }, (_, at) => cells[cellAt(steps, slot, at)] ?? 0);
}

/** Applies a delta from `cellsOf` to a copy of the ring. */
export function putCells(into: Uint8Array, steps: number, slot: number, changed: Uint8Array): void {
  const cleared = (slot % pathCount) * steps;
  into.fill(0, cleared, cleared + steps);
  for (let at = 0; at < steps; at++) into[cellAt(steps, slot, at)] = changed[at] ?? 0;
}

function cellAt(steps: number, slot: number, at: number): number {
  const origin = Math.max(0, slot - at - 1);
  return (origin % pathCount) * steps + at;
}

/** Rank (0 to 1) of `value` in a row of quantiles. Ties get the middle of their range. */
export function rankIn(rows: ArrayLike<number>, from: number, value: number): number {
  let below = -1;
  let upTo = -1;
  for (let q = 0; q < quantileCount; q++) {
    const quantile = rows[from + q] ?? 0;
    if (quantile < value) below = q;
    if (quantile <= value) upTo = q;
  }
  if (upTo > below) {
    // Tie: the rank may be anywhere between the last smaller quantile and the last equal one.
    const low = below < 0 ? 0 : levelAt(below);
    return (low + levelAt(upTo)) / 2;
  }
  const low = below < 0 ? 0 : (rows[from + below] ?? 0);
  const lowLevel = below < 0 ? 0 : levelAt(below);
  if (below === quantileCount - 1) return (levelAt(below) + 1) / 2;
  const high = rows[from + below + 1] ?? low;
  const share = high > low ? (value - low) / (high - low) : 0.5;
  return lowLevel + Math.min(1, Math.max(0, share)) * (levelAt(below + 1) - lowLevel);
}

function levelAt(q: number): number {
  return quantileLevels[q] ?? 1;
}
