// The simulated transfers of files. A checkpoint is a list of keys and values, which is lost with its source's process.

import type { Effect, FetchProgress } from "../../src/base/kernel/effect.js";
import type { Random } from "../../src/base/kernel/random.js";
import type { StoreEntry } from "../../src/data/fragment/store.js";
import type { Host } from "./host.js";

interface Checkpoint {
  readonly source: Host;
  /** Undefined if the files could not be made, or are damaged. */
  readonly entries: readonly StoreEntry[] | undefined;
  fetchedBytes: number;
}

const failingSlices = 0.05;

export class SimFiles {
  /** The number of checkpoints that became a replica's rows. */
  attached = 0;
  private readonly checkpoints = new Map<string, Checkpoint>();

  offer(source: Host, { name, rows }: Extract<Effect, { kind: "offerFiles" }>): void {
    this.checkpoints.set(name, { source, entries: source.store?.checkpoint(rows), fetchedBytes: 0 });
  }

  fetch({ name, maxBytes }: Extract<Effect, { kind: "fetchFiles" }>, random: Random): FetchProgress {
    const checkpoint = this.checkpoints.get(name);
    if (checkpoint?.entries === undefined || !checkpoint.source.alive || random.next() < failingSlices)
      return { failure: "the source does not have the files" };
    const totalBytes = checkpoint.entries.reduce((sum, { key, value }) => sum + key.length + value.length, 1);
    checkpoint.fetchedBytes = Math.min(totalBytes, checkpoint.fetchedBytes + maxBytes);
    return { bytes: checkpoint.fetchedBytes, totalBytes };
  }

  take(name: string): readonly StoreEntry[] {
    const entries = this.checkpoints.get(name)?.entries;
    if (entries === undefined) throw new Error(`the files ${name} were not fetched`);
    this.checkpoints.delete(name);
    this.attached++;
    return entries;
  }
}
