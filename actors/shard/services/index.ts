// The services that a node gives its shards. They are called synchronously, so a node and its shards share a thread.

import type { ActorId } from "../../../src/base/kernel/effect.js";
import type { FragmentId } from "../../../src/base/names/subjects.js";
import { QuotaMeter } from "../../../src/control/quota/meter.js";
import type { Store } from "../../../src/data/fragment/store.js";
import type { TableDef } from "../../../src/data/table/table.js";
import { NodeIndexes } from "./indexes.js";
import { Leases, NodeClock } from "./leases.js";
import { LoadMonitor } from "./load.js";
import { OpeningTurns } from "./opening-turns.js";
import { createPacers, type Pacers, ScrubPacer } from "./pacer.js";
import { ParkedRows } from "./parking.js";
import { Reports } from "./reports.js";
import { ScanScheduler } from "./scan-scheduler.js";

export type { Slot, WorkSink } from "./load.js";
export { type IncidentReport, Reports } from "./reports.js";

export interface Services {
  readonly clock: NodeClock;
  readonly leases: Leases;
  readonly reports: Reports;
  readonly load: LoadMonitor;
  readonly turns: Turns;
  readonly indexes: NodeIndexes;
  readonly quotas: QuotaMeter;
  readonly parking: ParkedRows;
  readonly merges: Merges;
  readonly gates: WriteGates;
}

/** Keeps the work of many shards from delaying the node. */
interface Turns {
  readonly scans: ScanScheduler;
  readonly openings: OpeningTurns;
  readonly pacers: Pacers;
  readonly scrubs: ScrubPacer;
}

export function createServices(store: Store): Services {
  return {
    clock: new NodeClock(),
    leases: new Leases(),
    reports: new Reports(),
    load: new LoadMonitor(),
    turns: {
      scans: new ScanScheduler(),
      openings: new OpeningTurns(),
      pacers: createPacers(),
      scrubs: new ScrubPacer(),
    },
    indexes: new NodeIndexes(store),
    quotas: new QuotaMeter(),
    parking: new ParkedRows(store),
    merges: new Merges(),
    gates: new WriteGates(),
  };
}

/** Frees what a stopped shard held. Its last status stays until the replica leaves the node. */
export function releaseShard(services: Services, fragment: FragmentId, shard: ActorId): void {
  services.leases.release(fragment);
  services.reports.release(fragment);
  services.load.release(fragment);
  services.turns.scans.remove(shard);
  services.indexes.release(fragment);
}

/** Lets the two local replicas of a merge find each other. The left one absorbs the right one. */
class Merges {
  private readonly retired = new Set<FragmentId>();
  private readonly absorbed = new Set<FragmentId>();
  private readonly waiters = new Map<FragmentId, ActorId>();

  /** The ledger has merged the fragment. The node keeps it until the local left neighbour has absorbed it. */
  retire(fragment: FragmentId): void {
    this.retired.add(fragment);
  }

  isRetired(fragment: FragmentId): boolean {
    return this.retired.has(fragment);
  }

  get hasRetired(): boolean {
    return this.retired.size > 0;
  }

  /** The fragment's rows belong to another local replica from now on, so its shard must do nothing more. */
  absorb(fragment: FragmentId): void {
    this.absorbed.add(fragment);
  }

  isAbsorbed(fragment: FragmentId): boolean {
    return this.absorbed.has(fragment);
  }

  /** `left` waits for the local replica of `right` to stop accepting records. */
  awaitSeal(right: FragmentId, left: ActorId): void {
    this.waiters.set(right, left);
  }

  waiterOf(right: FragmentId): ActorId | undefined {
    return this.waiters.get(right);
  }

  endWait(right: FragmentId): void {
    this.waiters.delete(right);
  }

  /** The replica has left the node. */
  remove(fragment: FragmentId): void {
    this.retired.delete(fragment);
  }
}

export type TableRef = Pick<TableDef, "name" | "id">;

interface TablePause {
  readonly partition: number;
  /** In cluster time. */
  readonly untilMs: number;
}

/** The node's limits on new writes: pauses of transactions, and the room in the replies to messages. */
class WriteGates {
  /** Host times by requester token. */
  private readonly pauses = new Map<string, number>();
  private pausedUntilMs = 0;
  private readonly pausedTables = new Map<string, TablePause>();
  private readonly replyRoom = new Map<number, number>();

  /** Starts, extends or, with 0, ends a pause of all transactions. Returns whether it was in effect. */
  pause(token: string, forMs: number, nowMs: number): boolean {
    for (const [other, untilMs] of this.pauses) if (untilMs <= nowMs) this.pauses.delete(other);
    const wasPaused = this.pauses.has(token);
    if (forMs > 0) this.pauses.set(token, nowMs + forMs);
    else this.pauses.delete(token);
    this.pausedUntilMs = Math.max(0, ...this.pauses.values());
    return wasPaused;
  }

  /** Pauses the transactions of a table that is about to be dropped. */
  pauseTable(table: TableRef, pause: TablePause): void {
    this.pausedTables.set(tableKey(table), pause);
  }

  tablePause(table: TableRef): TablePause | undefined {
    return this.pausedTables.size === 0 ? undefined : this.pausedTables.get(tableKey(table));
  }

  resumeTables(isOver: (pause: TablePause) => boolean): void {
    for (const [key, pause] of this.pausedTables) if (isOver(pause)) this.pausedTables.delete(key);
  }

  /** Whether new prepares are refused, for all tables or for this one. */
  isPaused(table: TableRef, nowMs: number): boolean {
    return nowMs < this.pausedUntilMs || this.tablePause(table) !== undefined;
  }

  /** The bytes of documents that the writes of a job may still return; undefined for no limit. */
  replyRoomOf(job: number): number | undefined {
    return this.replyRoom.get(job);
  }

  setReplyRoom(job: number, bytes: number | undefined): void {
    if (bytes === undefined) this.replyRoom.delete(job);
    else this.replyRoom.set(job, bytes);
  }
}

function tableKey({ name, id }: TableRef): string {
  return `${name}/${id}`;
}
