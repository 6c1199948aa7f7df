// Throttles a replica copy to the rate that both hosts sustain without lag, or that the deadline requires if higher.
// - The rate always stays between the floor and the ceiling.
// - The cost is the bytes received plus a fixed overhead per entry.
// - Slower copies use smaller chunks, because each chunk blocks both hosts while it is processed.

export interface CopyBounds {
  readonly floorBytesPerS: number;
  readonly ceilingBytesPerS: number;
  /** Target chunk size, small enough not to block the event loop of either node. */
  readonly chunkBytes: number;
}

const mib = 1024 * 1024;

export const defaultCopyBounds: CopyBounds = {
  floorBytesPerS: 2 * mib,
  ceilingBytesPerS: 256 * mib,
  chunkBytes: mib / 4,
};

export interface CopyRate {
  readonly limits: CopyBounds;
  /** The rate that event-loop delay currently allows. */
  bytesPerS: number;
  /** The rate required to meet the deadline, or 0 if there is none. */
  neededBytesPerS: number;
  /** The rate that applies regardless of event-loop delay. */
  floorBytesPerS: number;
  /** Bytes that may be sent now; negative if more has been sent than the rate allows. */
  credit: number;
  creditAtMs: number;
  adjustedAtMs: number;
  decreasedAtMs: number;
}

/** Slow start: without lag, the rate reaches the ceiling within a second. */
const startBytesPerS = 8 * mib;
const adjustEveryMs = 50;
/** The measured delay is a moving average, so one stall is reported several times. It must count only once. */
const decreaseEveryMs = 400;
/** The event-loop delay of an idle node stays below this. */
const idleDelayMs = 4;
export const strainedLateMs = 12;
const growth = 1.25;
const stepBytesPerS = mib;
/** A busy node is never idle, so the rate must also recover, slowly, while the delay is moderate. */
const busyStepBytesPerS = mib / 4;
const decrease = 0.6;
const offLoopFloors = 4;
/** Commit latency above the minimum. Less than this is also caused by a busy CPU, or by the size of the commits. */
const overloadedDiskMs = 500;
/** Maximum accumulated credit, in milliseconds at the current rate. */
const burstMs = 12;
/** Chunk size, in milliseconds at the current rate. */
const chunkMs = 16;
const sealedChunkMs = 64;
const smallestChunkBytes = 32 * 1024;
/** The fixed cost of an entry, expressed in bytes. */
const entryBytes = 64;
/** Divides a chunk's size to give its maximum number of entries. */
const minEntryBytes = 128;
const minEntries = 64;
const maxEntries = 1024;

export function createCopyRate(limits: CopyBounds, nowMs: number): CopyRate {
  const bytesPerS = clamp(limits, startBytesPerS);
  const times = { creditAtMs: nowMs, adjustedAtMs: nowMs, decreasedAtMs: Number.NEGATIVE_INFINITY };
  return { limits, bytesPerS, neededBytesPerS: 0, floorBytesPerS: limits.floorBytesPerS, credit: 0, ...times };
}

/** Adapts the rate to `lateMs`, the larger event-loop delay of the source and the destination. */
export function adjustCopyRate(pace: CopyRate, lateMs: number, nowMs: number): void {
  if (nowMs - pace.adjustedAtMs < adjustEveryMs) return;
  pace.adjustedAtMs = nowMs;
  if (lateMs <= idleDelayMs) pace.bytesPerS = clamp(pace.limits, pace.bytesPerS * growth + stepBytesPerS);
  else if (lateMs < strainedLateMs) pace.bytesPerS = clamp(pace.limits, pace.bytesPerS + busyStepBytesPerS);
  if (lateMs < strainedLateMs || nowMs - pace.decreasedAtMs < decreaseEveryMs) return;
  pace.decreasedAtMs = nowMs;
  pace.bytesPerS = clamp(pace.limits, pace.bytesPerS * decrease);
}

/**
 * Raises the floor while the rows bypass both event loops and the disk keeps up. Event-loop delay then comes mostly from
 * requests, and slowing down would only postpone the relief that the copy brings.
 */
export function adjustFloor(pace: CopyRate, isOffLoop: boolean, diskLateMs: number): void {
  pace.floorBytesPerS = pace.limits.floorBytesPerS * (isOffLoop && diskLateMs < overloadedDiskMs ? offLoopFloors : 1);
}

export function rateOf({ limits, bytesPerS, neededBytesPerS, floorBytesPerS }: CopyRate): number {
  return clamp(limits, Math.max(bytesPerS, neededBytesPerS, floorBytesPerS));
}

/** Milliseconds until the next chunk may be requested. */
export function waitMs(pace: CopyRate, nowMs: number): number {
  const rate = rateOf(pace);
  pace.credit = Math.min((rate * burstMs) / 1000, pace.credit + ((nowMs - pace.creditAtMs) * rate) / 1000);
  pace.creditAtMs = nowMs;
  return pace.credit >= 0 ? 0 : (-pace.credit * 1000) / rate;
}

export function spend(pace: CopyRate, bytes: number): void {
  pace.credit -= bytes;
}

/** The size of a chunk whose rows are read or compared on the event loop. */
export function chunkBytesOf(pace: CopyRate): number {
  return bytesWithin(pace, chunkMs);
}

/** The size of a chunk that a worker thread prepares. Most of what it costs the event loops is independent of its size. */
export function sealedChunkBytesOf(pace: CopyRate): number {
  return bytesWithin(pace, sealedChunkMs);
}

function bytesWithin(pace: CopyRate, ms: number): number {
  return Math.min(pace.limits.chunkBytes, Math.max(smallestChunkBytes, Math.round((rateOf(pace) * ms) / 1000)));
}

/** The credit consumed by `count` entries with a total size of `bytes`. */
export function costBytes(bytes: number, count: number): number {
  return bytes + count * entryBytes;
}

/** Maximum entries in a chunk, so that building or applying it takes only a few milliseconds. */
export function entriesWithin(bytes: number): number {
  return Math.min(maxEntries, Math.max(minEntries, Math.floor(bytes / minEntryBytes)));
}

function clamp({ floorBytesPerS, ceilingBytesPerS }: CopyBounds, bytesPerS: number): number {
  return Math.min(ceilingBytesPerS, Math.max(floorBytesPerS, bytesPerS));
}
