// Simulates JetStream's streams, fenced appends, reads and subscriptions, including their observed failure modes.
// - An append's expected sequence is checked on arrival, which may be long after the sender timed out.
// - A timeout is reported as `unknown`.
// - Reads may see stale state, as from a former stream leader. Appends never do.
// - A subscription delivers in order and skips only removed records. Truncation is reported as `regressed`.

import type { AppendOutcome, LogRecord, LogSubject, ReadOutcome, StreamOutcome } from "../../src/base/kernel/effect.js";
import type { Random } from "../../src/base/kernel/random.js";
import { isLogStream, isSharedLog, segmentOfSubject } from "../../src/base/names/subjects.js";
import { batchPeriodMs, expeditedForMs } from "../../src/replication/log/pull-pace.js";
import { type Alarm, type Clock, epochMs } from "./clock.js";
import type { Network } from "./network.js";

export interface Stored extends LogRecord {
  readonly subject: string;
  /** The sending host, visible only to checkers. */
  readonly writer: string;
  readonly expectedSeq?: number;
}

interface Stream {
  readonly name: string;
  /** Maximum records per subject, or 0 for no limit. */
  readonly keep: number;
  created: string;
  records: Stored[];
  firstSeq: number;
  lastSeq: number;
  last: Map<string, number>;
  bytes: number;
}

/** The log server's failure rates and delays, drawn for each run. */
export interface LogConditions {
  /** Share of answers to appends and reads that are lost. */
  lostAcks: number;
  /** Share of appends refused as certainly not stored. */
  notStored: number;
  /** Share of appends that are delayed, by up to `lateMs`. */
  late: number;
  lateMs: number;
  /** Share of reads answered from an older prefix, up to `staleRecords` back. */
  staleReads: number;
  staleRecords: number;
  /** Longest delay of a tail behind the stream. */
  tailDelayMs: number;
  /** Share of deliveries that stall until the watchdog replaces the consumer. */
  tailStalls: number;
  syncMs: number;
}

export const calmLog: LogConditions = {
  lostAcks: 0,
  notStored: 0,
  late: 0,
  lateMs: 0,
  staleReads: 0,
  staleRecords: 0,
  tailDelayMs: 3,
  tailStalls: 0,
  syncMs: 0.5,
};

export type TailMessage =
  | {
      readonly kind: "followed";
      readonly stream: string;
      readonly subject: string;
      readonly record: LogRecord;
      readonly pending: number;
    }
  | {
      readonly kind: "followNews";
      readonly stream: string;
      readonly news: "idle" | "regressed" | "recreated" | "gone";
      readonly lastSeq: number;
      readonly created: string;
    };

interface Tail {
  readonly host: string;
  readonly stream: string;
  readonly deliver: (message: TailMessage) => void;
  subjects: ReadonlySet<string> | undefined;
  nextSeq: number;
  /** Timestamp of the last delivered record, if any. */
  lastTimeMs: number | undefined;
  created: string | undefined;
  /** Deliveries never overtake each other. */
  lastDeliveryMs: number;
  pump: Alarm | undefined;
  pumpAtMs: number;
  /** A slow consumer takes nothing before this time. */
  busyUntilMs: number;
  closed: boolean;
  toldGone: boolean;
}

/** The server's name on the simulated network. */
export const logServer = "log";
const idleEveryMs = 1000;
const tailWatchdogMs = 1000;
const tailBatch = 64;

export class LogServer {
  conditions: LogConditions = { ...calmLog };
  private readonly streams = new Map<string, Stream>();
  private readonly tails = new Map<string, Tail>();
  private readonly tailsOf = new Map<string, Set<Tail>>();
  /** Hosts that consume fragment logs at a limited rate, in bytes per second and stream. */
  readonly slowConsumers = new Map<string, number>();
  /** Holds back the records of fragment logs for as long as a node's pulls can. */
  batchesTails = false;
  private readonly expeditedUntilMs = new Map<string, number>();
  private downUntilMs = 0;
  private pausedUntilMs = 0;
  private readonly streamPausedUntilMs = new Map<string, number>();
  private readonly fullUntilMs = new Map<string, number>();
  /** Called for every record that is stored, in order. */
  readonly onStored: ((stream: string, record: Stored) => void)[] = [];
  /** Lets a mutant disable the fence. */
  fenced: (writer: string, log: LogSubject) => boolean = () => true;
  readonly counts = { stored: 0, refused: 0, unknown: 0, late: 0, stale: 0, lostRecords: 0, logMoves: 0 };

