// Applies past splits and merges to stored load history, which names each fragment as it was at the time.

import type { FragmentId } from "../../src/base/names/subjects.js";
import type { PastReshape } from "../../src/control/ledger/reshape.js";
import { mergeValues, splitValues } from "../../src/prediction/load/inherit.js";
import type { PastStretch } from "../../src/prediction/load/past.js";

/** For each fragment that was split or merged, the fragments that have its rows now. `reshapes` is oldest first. */
export function heirsOf(reshapes: readonly PastReshape[]): ReadonlyMap<FragmentId, readonly FragmentId[]> {
  const heirs = new Map<FragmentId, readonly FragmentId[]>();
  const of = (id: FragmentId): readonly FragmentId[] => heirs.get(id) ?? [id];
  for (const { kind, fragment, other, outcome } of reshapes.toReversed()) {
    if (outcome !== "done") continue;
    if (kind === "split") heirs.set(fragment, [...new Set([...of(fragment), ...of(other)])]);
    else heirs.set(other, of(fragment));
  }
  return heirs;
}

/**
 * The history of the rows that `fragment` has now. `storedOf` returns what was recorded under a fragment's id, and
 * `idle` the history of a series without requests. `holds` tells whether a present fragment can hold the series' keys.
 */
export function inheritedHistory(
  fragment: FragmentId,
  reshapes: readonly PastReshape[],
  slotMs: number,
  storedOf: (fragment: FragmentId) => PastStretch | undefined,
  idle: () => PastStretch | undefined,
  holds: (fragment: FragmentId) => boolean = () => true,
): PastStretch | undefined {
  // Repeated splits and merges would otherwise double the work each time.
  const known = new Map<string, PastStretch | undefined>();
  const before = (id: FragmentId, end: number): PastStretch | undefined => {
    const at = reshapes.findLastIndex((reshape, index) => index < end && resultsIn(reshape, id));
    const key = `${id} ${at}`;
    if (!known.has(key)) known.set(key, since(id, at));
    return known.get(key);
  };
  const since = (id: FragmentId, at: number): PastStretch | undefined => {
    const reshape = reshapes[at];
    if (reshape === undefined) return storedOf(id);
    const { kind, other, endedMs } = reshape;
    const parents = kind === "split" ? [reshape.fragment] : [reshape.fragment, other];
    const { first, values } = mergeValues(parents.flatMap((parent) => before(parent, at) ?? []));
    if (values.length === 0) return storedOf(id);
    const upper = kind === "merge" ? 0 : upperShare(reshape, heirsOf(reshapes.slice(at + 1)), holds);
    const share = id === other ? upper : 1 - upper;
    const later = mergeValues([storedOf(id) ?? [], idle() ?? []].flat());
    return spliced({ first, values: splitValues(values, share) }, Math.floor(endedMs / slotMs), later);
  };
  return before(fragment, reshapes.length);
}

function upperShare(
  { fragment, other, upperLoad = 0.5 }: PastReshape,
  heirs: ReadonlyMap<FragmentId, readonly FragmentId[]>,
  holds: (fragment: FragmentId) => boolean,
): number {
  const [lower, upper] = [fragment, other].map((side) => (heirs.get(side) ?? [side]).some(holds));
  return lower === upper ? upperLoad : Number(upper);
}

function resultsIn({ kind, fragment, other, outcome }: PastReshape, id: FragmentId): boolean {
  return outcome === "done" && (id === fragment || (kind === "split" && id === other));
}

/** `earlier` before `slot` and `later` after it. The slot itself mixes both, and becomes a gap. */
function spliced(earlier: PastStretch, slot: number, later: PastStretch): PastStretch {
  const head = { first: earlier.first, values: earlier.values.subarray(0, Math.max(0, slot - earlier.first)) };
  const skipped = Math.max(0, slot + 1 - later.first);
  return mergeValues([head, { first: later.first + skipped, values: later.values.subarray(skipped) }]);
}
