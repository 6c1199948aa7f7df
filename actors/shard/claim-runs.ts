// State of a primary's work on unique indexes that span fragments; see `claims.ts`.

import { covers } from "../../src/fragment/range.js";
import type { ActorId, Ticket } from "../../src/kernel/effect.js";
import type { FragmentId } from "../../src/names/subjects.js";
import type { IndexDef, Position, PositionRange } from "../../src/table/table.js";

/** A backfill, which adds existing rows to a unique index in key order. */
export interface ClaimRun {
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

/** Whether the primary of `epoch` has no backfill left for this index in `range`. */
export function isBackfilled({ runs }: Claims, index: IndexDef, epoch: number, range: PositionRange): boolean {
  if (index.unique === undefined || index.enforced === true) return true;
  const run = runs.get(index.id);
  return run?.epoch === epoch && run.isDone && covers(run.range, range);
}
