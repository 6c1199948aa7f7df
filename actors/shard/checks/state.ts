// The state of replica comparisons, repairs and log scrubbing.

import type { Verified } from "../../../src/api/protocol/fields.js";
import type { Damage, DigestAnswer } from "../../../src/api/protocol/peer.js";
import type { Bytes } from "../../../src/base/kernel/bytes.js";
import type { LogRecord, Ticket } from "../../../src/base/kernel/effect.js";
import type { NodeId } from "../../../src/base/names/subjects.js";
import type { DigestTree, Search } from "../../../src/data/fragment/digest.js";
import type { WithLog } from "../log/index.js";

export const $checks = Symbol("checks");

export interface WithChecks extends WithLog {
  readonly [$checks]: Checks;
}

export interface Checks {
  wantVerify: boolean;
  /** The latest `verify` record that compared only the source and destination of a move. */
  paired: { readonly move: number; readonly lsn: number } | undefined;
  /** The last move whose source and destination had different digests. */
  mismatchedMove: number | undefined;
  /** This replica's digests as of the last `verify` record. */
  digest: DigestRun | undefined;
  /** The primary's running comparison of replicas. */
  comparison: Comparison | undefined;
  /** The result of the primary's last comparison. */
  verified: Verified | undefined;
  /** Set if this replica is known to differ from the majority. */
  damage: Repair | undefined;
  scrub: ScrubRun | undefined;
  /** Sequences of damaged records that were already reported. */
  readonly scrubbed: Set<number>;
}

export function createChecks(): Checks {
  return {
    wantVerify: false,
    paired: undefined,
    mismatchedMove: undefined,
    digest: undefined,
    comparison: undefined,
    verified: undefined,
    damage: undefined,
    scrub: undefined,
    scrubbed: new Set(),
  };
}

/** Progress of a log scrub, including the record that the next one must follow. */
export interface ScrubRun {
  /** A gap that may be due to trimming, and the record after it. */
  gap?: { readonly next: LogRecord; readonly description: string } | undefined;
  ticket: Ticket;
  seq: number;
  lsn: number;
  hash: Bytes | undefined;
  readonly untilLsn: number;
  readonly untilSeq: number;
  unanswered: number;
}

interface DigestRun {
  readonly lsn: number;
  readonly ticket: Ticket;
  tree: DigestTree | undefined;
}

/** A primary's comparison of all live replicas. */
export interface Comparison {
  readonly lsn: number;
  readonly sinceMs: number;
  readonly peers: Map<NodeId, PeerDigest>;
  /** Set if only these two replicas are compared. */
  readonly pair: readonly NodeId[] | undefined;
  /** Timer ticks so far, for backoff. */
  ticks: number;
  /** The running search for the key ranges that differ. */
  search: DigestSearch | undefined;
  /** Differences found, by node. */
  readonly damages: Map<NodeId, Damage>;
}

export interface PeerDigest {
  /** Correlation id of the outstanding request, or 0 if there is none. */
  ticket: Ticket;
  answer: DigestAnswer | undefined;
  /** No further reply is expected. */
  done: boolean;
}

export interface DigestSearch {
  /** `peer` is compared with this primary; `odd` is the replica that differs from the majority. */
  readonly peer: NodeId;
  readonly odd: NodeId;
  readonly ranges: Search;
  ticket: Ticket;
}

interface Repair extends Damage {
  /** The replacement copy has started. The repair ends when it is complete. */
  begun: boolean;
}
