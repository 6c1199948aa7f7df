// The core of a shard, which every owner of a part of its state may use. `../../shard.ts` composes the owners.

import { decodePeerAnswer, type PeerAnswer } from "../../../src/api/protocol/peer.js";
import type { Timing } from "../../../src/base/config/limits.js";
import type { ActorId, Effect, Effects, LogSubject, StoreWrite, Ticket } from "../../../src/base/kernel/effect.js";
import type { Result } from "../../../src/base/kernel/fault.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import { rejected } from "../../../src/base/kernel/rejected.js";
import type { Tickets } from "../../../src/base/kernel/tickets.js";
import type { LogLocation } from "../../../src/base/names/log-segments.js";
import { type FragmentId, type NodeId, partitionOfFragment } from "../../../src/base/names/subjects.js";
import type { Incident } from "../../../src/control/ledger/event.js";
import type { IncidentKind } from "../../../src/control/ledger/incidents.js";
import type { CopyBounds } from "../../../src/data/fragment/copy-rate.js";
import { tablePrefix } from "../../../src/data/fragment/layout.js";
import type { Replica } from "../../../src/data/fragment/replica.js";
import type { Store } from "../../../src/data/fragment/store.js";
import type { RequestWindow } from "../../../src/data/fragment/window.js";
import type { Indexes } from "../../../src/data/indexes/entries.js";
import type { TableDef } from "../../../src/data/table/table.js";
import type { FragmentReader } from "../../../src/replication/log/fragment-reader.js";
import type { SharedWriter } from "../../../src/replication/log/shared-writer.js";
import type { Services } from "../services/index.js";
import type { Assignment, JobName, Load, ShardTickets } from "./messages.js";

export interface Shard {
  /** Replaced when the table is altered. */
  readonly config: ShardConfig;
  readonly wiring: ShardWiring;
  readonly log: LogSubject;
  readonly logReader: FragmentReader;
  /** The replica's metadata, which is stored in the commit that changes it. */
  readonly replica: Replica;
  window: RequestWindow;
  readonly assignment: Assignment;
  readonly mode: Role;
  /** Host time at the start of this step. */
  readonly stepAtMs: number;
  readonly tickets: ShardTickets;
  /** Work that waits for the disk; see `loading.ts`. */
  readonly loads: Map<Ticket, Load>;
  /** When the timer of each background job fires, or Infinity; see `scheduler.ts`. */
  readonly scheduled: Record<JobName, number>;
  /** Effects to emit at the end of the step, such as log lines. */
  readonly deferred: Effect[];
  readonly events: ShardEvents;
}

type Role =
  /** A follower that is catching up. */
  | { readonly kind: "behind" }
  | { readonly kind: "following" }
  /** A primary that may not serve yet. */
  | { readonly kind: "opening"; readonly epoch: number }
  | { readonly kind: "serving"; readonly epoch: number; readonly markerLsn: number };

/** An owner calls only the owners that it builds on. These calls reach the others. */
interface ShardEvents {
  statusChanged(): void;
  /** Lets every owner react to a change of the replica's range or role. */
  transition(event: Transition): Effects;
  /** The rows in `writes` have changed index entries. */
  indexed(writes: readonly StoreWrite[]): void;
}

export type Transition =
  /** The range lost its upper part. */
  | "split"
  /** The range absorbed that of the right neighbour. */
  | "merged"
  /** The fragment is about to be merged into its left neighbour, and has no primary any more. */
  | "sealed"
  /** The replica was appointed primary, or is primary and has to check the log again. It does not serve meanwhile. */
  | "opening"
  /** The primary started serving. Its range may have changed through a copy. */
  | "opened"
  /** The replica lost the primary role. */
  | "demoted"
  /** A bulk load has ended, with or without its rows. What was read of the store meanwhile may be wrong. */
  | "loadEnded"
  /** The rows were discarded to make way for a copy. */
  | "emptied";

export interface ShardConfig {
  readonly fragment: FragmentId;
  readonly table: TableDef;
  readonly node: NodeId;
  /** `node/incarnation`: names this process in the records it writes. */
  readonly writer: string;
  /** The node restarts the shard when its log moves. */
  readonly log: LogLocation;
  readonly parent: ActorId;
  readonly self: ActorId;
  readonly timing: Timing;
  /** Rate limits for copies to this node. */
  readonly copyBounds: CopyBounds;
  /** The epoch below which the replica has promised not to serve, carried over when a closed replica reopens. */
  readonly promisedEpoch?: number;
}

export interface ShardWiring extends Services {
  readonly store: Store;
  readonly hash: Hash;
  /** The node's writer for a replica set in this shard's stream. If absent, each record is a separate message. */
  readonly sharedWriter?: (replicaSet: number) => SharedWriter | undefined;
  /** Shared with the node, so that a reopened replica ignores late replies to its predecessor. */
  readonly tickets?: Tickets;
}

export function isPrimary({ mode }: Shard): boolean {
  return mode.kind === "serving" || mode.kind === "opening";
}

/** Returns undefined if the table has no indexes. */
export function indexesOf({ wiring, config }: Shard): Indexes | undefined {
  return wiring.indexes.of(tablePrefix(partitionOfFragment(config.fragment), config.table.id));
}

/** Updates the status that the next heartbeat reports. */
export function publishStatus({ events }: Shard): void {
  events.statusChanged();
}

/** `node`: the affected node, by default this one. */
export function incident(
  state: Shard,
  what: IncidentKind,
  outcome: Incident["outcome"],
  note: string,
  node: NodeId = state.config.node,
): void {
  state.wiring.reports.addIncident({ node, what, outcome, fragments: [state.config.fragment], note });
}

export function isDiskFull({ wiring }: Shard): boolean {
  return (wiring.store.space?.() ?? "ok") !== "ok";
}

/** The store cannot buffer any more: records stay in the log until there is space. */
export function isStoreExhausted({ wiring }: Shard): boolean {
  return wiring.store.space?.() === "exhausted";
}

/** Decodes the answer of another replica, and logs it if it is rejected. */
export function readPeerAnswer(state: Shard, body: unknown): Result<PeerAnswer> {
  const answer = decodePeerAnswer(body);
  if (!answer.ok) state.deferred.push(rejected("peer answer", answer.fault.message));
  return answer;
}
