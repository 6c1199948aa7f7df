// Relates the replayed history to the present fragments, which may have been split or merged since.

import { partsOfKey, type SeriesKey, seriesKey } from "../../src/load/aggregator.js";
import type { PastStretch } from "../../src/load/past.js";
import { partitionOfFragment } from "../../src/names/subjects.js";
import { heirsOf, inheritedHistory } from "./ancestry.js";
import type { Entry, ForecasterState, Lane } from "./state.js";

export function storedHistory(state: ForecasterState, { fragment, group }: Entry, lane: Lane): PastStretch | undefined {
  const reshapes = state.tails[partitionOfFragment(fragment)]?.view.pastReshapes ?? [];
  const past = state.pasts[lane.index];
  return inheritedHistory(fragment, reshapes, lane.horizon.slotMs, (id) => past?.stretch(seriesKey(id, group)));
}

/** Returns a function that lists the present series to which a stored one contributes. */
export function heirKeys({ tails }: ForecasterState): (key: SeriesKey) => readonly SeriesKey[] {
  const heirs = heirsOf(tails.flatMap(({ view }) => view.pastReshapes));
  return (key) => {
    if (heirs.size === 0) return [key];
    const { fragment, group } = partsOfKey(key);
    return heirs.get(fragment)?.map((heir) => seriesKey(heir, group)) ?? [key];
  };
}
