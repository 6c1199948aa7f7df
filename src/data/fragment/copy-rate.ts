// Throttles a replica copy to the rate that both hosts sustain without lag, or that the deadline requires if higher.
// - The rate stays between the floor and the ceiling. A copy that is not urgent may have a lower floor.
// - The rate grows only while it holds the copy back, so that a decrease takes effect at once.
// - The cost is the bytes received plus a fixed overhead per entry.
// - Slower copies use smaller chunks, because each chunk blocks both hosts while it is processed.

export interface CopyBounds {
  readonly floorBytesPerS: number;
  /** The floor of a copy that is not urgent. All of a node's copies together must be harmless at this rate. */
  readonly relaxedFloorBytesPerS?: number;
  readonly ceilingBytesPerS: number;
  /** Target chunk size, small enough not to block the event loop of either node. */
  readonly chunkBytes: number;
}

const mib = 1024 * 1024;

export const defaultCopyBounds: CopyBounds = {
  floorBytesPerS: 2 * mib,
  relaxedFloorBytesPerS: mib / 8,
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
  /** The copy has waited for credit since the last adjustment. */
  hasWaited: boolean;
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
/** A busy node is never idle, so the rate must also recover, slowly, while the delay is moderate. */
const busyGrowth = 1.05;
const decrease = 0.6;
const offLoopFloors = 4;
/** Commit latency above the minimum. Less than this is also caused by a busy CPU, or by the size of the commits. */
const overloadedDiskMs = 500;
/** Maximum accumulated credit, in milliseconds at the current rate. */
const burstMs = 12;
/** Chunk size, in milliseconds at the current rate. */
const chunkMs = 16;
const sealedChunkMs = 256;
const smallestChunkBytes = 32 * 1024;
/** The fixed cost of an entry, expressed in bytes. */
const entryBytes = 64;
/** Divides a chunk's size to give its maximum number of entries. */
const minEntryBytes = 128;
const minEntries = 64;
const maxEntries = 1024;

/** `movePace` is that of the node's `MovePacer`. */
export function createCopyRate(limits: CopyBounds, nowMs: number, movePace = 1): CopyRate {
  const { floorBytesPerS, ceilingBytesPerS } = limits;
  const bytesPerS = Math.min(ceilingBytesPerS, movePace * startBytesPerS);
  const times = { creditAtMs: nowMs, adjustedAtMs: nowMs, decreasedAtMs: Number.NEGATIVE_INFINITY };
  return { limits, bytesPerS, neededBytesPerS: 0, floorBytesPerS, credit: 0, hasWaited: false, ...times };
}

/** Adapts the rate to `lateMs`, the larger event-loop delay of the source and the destination. */
export function adjustCopyRate(pace: CopyRate, lateMs: number, nowMs: number): void {
  if (nowMs - pace.adjustedAtMs < adjustEveryMs) return;
  pace.adjustedAtMs = nowMs;
  if (lateMs < strainedLateMs && pace.hasWaited)
    pace.bytesPerS = clamp(pace, pace.bytesPerS * (lateMs <= idleDelayMs ? growth : busyGrowth));
  pace.hasWaited = false;
  if (lateMs < strainedLateMs || nowMs - pace.decreasedAtMs < decreaseEveryMs) return;
  pace.decreasedAtMs = nowMs;
  pace.bytesPerS = clamp(pace, pace.bytesPerS * decrease);
}

export interface CopyConditions {
  /** Requests keep one of the two nodes busy, so slowing down would only postpone the relief that the copy brings. */
  readonly isUrgent: boolean;
  /** The rows bypass both event loops. */
  readonly isOffLoop: boolean;
  readonly diskLateMs: number;
}

export function adjustFloor(pace: CopyRate, { isUrgent, isOffLoop, diskLateMs }: CopyConditions): void {
  const { floorBytesPerS, relaxedFloorBytesPerS } = pace.limits;
  const urgent = floorBytesPerS * (isOffLoop && diskLateMs < overloadedDiskMs ? offLoopFloors : 1);
  pace.floorBytesPerS = isUrgent ? urgent : (relaxedFloorBytesPerS ?? urgent);
}

export function rateOf(pace: CopyRate): number {
  return clamp(pace, Math.max(pace.bytesPerS, pace.neededBytesPerS));
}

/** Milliseconds until the next chunk may be requested. */
export function waitMs(pace: CopyRate, nowMs: number): number {
  const rate = rateOf(pace);
  pace.credit = Math.min((rate * burstMs) / 1000, pace.credit + ((nowMs - pace.creditAtMs) * rate) / 1000);
  pace.creditAtMs = nowMs;
  pace.hasWaited ||= pace.credit < 0;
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

function clamp({ floorBytesPerS, limits }: CopyRate, bytesPerS: number): number {
  return Math.min(limits.ceilingBytesPerS, Math.max(floorBytesPerS, bytesPerS));
}
