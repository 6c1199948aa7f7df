// Describes a replica's index builds for its heartbeat.

import type { IndexStatus } from "../../src/api/protocol/control.js";
import { isConsistent, isSparse } from "../../src/data/fragment/replica.js";
import { isGlobalUnique } from "../../src/data/query/claims.js";
import { currentRun } from "./claim-runs.js";
import { indexesOf } from "./shared-state.js";
import type { ShardState } from "./state.js";

export function indexStatus(state: ShardState): readonly IndexStatus[] {
  const { replica, indexing, mode, claims } = state;
  return replica.indexes.map(({ index, cursor, isRebuild }) => {
    const clash = indexing.duplicates.get(index);
    const def = indexesOf(state)?.defs.find(({ id }) => id === index);
    const run = mode.kind === "serving" && def ? currentRun(claims, def, mode.epoch, replica.range) : undefined;
    const isValidated = def?.unique === undefined || def.enforced === true;
    const hasEntries = cursor === undefined || (isRebuild === true && isValidated);
    const hasClaims = mode.kind !== "serving" || isValidated || run?.isDone === true;
    const isBackfilling = !hasClaims && def !== undefined && isGlobalUnique(def);
    const claimedRows = isBackfilling ? (run?.rows ?? 0) : replica.rows;
    return {
      index,
      isWhole: hasEntries && hasClaims && isConsistent(replica) && !isSparse(replica),
      rows: Math.max(0, Math.min(replica.rows, claimedRows, hasEntries ? replica.rows : indexing.rows)),
      ...(clash !== undefined && { clash }),
      ...((cursor !== undefined || run?.isDone === false) && {
        progress: indexing.rows + (run?.slices ?? 0) + state.wiring.shared.indexRunSlices,
      }),
      ...(run?.problem !== undefined && { problem: run.problem }),
      ...(run?.isRebuild === true && run.isDone && { duplicates: run.duplicates }),
    };
  });
}
