// The state of a replica's log: the append in flight, and how far the log has been applied.

import { limits } from "../../../src/base/config/limits.js";
import { SizedQueue } from "../../../src/base/flow/sized-queue.js";
import type { Appender } from "../../../src/base/kernel/appender.js";
import type { Bytes } from "../../../src/base/kernel/bytes.js";
import type { Ticket } from "../../../src/base/kernel/effect.js";
import type { NodeId } from "../../../src/base/names/subjects.js";
import type { FragmentRecord } from "../../../src/data/fragment/record.js";
import type { Grant } from "../../../src/replication/log/shared-writer.js";
import type { Done, WriteJob } from "../core/messages.js";
import type { Shard, ShardConfig } from "../core/shard.js";
import { WriteThrottle } from "./throttle.js";

export const $log = Symbol("log");
export const $appender = Symbol("appender");

export interface WithLog extends Shard {
  readonly [$log]: Log;
  readonly [$appender]: Appender;
}

export interface Log {
  flight: Flight | undefined;
  anchor: OwnAnchor | undefined;
  /** The stream or its disk is full. Writes are rejected until the record in flight is stored. */
  isFull: boolean;
  /** Maximum record size, reduced below `limits.recordBytes` if NATS rejects a record as too large. */
  recordBytes: number;
  /** The timestamp of the last record that this shard built, and the host time at which it did. */
  builtStampMs: number;
  builtAtMs: number;
  wantCheckpoint: boolean;
  /** The primary opened on an empty subject and has not held a lease since; see `lease.ts`. */
  awaitsLease: boolean;
  /** Highest epoch whose primary asked for this replica's position. Strong reads are not served for older epochs. */
  promisedEpoch: number;
  readonly throttle: WriteThrottle;
  /** Outstanding requests for the followers' positions. */
  readonly polls: Map<Ticket, NodeId>;
  /** Host time when the last record was applied. */
  stampedAtMs: number;
  /** Records up to this stream sequence are on disk. */
  durableSeq: number;
  /** The replica met an undecodable record while at this LSN, and is closed until it advances. */
  blockedAtLsn: number | undefined;
  /** The latest consecutive records, kept while the replica is watched or only partially copied. */
  readonly recent: SizedQueue<FragmentRecordAt>;
}

export function createLog({ promisedEpoch = 0 }: ShardConfig, durableSeq: number): Log {
  return {
    flight: undefined,
    anchor: undefined,
    isFull: false,
    recordBytes: limits.recordBytes,
    builtStampMs: Number.NaN,
    builtAtMs: 0,
    wantCheckpoint: false,
    awaitsLease: false,
    promisedEpoch,
    throttle: new WriteThrottle(),
    polls: new Map(),
    stampedAtMs: 0,
    durableSeq,
    blockedAtLsn: undefined,
    recent: new SizedQueue(),
  };
}

export interface FragmentRecordAt {
  readonly record: FragmentRecord;
  readonly seq: number;
  readonly bytes: number;
}

/**
 * The last record on the fragment's own subject, if it says that the log continues on the node's shared subject; see
 * `append.ts`.
 */
interface OwnAnchor {
  readonly grant: Grant;
  readonly seq: number;
  readonly lsn: number;
  readonly expiresAtMs: number;
}

export interface Flight {
  readonly record: FragmentRecord;
  readonly bytes: Bytes;
  readonly answers: readonly Done[];
  readonly jobs: readonly WriteJob[];
  /** Called when the append has ended. */
  readonly onEnd?: ((isStored: boolean) => void) | undefined;
  /** Set if the record announces that the fragment's log continues on the node's shared subject. */
  readonly grant?: Grant | undefined;
  /** If this record was submitted to the node's shared subject, the earlier record that points readers there. */
  readonly behind?: OwnAnchor | undefined;
  /** If the record was submitted to the fragment's own subject: its fence, and its sequence once it is stored. */
  expectedSeq?: number;
  storedSeq?: number;
  /** The log read by which a primary without a lease checks that no successor had opened before the append. */
  confirmTicket?: Ticket;
}