  constructor(
    private readonly clock: Clock,
    private readonly network: Network,
    private readonly random: Random,
  ) {}

  create(name: string, keep = 0): void {
    this.streams.set(name, {
      name,
      keep,
      created: this.stamp(),
      records: [],
      firstSeq: 1,
      lastSeq: 0,
      last: new Map(),
      bytes: 0,
    });
  }

  append(
    host: string,
    log: LogSubject,
    bytes: Uint8Array,
    expectedSeq: number,
    timeoutMs: number,
    answer: (outcome: AppendOutcome) => void,
  ): void {
    const kept = bytes.slice();
    const once = this.once(timeoutMs, { kind: "unknown" }, answer);
    const { notStored, late, lateMs } = this.conditions;
    if (notStored > 0 && this.random.next() < notStored) {
      this.clock.after(this.network.transitMs(host, logServer), () =>
        once({ kind: "notStored", why: "no responders" }),
      );
      return;
    }
    const lingers = late > 0 && this.random.next() < late;
    if (lingers) this.counts.late++;
    this.travel(host, log.stream, lingers ? this.random.next() * lateMs : 0, (state) => {
      if (state === "down") return;
      const outcome = this.store(host, log, kept, expectedSeq);
      this.sendBack(host, this.conditions.syncMs, () => once(outcome));
    });
  }

  read(
    host: string,
    log: LogSubject,
    at: "last" | "exact" | "next",
    seq: number,
    timeoutMs: number,
    answer: (outcome: ReadOutcome) => void,
  ): void {
    const once = this.once(timeoutMs, { kind: "unknown" }, answer);
    this.travel(host, log.stream, 0, (state) => {
      if (state === "down") return;
      const outcome = this.lookUp(log, at, seq);
      this.sendBack(host, 0, () => once(outcome));
    });
  }

  readStream(host: string, name: string, timeoutMs: number, answer: (outcome: StreamOutcome) => void): void {
    const once = this.once<StreamOutcome>(timeoutMs, { kind: "unknown" }, answer);
    this.travel(host, name, 0, (state) => {
      if (state === "down") return;
      const stream = this.streams.get(name);
      const outcome: StreamOutcome =
        stream === undefined
          ? { kind: "gone" }
          : {
              kind: "state",
              state: {
                firstSeq: stream.firstSeq,
                firstMs: stream.records[0]?.timeMs,
                lastSeq: stream.lastSeq,
                messages: stream.records.length,
                bytes: stream.bytes,
                created: stream.created,
              },
            };
      this.sendBack(host, 0, () => once(outcome));
    });
  }

  /** Creates the stream unless it exists. */
  add(host: string, name: string): void {
    this.travel(host, name, 0, (state) => {
      if (state !== "down" && !this.streams.has(name)) this.create(name);
    });
  }

  trim(host: string, name: string, belowSeq: number): void {
    this.travel(host, name, 0, (state) => {
      const stream = this.streams.get(name);
      if (state === "down" || stream === undefined) return;
      this.dropHead(stream, belowSeq);
      // As in JetStream, a purge beyond the end advances the next sequence.
      stream.lastSeq = Math.max(stream.lastSeq, belowSeq - 1);
    });
  }

