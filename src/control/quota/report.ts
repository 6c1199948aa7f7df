// Quota messages between nodes and the leader of the first control partition. Encoded in `protocol/quota-shares.ts`.

import type { Amount } from "./amount.js";

/** An amount that belongs to one fragment's part of a transaction. */
export interface PartAmount extends Amount {
  readonly transaction: string;
  readonly fragment: number;
}

/** Maximum transaction participants in each list of a report. Others are reported once these have finished. */
export const maxReportedParts = 64;

/** A node's report on one client group. `rows` and `bytes` are what its primaries store or have reserved. */
export interface GroupReport extends Amount {
  readonly group: string;
  /** Sequence number within the process, because heartbeats may be reordered. Some nodes omit it. */
  readonly number?: number | undefined;
  /** The last report whose answer `room` reflects. Answers to later ones may still arrive. */
  readonly heard?: number | undefined;
  /** The net effect of writes since the process began. Moves and recounts do not change it. Absent in version 0.2. */
  readonly grown?: Amount | undefined;
  /** Operations since the process began, refused ones included. */
  readonly asked: number;
  /** The node's remaining storage allowance. */
  readonly room?: Amount | undefined;
  /** The largest growth that was rejected for lack of allowance. */
  readonly needs?: Amount | undefined;
  /** The storage that prepared transactions will free if they commit. */
  readonly freeing?: readonly PartAmount[] | undefined;
  /** Transaction participants that are waiting for allowance. */
  readonly waiting?: readonly PartAmount[] | undefined;
}

export interface GroupShare {
  readonly group: string;
  /** This node's share of the rate limit. */
  readonly perSecond?: number | undefined;
  readonly room?: Amount | undefined;
  /** Cluster-wide usage; undefined while it is being counted. */
  readonly used?: Amount | undefined;
  /** `used` may be too high, because rows are being counted again. */
  readonly isEstimate?: boolean | undefined;
  /** How much of `used` prepared transactions are about to free. */
  readonly freeing?: Amount | undefined;
  /** Waiting participants that need no allowance, because their transaction frees enough in other fragments. */
  readonly granted?: readonly PartAmount[] | undefined;
}
