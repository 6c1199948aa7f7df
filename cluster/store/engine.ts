// What a running store needs from the engine that keeps its files.

import type { Bytes } from "../../src/base/kernel/bytes.js";
import type { ReceivedFiles } from "../../src/base/kernel/effect.js";
import type { Fault } from "../../src/base/kernel/fault.js";
import type { Store, StoreEntry } from "../../src/data/fragment/store.js";
import type { PositionRange } from "../../src/data/table/table.js";
import type { IoAccount } from "./io.js";
import type { StoreFiles, StoreStats } from "./node-store.js";
import type { Layer } from "./overlay.js";
import type { Loader } from "./prefetcher.js";
import type { StoredKeys } from "./reads.js";

/** What the successive engines of a store have in common. */
export interface StoreContext {
  readonly dir: string;
  readonly io: IoAccount;
  onDamage(why: Fault): void;
}

/** What the running store offers for the engine's background work. */
export interface EngineHost {
  /** Runs `task` while no batch is being flushed. */
  exclusively<T>(task: () => Promise<T>): Promise<T>;
  /** Like `exclusively`, while no other thread is opening a snapshot. */
  unobserved(task: () => Promise<void>): Promise<void>;
  breakDown(error: unknown): void;
  isStopped(): boolean;
}

export interface Engine {
  readonly context: StoreContext;
  /** The deleted ranges whose keys are still stored. Reads treat it as the oldest layer. */
  readonly cleared: Layer;
  /** The parts of the actors' interface that depend on the engine. */
  readonly features: Partial<Store>;
  readonly files?: StoreFiles;
  /** With `rows`, the index entries of other rows may be left out. */
  keys(rows?: PositionRange): StoredKeys;
  salvage(layers: readonly Layer[], from: Bytes, to: Bytes): Iterable<StoreEntry>;
  loader(): Loader;
  /** Resolves once the batch is durable. May be repeated with the same batch after a failure. */
  flush(layer: Layer, files: ReceivedFiles | undefined): Promise<void>;
  /** Starts the background work that is due. It ends once the host has stopped. */
  startUpkeep(): void;
  upkeepEnded(): Promise<void>;
  figures(): StoreStats;
  close(): Promise<void>;
}