  follow(
    host: string,
    actor: string,
    name: string,
    fromSeq: number,
    deliver: (message: TailMessage) => void,
    subjects?: readonly string[],
  ): void {
    this.unfollow(host, actor, name);
    const tail: Tail = {
      host,
      stream: name,
      deliver,
      subjects: subjects && new Set(subjects),
      nextSeq: Math.max(1, fromSeq),
      lastTimeMs: undefined,
      created: undefined,
      lastDeliveryMs: 0,
      pump: undefined,
      pumpAtMs: 0,
      busyUntilMs: 0,
      closed: false,
      toldGone: false,
    };
    this.tails.set(tailKey(host, actor, name), tail);
    const there = this.tailsOf.get(name);
    if (there === undefined) this.tailsOf.set(name, new Set([tail]));
    else there.add(tail);
    this.pumpAfter(tail, this.network.transitMs(host, logServer) * 2);
  }

  refilter(host: string, actor: string, name: string, subjects: readonly string[] | undefined): void {
    const tail = this.tails.get(tailKey(host, actor, name));
    if (tail === undefined) return;
    tail.subjects = subjects && new Set(subjects);
    this.pumpAfter(tail, this.network.transitMs(host, logServer) * 4);
  }

  unfollow(host: string, actor: string, name: string): void {
    this.close(tailKey(host, actor, name));
  }

  expedite(host: string): void {
    this.expeditedUntilMs.set(host, this.clock.nowMs + expeditedForMs);
    if (this.batchesTails) for (const tail of this.tails.values()) if (tail.host === host) this.pumpAfter(tail, 0);
  }

  forget(host: string, actor: string | undefined): void {
    const prefix = actor === undefined ? `${host}|` : `${host}|${actor}|`;
    for (const key of [...this.tails.keys()]) if (key.startsWith(prefix)) this.close(key);
  }

  // Fault injection.

  /** Takes the server down. Requests in progress are lost. */
  crash(forMs: number): void {
    this.downUntilMs = this.clock.nowMs + forMs;
  }

  /** Freezes the server. Requests that arrive meanwhile are executed afterwards. */
  pause(forMs: number): void {
    this.pausedUntilMs = this.clock.nowMs + forMs;
  }

  pauseStream(name: string, forMs: number): void {
    this.streamPausedUntilMs.set(name, this.clock.nowMs + forMs);
  }

  fill(name: string, forMs: number): void {
    this.fullUntilMs.set(name, this.clock.nowMs + forMs);
  }

  heal(): void {
    this.conditions = { ...calmLog };
    this.downUntilMs = 0;
    this.pausedUntilMs = 0;
    this.streamPausedUntilMs.clear();
    this.fullUntilMs.clear();
    this.slowConsumers.clear();
  }

  /** Loses the newest `count` records of a stream, as a bit flip and a crash do; the last sequence moves back. */
  loseTail(name: string, count: number): number {
    const stream = this.streams.get(name);
    if (stream === undefined) return 0;
    const lost = stream.records.splice(Math.max(0, stream.records.length - count));
    const first = lost[0];
    if (first === undefined) return 0;
    stream.lastSeq = first.seq - 1;
    this.counts.lostRecords += lost.length;
    this.reindex(stream);
    return lost.length;
  }

  /** Drops one record in the middle, which subscriptions silently skip. */
  loseOne(name: string, pick: number): number | undefined {
    const stream = this.streams.get(name);
    if (stream === undefined || stream.records.length < 3) return undefined;
    const at = 1 + Math.floor(pick * (stream.records.length - 2));
    const [lost] = stream.records.splice(at, 1);
    this.counts.lostRecords++;
    this.reindex(stream);
    return lost?.seq;
  }

  /** Deletes the stream and makes an empty one of the same name. */
  recreate(name: string): void {
    const stream = this.streams.get(name);
    if (stream === undefined) return;
    this.counts.lostRecords += stream.records.length;
    this.create(name, stream.keep);
  }

  /** Copies all streams. The returned function puts that copy back. */
  copy(): () => void {
    const copied = structuredClone(this.streams);
    return () => {
      this.streams.clear();
      for (const [name, stream] of structuredClone(copied)) this.streams.set(name, stream);
    };
  }

