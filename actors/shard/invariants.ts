// Assertions on a replica's records and queues. A violation closes the replica (see `node/closed-replicas.ts`).

import { limits } from "../../src/base/config/limits.js";
import { invariant } from "../../src/base/kernel/invariant.js";
import { lsnBefore, type RecordBody } from "../../src/data/fragment/record.js";
import type { Replica } from "../../src/data/fragment/replica.js";
import { isWithinRange } from "./stale-deletions.js";
import type { ShardState } from "./state.js";

/** Checked before a record is appended: once it is in the log, every replica has to apply it. */
export function checkOutgoing({ replica, appends }: ShardState, record: RecordBody): void {
  const { kind, changes, rowsDelta, bytesDelta } = record;
  invariant(appends.flight === undefined, "only one record is in flight");
  invariant(!replica.sealed, "no record follows a seal");
  checkOrder(replica, record);
  invariant(isWithinRange(replica, record), "a record changes only rows in its fragment's range");
  invariant(changes.length <= limits.recordWrites, "every change of a record has its own version");
  invariant(Number.isSafeInteger(rowsDelta) && Number.isSafeInteger(bytesDelta), "counts are integers");
  invariant(kind !== "data" || Math.abs(rowsDelta) <= changes.length, "a change adds or removes at most one row");
  invariant(kind !== "split" || (rowsDelta <= 0 && bytesDelta <= 0), "a new fragment's counts are not negative");
}

export function checkOrder(replica: Replica, record: RecordBody): void {
  invariant(lsnBefore(record) === replica.lsn && record.lsn > replica.lsn, "records follow each other in LSN order");
  invariant(record.epoch >= replica.epoch, "epochs do not decrease");
}

/** Checked after every step. */
export function checkQueues({ writes, reads }: ShardState): void {
  // Commits and aborts may use twice the limit, and the writes of a failed append may return to a full queue.
  invariant(writes.length <= 4 * limits.nodeOps, "the write queue is bounded");
  invariant(reads.queue.length <= limits.nodeOps, "the read queue is bounded");
}
