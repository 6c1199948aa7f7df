// Types for a fragment's storage use by client group; see `owned-rows.ts`.

import type { Amount } from "../../src/control/quota/amount.js";
import type { Growth } from "../../src/control/quota/meter.js";
import type { Ownership } from "../../src/control/quota/ownership.js";
import type { Reservations } from "../../src/control/quota/reservations.js";
import type { QuotaCheck } from "../../src/data/fragment/row-growth.js";
import type { Position, PositionRange } from "../../src/data/table/table.js";

export interface OwnedRows {
  readonly ownership: Ownership;
  /** Counting restarts if the range changes. */
  readonly range: PositionRange;
  /** LSN of the record with which this primary opened. Counting restarts if it changes. */
  readonly markerLsn: number;
  readonly isSparse: boolean;
  /** Counts only rows; lock entries are not charged to any group. */
  readonly groups: Map<string, Amount>;
  readonly reservations: Reservations;
  /** `new`: prepared transactions are not loaded yet. `stale`: a counted record may not have been stored. */
  status: "new" | "loaded" | "stale";
  /** A prepare in the write queue is waiting for quota. */
  hasWaiters: boolean;
  /** The first row that is not counted yet, or undefined once all are counted. */
  cursor: Position | undefined;
  isArmed: boolean;
}

export interface OwnedGrowth extends Growth {
  readonly position: Position;
}

/** Checks the rows and bytes that the next record adds against the storage quotas. */
export interface GrowthGuard extends QuotaCheck {
  readonly rows: OwnedRows;
  readonly added: OwnedGrowth[];
}
