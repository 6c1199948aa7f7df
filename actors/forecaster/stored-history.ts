// Relates the replayed history to the present fragments, which may have been split or merged since.

import { lazily } from "../../src/base/kernel/lazily.js";
import { partitionOfFragment } from "../../src/base/names/subjects.js";
import { partsOfKey, type SeriesKey, seriesKey } from "../../src/prediction/load/aggregator.js";
import type { PastStretch } from "../../src/prediction/load/past.js";
import { heirsOf, inheritedHistory } from "./ancestry.js";
import type { Entry, ForecasterState, Lane } from "./state.js";
import { placesOf } from "./tenant-places.js";

export function storedHistory(state: ForecasterState, { fragment, group }: Entry, lane: Lane): PastStretch | undefined {
  const reshapes = state.tails[partitionOfFragment(fragment)]?.view.pastReshapes ?? [];
  const past = state.pasts[lane.index];
  const idle = lazily(() => {
    const total = past?.total();
    return total && { first: total.first, values: total.values.map((value) => 0 * value) };
  });
  const storedOf = (id: number): PastStretch | undefined => past?.stretch(seriesKey(id, group));
  return inheritedHistory(fragment, reshapes, lane.horizon.slotMs, storedOf, idle, placesOf(state, group));
}

/** The present series that have a part of the replayed history. A series is not passed on by earlier splits. */
export function storedKeys(state: ForecasterState): SeriesKey[] {
  const { tails, pasts, horizons } = state;
  const reshapes = tails.flatMap(({ view }) => view.pastReshapes);
  const reshaped = heirsOf(reshapes);
  return pasts.flatMap((past, index) =>
    [...past.keys()].flatMap((key) => {
      const { fragment, group } = partsOfKey(key);
      if (!reshaped.has(fragment)) return key;
      const firstMs = past.firstSlot(key) * (horizons[index]?.slotMs ?? 0);
      const heirs = heirsOf(reshapes.filter(({ endedMs }) => endedMs > firstMs)).get(fragment);
      return heirs?.filter(placesOf(state, group)).map((heir) => seriesKey(heir, group)) ?? key;
    }),
  );
}

/** Returns a function that lists the present series to which a stored one may contribute. */
export function heirKeys({ tails }: ForecasterState): (key: SeriesKey) => readonly SeriesKey[] {
  const heirs = heirsOf(tails.flatMap(({ view }) => view.pastReshapes));
  return (key) => {
    if (heirs.size === 0) return [key];
    const { fragment, group } = partsOfKey(key);
    return heirs.get(fragment)?.map((heir) => seriesKey(heir, group)) ?? [key];
  };
}
