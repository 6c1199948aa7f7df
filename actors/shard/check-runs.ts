// State of replica comparisons and log scrubbing.

import type { Damage, DigestAnswer } from "../../src/api/protocol/peer.js";
import type { Bytes } from "../../src/base/kernel/bytes.js";
import type { LogRecord, Ticket } from "../../src/base/kernel/effect.js";
import type { NodeId } from "../../src/base/names/subjects.js";
import type { DigestTree, Search } from "../../src/data/fragment/digest.js";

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

export interface DigestRun {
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

export interface Repair extends Damage {
  /** The replacement copy has started. The repair ends when it is complete. */
  begun: boolean;
}
