// Answers whether the reads of actors are cached, and loads them. Buffered commits need no load.

import type { StoreRead, StoreSpan } from "../../src/base/kernel/effect.js";
import type { IoAccount, LoadOptions } from "./io.js";
import { hasClears, isBuffered, keyBytes, keyRangeOf, type Layer, unclearedParts } from "./overlay.js";
import { tuning } from "./tuning.js";

/** The small keyspaces of `fragment/layout.ts`, which actors read without prefetching. */
const residentKeyspaces = [0x01, 0x02, 0x04, 0x06, 0x08, 0x0b, 0x0c];
/** Request windows and lock entries, which a node reads when it starts. */
const startupKeyspaces = [0x03, 0x09];

/** Brings reads into an engine's cache, off the event loop. */
export interface Loader {
  isCached(read: StoreRead): boolean;
  /** Never rejects: the read that follows meets the same error. */
  load(reads: readonly StoreRead[], options: LoadOptions): Promise<void>;
}

export function inLanes<T>(items: readonly T[], task: (item: T) => Promise<void>): Promise<unknown> {
  const [only] = items;
  if (only !== undefined && items.length === 1) return task(only);
  const left = items.values();
  const lane = async (): Promise<void> => {
    for (const item of left) await task(item);
  };
  return Promise.all(items.slice(0, tuning.load.lanes).map(lane));
}

export function loadStartupKeys(loader: Loader, maxBytes: number): Promise<void> {
  return loader.load(spansOf([...residentKeyspaces, ...startupKeyspaces], maxBytes), {});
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
        ? loader.isCached(read) || isBuffered(this.layers(), read)
        : this.storedParts(read).every((part) => loader.isCached(part));
    if (isCached) this.io.cachedReads++;
    return isCached;
  }

  async load(reads: readonly StoreRead[], background: boolean): Promise<void> {
    const parts = reads.flatMap((read) => this.storedParts(read));
    await this.loader().load(parts, { background, isRequested: !background });
  }

  /** Keeps the resident keyspaces cached while other keys enter the cache. */
  async refresh(): Promise<void> {
    if (performance.now() - this.refreshedAtMs < tuning.refreshMs) return;
    this.refreshedAtMs = performance.now();
    await this.loader().load(spansOf(residentKeyspaces, this.maxResidentBytes), {});
  }

  private storedParts(read: StoreRead): readonly StoreRead[] {
    const layers = this.layers();
    if (read instanceof Uint8Array) return isBuffered(layers, read) ? [] : [read];
    const range = keyRangeOf(read);
    if (range.from < range.to && !hasClears(layers, range)) return [read];
    return unclearedParts(layers, range).map(({ from, to }) => ({ ...read, from: keyBytes(from), to: keyBytes(to) }));
  }
}

function spansOf(keyspaces: readonly number[], maxBytes: number): StoreSpan[] {
  return keyspaces.map((keyspace) => {
    const [from, to] = [Uint8Array.of(keyspace), Uint8Array.of(keyspace + 1)];
    return { from, to, reverse: false, maxEntries: Number.POSITIVE_INFINITY, maxBytes };
  });
}