  streamNames(): string[] {
    return [...this.streams.keys()];
  }

  /** What the stream holds now, for checkers and faults. */
  records(name: string): readonly Stored[] {
    return this.streams.get(name)?.records ?? [];
  }

  private store(host: string, log: LogSubject, bytes: Uint8Array, expectedSeq: number): AppendOutcome {
    const stream = this.streams.get(log.stream);
    if (stream === undefined) return { kind: "gone" };
    const lastSeq = stream.last.get(log.subject) ?? 0;
    if (lastSeq !== expectedSeq && this.fenced(host, log)) {
      this.counts.refused++;
      return { kind: "refused", lastSeq };
    }
    if ((this.fullUntilMs.get(log.stream) ?? 0) > this.clock.nowMs)
      return { kind: "full", why: "maximum bytes exceeded" };
    const seq = stream.lastSeq + 1;
    const timeMs = epochMs + Math.floor(this.clock.nowMs);
    const record: Stored = { seq, bytes, timeMs, subject: log.subject, writer: host, expectedSeq };
    stream.records.push(record);
    stream.lastSeq = seq;
    stream.last.set(log.subject, seq);
    stream.bytes += bytes.length;
    if (stream.keep > 0) this.dropOlder(stream, log.subject);
    this.counts.stored++;
    if (lastSeq === 0 && !isSharedLog(log.subject) && segmentOfSubject(log.subject) > 0) this.counts.logMoves++;
    for (const told of this.onStored) told(log.stream, record);
    for (const tail of this.tailsOf.get(log.stream) ?? [])
      if (isSelected(tail, record)) this.pumpAfter(tail, this.tailDelayMs() + this.batchDelayMs(tail));
    return { kind: "stored", seq };
  }

  private dropOlder(stream: Stream, subject: string): void {
    const there = stream.records.filter((record) => record.subject === subject);
    const old = new Set(there.slice(0, Math.max(0, there.length - stream.keep)));
    if (old.size === 0) return;
    stream.records = stream.records.filter((record) => !old.has(record));
    stream.firstSeq = stream.records[0]?.seq ?? stream.lastSeq;
  }

  private lookUp(log: LogSubject, at: "last" | "exact" | "next", seq: number): ReadOutcome {
    const stream = this.streams.get(log.stream);
    if (stream === undefined) return { kind: "gone" };
    const { staleReads, staleRecords } = this.conditions;
    let { records } = stream;
    if (staleReads > 0 && stream.keep === 0 && this.random.next() < staleReads) {
      this.counts.stale++;
      records = records.slice(0, Math.max(0, records.length - this.random.below(staleRecords + 1)));
    }
    const record = find(records, log.subject, at, seq);
    if (record === undefined) return { kind: "none" };
    const copy = { seq: record.seq, bytes: record.bytes.slice(), timeMs: record.timeMs };
    const fence = at === "last" ? record.expectedSeq : undefined;
    return { kind: "record", record: fence ? { ...copy, fence } : copy };
  }

  private dropHead(stream: Stream, belowSeq: number): void {
    if (belowSeq <= stream.firstSeq) return;
    let count = 0;
    while (count < stream.records.length && (stream.records[count]?.seq ?? belowSeq) < belowSeq) count++;
    stream.records.splice(0, count);
    stream.firstSeq = belowSeq;
    this.reindex(stream);
  }

  /** Recomputes the fences. As in JetStream, a subject without records expects sequence 0. */
  private reindex(stream: Stream): void {
    stream.last = new Map();
    stream.bytes = 0;
    for (const record of stream.records) {
      stream.last.set(record.subject, record.seq);
      stream.bytes += record.bytes.length;
    }
  }

