// Identifies the assignment of primaries. The quota counts of nodes add up only if all were made under the same one.

import type { ClusterView } from "./view.js";

/**
 * A fingerprint of the assignment in all control partitions; sums suffice, because ids and epochs only grow.
 * Undefined: some rows have no serving primary, or are being split or merged.
 */
export function layoutOf(views: readonly ClusterView[]): string | undefined {
  const parts: string[] = [];
  for (const { fragments, splits, merges } of views) {
    if (splits.size > 0 || merges.size > 0) return undefined;
    let ids = 0;
    let epochs = 0;
    for (const { id, primary, epoch, activatedEpoch } of fragments.values()) {
      if (epoch !== activatedEpoch || views[0]?.nodes.get(primary)?.state !== "up") return undefined;
      ids += id;
      epochs += epoch;
    }
    parts.push(`${fragments.size}.${ids}.${epochs}`);
  }
  return parts.join(" ");
}
