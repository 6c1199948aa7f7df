// Turns a recorded trace into demand on a simulated cluster. Each series is a tenant whose client groups are offset by
// some hours. Its load is spread over several fragments, each used mostly by one group.
// - Series keep their relative sizes, unless they have weights.
// - The demand is deterministic and includes each series' whole load.
// - Loads are scaled so that the total peaks at `peakQps` (the 99.9th percentile of slots).

import { seededRandom } from "../../src/base/kernel/random.js";
import type { SpecialCalendar } from "../../src/prediction/forecast/calendar.js";

/** Special days, and the time at which a series begins. */
export interface SeriesCalendar {
  readonly calendar: SpecialCalendar;
  readonly startMs: number;
}

/** One recorded series on an even grid; NaN: nothing was recorded. */
export interface Series {
  readonly name: string;
  readonly values: Float64Array;
  /** The mean to which the series is scaled. Default: it keeps its size. */
  readonly weight?: number;
  readonly dated?: SeriesCalendar | undefined;
}

export interface DemandOptions {
  readonly intervalMs: number;
  readonly fragmentsPerSeries: number;
  readonly groupsPerSeries: number;
  /** Time offset between consecutive client groups. */
  readonly lagMs: number;
  /** Share of a fragment's load that comes from one group; the others have the rest in equal parts. */
  readonly homeShare: number;
  /** The load is constant within a slot. Default: it is interpolated between the midpoints of the slots. */
  readonly isStepped?: boolean;
}

/**
 * A time-shifted series. The load of every `DemandPart` is a multiple of one of these, so only a few must be evaluated,
 * whatever the number of fragments.
 */
export interface Lane {
  /** Index into `series`. */
  readonly series: number;
  readonly lagSlots: number;
}

/** The load of one client group on one fragment, which the forecaster treats as one series. */
export interface DemandPart extends Lane {
  readonly fragment: number;
  readonly group: string;
  /** Index into `lanes`. */
  readonly lane: number;
  /** Queries per second per unit of the series. */
  readonly scale: number;
}

export interface Demand {
  readonly intervalMs: number;
  /** The series with gaps filled; used both as demand and as observations. */
  readonly series: readonly Series[];
  readonly lanes: readonly Lane[];
  readonly parts: readonly DemandPart[];
  /** Fragments are numbered from 1 to this. */
  readonly fragments: number;
  /** Length of the run in slots. Slot 0 is the first for which all parts have data. */
  readonly slots: number;
  /** The largest time offset of a client group. In an unshifted series, the run starts at this slot. */
  readonly leadSlots: number;
  /** The value of a time-shifted series at a time in the run, in the unit of that series. */
  laneAt(lane: number, atMs: number): number;
  /** Queries per second of a part at a moment of the run. */
  rate(part: DemandPart, atMs: number): number;
}

export function between(values: Float64Array, place: number): number {
  const below = Math.max(0, Math.floor(place));
  const low = values[below] ?? Number.NaN;
  return low + ((values[below + 1] ?? low) - low) * Math.max(0, place - below);
}

/** Shuffles blocks of about an hour, which makes the series unpredictable beyond that. */
export function shuffled({ values, ...rest }: Series, intervalMs: number, seed: number): Series {
  const block = Math.max(1, Math.round(3_600_000 / intervalMs));
  const order = Array.from({ length: Math.floor(values.length / block) }, (_, at) => at);
  const random = seededRandom(seed);
  for (let at = order.length - 1; at > 0; at--) {
    const other = random.below(at + 1);
    [order[at], order[other]] = [order[other] ?? 0, order[at] ?? 0];
  }
  const blocks = order.flatMap((from) => [...values.subarray(from * block, (from + 1) * block)]);
  return { ...rest, values: Float64Array.from(blocks) };
}

/** Number of slots before the run that the most delayed group needs. */
export function leadOf({ intervalMs, groupsPerSeries, lagMs }: DemandOptions): number {
  return Math.round((lagMs * (groupsPerSeries - 1)) / intervalMs);
}

