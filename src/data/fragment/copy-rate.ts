// Keeps a copy of rows between its floor and its ceiling. Within them, the budgets of its two nodes decide its rate.
// - A copy that is not urgent may have a lower floor. A deadline raises the floor.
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
  /** The rate that the node's budget allowed at the last chunk. */
  bytesPerS: number;
  /** The rate required to meet the deadline, or 0 if there is none. */
  neededBytesPerS: number;
  /** Requests keep one of the two nodes busy, so slowing down would only postpone the relief that the copy brings. */
  isUrgent: boolean;
  /** The time from which the next chunk may be requested. */
  dueMs: number;
  /** The last chunk was followed by a pause, so requesting several at once would only cause bursts. */
  isHeldBack: boolean;
}

/** A timer that fires this late does not lower the rate. */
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

export function createCopyRate(limits: CopyBounds, bytesPerS = limits.ceilingBytesPerS): CopyRate {
  return { limits, bytesPerS, neededBytesPerS: 0, isUrgent: true, dueMs: Number.NEGATIVE_INFINITY, isHeldBack: false };
}

/** Accounts for a chunk. `pauseMs` is the longer of the pauses that the two nodes ask for. */
export function spend(pace: CopyRate, bytes: number, pauseMs: number, nowMs: number): void {
  const endAt = (bytesPerS: number): number => Math.max(pace.dueMs, nowMs - burstMs) + (1000 * bytes) / bytesPerS;
  pace.dueMs = Math.max(endAt(pace.limits.ceilingBytesPerS), Math.min(nowMs + pauseMs, endAt(floorOf(pace))));
  pace.isHeldBack = pace.dueMs > nowMs + burstMs;
}

/** Milliseconds until the next chunk may be requested. */
export function waitMs({ dueMs }: CopyRate, nowMs: number): number {
  return Math.max(0, dueMs - nowMs);
}

/** The size of a chunk whose rows are read or compared on the event loop. */
export function chunkBytesOf(pace: CopyRate): number {
  return bytesWithin(pace, chunkMs);
}

/** The size of a chunk that a worker thread prepares. Most of what it costs the event loops is independent of its size. */
export function sealedChunkBytesOf(pace: CopyRate): number {
  return bytesWithin(pace, sealedChunkMs);
}

/** The cost of `count` entries with a total size of `bytes`. */
export function costBytes(bytes: number, count: number): number {
  return bytes + count * entryBytes;
}

/** Maximum entries in a chunk, so that building or applying it takes only a few milliseconds. */
export function entriesWithin(bytes: number): number {
  return Math.min(maxEntries, Math.max(minEntries, Math.floor(bytes / minEntryBytes)));
}

function bytesWithin(pace: CopyRate, ms: number): number {
  const { ceilingBytesPerS, chunkBytes } = pace.limits;
  const bytesPerS = Math.min(ceilingBytesPerS, Math.max(floorOf(pace), pace.bytesPerS));
  return Math.min(chunkBytes, Math.max(smallestChunkBytes, Math.round((bytesPerS * ms) / 1000)));
}

function floorOf({ limits, isUrgent, neededBytesPerS }: CopyRate): number {
  return Math.max(neededBytesPerS, (isUrgent ? undefined : limits.relaxedFloorBytesPerS) ?? limits.floorBytesPerS);
}
