// Applies `--log-retention`: decides how much history each log stream keeps, and reports the time that the log covers.
// - History is kept until it reaches the configured size, the configured age, or its share of the disk.
// - A stream gets an equal part of the space, and whatever the others leave unused.
// - Ages are read from the streams, so they survive a change of leader. No record expires early.

import { type Effects, none, type StreamState, type Ticket, type WorldMessage } from "../../src/base/kernel/effect.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import { streams } from "../../src/base/names/subjects.js";
import type { LogCoverage } from "../../src/control/health/report.js";
import type { LeaderConfig } from "./config.js";
import { logTuning } from "./tuning.js";

/** The free space for one copy of the log, or undefined if it is unknown. */
export type LogSpace = () => number | undefined;

/** For copies, the log may take this share of the sum of its size and the free space. */
const copyDiskShare = 0.5;
/** If the free space is unknown, a stream may reach this multiple of the default history instead. */
const copyLagFactor = 64;

interface Tracked {
  stream: StreamState;
  /** All records below this sequence are older than the retention time. */
  expiredBelow: number;
  /** The next record whose expiry is awaited. Its time is unknown until it has been read. */
  mark: { readonly seq: number; readonly ticket: Ticket; timeMs?: number } | undefined;
}

export interface History {
  /** The size up to which the stream keeps records that no replica needs. */
  readonly bytes: number;
  readonly expiredBelow: number;
}

export class LogBudget {
  private readonly tracked = new Map<number, Tracked>();

  constructor(
    private readonly config: LeaderConfig,
    private readonly tickets: Tickets,
    private readonly freeBytes: LogSpace = () => undefined,
  ) {}

  /** Takes the result of polling a stream. */
  observe(group: number, stream: StreamState, wallMs: number): Effects {
    const known = this.tracked.get(group);
    const isSame = known?.stream.created === stream.created && known.stream.lastSeq <= stream.lastSeq;
    const tracked = isSame ? { ...known, stream } : { stream, expiredBelow: 0, mark: undefined };
    this.tracked.set(group, tracked);
    return this.advance(group, tracked, wallMs);
  }

  on(message: WorldMessage, wallMs: number): Effects | undefined {
    if (message.kind !== "logRead") return undefined;
    for (const [group, tracked] of this.tracked) {
      if (tracked.mark?.ticket !== message.ticket) continue;
      if (message.outcome.kind !== "record") return none;
      tracked.mark.timeMs = message.outcome.record.timeMs;
      return this.advance(group, tracked, wallMs);
    }
    return undefined;
  }

  /** `defaultBytes` is what the stream keeps without the option. A short disk never reduces it below that. */
  historyOf(group: number, defaultBytes: number): History {
    const { logRetention } = this.config;
    if (logRetention === undefined) return { bytes: defaultBytes, expiredBelow: 0 };
    const own = this.tracked.get(group);
    const othersBytes = this.totalBytes() - (own?.stream.bytes ?? 0);
    const partOf = (total: number): number => Math.max(total / this.tracked.size, total - othersBytes);
    const bytes = Math.min(partOf(this.sizeLimit()), Math.max(defaultBytes, partOf(this.diskLimit())));
    return { bytes, expiredBelow: own?.expiredBelow ?? 0 };
  }

  /** Whether the stream may grow further for the copies that need its records. */
  hasRoomForCopies(group: number): boolean {
    const free = this.freeBytes();
    if (free !== undefined) return this.totalBytes() < copyDiskShare * (this.totalBytes() + free);
    return (this.tracked.get(group)?.stream.bytes ?? 0) < copyLagFactor * this.config.logRetainBytes;
  }

  /** Undefined until a stream has been polled. */
  coverage(wallMs: number): LogCoverage | undefined {
    if (this.tracked.size === 0) return undefined;
    const trimmed = [...this.tracked.values()].filter(({ stream }) => stream.firstSeq > 1 && stream.messages > 1);
    const agesMs = trimmed.map(({ stream }) => Math.max(0, wallMs - (stream.firstMs ?? wallMs)));
    const { logRetention } = this.config;
    const limitBytes = logRetention && Math.floor(Math.min(this.sizeLimit(), this.diskLimit()));
    return {
      bytes: this.totalBytes(),
      coveredMs: agesMs.length === 0 ? null : Math.min(...agesMs),
      ...(logRetention?.ms !== undefined && { retentionMs: logRetention.ms }),
      ...(limitBytes !== undefined && { limitBytes }),
    };
  }

  /** Moves the mark past what has expired, and reads the time of the next one. */
  private advance(group: number, tracked: Tracked, wallMs: number): Effects {
    const retentionMs = this.config.logRetention?.ms;
    if (retentionMs === undefined) return none;
    const { mark, stream } = tracked;
    if (mark?.timeMs !== undefined) {
      if (wallMs - mark.timeMs < retentionMs) return none;
      // The marked record stays, as evidence that the stream covers the whole time.
      tracked.expiredBelow = mark.seq;
    }
    // A mark that could not be read may be damaged, so the next one lies beyond it.
    const fromSeq = Math.max(stream.firstSeq, tracked.expiredBelow, mark?.seq ?? 0);
    const remaining = stream.lastSeq - fromSeq;
    tracked.mark = undefined;
    if (remaining <= (this.config.logTailKept ?? logTuning.tailKept)) return none;
    const [seq, ticket] = [fromSeq + Math.ceil(remaining * logTuning.expiryStep), this.tickets.next()];
    tracked.mark = { seq, ticket };
    return [{ kind: "readLog", log: { stream: streams.log(group), subject: ">" }, at: "exact", seq, ticket }];
  }

  private totalBytes(): number {
    return [...this.tracked.values()].reduce((sum, { stream }) => sum + stream.bytes, 0);
  }

  private sizeLimit(): number {
    return (this.config.logRetention?.bytes ?? Number.POSITIVE_INFINITY) / this.config.partitions;
  }

  /** If the free space is unknown, only a configured size allows more than the default. */
  private diskLimit(): number {
    const free = this.freeBytes();
    if (free === undefined) return this.config.logRetention?.bytes ?? 0;
    return logTuning.diskShare * (this.totalBytes() + free / this.config.partitions);
  }
}
