// The state of a primary's writes that are not in the log yet.

import { SizedQueue } from "../../../src/base/flow/sized-queue.js";
import type { Fault } from "../../../src/base/kernel/fault.js";
import { Reservations } from "../../../src/data/fragment/reservations.js";
import type { TransactionId } from "../../../src/data/query/phase.js";
import type { WithBulk } from "../bulk/index.js";
import type { WriteJob } from "../core/messages.js";

export const $writes = Symbol("writes");

export interface WithWrites extends WithBulk {
  readonly [$writes]: Writes;
}

export interface Writes {
  /** Writes that wait for the next record. */
  readonly queue: SizedQueue<WriteJob>;
  /** By request id, oldest first. */
  readonly rejections: Map<string, CostlyRejection>;
  readonly reservations: Reservations;
  /** When the timer for reservations fires, on the host's monotonic clock. */
  reservationsDueMs: number;
  /** Rows that were handed out to `updateFirst` and may not be locked yet, by position, oldest first. */
  readonly picked: Map<string, { readonly id: TransactionId; readonly untilMs: number }>;
}

/** See `costly-rejections.ts`. */
interface CostlyRejection {
  readonly fault: Fault;
  /** Compared by identity. It includes the table's schema and indexes. */
  readonly assignment: object;
  readonly inputs: bigint;
}

export function createWrites(): Writes {
  return {
    queue: new SizedQueue(),
    rejections: new Map(),
    reservations: new Reservations(),
    reservationsDueMs: Number.POSITIVE_INFINITY,
    picked: new Map(),
  };
}