  /** Sends a request to the server. A frozen server or stream delays it, and a partition delays or drops it. */
  private travel(host: string, stream: string, extraMs: number, arrive: (state: "up" | "down") => void): void {
    const cut = this.network.isBlocked(host, logServer);
    // Data buffered in a broken connection may arrive after the link recovers.
    if (cut && this.random.next() < 0.5) return;
    const delayMs = this.network.transitMs(host, logServer) + extraMs + (cut ? this.random.next() * 4000 : 0);
    this.clock.after(delayMs, () => {
      if (cut && this.network.isBlocked(host, logServer)) return;
      this.whenAwake(stream, arrive);
    });
  }

  private whenAwake(stream: string, arrive: (state: "up" | "down") => void): void {
    if (this.downUntilMs > this.clock.nowMs) return arrive("down");
    const wakeMs = Math.max(this.pausedUntilMs, this.streamPausedUntilMs.get(stream) ?? 0);
    if (wakeMs <= this.clock.nowMs) return arrive("up");
    this.clock.at(wakeMs + this.random.next(), () => this.whenAwake(stream, arrive));
  }

  private sendBack(host: string, extraMs: number, deliver: () => void): void {
    if (this.network.isBlocked(logServer, host)) return;
    if (this.conditions.lostAcks > 0 && this.random.next() < this.conditions.lostAcks) return;
    this.clock.after(extraMs + this.network.transitMs(logServer, host), deliver);
  }

  private once<T>(timeoutMs: number, late: T, answer: (outcome: T) => void): (outcome: T) => void {
    let open = true;
    const finish = (outcome: T): void => {
      if (!open) return;
      open = false;
      alarm.cancelled = true;
      answer(outcome);
    };
    const alarm = this.clock.after(timeoutMs, () => {
      this.counts.unknown++;
      finish(late);
    });
    return finish;
  }

  private tailDelayMs(): number {
    return this.random.next() * this.conditions.tailDelayMs;
  }

  private batchDelayMs({ host, stream }: Tail): number {
    const { nowMs } = this.clock;
    const isHeld = this.batchesTails && isLogStream(stream) && nowMs >= (this.expeditedUntilMs.get(host) ?? 0);
    return isHeld ? batchPeriodMs - (nowMs % batchPeriodMs) : 0;
  }

  private pumpAfter(tail: Tail, delayMs: number): void {
    const atMs = Math.max(tail.busyUntilMs, this.clock.nowMs + delayMs);
    if (tail.pump !== undefined && !tail.pump.cancelled) {
      if (tail.pumpAtMs <= atMs) return;
      tail.pump.cancelled = true;
    }
    tail.pumpAtMs = atMs;
    tail.pump = this.clock.at(atMs, () => {
      tail.pump = undefined;
      if (!tail.closed) this.pump(tail);
    });
  }

  private pump(tail: Tail): void {
    const blocked =
      this.network.isBlocked(logServer, tail.host) ||
      this.network.isBlocked(tail.host, logServer) ||
      this.downUntilMs > this.clock.nowMs ||
      this.pausedUntilMs > this.clock.nowMs ||
      (this.streamPausedUntilMs.get(tail.stream) ?? 0) > this.clock.nowMs;
    if (blocked || (this.conditions.tailStalls > 0 && this.random.next() < this.conditions.tailStalls)) {
      this.pumpAfter(tail, tailWatchdogMs * (0.5 + this.random.next()));
      return;
    }
    const stream = this.streams.get(tail.stream);
    if (stream === undefined) {
      if (!tail.toldGone)
        this.tell(tail, { kind: "followNews", stream: tail.stream, news: "gone", lastSeq: 0, created: "" });
      tail.toldGone = true;
      this.pumpAfter(tail, tailWatchdogMs);
      return;
    }
    if (this.startsOver(tail, stream)) return;
    this.deliverNext(tail, stream);
  }

  private startsOver(tail: Tail, stream: Stream): boolean {
    const { created, lastSeq } = stream;
    const recreated = tail.created !== undefined && tail.created !== created;
    const regressed = lastSeq < tail.nextSeq - 1 || wasReplaced(tail, stream);
    tail.created = created;
    if (!recreated && !regressed) return false;
    tail.nextSeq = stream.firstSeq;
    tail.lastTimeMs = undefined;
    this.tell(tail, {
      kind: "followNews",
      stream: tail.stream,
      news: recreated ? "recreated" : "regressed",
      lastSeq,
      created,
    });
    this.pumpAfter(tail, this.tailDelayMs());
    return true;
  }

