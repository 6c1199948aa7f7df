// Limits a primary's write rate to what its slowest follower applies, once that follower's backlog keeps growing.
// Writes are acknowledged by the log, so nothing else would bound the backlog, the log's size or the time that the
// follower needs to take over.
// - The limit settles where the backlog is `targetBytes`, or takes `targetMs` to apply, whichever is less.
// - A follower that is catching up faster than the primary writes limits nothing.
// - Neither does one that has stopped: a failed replica must not make the fragment unavailable.

import { limits } from "../../../src/base/config/limits.js";
import { type Rate, RateLimiter } from "../../../src/base/flow/rate-limiter.js";
import type { NodeId } from "../../../src/base/names/subjects.js";

const targetMs = 8000;
const targetBytes = 16 * 1024 * 1024;
/** A smaller backlog is ignored, so a lightly used fragment is not slowed by the load on others. */
const minBacklogBytes = (): number => limits.recordBytes / 2;
const minBytesPerMs = 4;
const pollIntervalMs = 2000;
const stalledAfterMs = 10_000;
/** Writes that would wait longer than this are pushed back, and wait at their sender. */
const maxWaitMs = 1000;
const maxDebtMs = 3000;
const maxSamples = 256;

/** The bytes that this primary had written at an LSN. */
interface Sample {
  readonly lsn: number;
  readonly bytes: number;
}

interface Progress extends Sample {
  /** When the follower first reported this position. */
  readonly atMs: number;
  readonly backlogBytes: number;
  /** The follower's apply rate. It is known only while there is a backlog; otherwise the follower could be faster. */
  readonly bytesPerMs: number | undefined;
  readonly limitBytesPerMs: number;
}

export class WriteThrottle {
  private readonly samples: Sample[] = [];
  private readonly followers = new Map<NodeId, Progress>();
  private writtenBytes = 0;
  private polledAtMs = Number.NEGATIVE_INFINITY;
  private hasBacklog = false;
  private limitBytesPerMs = Number.POSITIVE_INFINITY;
  private readonly limiter = new RateLimiter(0);

  get isLimiting(): boolean {
    return this.limitBytesPerMs < Number.POSITIVE_INFINITY;
  }

  /** Counts a data record that is being appended. */
  charge(lsn: number, bytes: number, nowMs: number): void {
    if (this.samples.length === 0) this.samples.push({ lsn: lsn - 1, bytes: 0 });
    this.writtenBytes += bytes;
    if (!this.isLimiting) return;
    const maxBytes = (maxDebtMs - this.delayMs(nowMs)) * this.limitBytesPerMs;
    this.limiter.charge(this.rate, Math.min(bytes, maxBytes), nowMs);
  }

  /** How long the next record has to wait. */
  delayMs(nowMs: number): number {
    return this.isLimiting ? this.limiter.waitMs(this.rate, 0, nowMs) : 0;
  }

  /** Whether another write may join a queue of this size. */
  admits(queuedBytes: number, nowMs: number): boolean {
    return !this.isLimiting || (this.delayMs(nowMs) <= maxWaitMs && queuedBytes <= this.limitBytesPerMs * maxWaitMs);
  }

  /** Returns true if the followers should be polled now. `lsn` is that of the last record charged, or later. */
  startPoll(lsn: number, nowMs: number, isForced: boolean): boolean {
    if (nowMs - this.polledAtMs < pollIntervalMs) return false;
    const newBytes = this.writtenBytes - (this.samples.at(-1)?.bytes ?? 0);
    if (newBytes < minBacklogBytes() && !this.hasBacklog && !isForced) return false;
    this.polledAtMs = nowMs;
    if (lsn !== this.samples.at(-1)?.lsn) this.samples.push({ lsn, bytes: this.writtenBytes });
    // The first sample is kept, so that a very long backlog only loses precision.
    if (this.samples.length > maxSamples) this.samples.splice(1, 1);
    this.update(nowMs);
    return true;
  }

  /** Records a follower's reply to the last poll. */
  observe(node: NodeId, lsn: number, nowMs: number): void {
    const known = this.followers.get(node);
    if (known?.lsn === lsn) return;
    const bytes = this.bytesAt(lsn);
    const backlogBytes = (this.samples.at(-1)?.bytes ?? 0) - bytes;
    const before = known !== undefined && isActive(known, nowMs) ? known : undefined;
    const bytesPerMs = applyRate(before, bytes, nowMs);
    const limitBytesPerMs = limitFor(before, backlogBytes, bytesPerMs);
    this.followers.set(node, { lsn, bytes, atMs: nowMs, backlogBytes, bytesPerMs, limitBytesPerMs });
    this.update(nowMs);
  }

  /** Whether the follower reported a new position recently. */
  isAdvancing(node: NodeId, nowMs: number): boolean {
    const known = this.followers.get(node);
    return known !== undefined && isActive(known, nowMs);
  }

  private get rate(): Rate {
    return { name: "bytes", perSecond: 1000 * this.limitBytesPerMs };
  }

  private update(nowMs: number): void {
    const active = [...this.followers.values()].filter((follower) => isActive(follower, nowMs));
    this.hasBacklog = active.some(({ backlogBytes }) => backlogBytes >= minBacklogBytes());
    this.limitBytesPerMs = Math.min(...active.map(({ limitBytesPerMs }) => limitBytesPerMs));
  }

  /** Interpolates between samples. Records of earlier primaries are assumed to be as large as the first ones here. */
  private bytesAt(lsn: number): number {
    const index = Math.max(
      0,
      this.samples.findLastIndex((sample) => sample.lsn <= lsn),
    );
    const [from, to] = [this.samples[index], this.samples[index + 1]];
    if (from === undefined || to === undefined) return from?.bytes ?? 0;
    return from.bytes + ((to.bytes - from.bytes) * (lsn - from.lsn)) / (to.lsn - from.lsn);
  }
}

function isActive({ atMs }: Progress, nowMs: number): boolean {
  return nowMs - atMs < stalledAfterMs;
}

/** Estimates a follower's apply rate as a moving average, because the log is delivered in bursts. */
function applyRate(before: Progress | undefined, bytes: number, nowMs: number): number | undefined {
  if (before === undefined || before.backlogBytes < minBacklogBytes() || bytes <= before.bytes) return undefined;
  const latest = (bytes - before.bytes) / Math.max(1, nowMs - before.atMs);
  return (latest + (before.bytesPerMs ?? latest)) / 2;
}

/**
 * The write rate limit: twice the follower's rate at half the target backlog, down to half its rate at twice the
 * target.
 */
function limitFor(before: Progress | undefined, backlogBytes: number, bytesPerMs: number | undefined): number {
  const unlimited = Number.POSITIVE_INFINITY;
  if (before === undefined || bytesPerMs === undefined || backlogBytes < minBacklogBytes()) return unlimited;
  if (before.limitBytesPerMs === unlimited && backlogBytes <= before.backlogBytes) return unlimited;
  const factor = Math.max(2 * minBacklogBytes(), Math.min(targetBytes, bytesPerMs * targetMs)) / backlogBytes;
  return factor > 2 ? unlimited : Math.max(minBytesPerMs, bytesPerMs * Math.max(0.5, factor));
}
