// Opens a store's LMDB file. It is validated first, because reading a mapping beyond a truncated file ends the process.

import { closeSync, existsSync, openSync, readSync, statSync, truncateSync } from "node:fs";
import { open, type RootDatabase } from "lmdb";
import { fail, ok, type Result } from "../../../src/base/kernel/fault.js";
import { corruptionMessage } from "../damage.js";

export type Database = RootDatabase<Buffer, Buffer>;

/** The package's types omit these options. */
const largeFiles = {
  // Keys are read in random order, so readahead would only evict pages in use.
  noReadAhead: true,
  // A commit takes time quadratic in the loaded part of the free list, which is long after a snapshot under writes.
  maxFreeSpaceToLoad: 8000,
};
const bytesOnly = { keyEncoding: "binary", encoding: "binary", cache: false } as const;

export function openDatabase(dir: string): Database {
  return open<Buffer, Buffer>({
    path: dir,
    // With larger pages, lmdb 3.5 may split one that mixes small and large entries badly, and fail with MDB_PAGE_FULL.
    pageSize: 4096,
    // Commits are acknowledged after their sync and already batched, so overlapping gains nothing.
    overlappingSync: false,
    // The promise of an automatic batch is inaccessible, and its rejection would terminate the process.
    eventTurnBatching: false,
    ...bytesOnly,
    ...largeFiles,
  });
}

/** For another thread than the store's. It closes the file itself, since LMDB may deadlock if a thread ends with it. */
export async function withReadOnly<T>(dir: string, read: (db: Database) => T): Promise<T> {
  const db = open<Buffer, Buffer>({ path: dir, readOnly: true, ...bytesOnly });
  try {
    db.resetReadTxn();
    return read(db);
  } finally {
    await db.close();
  }
}

/** An intact file may be this much shorter: LMDB counts, but never writes, tail pages that a transaction freed. */
const looseTailPages = 64;

/** Checks that LMDB can open `path`, and pads unwritten tail pages. A missing or empty file counts as new. */
export function checkLmdbFile(path: string): Result<void> {
  const sizeBytes = existsSync(path) ? statSync(path).size : 0;
  if (sizeBytes === 0) return ok(undefined);
  const newer = readMeta(path);
  if (newer === undefined) return fail("DATA_DIR", corruptionMessage(path, "it has no valid LMDB header"));
  const wantedBytes = (newer.lastPage + 1) * newer.pageBytes;
  if (sizeBytes < wantedBytes - looseTailPages * newer.pageBytes)
    return fail("DATA_DIR", corruptionMessage(path, `it is truncated to ${sizeBytes} of ${wantedBytes} bytes`));
  if (sizeBytes < wantedBytes) truncateSync(path, wantedBytes);
  return ok(undefined);
}

/** From MDB_meta in LMDB's mdb.c, on 64-bit platforms. */
interface Meta {
  readonly pageBytes: number;
  readonly lastPage: number;
  readonly transaction: number;
}

const [metaBytes, magic, smallestPage, largestPage] = [256, 0xbeefc0de, 512, 65_536];
/** The header before the magic number differs between versions of LMDB. The other offsets count from that number. */
const headerSizes = [16, 24];
const [pageBytesAt, lastPageAt, transactionAt] = [24, 120, 128];

/** The newer of the file's two meta pages, or undefined unless both are valid. */
function readMeta(path: string): Meta | undefined {
  const [fd, page] = [openSync(path, "r"), Buffer.alloc(metaBytes)];
  try {
    const metaAt = (at: number) => (readSync(fd, page, 0, metaBytes, at) < metaBytes ? undefined : decodeMeta(page));
    const first = metaAt(0);
    const second = first && metaAt(first.pageBytes);
    if (first === undefined || second?.pageBytes !== first.pageBytes) return undefined;
    return first.transaction > second.transaction ? first : second;
  } finally {
    closeSync(fd);
  }
}

function decodeMeta(page: Buffer): Meta | undefined {
  const start = headerSizes.find((offset) => page.readUInt32LE(offset) === magic);
  if (start === undefined) return undefined;
  const pageBytes = page.readUInt32LE(start + pageBytesAt);
  if (pageBytes < smallestPage || pageBytes > largestPage || (pageBytes & (pageBytes - 1)) !== 0) return undefined;
  const numberAt = (offset: number): number => Number(page.readBigUInt64LE(start + offset));
  return { pageBytes, lastPage: numberAt(lastPageAt), transaction: numberAt(transactionAt) };
}
