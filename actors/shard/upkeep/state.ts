// The state of a primary's expiry scan and of its counts.

import type { Amount } from "../../../src/control/quota/amount.js";
import type { Ownership } from "../../../src/control/quota/ownership.js";
import type { Reservations as QuotaReservations } from "../../../src/control/quota/reservations.js";
import type { Position, PositionRange } from "../../../src/data/table/table.js";
import type { WithIndexes } from "../indexes/index.js";

export const $ttl = Symbol("ttl");
export const $counts = Symbol("counts");

export interface WithUpkeep extends WithIndexes {
  readonly [$ttl]: TtlScan;
  readonly [$counts]: Counts;
}

/** State of the deletion of expired rows; see `ttl.ts`. */
export interface TtlScan {
  /** Cluster time of the next possible expiry, or Infinity. */
  dueMs: number;
  /** Scan position, or undefined if no scan is running. */
  cursor: Position | undefined;
  /** The earliest expiry that the current scan has seen. */
  aheadMs: number;
  /** Positions that wait to be deleted. */
  found: Position[];
  /** Earliest start of the next scan and of the next deletions, on the host's monotonic clock. */
  restUntilMs: number;
  deleteAtMs: number;
  /** The store's flag for tables with TTL rows is set. */
  isMarked: boolean;
}

export function createTtlScan(): TtlScan {
  return {
    dueMs: Number.POSITIVE_INFINITY,
    cursor: undefined,
    aheadMs: Number.POSITIVE_INFINITY,
    found: [],
    restUntilMs: 0,
    deleteAtMs: 0,
    isMarked: false,
  };
}

export interface Counts {
  recount: Recount | undefined;
  /** Storage use by client group; see `quota-usage.ts`. */
  usage: OwnedRows | undefined;
}

export function createCounts(): Counts {
  return { recount: undefined, usage: undefined };
}

/** A primary's count of its rows below `cursor`, or of all rows once `cursor` is undefined; see `recount.ts`. */
interface Recount {
  cursor: Position | undefined;
  rows: number;
  bytes: number;
}

export interface OwnedRows {
  readonly ownership: Ownership;
  /** Counting restarts if the range changes. */
  readonly range: PositionRange;
  /** LSN of the record with which this primary opened. Counting restarts if it changes. */
  readonly markerLsn: number;
  readonly isSparse: boolean;
  /** Counts only rows; lock entries are not charged to any group. */
  readonly groups: Map<string, Amount>;
  readonly reservations: QuotaReservations;
  /** `new`: prepared transactions are not loaded yet. `stale`: a counted record may not have been stored. */
  status: "new" | "loaded" | "stale";
  /** A prepare in the write queue is waiting for quota. */
  hasWaiters: boolean;
  /** The first row that is not counted yet, or undefined once all are counted. */
  cursor: Position | undefined;
}
