// A replica's indexes: their maintenance, their builds, and the enforcement of unique ones.

import type { IndexStatus } from "../../../src/api/protocol/control.js";
import { isConsistent, isSparse } from "../../../src/data/fragment/replica.js";
import { isGlobalUnique } from "../../../src/data/query/claims.js";
import {
  applyRules,
  keep,
  type Owner,
  type Rules,
  whenServingEnds,
  whileServing,
  whileServingRange,
} from "../core/owner.js";
import { indexesOf } from "../core/shard.js";
import { onIndexesDurable } from "./build.js";
import { leaveTurn, onClaimsAnswer, onClaimsTurn } from "./claims.js";
import {
  $claims,
  $indexing,
  type Claims,
  createClaims,
  createIndexing,
  currentRun,
  type Indexing,
  type WithIndexes,
} from "./state.js";

export {
  adjustIndexes,
  emptyIndexes,
  indexingJob,
  leaveOrphans,
  maintainIndexes,
  rowIndexingSteps,
  storeForBatch,
} from "./build.js";
export { claimsJob, exchangeRule, forgetExpiredClaims, withoutClaims } from "./claims.js";
export type { WithIndexes } from "./state.js";
export { isLocalUnique, requiresSingleFragment, uniquePlan, uniqueRule, unvalidatedDefs } from "./unique.js";

export const indexesOwner = {
  create: () => ({ [$indexing]: createIndexing(), [$claims]: createClaims() }),
  transition: (state, event) => [
    ...applyRules(state, event, indexingRules, state[$indexing], createIndexing()),
    ...applyRules(state, event, claimsRules, state[$claims], createClaims()),
  ],
  messages: { claimsTurn: onClaimsTurn },
  answers: { claims: (state, _ticket, outcome) => onClaimsAnswer(state, outcome) },
  commits: { indexing: onIndexesDurable },
} satisfies Owner<WithIndexes>;

/** Every replica builds its own indexes. The cursors are part of `replica`, and a sweep covers the whole table. */
const indexingRules: Rules<WithIndexes, Indexing> = {
  ticket: keep,
  slices: keep,
  written: keep,
  read: { ...whileServing, emptied: "reset" },
  sweep: keep,
  rows: keep,
  // A duplicate aborts the build, even if its rows have since moved.
  duplicates: keep,
};

const claimsRules: Rules<WithIndexes, Claims> = {
  // A backfill records its range. It continues after a split and restarts after a merge.
  runs: whileServing,
  expired: whileServingRange,
  ticket: whenServingEnds(leaveTurn),
  asked: keep,
  notBeforeMs: keep,
};

/** Describes the index builds for the replica's status. */
export function indexStatus(state: WithIndexes): readonly IndexStatus[] {
  const { replica, [$indexing]: indexing, mode, [$claims]: claims } = state;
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
        progress: indexing.rows + (run?.slices ?? 0),
      }),
      ...(run?.problem !== undefined && { problem: run.problem }),
      ...(run?.isRebuild === true && run.isDone && { duplicates: run.duplicates }),
    };
  });
}