  private deliverNext(tail: Tail, stream: Stream): void {
    const records = stream.records
      .slice(firstAtOrAbove(stream.records, tail.nextSeq))
      .filter((record) => isSelected(tail, record));
    let at = 0;
    const bytesPerS = tail.stream.startsWith("FORESHARD_LOG_") ? this.slowConsumers.get(tail.host) : undefined;
    const end = Math.min(records.length, at + (bytesPerS === undefined ? tailBatch : 1));
    for (; at < end; at++) {
      const stored = records[at];
      if (stored === undefined) break;
      tail.nextSeq = stored.seq + 1;
      tail.lastTimeMs = stored.timeMs;
      const { seq, bytes, timeMs } = stored;
      if (bytesPerS !== undefined)
        tail.busyUntilMs = this.clock.nowMs + Math.min(2000, (1000 * bytes.length) / bytesPerS);
      const pending = records.length - at - 1;
      const record = { seq, bytes: bytes.slice(), timeMs };
      this.tell(tail, { kind: "followed", stream: tail.stream, subject: stored.subject, record, pending });
    }
    if (at < records.length) return this.pumpAfter(tail, this.tailDelayMs());
    const news = { kind: "followNews", stream: tail.stream, news: "idle", lastSeq: stream.lastSeq } as const;
    this.tell(tail, { ...news, created: stream.created });
    this.pumpAfter(tail, idleEveryMs * (0.8 + this.random.next() * 0.4));
  }

  private tell(tail: Tail, message: TailMessage): void {
    const atMs = Math.max(tail.lastDeliveryMs, this.clock.nowMs + this.network.transitMs(logServer, tail.host));
    tail.lastDeliveryMs = atMs;
    this.clock.at(atMs, () => {
      if (!tail.closed) tail.deliver(message);
    });
  }

  private close(key: string): void {
    const tail = this.tails.get(key);
    if (tail === undefined) return;
    this.tails.delete(key);
    this.tailsOf.get(tail.stream)?.delete(tail);
    tail.closed = true;
    if (tail.pump !== undefined) tail.pump.cancelled = true;
  }

  private stamp(): string {
    return `${epochMs + Math.floor(this.clock.nowMs)}-${this.random.hex(4)}`;
  }
}

function isSelected({ subjects }: Tail, { subject }: Stored): boolean {
  return subjects === undefined || subjects.has(subject);
}

function tailKey(host: string, actor: string, stream: string): string {
  return `${host}|${actor}|${stream}`;
}

function firstAtOrAbove(records: readonly Stored[], seq: number): number {
  let low = 0;
  let high = records.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((records[middle]?.seq ?? seq) < seq) low = middle + 1;
    else high = middle;
  }
  return low;
}

function find(
  records: readonly Stored[],
  subject: string,
  at: "last" | "exact" | "next",
  seq: number,
): Stored | undefined {
  if (at === "last") {
    for (let i = records.length - 1; i >= 0; i--) if (records[i]?.subject === subject) return records[i];
    return undefined;
  }
  for (let i = firstAtOrAbove(records, seq); i < records.length; i++) {
    const record = records[i];
    if (record === undefined || (at === "exact" && record.seq !== seq)) return undefined;
    if (record.subject === subject || (at === "exact" && subject === ">")) return record;
  }
  return undefined;
}

/** Detects that a truncated stream reused the last delivered sequence, in the same way as the real runtime. */
function wasReplaced(tail: Tail, { records, firstSeq }: Stream): boolean {
  const seq = tail.nextSeq - 1;
  if (tail.lastTimeMs === undefined || seq < firstSeq) return false;
  const there = records[firstAtOrAbove(records, seq)];
  return there?.seq === seq && there.timeMs !== tail.lastTimeMs;
}
