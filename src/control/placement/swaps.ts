// Evens out work between nodes that have their share of primaries, by exchanging a busy primary for a quiet one.
// Invariant: a swap changes no count, and brings the work of its two nodes closer together.

import type { FragmentId, NodeId } from "../../base/names/subjects.js";
import type { ClusterView, FragmentView } from "../ledger/view.js";
import { isReadyOn, type Shift } from "./handovers.js";
import { Layout, type LoadOf, type Placement } from "./layout.js";
import { countsOf } from "./load.js";
import { bestOf } from "./rank.js";

/** As fractions of an average node's work: the difference between two nodes that is corrected, and the least effect. */
const minDifference = 0.15;
const minEffect = 0.02;
/** Only this many of a node's busiest or quietest primaries are tried. */
const maxCandidates = 16;

/** Plans swaps of up to `limit` handovers in all, once no move is running. */
export function swapPrimaries(
  view: ClusterView,
  limit: number,
  movable: (fragment: FragmentView, to: NodeId) => boolean,
  loadOf: LoadOf,
): Shift[] {
  if (view.moves.size > 0) return [];
  const layout = Layout.of(view, countsOf(view), loadOf);
  const { skew } = layout;
  const shifts = new Map<FragmentId, Shift>();
  const candidates = (from: NodeId, to: NodeId): Placement[] =>
    [...layout.setsOn(from)]
      .flatMap(({ nodes, fragments }) => (nodes.includes(to) ? fragments : []))
      .filter(({ id, nodes }) => {
        const fragment = view.fragments.get(id);
        return nodes[0] === from && !shifts.has(id) && fragment && isReadyOn(fragment, to) && movable(fragment, to);
      })
      .sort((a, b) => b.load.work - a.load.work);
  const handOver = (placement: Placement, to: NodeId): void => {
    const fragment = view.fragments.get(placement.id);
    if (fragment !== undefined) shifts.set(fragment.id, { fragment, to });
    layout.handOver(placement, to);
  };
  const byWork = (a: NodeId, b: NodeId): number => skew.workOn(a) - skew.workOn(b) || (a < b ? -1 : 1);
  for (const busy of [...view.nodes.keys()].sort(byWork).reverse())
    for (const quiet of [...new Set([...layout.setsOn(busy)].flatMap(({ nodes }) => nodes))].sort(byWork)) {
      const difference = skew.workOn(busy) - skew.workOn(quiet);
      if (difference < minDifference || shifts.size + 2 > limit) break;
      const taken = candidates(quiet, busy).slice(-maxCandidates);
      const swaps = candidates(busy, quiet)
        .slice(0, maxCandidates)
        .flatMap((out) =>
          taken.map((back) => ({ out, back, effect: skew.workOfRole(out.load) - skew.workOfRole(back.load) })),
        )
        .filter(({ effect }) => effect > minEffect && effect < difference - minEffect);
      const [swap] = bestOf(swaps, ({ effect }) => [Math.abs(difference / 2 - effect)]);
      if (swap === undefined) continue;
      handOver(swap.out, quiet);
      handOver(swap.back, busy);
    }
  return [...shifts.values()];
}
