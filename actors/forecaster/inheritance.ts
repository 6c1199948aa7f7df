// Carries load history over to the series of split and merged fragments.
// - The owner of each resulting series uses the parents' full history if it has it, else their last published values.
// - A split divides the history by the measured load, or else equally; a merge adds the histories.

import type { Context } from "../../src/kernel/context.js";
import type { LedgerEvent } from "../../src/ledger/event.js";
import { partsOfKey, type SeriesKey, seriesKey } from "../../src/load/aggregator.js";
import { mergeValues, type Stretch, splitValues } from "../../src/load/inherit.js";
import type { FragmentId } from "../../src/names/subjects.js";
import { adopt, dropEntry } from "./adopt.js";
import { enqueue } from "./fits.js";
import { observedHistory } from "./special-days.js";
import type { ForecasterState } from "./state.js";

/** Handles the split of `fragment`, whose upper part is now `child`. */
export function inheritSplit(
  state: ForecasterState,
  { fragment, child, upperLoad = 0.5 }: Extract<LedgerEvent, { kind: "fragmentSplit" }>,
  context: Context,
): void {
  for (const [group, table] of groupsOf(state, [fragment])) {
    const pasts = state.horizons.map((_, index) => pastOf(state, seriesKey(fragment, group), index));
    for (const heir of [fragment, child]) {
      const share = heir === child ? upperLoad : 1 - upperLoad;
      const shares = pasts.map(({ first, values }) => ({ first, values: splitValues(values, share) }));
      passHistory(state, seriesKey(heir, group), table, shares, context);
    }
  }
}

/** `right` was merged into `left`. */
export function inheritMerge(state: ForecasterState, left: FragmentId, right: FragmentId, context: Context): void {
  for (const [group, table] of groupsOf(state, [left, right])) {
    const sums = state.horizons.map((_, index) =>
      mergeValues([left, right].map((parent) => pastOf(state, seriesKey(parent, group), index))),
    );
    passHistory(state, seriesKey(left, group), table, sums, context);
    dropEntry(state, seriesKey(right, group), context.nowMs);
    state.seen.delete(seriesKey(right, group));
  }
}

/** Client groups that recently used any of the fragments, mapped to the table. */
function groupsOf({ seen }: ForecasterState, fragments: readonly FragmentId[]): Map<string, number> {
  const groups = new Map<string, number>();
  for (const [key, { table }] of seen) {
    const { fragment, group } = partsOfKey(key);
    if (fragments.includes(fragment)) groups.set(group, table);
  }
  return groups;
}

/** A series' full history if this forecaster owns it, otherwise its last published values. */
function pastOf(state: ForecasterState, key: SeriesKey, index: number): Stretch {
  const lane = state.entries.get(key)?.lanes[index];
  if (lane?.series !== undefined) return observedHistory(lane, lane.series);
  const { fragment } = partsOfKey(key);
  const cached = state.forecastCache.of([fragment], index).find((posted) => posted.key === key)?.news;
  return cached === undefined
    ? { first: 0, values: [] }
    : { first: cached.origin - cached.recent.length + 1, values: cached.recent };
}

function passHistory(
  state: ForecasterState,
  key: SeriesKey,
  table: number,
  pasts: readonly { readonly first: number; readonly values: Float32Array }[],
  context: Context,
): void {
  if (!state.seen.has(key)) state.seen.set(key, { table, atMs: context.wallMs });
  if (!state.members.owns(key)) return;
  const entry = state.entries.get(key) ?? adopt(state, key, table, false);
  for (const lane of entry?.lanes ?? []) {
    if (entry === undefined) continue;
    lane.past = pasts[lane.index];
    if (lane.fit === "none") enqueue(state, "rebuild", entry, lane, context);
  }
}
