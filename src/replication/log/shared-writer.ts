// Batches a node's records for one replica set and log stream onto a shared subject. Records queued during an append
// form the next message. A fragment joins by writing an anchor, a record on its own subject that points readers here. A barrier is an
// empty message that fences out the previous writer.
// - A session begins with this writer's barrier and ends when an append is rejected. Each message is fenced by the
// previous one.
// - A record is sent only within its anchor's session and message range, so any barrier closes all earlier anchors
// (I3).
// - Other records are returned to their shard, which falls back to its own subject.

import { type Appender, type AppendProgress, type AppendResult, createAppender } from "../../base/kernel/appender.js";
import type { Bytes } from "../../base/kernel/bytes.js";
import type {
  ActorId,
  AppendOutcome,
  Effects,
  LogRecord,
  LogSubject,
  Ticket,
  WorldMessage,
} from "../../base/kernel/effect.js";
import { none } from "../../base/kernel/effect.js";
import type { Hash } from "../../base/kernel/hash.js";
import type { Tickets } from "../../base/kernel/tickets.js";
import type { Continuation } from "../../data/fragment/record.js";
import { allSets } from "./replica-set.js";
import { encodeBarrier, encodeShared, entryBytes, released, type SharedEntry } from "./shared-message.js";

export interface Sharing {
  /** Sharing starts at this many records within `burstMs`. A single writer gains nothing from it. */
  readonly burstRecords: number;
  /** How many shared messages a record on a fragment's own subject may point to. This bounds a reader's search. */
  readonly anchorMessages: number;
}

export const defaultSharing: Sharing = { burstRecords: 3, anchorMessages: 256 };

const burstMs = 1;
const busyForMs = 1000;
/** Maximum size of a shared message. It is limited because reading one old record fetches its whole message. */
const messageBytes = 256 * 1024;
/** Larger records are appended separately. */
export const largestSharedRecordBytes = messageBytes / 4;

/** Permission for a fragment to continue its log in a range of this writer's shared messages. */
export interface Grant extends Continuation {
  readonly session: number;
}

export interface Offer extends SharedEntry {
  readonly from: ActorId;
  readonly grant: Grant;
}

/** Notifies a shard of the outcome of its record's append. */
export interface SharedAppended {
  readonly kind: "sharedAppended";
  readonly bytes: Bytes;
  /**
   * `returned`: will never be stored. `regressed`: likewise, and the subject lost messages. `full`: waiting for space;
   * another outcome follows.
   */
  readonly outcome: "stored" | "returned" | "regressed" | "unknown" | "full";
}

export class SharedWriter {
  private readonly appender: Appender;
  private phase: "closed" | "wanted" | "opening" | "open" = "closed";
  /** Unique on this node, so that a writer accepts no grant of another one. */
  private session: number;
  private barrierTicket: Ticket = 0;
  /** The number of the last message sent. */
  private number = 0;
  /** The subject's last sequence, as far as is known. */
  private lastSeq = 0;
  private waiting: Offer[] = [];
  private sent: readonly Offer[] = [];
  private isFull = false;
  private isFlushDue = false;
  private burstAtMs = Number.NEGATIVE_INFINITY;
  private burst = 0;
  private busyUntilMs = Number.NEGATIVE_INFINITY;

  constructor(
    readonly log: LogSubject,
    private readonly tickets: Tickets,
    private readonly hash: Hash,
    private readonly sharing: Sharing,
    readonly replicaSet: number = allSets,
  ) {
    this.session = tickets.next();
    this.appender = createAppender(log, tickets, log.subject);
  }

  /** Decides whether a fragment's log may continue in shared messages after its next record; undefined if not. */
  grant(nowMs: number): Grant | undefined {
    this.count(nowMs);
    if (nowMs > this.busyUntilMs) return undefined;
    if (this.phase === "closed") this.phase = "wanted";
    if (this.phase !== "open") return undefined;
    const { session, lastSeq: afterSeq, replicaSet } = this;
    const range = { session, afterSeq, untilNumber: this.number + this.sharing.anchorMessages };
    return replicaSet === allSets ? range : { ...range, replicaSet };
  }

  /** Whether no shard is waiting for this writer. */
  get isIdle(): boolean {
    return !this.appender.busy && this.waiting.length === 0;
  }

  /** Whether the grant is still valid for the next message. */
  accepts({ session, untilNumber }: Grant): boolean {
    return session === this.session && this.number < untilNumber && !this.isFull;
  }

