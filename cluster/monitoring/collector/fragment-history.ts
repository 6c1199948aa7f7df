// Records each fragment's queries per second for the dashboard's heat map, as far back as the planner looks ahead.
// - Memory is 480 bytes for each fragment that had a request in that period.

import type { FragmentId } from "../../../src/base/names/subjects.js";
import type { Sample } from "../../../src/prediction/load/sample.js";
import { isTenantGroup, tenantName } from "../../../src/prediction/load/tenant-group.js";

export interface FragmentHistory {
  /** Each sample must be passed once. */
  take(sample: Pick<Sample, "interval" | "intervalMs" | "cells">): void;
  /** The boundaries of the recorded columns, ascending; empty before the first sample. */
  edgesMs(): number[];
  /** Queries per second in a column, counted from the oldest. */
  rate(fragment: FragmentId, column: number): number;
  /** The highest rate in a whole column. */
  peak(fragment: FragmentId): number;
  /** The start of the first and the end of the last interval with requests. */
  activeMs(fragment: FragmentId): readonly [number, number] | undefined;
  /** The tenant that made most of the fragment's latest requests, if one did. */
  tenant(fragment: FragmentId): string | undefined;
}

const columns = 120;
const samplesPerColumn = 3;

interface Series {
  /** Requests, in a ring of columns. */
  readonly counts: Float32Array;
  readonly firstInterval: number;
  lastInterval: number;
  /** The group with the most requests, and its lead over the others (Boyer and Moore's majority vote). */
  group: string;
  lead: number;
  /** The recent requests, on the scale of `lead`. */
  votes: number;
}

/** The weight that earlier requests keep with each vote, so that the leading group can change. */
const voteDecay = 0.95;

function vote(series: Series, group: string, count: number): void {
  const lead = voteDecay * series.lead + (group === series.group ? count : -count);
  if (lead < 0) series.group = group;
  series.lead = Math.abs(lead);
  series.votes = voteDecay * series.votes + count;
}

export function createFragmentHistory(): FragmentHistory {
  const all = new Map<FragmentId, Series>();
  let [intervalMs, first, last] = [0, 0, -1];
  const columnOf = (interval: number): number => Math.floor(interval / samplesPerColumn);
  const startOf = (column: number): number => Math.min(last + 1, Math.max(first, column * samplesPerColumn));

  function advance(to: number): void {
    const [before, newest] = [columnOf(last), columnOf(to)];
    last = to;
    if (newest === before) return;
    first = Math.max(first, (newest - columns + 1) * samplesPerColumn);
    for (const [fragment, { counts, lastInterval }] of all) {
      if (lastInterval < first) all.delete(fragment);
      else for (let column = before + 1; column <= newest; column++) counts[column % columns] = 0;
    }
  }

  function seriesOf(fragment: FragmentId, interval: number): Series {
    const known = all.get(fragment);
    if (known !== undefined) return known;
    const series = {
      counts: new Float32Array(columns),
      firstInterval: interval,
      lastInterval: 0,
      group: "",
      lead: 0,
      votes: 0,
    };
    all.set(fragment, series);
    return series;
  }

  return {
    take({ interval, intervalMs: lengthMs, cells }) {
      // The history starts again after a change of the sample interval, or a jump of the clock.
      if (lengthMs !== intervalMs || Math.abs(interval - last) >= columns * samplesPerColumn) {
        all.clear();
        [intervalMs, first, last] = [lengthMs, interval, interval];
      }
      if (interval > last) advance(interval);
      if (interval < first) return;
      const at = columnOf(interval) % columns;
      for (const { fragment, group, ops } of cells) {
        const count = ops.reduce((sum, op) => sum + op.count, 0);
        const series = seriesOf(fragment, interval);
        series.counts[at] = (series.counts[at] ?? 0) + count;
        series.lastInterval = Math.max(series.lastInterval, interval);
        vote(series, group, count);
      }
    },
    edgesMs() {
      const length = last < 0 ? 0 : columnOf(last) - columnOf(first) + 2;
      return Array.from({ length }, (_, at) => startOf(columnOf(first) + at) * intervalMs);
    },
    rate(fragment, at) {
      const column = columnOf(first) + at;
      const count = all.get(fragment)?.counts[column % columns] ?? 0;
      return count === 0 ? 0 : (count * 1000) / ((startOf(column + 1) - startOf(column)) * intervalMs);
    },
    peak(fragment) {
      const most = all.get(fragment)?.counts.reduce((high, count) => Math.max(high, count)) ?? 0;
      return most === 0 ? 0 : (most * 1000) / (samplesPerColumn * intervalMs);
    },
    activeMs(fragment) {
      const series = all.get(fragment);
      return series && [series.firstInterval * intervalMs, (series.lastInterval + 1) * intervalMs];
    },
    tenant(fragment) {
      const { group = "", lead = 0, votes = 0 } = all.get(fragment) ?? {};
      return isTenantGroup(group) && 2 * lead > votes ? tenantName(group) : undefined;
    },
  };
}
