// Chooses primaries. The choice affects speed and balance but not safety: the log is authoritative, and every ready
// replica can catch up.
// Order of preference: not draining; within `lagLsn` records of the most advanced replica; a warm cache; fewest
// primaries per weight; node name.

import type { NodeId } from "../../base/names/subjects.js";
import type { ClusterView, FragmentView, NodeView } from "../ledger/view.js";
import { type Counts, countOn } from "./load.js";
import { bestOf, type Rank } from "./rank.js";

export interface Suitability {
  /** Whether the node can serve now: up, not leaving, and its replica is intact. */
  readonly able: (node: NodeId, fragment: FragmentView) => boolean;
  /** Last LSN that the replica reported; 0 when unknown. */
  readonly lsnOf: (node: NodeId, fragment: FragmentView) => number;
  /** The node that has loaded the hot rows, if any. */
  readonly warmed?: NodeId | undefined;
}

/** LSN differences up to this are ignored, because nodes report in heartbeats of different ages. */
const lagLsn = 64;

/** The best ready replica of `fragment`, or undefined if none can serve. The caller updates `counts`. */
export function choosePrimary(
  view: ClusterView,
  fragment: FragmentView,
  counts: Counts,
  { able, lsnOf, warmed }: Suitability,
): NodeId | undefined {
  const candidates = fragment.replicas.flatMap(({ node, state }) => {
    const known = view.nodes.get(node);
    return state === "ready" && known !== undefined && able(node, fragment) ? [known] : [];
  });
  const furthest = Math.max(0, ...candidates.map(({ id }) => lsnOf(id, fragment)));
  const rank = (node: NodeView): Rank => [
    Number(node.draining),
    Number(furthest - lsnOf(node.id, fragment) > lagLsn),
    Number(node.id !== warmed),
    countOn(counts, node.id).primaries / node.weight,
  ];
  return bestOf(candidates, rank)
    .map(({ id }) => id)
    .sort()[0];
}
