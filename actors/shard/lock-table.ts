// Types for a replica's in-memory lock table; see `locks.ts`.

import type { HeldRow } from "../../src/api/protocol/peer.js";
import type { Reservations } from "../../src/data/fragment/reservations.js";
import type { RowLock } from "../../src/data/fragment/row-locks.js";
import type { TransactionId } from "../../src/data/query/phase.js";
import type { Position, TableDef } from "../../src/data/table/table.js";

export interface LockedRow {
  /** Position of the lock entry. */
  readonly at: Position;
  readonly row: Position;
  readonly id: TransactionId;
  /** False for a committed primary lock, which is kept until all participants know the outcome. */
  readonly isHeld: boolean;
  readonly writes: boolean;
  /** When this replica learned of the lock, on the host's monotonic clock. */
  readonly sinceMs: number;
}

export interface Locks {
  /** Lock entries by their own position. */
  readonly entries: Map<string, LockedRow>;
  /** Held locks by the position of the row; see `fragment/row-locks.ts`. */
  readonly rows: Map<string, readonly RowLock[]>;
  readonly reservations: Reservations;
  /** When the timer for reservations fires, on the host's monotonic clock. */
  reservationsDueMs: number;
  /** Rows that were handed out to `updateFirst` and may not be locked yet, by position, oldest first. */
  readonly picked: Map<string, { readonly id: TransactionId; readonly untilMs: number }>;
  /** Locks were released in this step, so waiters must be retried. */
  released: boolean;
  isArmed: boolean;
}

/** The node's read-only view of a shard's locks. */
export interface LockView {
  rows(nowMs: number): readonly HeldRow[];
  /** Whether the replica is primary and has no locks; with `table`, none that involve that table. */
  isQuiet(nowMs: number, table?: Pick<TableDef, "name" | "id">): boolean;
}
