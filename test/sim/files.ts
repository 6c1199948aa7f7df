// The simulated transfers of files. A checkpoint is a list of keys and values, which is lost with its source's process.

import type { Effect, FetchProgress, StoreClear } from "../../src/base/kernel/effect.js";
import type { Random } from "../../src/base/kernel/random.js";
import type { StoreEntry } from "../../src/data/fragment/store.js";
import type { Host } from "./host.js";

interface Checkpoint {
  readonly source: Host;
  readonly rows: StoreClear;
  /** Undefined if the files could not be made, or are damaged. */
  readonly entries: readonly StoreEntry[] | undefined;
  fetchedBytes: number;
}

const failingSlices = 0.05;

export class SimFiles {
  /** The number of checkpoints that became a replica's rows. */
  attached = 0;
  /** The number of uploads that did. */
  loaded = 0;
  private readonly checkpoints = new Map<string, Checkpoint>();

  /** The uploads that each process has accepted. */
  private readonly uploads = new WeakMap<Host, Map<string, readonly StoreEntry[] | undefined>>();

  accept(host: Host, name: string): void {
    const own = this.uploads.get(host) ?? new Map();
    this.uploads.set(host, own.set(name, own.get(name)));
  }

  /** Returns false if the process has not accepted the upload. */
  upload(host: Host, name: string, entries: readonly StoreEntry[]): boolean {
    const own = this.uploads.get(host);
    return own?.has(name) === true && own.set(name, entries).has(name);
  }

  isReceived(host: Host, name: string): boolean {
    return this.uploads.get(host)?.get(name) !== undefined;
  }

  offer(source: Host, { name, rows }: Extract<Effect, { kind: "offerFiles" }>): void {
    this.checkpoints.set(name, { source, rows, entries: source.store?.checkpoint(rows), fetchedBytes: 0 });
  }

  /** Hands a checkpoint to a client. */
  offered(name: string): { readonly rows: StoreClear; readonly entries: readonly StoreEntry[] } {
    const { rows, entries } = this.checkpoints.get(name) ?? {};
    if (rows === undefined || entries === undefined) throw new Error(`the files ${name} were not offered`);
    return { rows, entries };
  }

  fetch({ name, maxBytes }: Extract<Effect, { kind: "fetchFiles" }>, random: Random): FetchProgress {
    const checkpoint = this.checkpoints.get(name);
    if (checkpoint?.entries === undefined || !checkpoint.source.alive || random.next() < failingSlices)
      return { failure: "the source does not have the files" };
    const totalBytes = checkpoint.entries.reduce((sum, { key, value }) => sum + key.length + value.length, 1);
    checkpoint.fetchedBytes = Math.min(totalBytes, checkpoint.fetchedBytes + maxBytes);
    return { bytes: checkpoint.fetchedBytes, totalBytes };
  }

  take(host: Host, name: string): readonly StoreEntry[] {
    const uploaded = this.uploads.get(host)?.get(name);
    if (uploaded !== undefined && this.uploads.get(host)?.delete(name)) {
      this.loaded++;
      return uploaded;
    }
    const entries = this.checkpoints.get(name)?.entries;
    if (entries === undefined) throw new Error(`the files ${name} were not fetched`);
    this.checkpoints.delete(name);
    this.attached++;
    return entries;
  }
}
