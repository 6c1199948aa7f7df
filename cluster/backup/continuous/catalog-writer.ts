// Writes the catalog of a continuous backup, one version at a time. In a bucket, these writes are also the writer's
// lease: each is conditional on the previous one, and a standby takes over if they cease.
// Invariant: no two versions are equal, so a request that arrives late or twice never meets its condition again.

import { pause } from "../../bulk/retry.js";
import { isInBucket } from "../storage/location.js";
import { Fence } from "../storage/storage.js";
import { type Catalog, writeCatalog } from "./catalog.js";

/** A writer that has not written for this long is taken over. That restarts its copies of tables. */
export const takeoverMs = 20_000;
const renewEveryMs = takeoverMs / 4;

export class CatalogWriter {
  readonly fence = new Fence();
  /** The catalog in memory may be ahead of the files, so only this one can be written again. */
  private stored: Catalog | undefined;
  private writtenMs = performance.now();
  private queue: Promise<unknown> = Promise.resolve();

  constructor(private readonly folder: string) {}

  /** Stores the catalog as it is now. */
  write(catalog: Catalog): Promise<void> {
    const copy = structuredClone(catalog);
    return this.enqueue(() => copy);
  }

  /** Fails if another process has taken over. */
  renew(): Promise<void> {
    return this.enqueue(() => (isInBucket(this.folder) ? this.stored : undefined));
  }

  /** Lets a standby take over at once. */
  release(): Promise<void> {
    return this.enqueue(() =>
      isInBucket(this.folder) ? this.stored && { ...this.stored, isReleased: true } : undefined,
    );
  }

  /** A successor may have pruned what `reading` misses, so only the present writer reports its error. */
  unlessDeposed<T>(reading: Promise<T>): Promise<T> {
    return reading.catch((error: unknown) => this.renew().then(() => Promise.reject(error)));
  }

  /** Keeps the lease between distant checkpoints, while `isWorking`. An error is left for the next one to meet. */
  async keepRenewing(isWorking: () => boolean, signal: AbortSignal): Promise<void> {
    while (isInBucket(this.folder) && (await pause(renewEveryMs, signal)))
      if (isWorking() && performance.now() >= this.writtenMs + renewEveryMs) await this.renew().catch(() => undefined);
  }

  private enqueue(next: () => Catalog | undefined): Promise<void> {
    const written = this.queue.then(async () => {
      const catalog = next();
      if (catalog === undefined) return;
      // Each writer begins with a higher `nextNumber`, and can therefore count from 1.
      const version = { ...catalog, writes: (this.stored?.writes ?? 0) + 1 };
      await writeCatalog(this.folder, version, this.fence);
      [this.stored, this.writtenMs] = [version, performance.now()];
    });
    this.queue = written.catch(() => undefined);
    return written;
  }
}
