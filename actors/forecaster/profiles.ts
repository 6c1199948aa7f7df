// Applies load profiles to series: computes the declared load per slot, and creates series ahead of their traffic.
// - The shares of a profile's fragments add up to 1. A tenant's are only those that can hold its keys.
// - Once declared load arrives, the shares follow it. Otherwise a fragment would learn what another one is promised, and
//   the load would count twice.

import { limits } from "../../src/base/config/limits.js";
import { type FragmentId, partitionOfFragment } from "../../src/base/names/subjects.js";
import { sharesOfKeys } from "../../src/control/ledger/key-shares.js";
import { tableNamed } from "../../src/control/ledger/lookup.js";
import type { FragmentView } from "../../src/control/ledger/view.js";
import type { DeclaredLoad } from "../../src/prediction/forecast/declared-demand.js";
import {
  addedRate,
  everyGroup,
  isMultiplier,
  type Profile,
  rateOf,
  tenantOfProfile,
} from "../../src/prediction/forecast/profile.js";
import { seriesKey } from "../../src/prediction/load/aggregator.js";
import { widthOf } from "../../src/prediction/load/inherit.js";
import type { Entry, ForecasterState, Lane } from "./state.js";
import { placesOf } from "./tenant-places.js";

/** Queries per second that each of a tenant's fragments is assumed to have, so that a few requests decide nothing. */
const assumedLoad = 0.1;
const takenKept = 64;

/** All profiles, sorted by name. They are stored in the ledger of the first control partition. */
export function profilesOf(state: ForecasterState): readonly Profile[] {
  const profiles = state.tails[0]?.view.profiles;
  return profiles === undefined || profiles.size === 0
    ? []
    : [...profiles.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Demand declared for a series in a slot. `usual` is the baseline forecast, which a factor multiplies. */
export function declaredIn(
  state: ForecasterState,
  entry: Entry,
  lane: Lane,
  slot: number,
  usual: number,
): readonly DeclaredLoad[] {
  const { slotMs } = lane.horizon;
  return profilesOf(state).flatMap((profile): readonly DeclaredLoad[] => {
    if (profile.group !== everyGroup && profile.group !== entry.group) return [];
    const covered = state.calendar.share(profile, slot * slotMs, (slot + 1) * slotMs);
    const share = covered === 0 ? undefined : sharesOf(state, profile).get(entry.fragment);
    if (share === undefined) return [];
    const rate = addedRate(profile, usual) * (isMultiplier(profile) ? 1 : share);
    return rate === 0 ? [] : [{ name: profile.name, rate: rate * covered }];
  });
}

/** Returns the observed value minus the declared demand. The models are trained on the remainder. */
export function undeclaredLoad(state: ForecasterState, entry: Entry, lane: Lane, slot: number, value: number): number {
  if (Number.isNaN(value) || profilesOf(state).length === 0) return value;
  const declared = (usual: number): readonly DeclaredLoad[] => declaredIn(state, entry, lane, slot, usual);
  const usual = lane.usualAt === slot - 1 && lane.usual > 0 ? lane.usual : usualWithin(value, declared);
  const part = lane.reliability.see(declared(usual), value, usual);
  if (part === 0) return value;
  lane.taken.set(slot, part);
  if (lane.taken.size > takenKept) lane.taken.delete(lane.taken.keys().next().value ?? 0);
  return value - part;
}

/** Without a forecast of any load: the usual load that would explain `value` if the declarations are right. */
function usualWithin(value: number, declared: (usual: number) => readonly DeclaredLoad[]): number {
  const totalAt = (usual: number): number => declared(usual).reduce((sum, { rate }) => sum + rate, usual);
  const slope = totalAt(1) - totalAt(0);
  return slope > 0 ? Math.max(0, (value - totalAt(0)) / slope) : value;
}

/** The fragments that the profile concerns, each with its share of the profile's rate. */
export function sharesOf(state: ForecasterState, profile: Profile): ReadonlyMap<FragmentId, number> {
  const known = state.declaredShares.get(profile);
  if (known !== undefined) return known;
  const loadOf = (id: FragmentId): number => state.seen.get(seriesKey(id, profile.group))?.load ?? 0;
  const expected = profile.targets.flatMap(({ table, positions }) =>
    state.tails.flatMap(({ view }) => {
      const order = view.order.get(tableNamed(view, table)?.id ?? -1) ?? [];
      const fragments = order.flatMap((id) => view.fragments.get(id) ?? []);
      if (positions.length > 0 && !isMultiplier(profile))
        return normalized([...sharesOfKeys(view, fragments[0]?.table ?? -1, positions)]);
      const tenant = tenantOfProfile(profile);
      if (tenant === undefined) return normalized(byWidth(fragments));
      return normalized(
        order.filter(placesOf(state, profile.group, tenant)).map((id) => [id, loadOf(id) + assumedLoad]),
      );
    }),
  );
  const missing = Math.max(0, rateOf(profile) - expected.reduce((sum, [id]) => sum + loadOf(id), 0));
  const weights = expected.map(([id, share]): Weight => [id, loadOf(id) + (share * missing) / profile.targets.length]);
  const shares = new Map(isMultiplier(profile) ? expected : normalized(weights));
  state.declaredShares.set(profile, shares);
  return shares;
}

type Weight = readonly [FragmentId, number];

function normalized(weights: readonly Weight[]): Weight[] {
  const total = weights.reduce((sum, [, weight]) => sum + weight, 0);
  return weights.map(([id, weight]) => [id, weight / total]);
}

/** Range widths are uninformative if keys share a long prefix; such fragments get an equal share. */
function byWidth(fragments: readonly FragmentView[]): Weight[] {
  return fragments.map(({ id, from, to }) => [id, widthOf(from, to) || 1 / fragments.length]);
}

/** Creates the series that profiles declare, even if they have had no requests yet. */
export function declare(state: ForecasterState, wallMs: number): void {
  for (const profile of profilesOf(state)) {
    if (profile.group === everyGroup || profile.expiresMs <= wallMs) continue;
    for (const fragment of sharesOf(state, profile).keys()) declareOne(state, fragment, profile, wallMs);
  }
}

function declareOne(state: ForecasterState, fragment: FragmentId, { group }: Profile, wallMs: number): void {
  const table = state.tails[partitionOfFragment(fragment)]?.view.fragments.get(fragment)?.table ?? 0;
  const key = seriesKey(fragment, group);
  const seen = state.seen.get(key);
  if (seen !== undefined) seen.atMs = wallMs;
  else if (state.seen.size < limits.forecastsKnown) state.seen.set(key, { table, atMs: wallMs });
  if (!state.settled || state.entries.has(key) || !state.members.owns(key)) return;
  state.pendingWork.adoptions.push({
    key,
    table,
    start: state.replay === undefined ? "new" : "wait",
    isDeclared: true,
  });
}

/** Has the forecasts published again that a change of this profile may concern. Without a profile: all. */
export function redeclare(state: ForecasterState, profile: Profile | undefined, wallMs: number): void {
  const { group: changed = everyGroup } = profile ?? {};
  for (const { key, table, group } of state.entries.values())
    if (changed === everyGroup || group === changed)
      state.pendingWork.adoptions.push({ key, table, start: "wait", isDeclared: true });
  declare(state, wallMs);
}
