// A store's file as pages: tells which of them a read is missing, without waiting for the disk.
// - The cache is the kernel's page cache, which protects pages that were read twice from those that were read once.
//   A search reads the cached pages that it passes, so those in use are protected.
// - A page that was just loaded is searched in a copy instead, so that a scan does not evict the working set.

import { close, fstatSync, openSync, readSync } from "node:fs";
import type { StoreRead } from "../../src/base/kernel/effect.js";
import { advise, Residency } from "../platform/page-cache.js";
import { readMeta } from "./lmdb-file.js";
import type { Meta, Run } from "./lmdb-page.js";
import { type CachedPages, missingPages, type SearchOptions } from "./page-search.js";
import { tuning } from "./tuning.js";

interface Slot {
  readonly page: Buffer;
  number: number;
  atMs: number;
  transaction: number;
  /** The last page that was found uncached, and when. */
  absent: number;
  absentAtMs: number;
}

const nothing: readonly Run[] = [];
const metaPages: Run = { first: 0, count: 2 };
const statBlockBytes = 512;

export class PageFile implements CachedPages {
  readonly fd: number;
  meta: Meta;
  private readonly residency: Residency;
  private readonly scratch: Buffer;
  /** By height in the tree, then by page number modulo the number of slots. */
  private readonly slots: Slot[][] = [];
  private nowMs = 0;
  private surveyedAtMs = Number.NEGATIVE_INFINITY;
  private isWhollyCached = false;
  private stripeStart = 0;
  private majorFaults = process.resourceUsage().majorPageFault;

  constructor(path: string) {
    this.fd = openSync(path, "r");
    advise(this.fd, "random");
    const meta = readMeta(this.fd);
    if (meta === undefined) {
      close(this.fd);
      throw new Error(`${path} has no valid LMDB header`);
    }
    this.meta = meta;
    this.residency = new Residency(this.fd);
    this.scratch = Buffer.allocUnsafeSlow(meta.pageBytes);
  }

  /** Follows the transaction that was just committed. */
  advance(): void {
    this.meta = readMeta(this.fd) ?? this.meta;
  }

  /** The disk space that the file takes. */
  allocatedBytes(): number {
    return fstatSync(this.fd).blocks * statBlockBytes;
  }

  /** The pages to load next for `read`. None if it is cached. */
  missing(read: StoreRead, options: SearchOptions): readonly Run[] {
    this.nowMs = performance.now();
    if (this.nowMs - this.surveyedAtMs > tuning.cache.surveyMs && !this.survey()) return [metaPages];
    if (this.isWhollyCached) return nothing;
    const numbers = missingPages(this, this.meta, read, options);
    return numbers.length === 0 ? nothing : runsOf(numbers, tuning.load.maxRunBytes / this.meta.pageBytes);
  }

  /** `bytes` holds the run's pages, which were requested when `meta` was current. */
  loaded({ first, count }: Run, bytes: Buffer, { pageBytes, transaction }: Meta): void {
    for (let at = 0; at < count; at++) {
      const slot = this.slotOf(first + at, 0);
      bytes.copy(slot.page, 0, at * pageBytes, (at + 1) * pageBytes);
      Object.assign(slot, { number: first + at, atMs: performance.now(), transaction, absent: -1 });
    }
  }

  treePage(number: number, height: number): Buffer | undefined {
    const slot = this.slotOf(number, height);
    if (this.holds(slot, number)) return slot.page;
    if (height === 0 && slot.absent === number && this.nowMs - slot.absentAtMs < tuning.cache.trustMs) return undefined;
    if (!this.readCached(number, slot.page)) {
      slot.absent = number;
      slot.absentAtMs = this.nowMs;
      return undefined;
    }
    slot.number = number;
    slot.atMs = this.nowMs;
    slot.transaction = this.meta.transaction;
    return slot.page;
  }

  hasOverflowPage(number: number): boolean {
    return this.holds(this.slotOf(number, 0), number) || this.readCached(number, this.scratch);
  }

  close(): Promise<void> {
    this.residency.close();
    return new Promise((resolve) => close(this.fd, () => resolve()));
  }

  /** Returns false if the pages at which every transaction starts are not cached. */
  private survey(): boolean {
    if (!this.readCached(0, this.scratch) || !this.readCached(1, this.scratch)) return false;
    this.checkStripe();
    this.surveyedAtMs = this.nowMs;
    return true;
  }

  /** Searches are skipped once the whole file has been found cached, until a stripe is not or the process faults. */
  private checkStripe(): void {
    const fileBytes = (this.meta.lastPage + 1) * this.meta.pageBytes;
    const end = Math.min(fileBytes, this.stripeStart + tuning.cache.stripeBytes);
    const { majorPageFault } = process.resourceUsage();
    // LMDB never writes a page that it frees in the transaction that added it, so that page is never cached.
    const unwrittenBytes = Math.min(fileBytes, tuning.cache.stripeBytes) * tuning.cache.unwrittenShare;
    const isCached =
      majorPageFault === this.majorFaults &&
      this.residency.has(this.stripeStart, end - this.stripeStart, unwrittenBytes);
    this.majorFaults = majorPageFault;
    this.isWhollyCached = isCached && (this.isWhollyCached || end === fileBytes);
    this.stripeStart = isCached && end < fileBytes ? end : 0;
  }

  private readCached(number: number, into: Buffer): boolean {
    const offset = number * into.length;
    return this.residency.has(offset, into.length) && readSync(this.fd, into, 0, into.length, offset) > 0;
  }

  /** LMDB does not reuse a page in the transaction that frees it. */
  private holds(slot: Slot, number: number): boolean {
    const isRecent = this.nowMs - slot.atMs <= tuning.cache.trustMs && this.meta.transaction - slot.transaction <= 1;
    return slot.number === number && isRecent;
  }

  private slotOf(number: number, height: number): Slot {
    const count = height === 0 ? tuning.cache.leafSlots : tuning.cache.branchSlots;
    this.slots[height] ??= new Array(count);
    const [slots, index] = [this.slots[height], number % count];
    slots[index] ??= {
      page: Buffer.allocUnsafeSlow(this.meta.pageBytes),
      number: -1,
      atMs: 0,
      transaction: 0,
      absent: -1,
      absentAtMs: 0,
    };
    return slots[index];
  }
}

function runsOf(numbers: readonly number[], maxCount: number): Run[] {
  const runs: Run[] = [];
  for (const number of numbers.length === 1 ? numbers : [...new Set(numbers)].sort((a, b) => a - b)) {
    const last = runs.at(-1);
    if (last !== undefined && last.first + last.count === number && last.count < maxCount) last.count++;
    else runs.push({ first: number, count: 1 });
  }
  return runs;
}
