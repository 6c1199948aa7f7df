// The state of a replica's index builds, and of a primary's work on unique indexes that span fragments.

import type { Bytes } from "../../../src/base/kernel/bytes.js";
import type { Ticket } from "../../../src/base/kernel/effect.js";
import { covers } from "../../../src/data/fragment/range.js";
import type { IndexDef, Position, PositionRange } from "../../../src/data/table/table.js";
import type { WithLocks } from "../locks/index.js";

export const $indexing = Symbol("indexing");
export const $claims = Symbol("claims");

export interface WithIndexes extends WithLocks {
  readonly [$indexing]: Indexing;
  readonly [$claims]: Claims;
}

/** Work on the indexes of a replica; see `build.ts`. */
export interface Indexing {
  /** The commit that must reach the disk before more rows are indexed. */
  ticket: Ticket;
  /** Batches of rows indexed since the last wait for the disk. */
  slices: number;
  /** Rows written in this step, which are not visible in the store yet. */
  readonly written: Map<string, Bytes | undefined>;
  /** Rows read by the batch in flight, cached until it is applied. */
  readonly read: Map<string, Bytes | undefined>;
  /** The scan for orphaned index entries: its position, and the value of `hasOrphansKey` when it started. */
  sweep: { cursor: Bytes; readonly mark: number | undefined } | undefined;
  /** Rows scanned by the current build. */
  rows: number;
  /** Descriptions of uniqueness violations, by index. */
  readonly duplicates: Map<number, string>;
}

export function createIndexing(): Indexing {
  return {
    ticket: 0,
    slices: 0,
    written: new Map(),
    read: new Map(),
    sweep: undefined,
    rows: 0,
    duplicates: new Map(),
  };
}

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
  notBeforeMs: number;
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

export function createClaims(): Claims {
  return { runs: new Map(), expired: [], ticket: 0, asked: undefined, notBeforeMs: 0 };
}
