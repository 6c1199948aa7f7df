// The interface through which a host uses its node's store.

import type { ReceivedFiles, StoreClear, StoreRead, StoreWrite } from "../../src/base/kernel/effect.js";
import type { Fault, Result } from "../../src/base/kernel/fault.js";
import type { Store } from "../../src/data/fragment/store.js";

export interface NodeStore {
  readonly store: Store;
  /** Generated when the store is created; a copy of the folder has the same id. */
  readonly storeId: string;
  /** Incremented durably at each open, which reveals a restored older copy. */
  readonly bootCount: number;
  /** `soon` shortens the batching delay, for callers that wait for `done`. */
  commit(
    writes: readonly StoreWrite[],
    clears: readonly StoreClear[],
    done?: (fault?: Fault) => void,
    soon?: boolean,
    files?: ReceivedFiles,
  ): void;
  /** Absent if the engine cannot move rows as files. */
  readonly files: StoreFiles | undefined;
  /** Loads the reads into the cache. If the disk fails, the store reports that before it calls `done`. */
  prefetch(reads: readonly StoreRead[], background: boolean, done: () => void): void;
  /** Calls `open` when the disk holds exactly the commits so far. It stays so until `release`, at most `holdMs`. */
  snapshot(open: (snapshot: Snapshot | Fault) => void): void;
  /** Bytes accepted and not yet on disk. */
  waitingBytes(): number;
  figures(): StoreStats;
  /** True while the write backlog calls for backpressure. */
  needsBackpressure(): boolean;
  /** The listener is called once, after a failed read or transaction, or a checksum mismatch. */
  onFailure(listener: (fault: Fault) => void): void;
  /** Called when the disk is found to be full, and when it has space again. */
  onSpace(listener: (isFull: boolean) => void): void;
  /** Flushes pending commits, with a timeout, and closes. Without `flush` they are lost, as in a crash. */
  close(flush: boolean): Promise<void>;
}

export interface StoreFiles {
  /** The folder for checkpoints and for the files that are being received. It is emptied when the store opens. */
  readonly transfersDir: string;
  /** The cells of the node's `IoBudget`. */
  readonly budget: Float64Array;
  /**
   * Links the files that hold exactly these rows and their index entries into a new subfolder. Call it when a snapshot
   * opens. UNAVAILABLE if the rows have no such files.
   */
  checkpoint(rows: StoreClear, name: string): Promise<Result<void>>;
}

export interface StoreStats {
  readonly usedBytes: number;
  /** Includes the write log, or LMDB's free pages. */
  readonly fileBytes: number;
  /** An estimate. */
  readonly entries: number;
  /** Zero on LMDB. */
  readonly instances: number;
  readonly compaction: CompactionStats;
}

/** Covers the store's own rewrites too, and a conversion. */
export interface CompactionStats {
  readonly isRunning: boolean;
  readonly completed: number;
  readonly failed: number;
  readonly reclaimedBytes: number;
  /** What RocksDB's compactions have yet to write. */
  readonly pendingBytes: number;
  /** The total time for which commits have waited for a flush or a compaction. */
  readonly writeStallMs: number;
}

/** A state of the store that another thread may open in `dir`. */
export interface Snapshot {
  readonly dir: string;
  /** The cells of the node's `IoBudget`. */
  readonly budget: Float64Array;
  /** Resumes disk writes. Call once the reader has opened its transaction or given up. */
  release(): void;
}
