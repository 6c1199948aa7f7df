// Describes a replica's index builds for its heartbeat.

import { isConsistent, isSparse } from "../../src/fragment/replica.js";
import type { IndexStatus } from "../../src/protocol/control.js";
import { isBackfilled } from "./claim-runs.js";
import { indexesOf } from "./shared-state.js";
import type { ShardState } from "./state.js";

export function indexStatus(state: ShardState): readonly IndexStatus[] {
  const { replica, indexing, mode } = state;
  return replica.indexes.map(({ index, cursor }) => {
    const clash = indexing.duplicates.get(index);
    const def = indexesOf(state)?.defs.find(({ id }) => id === index);
    const isKept =
      mode.kind !== "serving" || def === undefined || isBackfilled(state.claims, def, mode.epoch, replica.range);
    const isWhole = cursor === undefined && isConsistent(replica) && !isSparse(replica) && isKept;
    const rows = Math.max(0, Math.min(replica.rows, cursor === undefined ? replica.rows : indexing.rows));
    return { index, isWhole, rows, ...(clash === undefined ? {} : { clash }) };
  });
}
