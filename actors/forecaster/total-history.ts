// Assembles the history of the total load for the leader, with the effects of the calendar and of load profiles.
// - A load profile can only raise the expected load.

import { daySlots, horizonNames } from "../../src/prediction/forecast/horizons.js";
import { everyGroup, isMultiplier, type Profile, rateOf } from "../../src/prediction/forecast/profile.js";
import { SpecialTotal, type TotalHistory, totalHistorySlots } from "../../src/prediction/forecast/total-history.js";
import { profilesOf, sharesOf } from "./profiles.js";
import type { ForecasterState } from "./state.js";

const short = horizonNames.indexOf("short");
const long = horizonNames.indexOf("long");

/** Before the first slot with samples, there is a history only if load is declared. It is the current load. */
export function totalHistoryOf(state: ForecasterState, wallMs: number): TotalHistory | undefined {
  const { total, horizons, specialCalendar: calendar } = state;
  const horizon = horizons[long];
  if (horizon === undefined) return undefined;
  const { slotMs, historySlots } = horizon;
  if (total.means.size === 0) {
    const loads = Float32Array.of([...state.seen.values()].reduce((sum, { load = 0 }) => sum + load, 0));
    const young = { slotMs, first: Math.floor(wallMs / slotMs) - 1, loads, nodes: Float32Array.of(Number.NaN) };
    return profilesOf(state).length > 0 ? withDeclaredLoad(state, young, true) : undefined;
  }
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
  const ahead = special && { expected: special.expected(), isGuess: special.isGuess() };
  return withDeclaredLoad(state, { slotMs, first, loads, nodes, usual, ...ahead });
}

function withDeclaredLoad(state: ForecasterState, history: TotalHistory, isYoung = false): TotalHistory {
  const { slotMs, first, loads, usual = loads } = history;
  const effects = profilesOf(state).map((profile) => ({ profile, ...effectOf(state, profile) }));
  if (effects.length === 0) return history;
  const known = new Map<number, DeclaredEffect>();
  const declaredAt = (slot: number): DeclaredEffect => {
    const cached = known.get(slot);
    if (cached !== undefined) return cached;
    let [rate, growth] = [0, 0];
    for (const effect of effects) {
      // The nodes must serve the whole rate, even if it lasts for only a part of the slot.
      if (state.calendar.share(effect.profile, slot * slotMs, (slot + 1) * slotMs) === 0) continue;
      rate += effect.rate;
      growth += effect.growth;
    }
    known.set(slot, { rate, growth });
    return { rate, growth };
  };
  const end = first + loads.length;
  // A recurring profile may or may not be in the history already, so the base is the load outside its windows.
  const baseOf = (slot: number): number => {
    const dayBefore = slot - daySlots >= first ? slot - daySlots : end - 1;
    for (let past = dayBefore; past >= Math.max(first, dayBefore - daySlots) && !isYoung; past--) {
      const [{ rate, growth }, load = Number.NaN] = [declaredAt(past), usual[past - first]];
      if (rate + growth === 0 && load >= 0) return load;
    }
    const { rate, growth } = declaredAt(isYoung ? end : end - 1);
    const load = usual.at(-1) ?? 0;
    return (load >= rate ? load - rate : load) / (1 + growth);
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

function effectOf(state: ForecasterState, profile: Profile): DeclaredEffect {
  if (!isMultiplier(profile)) return { rate: rateOf(profile), growth: 0 };
  const { forecastCache, horizons } = state;
  const slotMs = horizons[short]?.slotMs ?? 1;
  const fragments = sharesOf(state, profile);
  const isForAll = profile.group === everyGroup;
  let [affected, all] = [0, 0];
  for (const { news } of forecastCache.of(forecastCache.fragments(), short)) {
    const first = news.origin - news.recent.length + 1;
    const isAffected = fragments.has(news.fragment) && (isForAll || profile.group === news.group);
    // Load that the profile has already multiplied is not the usual load.
    const usual = news.recent.map((value, at) => {
      const covered = isAffected ? state.calendar.share(profile, (first + at) * slotMs, (first + at + 1) * slotMs) : 0;
      return value / (1 + covered * (profile.factor - 1));
    });
    const known = usual.filter(Number.isFinite);
    const load = known.reduce((sum, value) => sum + value, 0) / Math.max(1, known.length);
    all += load;
    if (isAffected) affected += load;
  }
  return { rate: 0, growth: Math.max(0, profile.factor - 1) * (all > 0 ? affected / all : Number(isForAll)) };
}