export function createDemand(recorded: readonly Series[], shape: DemandOptions, peakQps: number): Demand {
  const { intervalMs } = shape;
  const series = recorded.map(fillGaps);
  const leadSlots = leadOf(shape);
  const slots = Math.max(0, Math.min(...series.map(({ values }) => values.length)) - leadSlots);
  const lanes = lanesOf(series.length, shape);
  const plain = series.flatMap(({ values, weight }, at) =>
    partsOf(at, shape, weight === undefined ? 1 : weight / Math.max(1e-9, meanOf(values)), lanes),
  );
  const peak = peakOf(totals(plain, lanes, series, leadSlots, slots));
  const parts = plain.map((part) => ({ ...part, scale: (part.scale * peakQps) / peak }));
  const laneAt = (lane: number, atMs: number): number => {
    const { series: at, lagSlots } = lanes[lane] ?? { series: -1, lagSlots: 0 };
    const values = series[at]?.values;
    if (values === undefined) return 0;
    const place = atMs / intervalMs + leadSlots - lagSlots;
    return shape.isStepped
      ? (values[Math.min(values.length - 1, Math.floor(place))] ?? 0)
      : between(values, place - 0.5);
  };
  return {
    intervalMs,
    series,
    lanes,
    parts,
    fragments: series.length * shape.fragmentsPerSeries,
    slots,
    leadSlots,
    laneAt,
    rate: ({ lane, scale }, atMs) => scale * laneAt(lane, atMs),
  };
}

/** The 99.9th percentile of the total load per interval, or the maximum if that is zero. */
function peakOf(totals: Float64Array): number {
  const peak = totals.slice().sort()[Math.min(totals.length - 1, Math.floor(totals.length * 0.999))] ?? 1;
  return peak || totals.reduce((max, total) => Math.max(max, total), 1e-9);
}

function lanesOf(seriesCount: number, { groupsPerSeries, lagMs, intervalMs }: DemandOptions): Lane[] {
  const lags = new Set(Array.from({ length: groupsPerSeries }, (_, group) => Math.round((lagMs * group) / intervalMs)));
  return Array.from({ length: seriesCount }, (_, series) => [...lags].map((lagSlots) => ({ series, lagSlots }))).flat();
}

/** Total demand per slot. */
function totals(
  parts: readonly DemandPart[],
  lanes: readonly Lane[],
  series: readonly Series[],
  leadSlots: number,
  slots: number,
): Float64Array {
  const sums = new Float64Array(slots);
  lanes.forEach(({ series: at, lagSlots }, lane) => {
    const scale = parts.reduce((sum, part) => sum + (part.lane === lane ? part.scale : 0), 0);
    const values = series[at]?.values ?? new Float64Array(0);
    for (let slot = 0; slot < slots; slot++)
      sums[slot] = (sums[slot] ?? 0) + scale * (values[slot + leadSlots - lagSlots] ?? 0);
  });
  return sums;
}

/** The cluster's total load in each slot, in queries per second. */
export function totalLoad({ parts, lanes, series, leadSlots, slots }: Demand): Float64Array {
  return totals(parts, lanes, series, leadSlots, slots);
}

/** Fragments differ in size, from half to one and a half times the mean. */
function partsOf(at: number, shape: DemandOptions, scale: number, lanes: readonly Lane[]): DemandPart[] {
  const { fragmentsPerSeries, groupsPerSeries, lagMs, intervalMs, homeShare } = shape;
  const random = seededRandom(at + 1);
  const sizes = Array.from({ length: fragmentsPerSeries }, () => 0.5 + random.next());
  const total = sizes.reduce((sum, size) => sum + size, 0);
  const elsewhere = groupsPerSeries > 1 ? (1 - homeShare) / (groupsPerSeries - 1) : 0;
  return sizes.flatMap((size, place) =>
    Array.from({ length: groupsPerSeries }, (_, group): DemandPart => {
      const share = groupsPerSeries === 1 ? 1 : group === place % groupsPerSeries ? homeShare : elsewhere;
      const lagSlots = Math.round((lagMs * group) / intervalMs);
      return {
        fragment: at * fragmentsPerSeries + place + 1,
        group: `g${group + 1}`,
        series: at,
        lagSlots,
        lane: lanes.findIndex((lane) => lane.series === at && lane.lagSlots === lagSlots),
        scale: (scale * share * size) / total,
      };
    }),
  );
}

/** Fills each gap with the preceding value. */
export function fillGaps({ values, ...rest }: Series): Series {
  const filled = new Float64Array(values.length);
  let last = values.find((value) => value >= 0) ?? 0;
  values.forEach((value, slot) => {
    if (value >= 0) last = value;
    filled[slot] = last;
  });
  return { ...rest, values: filled };
}

export function meanOf(values: Float64Array): number {
  return values.reduce((sum, value) => sum + value, 0) / Math.max(1, values.length);
}
