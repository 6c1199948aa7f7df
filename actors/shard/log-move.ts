// A primary's part in moving its log to another stream. It ends the current segment with a `redirect` record and reports
// that. Once the ledger records the move, the node restarts the shard on the new segment.
// - Nothing is appended after a `redirect` record in the same segment.
// - Trimming eventually empties the subject of an old segment, which would then accept an append from a deposed
//   primary. A primary that finds its subject empty therefore writes no data until its lease confirms its role.

import type { ReplicaStatus } from "../../src/api/protocol/control.js";
import { supports } from "../../src/base/config/versions.js";
import { type Fault, fault } from "../../src/base/kernel/fault.js";
import { segmentOf, streamSeqOf } from "../../src/base/names/log-segments.js";
import type { ShardState } from "./state.js";

/** Whether the replica has applied the record that ends this shard's segment. */
export function isRedirected({ replica, config }: ShardState): boolean {
  return segmentOf(replica.seq) > config.log.segment;
}

export function logIsMoving({ config }: ShardState): Fault {
  return fault("NOT_PRIMARY", `the log of fragment ${config.fragment} is moving to another stream; try again`);
}

/** Sent by a primary once it knows that the segment has ended. */
export function redirectStatus(state: ShardState): Pick<ReplicaStatus, "redirect"> {
  const { mode, replica, config } = state;
  const hasEnded = mode.kind === "serving" ? isRedirected(state) : mode.kind === "opening" && mode.isRedirected;
  return hasEnded ? { redirect: { segment: config.log.segment, lsn: replica.lsn, hash: replica.hash } } : {};
}

/** Call with the expected sequence of an epoch's first record. */
export function noteOpeningFence(state: ShardState, expectedSeq: number): void {
  if (streamSeqOf(expectedSeq) === 0 && supports(state.assignment, "logMoves")) state.appends.awaitsLease = true;
}
