// Assembles the history of the total load for the leader, with the effects of the calendar and of load profiles.
// - A load profile can only raise the expected load.

import { daySlots, horizonNames } from "../../src/forecast/horizons.js";
import { everyGroup, type Profile, rateOf } from "../../src/forecast/profile.js";
import { SpecialTotal, type TotalHistory, totalHistorySlots } from "../../src/forecast/total-history.js";
import { partitionOfFragment } from "../../src/names/subjects.js";
import { profilesOf } from "./profiles.js";
import type { ForecasterState } from "./state.js";

const long = horizonNames.indexOf("long");

/** Returns undefined before the first slot with samples. */
export function totalHistoryOf(state: ForecasterState): TotalHistory | undefined {
  const { total, horizons, specialCalendar: calendar } = state;
  const horizon = horizons[long];
  if (horizon === undefined || total.means.size === 0) return undefined;
  const { slotMs, historySlots } = horizon;
  let [oldest, end] = [Number.POSITIVE_INFINITY, 0];
  for (const slot of total.means.keys()) {
    oldest = Math.min(oldest, slot);
    end = Math.max(end, slot + 1);
  }
  // Special days are rare, so they are learned from all of the history.
  const start = Math.max(oldest, end - historySlots);
  const all = new Float32Array(end - start).map((_, at) => total.means.get(start + at) ?? Number.NaN);
  const special = calendar && new SpecialTotal({ calendar, startMs: start * slotMs, slotMs });
  const usual = special && all.map((load) => special.take(load)).subarray(-totalHistorySlots);
  const loads = all.subarray(-totalHistorySlots);
  const first = end - loads.length;
  const nodes = loads.map((_, at) => total.nodes.get(first + at) || Number.NaN);
  return withDeclaredLoad(state, { slotMs, first, loads, nodes, usual, expected: special?.expected() });
}

function withDeclaredLoad(state: ForecasterState, history: TotalHistory): TotalHistory {
  const { slotMs, first, loads, usual = loads } = history;
  const effects = profilesOf(state).map((profile) => ({ profile, ...effectOf(state, profile) }));
  if (effects.length === 0) return history;
  const known = new Map<number, DeclaredEffect>();
  const declaredAt = (slot: number): DeclaredEffect => {
    const cached = known.get(slot);
    if (cached !== undefined) return cached;
    let [rate, growth] = [0, 0];
    for (const effect of effects) {
      const covered = state.calendar.share(effect.profile, slot * slotMs, (slot + 1) * slotMs);
      rate += covered * effect.rate;
      growth += covered * effect.growth;
    }
    known.set(slot, { rate, growth });
    return { rate, growth };
  };
  const end = first + loads.length;
  // A recurring profile may or may not be in the history already, so the base is the load outside its windows.
  const baseOf = (slot: number): number => {
    for (let past = slot - daySlots; past >= Math.max(first, slot - 2 * daySlots); past--) {
      const [{ rate, growth }, load = Number.NaN] = [declaredAt(past), usual[past - first]];
      if (rate + growth === 0 && load >= 0) return load;
    }
    const { rate, growth } = declaredAt(end - 1);
    return Math.max(0, (usual.at(-1) ?? 0) - rate) / (1 + growth);
  };
  const expected = Float32Array.from({ length: daySlots }, (_, step) => {
    const special = history.expected?.[step] ?? Number.NaN;
    const { rate, growth } = declaredAt(end + step);
    if (rate + growth === 0) return special;
    const before = [1, 7].map((days) => usual[loads.length + step - days * daySlots] || 0);
    return Math.max(special || 0, ...before, baseOf(end + step) * (1 + growth) + rate);
  });
  return expected.every(Number.isNaN) ? history : { ...history, expected };
}

/** What is added to the total load: queries per second, and a share of that load. */
interface DeclaredEffect {
  readonly rate: number;
  readonly growth: number;
}

function effectOf({ forecastCache, tails }: ForecasterState, profile: Profile): DeclaredEffect {
  if (profile.group !== everyGroup) return { rate: rateOf(profile), growth: 0 };
  let [affected, all] = [0, 0];
  for (const { news } of forecastCache.of(forecastCache.fragments(), long)) {
    const name = tails[partitionOfFragment(news.fragment)]?.view.tables.get(news.table)?.name;
    const load = news.recent.reduce((sum, value) => sum + (value || 0), 0);
    all += load;
    if (profile.targets.some(({ table }) => table === name)) affected += load;
  }
  return { rate: 0, growth: Math.max(0, profile.factor - 1) * (all > 0 ? affected / all : 1) };
}
