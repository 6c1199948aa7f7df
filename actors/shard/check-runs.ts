// Check runs. Owns the shapes of how copies are compared, and the log is read through.

import type { DigestTree, Search } from "../../src/fragment/digest.js";
import type { Bytes } from "../../src/kernel/bytes.js";
import type { Ticket } from "../../src/kernel/effect.js";
import type { NodeId } from "../../src/names/subjects.js";
import type { Damage, DigestAnswer } from "../../src/protocol/peer.js";

/** A reading of the whole log: where it is, and the record that the next one must follow. */
export interface ScrubRun {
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

/** A primary's round over all live replicas. */
export interface Comparison {
  readonly lsn: number;
  readonly sinceMs: number;
  readonly peers: Map<NodeId, PeerDigest>;
  /** Ticks of its timer, which come later each time. */
  ticks: number;
  /** Where one copy differs is being looked for. */
  search: DigestSearch | undefined;
  /** Differences that were found, by the node of the copy that has them. */
  readonly damages: Map<NodeId, Damage>;
}

export interface PeerDigest {
  /** 0 = nothing under way. */
  ticket: Ticket;
  answer: DigestAnswer | undefined;
  /** Nothing more is expected. */
  done: boolean;
}

export interface DigestSearch {
  /** Whose digests are compared with this primary's, and whose copy differs from the majority. */
  readonly peer: NodeId;
  readonly odd: NodeId;
  readonly ranges: Search;
  ticket: Ticket;
}

export interface Mending extends Damage {
  /** The replacement has begun; it is over when the copy is whole. */
  begun: boolean;
}
