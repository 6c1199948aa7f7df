// State of a primary's work on unique indexes that span fragments; see `claims.ts`.

import type { ActorId, Ticket } from "../../src/base/kernel/effect.js";
import type { FragmentId } from "../../src/base/names/subjects.js";
import { covers } from "../../src/data/fragment/range.js";
import type { IndexDef, Position, PositionRange } from "../../src/data/table/table.js";

/** A backfill, which adds existing rows to a unique index in key order. */
export interface ClaimRun {
  readonly index: IndexDef;
  /** The index is already enforced, so duplicates are reported instead of failing the build. */
  readonly isRebuild: boolean;
  duplicates: readonly string[];
  /** Batches of rows finished, and why the next one is not. */
  slices: number;
  problem: string | undefined;
  /** Rows that the cursor has passed. */
  rows: number;
  /** The primary's epoch when the backfill started. */
  readonly epoch: number;
  /**
   * The range being backfilled. It shrinks on a split, because rows that a later merge returns have not been indexed.
   */
  range: PositionRange;
  /**
   * Writes accepted before the index was known are logged up to this LSN, or belong to a transaction in `earlierLocks`,
   * which is undefined until first checked.
   */
  readonly fromLsn: number;
  earlierLocks: Set<string> | undefined;
  cursor: Position;
  /** Batch size, reduced under contention. */
  batchSize: number;
  isDone: boolean;
}

export interface AskedSlice {
  readonly run: ClaimRun;
  readonly next: Position | undefined;
  readonly passed: number;
}

export interface Claims {
  /** Running backfills, by index id. */
  readonly runs: Map<number, ClaimRun>;
  /** Expired rows that still hold unique values. */
  expired: Position[];
  /** The outstanding router request, or 0. `asked` is undefined if the request deletes expired rows. */
  ticket: Ticket;
  asked: AskedSlice | undefined;
  isArmed: boolean;
  notBeforeMs: number;
}

/** A node's semaphore for background work on unique indexes: the permit holders with expiry times, and the waiters. */
export interface ClaimTurns {
  readonly active: Map<FragmentId, number>;
  readonly waiting: Map<FragmentId, ActorId>;
}

/** The backfill or rebuild that the primary of `epoch` has started for all of `range`. */
export function currentRun(
  { runs }: Claims,
  index: IndexDef,
  epoch: number,
  range: PositionRange,
): ClaimRun | undefined {
  const run = runs.get(index.id);
  if (run?.epoch !== epoch || !covers(run.range, range)) return undefined;
  return (index.enforced ? run.isRebuild && !index.unicode : !run.isRebuild) ? run : undefined;
}
