// Puts the series of a trace on one time grid.
// - Samples keep their times and sizes. Coarse samples are repeated, never interpolated, and fine ones are averaged.
// - A series has no load before its first sample or after its last.

import { type Parsed, parsed, parseError } from "../../base/text/parsed.js";
import { intervalOf, type Samples } from "../forecast/replay.js";

/** How to treat gaps. `hold`: keep the previous value. `zero`: no load. `skip`: omit times at which no series has a value. */
export const gapKinds = ["hold", "zero", "skip"] as const;
export type GapKind = (typeof gapKinds)[number];

export interface NamedSamples {
  readonly name: string;
  readonly samples: Samples;
}

export interface GridOptions {
  readonly intervalMs: number;
  readonly gaps: GapKind;
  readonly maxSlots: number;
}

export interface Aligned<T> {
  readonly startMs: number;
  /** The series that have a value on the grid. All have the same length, and no gaps. */
  readonly series: readonly (T & { readonly values: Float64Array })[];
  /** The share of the load that was not recorded, if each series had its mean load in its gaps. */
  readonly unknownShare: number;
  readonly notes: readonly string[];
}

interface Span extends NamedSamples {
  readonly ownMs: number;
  readonly fromMs: number;
  readonly toMs: number;
}

/** Series are disjoint if none of them covers a period of this length. */
const maxHoleMs = 3_600_000;
/** Samples up to this many intervals apart are consecutive. */
const maxJitter = 1.5;
const maxCells = 100_000_000;

export function align<T extends NamedSamples>(recorded: readonly T[], options: GridOptions): Parsed<Aligned<T>> {
  const { intervalMs, gaps, maxSlots } = options;
  const spans = recorded.flatMap((one) => spanOf(one) ?? []);
  if (spans.length === 0) return parseError("every series has fewer than two samples: export a longer time range");
  const disjoint = gaps === "hold" ? disjointText(spans) : undefined;
  if (disjoint !== undefined) return parseError(disjoint);
  const startMs = Math.min(...spans.map(({ fromMs }) => fromMs));
  const allSlots = Math.max(1, Math.round((Math.max(...spans.map(({ toMs }) => toMs)) - startMs) / intervalMs));
  const slots = gaps === "skip" ? allSlots : Math.min(allSlots, maxSlots);
  if (slots * spans.length > maxCells)
    return parseError(`${spans.length} series of ${slots} steps are too many: use --series or a longer --interval`);
  const grids = spans.map((span) => ({ span, values: resampled(span, startMs, slots, options) }));
  const kept = Array.from({ length: slots }, (_, slot) => slot)
    .filter((slot) => gaps !== "skip" || grids.some(({ values }) => isKnown(values[slot])))
    .slice(0, maxSlots);
  const known = grids
    .map(({ span, values }) => ({ ...span, values: Float64Array.from(kept, (slot) => values[slot] ?? Number.NaN) }))
    .filter(({ values }) => values.some(isKnown));
  if (!known.some(({ values }) => values.some((value) => value > 0)))
    return parseError("the load is zero or unknown throughout: check the query and its time range");
  const timeOf = (at: number): number => startMs + (kept[at] ?? 0) * intervalMs;
  const used = new Set(known.map(({ samples }) => samples));
  const partial = known.filter(({ fromMs, toMs }) => fromMs >= startMs + intervalMs || toMs <= timeOf(kept.length - 1));
  return parsed({
    startMs,
    series: known.map((one) => ({
      ...one,
      values: filled(one.values, (at) => gaps !== "zero" && timeOf(at) < one.toMs),
    })),
    unknownShare: gaps === "zero" ? 0 : unknownShareOf(known.map(({ values }) => values)),
    notes: [
      ...noteOn(
        recorded.filter(({ samples }) => !used.has(samples)),
        "left out, with fewer than two samples in the period",
      ),
      ...noteOn(partial, "recorded for only part of the period, and taken to have no load outside that part"),
    ],
  });
}

function isKnown(value: number | undefined): boolean {
  return value !== undefined && value >= 0;
}

function spanOf<T extends NamedSamples>(one: T): (T & Span) | undefined {
  const { timesMs, values } = one.samples;
  const ownMs = intervalOf(one.samples, Number.POSITIVE_INFINITY);
  const [fromMs, lastMs] = [timesMs[values.findIndex(isKnown)], timesMs[values.findLastIndex(isKnown)]];
  if (ownMs === undefined || fromMs === undefined || lastMs === undefined || fromMs === lastMs) return undefined;
  return { ...one, ownMs, fromMs, toMs: lastMs + ownMs };
}

function disjointText(spans: readonly Span[]): string | undefined {
  let latest: Span | undefined;
  for (const span of spans.toSorted((one, other) => one.fromMs - other.fromMs)) {
    if (latest !== undefined && span.fromMs - latest.toMs > Math.max(maxHoleMs, span.ownMs))
      return `the series do not overlap: ${JSON.stringify(latest.name)} ends at ${new Date(latest.toMs).toISOString()}, and ${JSON.stringify(span.name)} begins at ${new Date(span.fromMs).toISOString()}. Export the same period for all, or select some with --series`;
    if (latest === undefined || span.toMs > latest.toMs) latest = span;
  }
  return undefined;
}

/** The time-weighted mean in each slot; NaN if no sample covers any of it. */
function resampled(span: Span, startMs: number, slots: number, { intervalMs, gaps }: GridOptions): Float64Array {
  const { samples, ownMs } = span;
  const [sums, weights] = [new Float64Array(slots), new Float64Array(slots)];
  // Samples are moved to the nearest boundary, since sharing each between two slots would flatten the peaks.
  const unitMs = intervalMs / Math.max(1, Math.round(intervalMs / ownMs));
  const placeOf = (atMs: number): number => (Math.round((atMs - startMs) / unitMs) * unitMs) / intervalMs;
  samples.timesMs.forEach((atMs, row) => {
    const value = samples.values[row] ?? Number.NaN;
    if (!isKnown(value)) return;
    const nextMs = samples.timesMs[row + 1] ?? Number.POSITIVE_INFINITY;
    const from = placeOf(atMs);
    const end = placeOf(nextMs - atMs <= maxJitter * ownMs ? nextMs : atMs + ownMs);
    const to = Math.min(slots, end > from ? end : from + unitMs / intervalMs);
    for (let slot = Math.floor(from); slot < to; slot++) {
      const weight = Math.min(to, slot + 1) - Math.max(from, slot);
      sums[slot] = (sums[slot] ?? 0) + weight * value;
      weights[slot] = (weights[slot] ?? 0) + weight;
    }
  });
  return weights.map((weight, slot) =>
    weight === 0 ? Number.NaN : (sums[slot] ?? 0) / (gaps === "zero" ? Math.max(1, weight) : weight),
  );
}

function filled(values: Float64Array, holds: (at: number) => boolean): Float64Array {
  let last = 0;
  return values.map((value, at) => {
    if (isKnown(value)) last = value;
    return isKnown(value) || holds(at) ? last : 0;
  });
}

function unknownShareOf(grids: readonly Float64Array[]): number {
  let [recorded, whole] = [0, 0];
  for (const values of grids) {
    const known = values.filter(isKnown);
    const sum = known.reduce((all, value) => all + value, 0);
    recorded += sum;
    whole += sum * (values.length / known.length);
  }
  return 1 - recorded / whole;
}

function noteOn([first, ...more]: readonly NamedSamples[], text: string): string[] {
  if (first === undefined) return [];
  return [`series ${JSON.stringify(first.name)}${more.length === 0 ? "" : ` and ${more.length} more`}: ${text}`];
}
