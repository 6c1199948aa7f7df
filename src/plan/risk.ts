// Computes the probability, per step, that a node's load exceeds its limit: as placed now, or after adding or removing
// a fragment's load.
// - Risk is undefined for a node of unknown capacity; it neither sheds nor receives load.

import { type LoadModel, limitOf, matrixOf, memoized, pathsOf, summaryOf, weightOn } from "./load-model.js";

/** A statistic over the samples of one step, at indexes `from` to `end`. */
interface Measure {
  readonly name: string;
  of(loads: Float64Array, from: number, end: number, limit: number): number;
  /** Like `of`, with `share` of `more` added to each sample. */
  with(loads: Float64Array, more: Float32Array, share: number, from: number, end: number, limit: number): number;
}

/** Tolerance for rounding errors left by adding and subtracting loads. */
const rounding = 1 + 1e-9;

const chance: Measure = {
  name: "risk",
  of(loads, from, end, limit) {
    const threshold = limit * rounding;
    let above = 0;
    for (let at = from; at < end; at++) if ((loads[at] ?? 0) > threshold) above++;
    return above / (end - from);
  },
  with(loads, more, share, from, end, limit) {
    const threshold = limit * rounding;
    let above = 0;
    for (let at = from; at < end; at++) if ((loads[at] ?? 0) + share * (more[at] ?? 0) > threshold) above++;
    return above / (end - from);
  },
};

const excess: Measure = {
  name: "excess",
  of(loads, from, end, limit) {
    let sum = 0;
    for (let at = from; at < end; at++) sum += Math.max(0, (loads[at] ?? 0) - limit);
    return sum / ((end - from) * limit);
  },
  with(loads, more, share, from, end, limit) {
    let sum = 0;
    for (let at = from; at < end; at++) sum += Math.max(0, (loads[at] ?? 0) + share * (more[at] ?? 0) - limit);
    return sum / ((end - from) * limit);
  },
};

/** P(load > limit) per step. `room` is the available fraction of the limit; a running copy reduces it. */
export function riskOf(model: LoadModel, node: number, room = 1): Float64Array {
  return measureCurrent(model, node, room, chance);
}

/** `riskOf` for reports. If the risk is known to be at most the tail fraction, returns zeros without sampling. */
export function reportedRisk(model: LoadModel, node: number): Float64Array {
  return mayExceed(model, node) ? riskOf(model, node) : new Float64Array(model.steps);
}

/** `riskOf` with `share` of a fragment's load added. */
export function riskWith(model: LoadModel, node: number, fragment: number, share: number, room = 1): Float64Array {
  return withMore(model, node, fragment, share, room, chance);
}

/**
 * Expected load above the limit per step, as a fraction of the limit. Unlike the probability it does not saturate, so
 * it distinguishes between overloaded nodes and rewards balancing them.
 */
export function excessOf(model: LoadModel, node: number, room = 1): Float64Array {
  return measureCurrent(model, node, room, excess);
}

/** `excessOf` with `share` of a fragment's load added. */
export function excessWith(model: LoadModel, node: number, fragment: number, share: number): Float64Array {
  return withMore(model, node, fragment, share, 1, excess);
}

function measureCurrent(model: LoadModel, node: number, room: number, measure: Measure): Float64Array {
  const limit = limitOf(model, node) * room;
  return memoized(model, node, `${measure.name} ${room}`, () => {
    const matrix = matrixOf(model, node);
    return byStep(model, limit, (from, end) => measure.of(matrix, from, end, limit));
  });
}

function withMore(
  model: LoadModel,
  node: number,
  fragment: number,
  share: number,
  room: number,
  measure: Measure,
): Float64Array {
  if (share < 0) return withLess(model, node, fragment, share, room, measure);
  const limit = limitOf(model, node) * room;
  const matrix = matrixOf(model, node);
  const paths = pathsOf(model, fragment);
  return byStep(model, limit, (from, end) => measure.with(matrix, paths, share, from, end, limit));
}