  offer(offer: Offer, nowMs: number): void {
    this.count(nowMs);
    this.waiting.push(offer);
  }

  /** True once per required `flush`. The caller flushes after the queued steps, so that their records are included. */
  claimFlush(): boolean {
    if (this.isFlushDue || this.appender.busy || (this.waiting.length === 0 && this.phase !== "wanted")) return false;
    this.isFlushDue = true;
    return true;
  }

  flush(): Effects {
    this.isFlushDue = false;
    if (this.appender.busy) return none;
    const late = this.waiting.filter(({ grant }) => !this.accepts(grant));
    if (late.length > 0) this.waiting = this.waiting.filter(({ grant }) => this.accepts(grant));
    return [...tell(late, "returned"), ...(this.phase === "wanted" ? this.sendBarrier() : this.send())];
  }

  /** Returns undefined if the message is not for this writer. */
  on(message: WorldMessage): Effects | undefined {
    if (message.kind === "appended" && message.ticket === this.barrierTicket) return this.onBarrier(message.outcome);
    return this.onProgress(this.appender.on(message));
  }

  /** Handles a message read from this subject, which may arrive before its acknowledgement or instead of it. */
  seen(record: LogRecord): Effects {
    return this.onProgress(this.appender.seen(record)) ?? none;
  }

  /** Ends the session, which invalidates all grants. The outcome of the message in flight is still reported. */
  close(): void {
    this.phase = "closed";
    this.barrierTicket = 0;
    this.session = this.tickets.next();
  }

  private count(nowMs: number): void {
    if (nowMs - this.burstAtMs > burstMs) {
      this.burstAtMs = nowMs;
      this.burst = 0;
    }
    if (++this.burst >= this.sharing.burstRecords) this.busyUntilMs = nowMs + busyForMs;
  }

  private sendBarrier(): Effects {
    const { log, lastSeq } = this;
    this.phase = "opening";
    this.barrierTicket = this.tickets.next();
    const bytes = encodeBarrier(lastSeq, this.hash);
    return [{ kind: "append", log, bytes, expectedSeq: lastSeq, ticket: this.barrierTicket }];
  }

  /** No write waits for the barrier. If it fails, the next record triggers another one. */
  private onBarrier(outcome: AppendOutcome): Effects {
    this.barrierTicket = 0;
    this.number = 0;
    this.phase = outcome.kind === "stored" ? "open" : "closed";
    if (outcome.kind === "stored") this.lastSeq = outcome.seq;
    if (outcome.kind === "refused") this.lastSeq = outcome.lastSeq;
    return none;
  }

  private send(): Effects {
    if (this.waiting.length === 0) return none;
    let count = 0;
    let size = 0;
    for (const offer of this.waiting) {
      size += entryBytes(offer);
      if (count > 0 && size > messageBytes) break;
      count++;
    }
    this.sent = this.waiting.splice(0, count);
    const message = { number: ++this.number, previousSeq: this.lastSeq, entries: this.sent };
    return this.appender.submit(encodeShared(message, this.hash), this.lastSeq);
  }

  private onProgress(progress: AppendProgress | undefined): Effects | undefined {
    if (progress === undefined) return undefined;
    const { effects, result, waiting } = progress;
    if (waiting === "full" && !this.isFull) {
      this.isFull = true;
      return [...effects, ...tell(this.sent, "full"), ...tell(this.waiting.splice(0), "returned")];
    }
    if (result === undefined) return effects;
    const told = tell(this.sent, outcomeOf(result));
    this.sent = [];
    this.isFull = false;
    if (result.kind === "stored") this.lastSeq = result.seq;
    else this.close();
    return [...effects, ...told];
  }
}

function outcomeOf(result: AppendResult): SharedAppended["outcome"] {
  switch (result.kind) {
    case "stored":
      return "stored";
    case "overtaken":
      return "returned";
    case "tooLarge":
      return result.isCertain ? "returned" : "unknown";
    case "regressed":
    case "gone":
      return "regressed";
  }
}

function tell(offers: readonly Offer[], outcome: SharedAppended["outcome"]): Effects {
  return offers
    .filter(({ lsn }) => lsn !== released)
    .map(({ from, bytes }) => {
      const message: SharedAppended = { kind: "sharedAppended", bytes, outcome };
      return { kind: "tell", to: from, message };
    });
}
