// Compresses the history of many series into a few curves and each fragment's share of them. Series with a similar
// shape share a curve.
// - Total load is preserved: the load of series too small to keep is spread over the rest.
// - The result is deterministic.

import type { FragmentId } from "../../base/names/subjects.js";

export interface CurvePart {
  readonly fragment: FragmentId;
  /** Index into `curves`; `share` is the fragment's fraction of that curve. */
  readonly curve: number;
  readonly share: number;
}

export interface LoadCurves {
  readonly slotMs: number;
  /** The slot of each curve's first value. */
  readonly first: number;
  /** Queries per second; NaN where no node reported. */
  readonly curves: readonly Float32Array[];
  readonly parts: readonly CurvePart[];
}

export interface PastSeries {
  readonly fragment: FragmentId;
  readonly first: number;
  readonly values: Float32Array;
}

export const maxCurves = 4;
export const maxCurveParts = 128;
/** Maximum curve length, in slots of the long forecast horizon: two weeks, plus three days of training data. */
export const maxCurveSlots = 4896;
/** Number of segments whose means are used to compare shapes. */
const segments = 256;
/** Shapes that differ by less than this fraction of their mean share a curve. */
const maxDistance = 0.2;

interface Draft {
  readonly values: Float32Array;
  course: Float64Array;
  readonly members: { readonly fragment: FragmentId; readonly mean: number }[];
}

export function gatherCurves(series: readonly PastSeries[], slotMs: number): LoadCurves {
  const end = Math.max(0, ...series.map(({ first, values }) => first + values.length));
  // A series without values has no meaningful start.
  const starts = series.flatMap((one) => (one.values.length > 0 ? one.first : []));
  const first = Math.max(end - maxCurveSlots, Math.min(end, ...starts));
  const length = end - first;
  const active = series
    .map((one) => ({ one, mean: sumOf(one, first) / Math.max(1, length) }))
    .filter(({ mean }) => mean > 0)
    .sort((a, b) => b.mean - a.mean || a.one.fragment - b.one.fragment);
  const kept = active.slice(0, maxCurveParts);
  const drafts: Draft[] = [];
  for (const { one, mean } of kept) place(drafts, one, mean, first, length);
  const total = (of: typeof active): number => of.reduce((sum, { mean }) => sum + mean, 0);
  const scale = total(active) / (total(kept) || 1);
  return {
    slotMs,
    first,
    curves: drafts.map(({ values }) => values.map((value) => value * scale)),
    parts: drafts.flatMap(({ members }, curve) => {
      const mean = members.reduce((sum, member) => sum + member.mean, 0);
      return members.map((member) => ({ fragment: member.fragment, curve, share: member.mean / mean }));
    }),
  };
}

/** Merges the curves of several forecasters into at most `maxCurves` curves. */
export function joinCurves(pasts: readonly LoadCurves[]): LoadCurves {
  const [only] = pasts;
  if (only !== undefined && pasts.length === 1) return only;
  const all = pasts.flatMap(({ first, curves, parts }) =>
    curves.map((values, curve) => ({ first, values, parts: parts.filter((part) => part.curve === curve) })),
  );
  const joined = gatherCurves(
    all.map(({ first, values }, fragment) => ({ fragment, first, values })),
    only?.slotMs ?? 1,
  );
  const parts = joined.parts.flatMap(({ fragment: at, curve, share }) =>
    (all[at]?.parts ?? []).map((part) => ({ fragment: part.fragment, curve, share: share * part.share })),
  );
  return { ...joined, parts };
}

function sumOf({ first, values }: PastSeries, from: number): number {
  let sum = 0;
  for (let at = Math.max(0, from - first); at < values.length; at++) sum += values[at] || 0;
  return sum;
}

/** Adds a series to the nearest curve, or starts a new curve if none is similar and the limit allows. */
function place(drafts: Draft[], one: PastSeries, mean: number, from: number, length: number): void {
  const values = new Float32Array(length).fill(Number.NaN);
  values.set(one.values.subarray(Math.max(0, from - one.first)), Math.max(0, one.first - from));
  const course = shapeOf(values);
  let [nearest, minDistance] = [drafts[0], Number.POSITIVE_INFINITY];
  for (const draft of drafts) {
    const distance = distanceOf(course, draft.course);
    if (distance < minDistance) [nearest, minDistance] = [draft, distance];
  }
  const member = { fragment: one.fragment, mean };
  if (nearest === undefined || (minDistance > maxDistance && drafts.length < maxCurves)) {
    drafts.push({ values, course, members: [member] });
    return;
  }
  for (let at = 0; at < length; at++) {
    const value = values[at] ?? Number.NaN;
    const before = nearest.values[at] ?? Number.NaN;
    nearest.values[at] = Number.isNaN(before) ? value : before + (value || 0);
  }
  nearest.course = shapeOf(nearest.values);
  nearest.members.push(member);
}

/** Segment means divided by the overall mean. */
function shapeOf(values: Float32Array): Float64Array {
  const course = new Float64Array(Math.min(segments, values.length));
  let sum = 0;
  for (let at = 0; at < values.length; at++) {
    const value = values[at] || 0;
    const into = Math.floor((at * course.length) / values.length);
    course[into] = (course[into] ?? 0) + value;
    sum += value;
  }
  return course.map((value) => (value * course.length) / (sum || 1));
}

function distanceOf(one: Float64Array, other: Float64Array): number {
  let sum = 0;
  for (let at = 0; at < one.length; at++) sum += Math.abs((one[at] ?? 0) - (other[at] ?? 0));
  return sum / Math.max(1, one.length);
}