/**
 * Measures a node without part of one of its fragments. The result is needed for every candidate destination, so it is
 * cached. (Additions are not: another node's fragment can change without invalidating this node's cache.) Steps that
 * are already within the limit are skipped.
 */
function withLess(
  model: LoadModel,
  node: number,
  fragment: number,
  share: number,
  room: number,
  measure: Measure,
): Float64Array {
  return memoized(model, node, `${measure.name} ${fragment} ${share} ${room}`, () => {
    const limit = limitOf(model, node) * room;
    const now = measureCurrent(model, node, room, measure);
    const matrix = matrixOf(model, node);
    const paths = pathsOf(model, fragment);
    const { samples } = model;
    return byStep(model, limit, (from, end) =>
      now[from / samples] === 0 ? 0 : measure.with(matrix, paths, share, from, end, limit),
    );
  });
}

/** Returns zeros if the limit is unknown. */
function byStep(
  { steps, samples }: LoadModel,
  limit: number,
  measured: (from: number, end: number) => number,
): Float64Array {
  const found = new Float64Array(steps);
  if (limit <= 0) return found;
  for (let step = 0; step < steps; step++) found[step] = measured(step * samples, (step + 1) * samples);
  return found;
}

/**
 * Whether the risk exceeds `bound` (at least the tail fraction) in any step. Samples only steps whose tail is above the
 * limit, fullest first, and stops at the first hit, so most candidate nodes never need a matrix.
 */
export function isAtRisk(model: LoadModel, node: number, bound: number): boolean {
  return (
    memoized(model, node, `at risk ${bound}`, () => Float64Array.of(looksAtRisk(model, node, bound) ? 1 : 0))[0] === 1
  );
}

function looksAtRisk(model: LoadModel, node: number, bound: number): boolean {
  const { steps, samples, upper, input } = model;
  const limit = limitOf(model, node);
  const tails = Array.from({ length: steps }, (_, step) => ({ step, tail: upper[node * steps + step] ?? 0 }))
    .filter(({ tail }) => tail > limit)
    .sort((a, b) => b.tail - a.tail || a.step - b.step);
  const held = (model.held[node] ?? []).map((fragment) => ({ fragment, share: weightOn(model, fragment, node) }));
  const loads = new Float64Array(samples);
  return tails.some(({ step }) => {
    loads.fill(0);
    if (input.loads.addSteps === undefined)
      for (const { fragment, share } of held) input.loads.addStep(fragment, step, share, loads);
    else input.loads.addSteps(held, step, loads);
    return chance.of(loads, 0, samples, limit) > bound;
  });
}

/** A cheap filter: false guarantees that the overload probability is at most `tail / samples` in every step. */
export function mayExceed(model: LoadModel, node: number, room = 1): boolean {
  const { steps, upper } = model;
  const capacity = limitOf(model, node) * room;
  if (capacity <= 0) return false;
  for (let step = 0; step < steps; step++) if ((upper[node * steps + step] ?? 0) > capacity) return true;
  return false;
}

/** `mayExceed` with `share` of a fragment's load added. */
export function mayExceedWith(model: LoadModel, node: number, fragment: number, share: number, room = 1): boolean {
  const { steps, upper } = model;
  const capacity = limitOf(model, node) * room;
  if (capacity <= 0) return true;
  const own = summaryOf(model, fragment).upper;
  for (let step = 0; step < steps; step++)
    if ((upper[node * steps + step] ?? 0) + share * (own[step] ?? 0) > capacity) return true;
  return false;
}

export function largest(values: ArrayLike<number>): number {
  let max = 0;
  for (let at = 0; at < values.length; at++) max = Math.max(max, values[at] ?? 0);
  return max;
}

/** The `level` quantile of the node's load in one step. */
export function quantileAt(model: LoadModel, node: number, step: number, level: number): number {
  const { samples } = model;
  const column = matrixOf(model, node)
    .slice(step * samples, (step + 1) * samples)
    .sort();
  return Math.max(0, column[Math.min(samples - 1, Math.floor(level * samples))] ?? 0);
}
