// Finds the uncached pages that LMDB would touch in a read, by following its B-tree through the cached ones.
// - The result is only a hint. If it is wrong, the read waits for the disk, and still returns the right rows.
// - What lies below an uncached page is unknown, so callers load the pages and search again.

import type { Bytes } from "../../src/base/kernel/bytes.js";
import type { StoreRead, StoreSpan } from "../../src/base/kernel/effect.js";
import { checksumBytes } from "./checksum.js";
import {
  childOf,
  compareKey,
  isTreePage,
  keyOf,
  type Meta,
  nodeAt,
  nodeCount,
  overflowOf,
  search,
  valueAt,
  valueBytes,
} from "./lmdb-page.js";
import { tuning } from "./tuning.js";
import { expandedBytes } from "./zstd.js";

export interface CachedPages {
  /** Undefined if the page is not cached. Leaves have height 0. Valid until the next call with the same height. */
  treePage(number: number, height: number): Buffer | undefined;
  hasOverflowPage(number: number): boolean;
}

export interface SearchOptions {
  /** Leaves out the pages of large values. */
  readonly keysOnly?: boolean;
  /** Entries that the reader will skip, and which therefore do not count towards a span's limits. */
  readonly isReplaced?: ((key: Bytes) => boolean) | undefined;
}

export function missingPages(pages: CachedPages, meta: Meta, read: StoreRead, options: SearchOptions): number[] {
  const search = new PageSearch(pages, meta, options);
  try {
    if (read instanceof Uint8Array) search.key(read);
    else {
      search.span(read);
      // A reverse cursor starts at the first entry beyond the range.
      if (read.reverse) search.span({ ...read, from: read.to, reverse: false });
    }
  } catch (error) {
    // The page is damaged, which the read itself reports.
    if (!(error instanceof RangeError)) throw error;
  }
  return search.missing;
}

class PageSearch {
  readonly missing: number[] = [];
  private examined = 0;
  private entriesLeft = 0;
  private bytesLeft = 0;
  /** The contents of the last cached leaf, as an estimate for uncached ones. */
  private leafEntries = 0;
  private leafBytes = 0;
  /** The same for the number of leaves below a branch. */
  private branchLeaves = 0;
  private skipped = 0;

  constructor(
    private readonly pages: CachedPages,
    private readonly meta: Meta,
    private readonly options: SearchOptions,
  ) {}

  key(key: Bytes): void {
    let number = this.meta.main.root;
    for (let height = this.meta.main.depth - 1; height >= 0; height--) {
      const page = this.page(number, height);
      if (page === undefined) return;
      const index = search(page, key, height === 0);
      if (index >= nodeCount(page)) return;
      const node = nodeAt(page, index);
      if (height > 0) number = childOf(page, node);
      else if (compareKey(page, node, key) === 0) this.value(page, node);
    }
  }

  span(span: StoreSpan): void {
    const { root, depth } = this.meta.main;
    // A reader that merges buffered commits is one entry ahead.
    this.entriesLeft = span.maxEntries + (this.options.isReplaced === undefined ? 0 : 1);
    this.bytesLeft = span.maxBytes;
    if (depth > 0) this.subtree(span, root, depth - 1);
  }

  /** Like the methods that it calls, returns whether the span continues. */
  private subtree(span: StoreSpan, number: number, height: number): boolean {
    const page = this.page(number, height);
    if (page === undefined) return height <= 1 && this.uncachedLeaves(height === 0 ? 1 : this.branchLeaves);
    if (height === 1) this.branchLeaves = nodeCount(page);
    return height === 0 ? this.leaf(span, page) : this.branch(span, page, height);
  }

  private branch(span: StoreSpan, page: Buffer, height: number): boolean {
    const { from, to, reverse } = span;
    const first = search(page, reverse ? to : from, false);
    const last = search(page, reverse ? from : to, false);
    for (let index = first; index >= 0 && index < nodeCount(page); index += reverse ? -1 : 1) {
      // A cursor enters a child beyond the range only if the previous one has no key beyond it.
      if ((reverse ? index < last : index > last) && this.missing.length > 0) return false;
      if (!this.subtree(span, childOf(page, nodeAt(page, index)), height - 1)) return false;
    }
    return true;
  }

  private leaf({ from, to, reverse }: StoreSpan, page: Buffer): boolean {
    const [start, end] = [search(page, from, true), search(page, to, true)];
    let bytes = 0;
    for (let done = 0; done < end - start; done++) {
      const node = nodeAt(page, reverse ? end - 1 - done : start + done);
      const size = this.value(page, node);
      bytes += size;
      if (this.options.isReplaced?.(keyOf(page, node)) === true) this.skipped++;
      else if (!this.count(1, size)) return false;
    }
    if (end > start) {
      this.leafEntries = nodeCount(page);
      this.leafBytes = (bytes / (end - start)) * this.leafEntries;
    }
    return reverse ? start === 0 : end === nodeCount(page);
  }

  private uncachedLeaves(leaves: number): boolean {
    if (this.leafEntries === 0) return false;
    // Expect as many replaced entries again, so that a long stretch of them is loaded in a few rounds.
    this.skipped -= leaves * this.leafEntries;
    return this.skipped >= 0 || this.count(leaves * this.leafEntries, leaves * this.leafBytes);
  }

  private count(entries: number, bytes: number): boolean {
    this.entriesLeft -= entries;
    this.bytesLeft -= bytes;
    return this.entriesLeft > 0 && this.bytesLeft > 0 && this.examined < tuning.load.maxSpanPages;
  }

  /** Returns the value's uncompressed size, or its stored size if that is not in the leaf. */
  private value(leaf: Buffer, node: number): number {
    const storedBytes = valueBytes(leaf, node) - checksumBytes;
    const run = overflowOf(leaf, node);
    if (run === undefined) return expandedBytes(leaf, valueAt(leaf, node), storedBytes);
    if (this.options.keysOnly === true) return 0;
    for (let number = run.first; number < run.first + run.count; number++) {
      this.examine(number);
      if (!this.pages.hasOverflowPage(number)) this.missing.push(number);
    }
    return storedBytes;
  }

  private page(number: number, height: number): Buffer | undefined {
    this.examine(number);
    const page = this.pages.treePage(number, height);
    if (page === undefined) this.missing.push(number);
    else if (!isTreePage(page, number, height === 0)) throw new RangeError(`page ${number} is not in the tree`);
    return page;
  }

  private examine(number: number): void {
    if (number < 0 || number > this.meta.lastPage) throw new RangeError(`page ${number} is not in the file`);
    this.examined++;
  }
}
