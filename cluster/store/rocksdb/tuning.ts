// The tuning values of a store on RocksDB, and its share of the node's memory.

const [KiB, MiB] = [1024, 1024 * 1024];

export const tuning = {
  /** An instance is flushed when it has buffered this much, or sooner if all together exceed `writeBufferBytes`. */
  maxFlushBytes: 16 * MiB,
  /** A restart replays up to `logFactor` times this much. */
  maxWriteBufferBytes: 512 * MiB,
  /** A larger one would stall the event loop when its hash table grows. */
  maxRowCacheBytes: 64 * MiB,
  /** The block cache holds uncompressed blocks, so it gets a multiple of the files' size. */
  blockCache: { minBytes: 2 * MiB, perFileByte: 4 },
  /** The memory that a buffered write takes in addition to its key and value. */
  entryOverheadBytes: 40,
  /** The write log may be this many times as large as the write buffers. */
  logFactor: 2,
  /** The last segment of the write log stays even if it is flushed, and each start reads it. */
  maxSegmentBytes: 4 * MiB,
  readaheadBytes: 512 * KiB,
  /** Spans that continue each other for `afterBytes` read twice that far ahead, up to `maxBytes`. */
  longScans: { afterBytes: 128 * KiB, maxBytes: 2 * MiB, maxScans: 256 },
  /**
   * Once `slowShare` of the digests' reads of old values have taken `slowMs`, `loads` of them run at the same time. They
   * share libuv's four threads with the loads of requests.
   */
  oldValues: { slowMs: 0.1, slowShare: 1 / 16, loads: 8 },
  /** Fewer deletions do not make the store compact an instance. Scans pass their tombstones, and their values take space. */
  litter: { keys: 50_000, bytes: 4 * MiB },
  compactionPollMs: 200,
  compactionRetryMs: 60_000,
  /** With more bytes to compact, the compactions are behind. */
  maxPendingBytes: 1024 * MiB,
  /** While keys are in the wrong instance, a large flush also moves this many for each that it writes. */
  rearrangedPerWrite: 4,
  /** The longest pause between two background steps, which is also the time after which a full disk is tried again. */
  maxPauseMs: 1000,
  /** A store of up to this size is assumed to be cached. */
  cachedStoreBytes: 32 * MiB,
} as const;

export interface Sizing {
  readonly maxBlockCacheBytes: number;
  readonly rowCacheBytes: number;
  /** For all instances together. */
  readonly writeBufferBytes: number;
  /** A replica of this size gets an instance of its own. It keeps that until it is a quarter as large. */
  readonly ownInstanceBytes: number;
  /** Each takes about 0.3 MiB and seven file descriptors. Further replicas stay where they are. */
  readonly maxInstances: number;
  /** The work of one background step, during which no commit is flushed. */
  readonly sliceKeys: number;
  readonly sliceBytes: number;
}

/** Tests with few rows lower this. */
export function ownInstanceBytes(): number {
  return Number(process.env.FORESHARD_STORE_INSTANCE_BYTES ?? 16 * MiB);
}

/** The write buffers get half of the store's memory, and the caches the rest. */
export function sizingFor(storeBytes: number): Sizing {
  const writeBufferBytes = Math.min(storeBytes / 2, tuning.maxWriteBufferBytes);
  const rowCacheBytes = Math.min(storeBytes / 8, tuning.maxRowCacheBytes);
  return {
    maxBlockCacheBytes: Math.round(storeBytes - writeBufferBytes - rowCacheBytes),
    rowCacheBytes,
    writeBufferBytes,
    ownInstanceBytes: ownInstanceBytes(),
    maxInstances: Math.min(1024, Math.floor(storeBytes / (600 * KiB))),
    sliceKeys: 4096,
    sliceBytes: 4 * MiB,
  };
}
