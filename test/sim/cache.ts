// The cache of a simulated store, as one process sees it. Contents never depend on it; it decides which reads need a
// prefetch and how long that takes, and counts the reads that would have blocked the event loop.

import { type Bytes, byteText } from "../../src/base/kernel/bytes.js";
import type { StoreRead, StoreSpan, StoreWrite } from "../../src/base/kernel/effect.js";
import type { Random } from "../../src/base/kernel/random.js";
import type { Store, StoreEntry } from "../../src/data/fragment/store.js";

export interface CacheConditions {
  /** Data is evicted this long after it was loaded or written. */
  readonly keepMs: number;
  /** The chance that data is found in the cache nevertheless. */
  readonly hitRate: number;
  /** Prefetches take up to this long, so they overtake each other. */
  readonly slowestMs: number;
}

export class CacheCounts {
  prefetches = 0;
  /** Reads of data that was evicted between its announcement and its use. */
  evicted = 0;
  /** Uncached reads that nothing had announced, by the functions that made them. */
  readonly unplanned = new Map<string, number>();
}

interface Interval {
  readonly from: string;
  readonly to: string;
  readonly atMs: number;
}

/** Request windows, copy marks, index entries, the lock index, change history and rows. The rest stays in memory. */
const largeKeyspaces = [0x03, 0x05, 0x07, 0x09, 0x0d, 0x10];
/** A disk reads whole blocks, so some entries after a span are loaded with it. */
const spareEntries = 8;
/** How long an announcement explains a read, not counting stalls of the disk or the host. */
const announcedMs = 3000;

export class SimCache {
  /** No prefetch completes before this time. */
  stalledUntilMs = 0;
  private readonly delays: { readonly fromMs: number; readonly untilMs: number }[] = [];
  private readonly keys = new Map<string, number>();
  /** Oldest first. */
  private readonly intervals: Interval[] = [];

  constructor(
    private readonly store: Store,
    private readonly conditions: CacheConditions,
    private readonly nowMs: () => number,
    private readonly random: Random,
    readonly counts: CacheCounts = new CacheCounts(),
    /** The same contents, read without checksums. */
    private readonly bare: Store = store,
  ) {}

  /** The reads of a store that goes through this cache. */
  get reads(): Required<Pick<Store, "get" | "range" | "salvage" | "isCached">> {
    const { store } = this;
    return {
      get: (key) => {
        this.checkRead(key);
        return store.get(key);
      },
      range: (from, to, reverse, rows) => this.checked(store.range(from, to, reverse, rows)),
      salvage: (from, to) => this.checked(store.salvage?.(from, to) ?? store.range(from, to, false)),
      isCached: (read) => this.isCached(read),
    };
  }

  /** Announced work may have to wait for this long from now. */
  noteDelay(forMs: number): void {
    this.delays.push({ fromMs: this.nowMs(), untilMs: this.nowMs() + forMs });
  }

  /** The age of the oldest announcement that still explains a read. */
  private get maxAnnouncementAgeMs(): number {
    const nowMs = this.nowMs();
    return this.delays.reduceRight(
      (ageMs, { fromMs, untilMs }) => (untilMs > nowMs - ageMs ? ageMs + Math.min(nowMs, untilMs) - fromMs : ageMs),
      announcedMs,
    );
  }

  /** Returns the duration of a new prefetch. */
  startPrefetch(): number {
    this.counts.prefetches++;
    return Math.max(0, this.stalledUntilMs - this.nowMs()) + this.random.next() ** 3 * this.conditions.slowestMs;
  }

  load(read: StoreRead): void {
    const atMs = this.nowMs();
    if (read instanceof Uint8Array) this.keys.set(byteText(read), atMs);
    else this.intervals.push({ ...this.boundsOf(read), atMs });
    while ((this.intervals[0]?.atMs ?? atMs) < atMs - this.maxAnnouncementAgeMs) this.intervals.shift();
  }

  noteWrites(writes: readonly StoreWrite[]): void {
    for (const { key } of writes) this.load(key);
  }

  /** Evicts everything, and forgets what was announced. */
  clear(): void {
    this.keys.clear();
    this.intervals.length = 0;
  }

  private isCached(read: StoreRead): boolean {
    const { keepMs, hitRate } = this.conditions;
    const isCached = (read instanceof Uint8Array && this.wasLoaded(read, keepMs)) || this.random.next() < hitRate;
    if (isCached) this.load(read);
    return isCached;
  }

  private wasLoaded(key: Bytes, withinMs: number): boolean {
    if (!largeKeyspaces.includes(key[0] ?? 0)) return true;
    const name = byteText(key);
    const sinceMs = this.nowMs() - withinMs;
    if ((this.keys.get(name) ?? Number.NEGATIVE_INFINITY) >= sinceMs) return true;
    const found = this.intervals.findLast(({ from, to, atMs }) => atMs < sinceMs || (from <= name && name < to));
    return found !== undefined && found.atMs >= sinceMs;
  }

  private checkRead(key: Bytes): void {
    if (this.wasLoaded(key, this.conditions.keepMs)) return;
    if (this.wasLoaded(key, this.maxAnnouncementAgeMs)) this.counts.evicted++;
    else {
      const site = callers();
      this.counts.unplanned.set(site, (this.counts.unplanned.get(site) ?? 0) + 1);
    }
    this.load(key);
  }

  private *checked(entries: Iterable<StoreEntry>): Iterable<StoreEntry> {
    for (const entry of entries) {
      this.checkRead(entry.key);
      yield entry;
    }
  }

  private boundsOf({ from, to, reverse, maxEntries, maxBytes }: StoreSpan): Omit<Interval, "atMs"> {
    let [entries, bytes, spare] = [0, 0, spareEntries];
    for (const { key, value } of this.bare.range(from, to, reverse)) {
      if ((entries >= maxEntries || bytes >= maxBytes) && spare-- === 0)
        return { from: byteText(reverse ? key : from), to: byteText(reverse ? to : key) };
      entries++;
      bytes += value.length;
    }
    return { from: byteText(from), to: byteText(to) };
  }
}

/** The named functions of the actors on the call stack, innermost first. */
function callers(): string {
  const limit = Error.stackTraceLimit;
  Error.stackTraceLimit = 24;
  const { stack = "" } = new Error();
  Error.stackTraceLimit = limit;
  const frames = stack.matchAll(/at (?:\w+\.)?(\w+) .*(?<!test)\/actors\//g);
  return Array.from(frames, ([, name]) => name)
    .slice(0, 4)
    .join(" < ");
}
