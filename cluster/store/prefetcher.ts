// Answers whether the reads of actors are cached, and loads them. Buffered commits need no pages.

import type { StoreRead, StoreSpan } from "../../src/base/kernel/effect.js";
import type { IoAccount } from "./io.js";
import { hasClears, isBuffered, keyBytes, keyRangeOf, type Layer, unclearedParts, untouched } from "./overlay.js";
import type { PageLoader } from "./page-loader.js";
import type { SearchOptions } from "./page-search.js";
import { tuning } from "./tuning.js";

/** The small keyspaces of `fragment/layout.ts`, which actors read without prefetching. */
const residentKeyspaces = [0x01, 0x02, 0x04, 0x06, 0x08, 0x0b, 0x0c];
/** Request windows and lock entries, which a node reads when it starts. */
const startupKeyspaces = [0x03, 0x09];
const allEntries: SearchOptions = {};

export type Loader = Pick<PageLoader, "isCached" | "load">;

export function loadStartupKeys(loader: Loader, maxBytes: number): Promise<void> {
  return loader.load(spansOf([...residentKeyspaces, ...startupKeyspaces], maxBytes), allEntries);
}

export class Prefetcher {
  private refreshedAtMs = 0;

  constructor(
    private readonly loader: () => Loader,
    private readonly io: IoAccount,
    private readonly layers: () => readonly Layer[],
    private readonly maxResidentBytes: number,
  ) {}

  isCached(read: StoreRead): boolean {
    const loader = this.loader();
    const isCached =
      read instanceof Uint8Array
        ? loader.isCached(read, allEntries) || isBuffered(this.layers(), read)
        : this.storedParts(read).every((part) => loader.isCached(part, this.optionsFor([part])));
    if (isCached) this.io.cachedReads++;
    return isCached;
  }

  async load(reads: readonly StoreRead[], background: boolean): Promise<void> {
    const parts = reads.flatMap((read) => this.storedParts(read));
    await this.loader().load(parts, { ...this.optionsFor(parts), background, isRequested: !background });
  }

  /** Keeps the resident keyspaces cached while other pages enter the cache. */
  async refresh(): Promise<void> {
    if (performance.now() - this.refreshedAtMs < tuning.cache.refreshMs) return;
    this.refreshedAtMs = performance.now();
    await this.loader().load(spansOf(residentKeyspaces, this.maxResidentBytes), allEntries);
  }

  private storedParts(read: StoreRead): readonly StoreRead[] {
    const layers = this.layers();
    if (read instanceof Uint8Array) return isBuffered(layers, read) ? [] : [read];
    const range = keyRangeOf(read);
    if (range.from < range.to && !hasClears(layers, range)) return [read];
    return unclearedParts(layers, range).map(({ from, to }) => ({ ...read, from: keyBytes(from), to: keyBytes(to) }));
  }

  private optionsFor(reads: readonly StoreRead[]): SearchOptions {
    const isUntouched = reads.every((read) => read instanceof Uint8Array || untouched(this.layers(), keyRangeOf(read)));
    return isUntouched ? allEntries : { isReplaced: (key) => isBuffered(this.layers(), key) };
  }
}

function spansOf(keyspaces: readonly number[], maxBytes: number): StoreSpan[] {
  return keyspaces.map((keyspace) => {
    const [from, to] = [Uint8Array.of(keyspace), Uint8Array.of(keyspace + 1)];
    return { from, to, reverse: false, maxEntries: Number.POSITIVE_INFINITY, maxBytes };
  });
}
