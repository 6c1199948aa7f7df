// Reads a node's store from a worker thread, in one snapshot per job. The writer is notified once it is open.
// - Access is read-only, and the opening thread closes the environment: LMDB deadlocks if a thread exits while writing.

import { join } from "node:path";
import type { MessagePort } from "node:worker_threads";
import { open, type Transaction } from "lmdb";
import type { Bytes } from "../../../src/base/kernel/bytes.js";
import type { Result } from "../../../src/base/kernel/fault.js";
import type { Store } from "../../../src/data/fragment/store.js";
import { Blocks } from "../../store/blocks.js";
import { bufferOf } from "../../store/checksum.js";
import { lentEntry } from "../../store/disk.js";
import { freeSpaceOf } from "../../store/free-space.js";
import { bookkeeping, unpackRedo } from "../../store/identity.js";
import { IoBudget } from "../../store/io.js";
import type { Layer } from "../../store/overlay.js";
import { PageFile } from "../../store/page-file.js";
import { getIn, rangeIn, type StoredKeys, walkIn } from "../../store/reads.js";
import { usesRocksDb } from "../../store/rocksdb/folder.js";
import type { ReplicaSnapshot } from "../../store/rocksdb/snapshot.js";
import { RowCodec } from "../../store/row-codec.js";
import type { Database } from "../../store/transactions.js";
import { loadZstd, type Zstd } from "../../store/zstd.js";
import { ReadAhead } from "./read-ahead.js";

export interface StoreToRead {
  readonly dir: string;
  /** The cells of the node's `IoBudget`. */
  readonly budget: Float64Array;
  readonly port: MessagePort;
  /** Non-zero when the job must stop. */
  readonly stop: Int32Array;
  /** Counts the requests and log records of the host. */
  readonly activity: Int32Array;
}

/**
 * - `compare`: a value with a bad checksum is returned as one that no healthy replica can have. The digests then differ
 *   and the replica is repaired, whereas an ordinary read would stop the node. The job yields to the host's requests.
 * - `copy`: such a value fails the job, so it is never sent. The job does not yield, because the copy's rate is limited.
 */
export type ReadPurpose = "compare" | "copy";

type SnapshotJob = (store: Store, stopped: () => boolean) => Result<unknown>;

/** The job may read only the keys of this fragment's replica. */
export function withStoreSnapshot(
  store: StoreToRead,
  fragment: number,
  job: SnapshotJob,
  purpose: ReadPurpose,
): Promise<Result<unknown>> {
  return usesRocksDb(store.dir) ? withRocksDb(store, fragment, job, purpose) : withLmdb(store, job, purpose);
}

async function withRocksDb(
  { dir, budget, port, stop, activity }: StoreToRead,
  fragment: number,
  job: SnapshotJob,
  purpose: ReadPurpose,
): Promise<Result<unknown>> {
  let snapshot: ReplicaSnapshot | undefined;
  try {
    const [{ openSnapshot }, zstd] = await Promise.all([import("../../store/rocksdb/snapshot.js"), loadZstd()]);
    snapshot = openSnapshot(dir, fragment);
    port.postMessage("opened");
    const { keys, cleared } = snapshot;
    const throttle = purpose === "compare" ? createThrottle(activity, stop) : undefined;
    const charge = createCharge(new IoBudget(budget), stop);
    const walk: StoredKeys["walk"] = (bounds, visit) =>
      keys.walk(bounds, (entry, keyLength) => {
        throttle?.();
        charge(entry.length);
        return visit(entry, keyLength);
      });
    return job(storeOf({ ...keys, walk }, [cleared], zstd), () => Atomics.load(stop, 0) !== 0);
  } finally {
    port.close();
    snapshot?.close();
  }
}

function storeOf(keys: StoredKeys, layers: readonly Layer[], compression: Zstd): Store {
  return {
    get: (key) => getIn(keys, layers, key),
    range: (from, to, reverse) => rangeIn(keys, layers, from, to, reverse),
    walk: (from, to, visit) => walkIn(keys, layers, { from, to }, visit),
    compression,
  };
}

async function withLmdb(
  { dir, budget, port, stop, activity }: StoreToRead,
  job: SnapshotJob,
  purpose: ReadPurpose,
): Promise<Result<unknown>> {
  let db: Database | undefined;
  let transaction: Transaction | undefined;
  let file: PageFile | undefined;
  try {
    const zstd = await loadZstd();
    const blocks = new Blocks();
    const { encoder, keyEncoder } = blocks;
    db = open<Buffer, Buffer>({ path: dir, encoder, keyEncoder, readOnly: true, cache: false });
    db.resetReadTxn();
    transaction = db.useReadTransaction();
    // The first read begins the transaction.
    const redo = db.get(bookkeeping.redo, { transaction });
    file = new PageFile(join(dir, "data.mdb"));
    port.postMessage("opened");
    const ahead = new ReadAhead(file, new IoBudget(budget), stop, createSpaceCheck(dir));
    const throttle = purpose === "compare" ? createThrottle(activity, stop) : undefined;
    const disk = readerOf({ db, transaction, blocks, zstd, ahead, throttle, purpose });
    const layers = redo === undefined ? [] : [unpackRedo(redo)];
    return job(storeOf(disk, layers, zstd), () => Atomics.load(stop, 0) !== 0);
  } finally {
    port.close();
    transaction?.done();
    await db?.close();
    await file?.close();
  }
}

interface Reading {
  readonly db: Database;
  readonly transaction: Transaction;
  readonly blocks: Blocks;
  readonly zstd: Zstd;
  readonly ahead: ReadAhead;
  readonly throttle: (() => void) | undefined;
  readonly purpose: ReadPurpose;
}

function readerOf({ db, transaction, blocks, zstd, ahead, throttle, purpose }: Reading): StoredKeys {
  const codec = new RowCodec(zstd, (key) => db.get(key, { transaction }));
  const spoiled = (bytes: Bytes): Buffer => {
    if (purpose === "copy") throw new Error("a stored value is damaged");
    return Buffer.concat([bytes, damaged]);
  };
  return {
    get(key) {
      const stored = db.get(bufferOf(key), { transaction });
      return stored && codec.decode(key, stored);
    },
    *range(bounds) {
      const passed = ahead.begin(bounds.start, bounds.end);
      for (const { key, value: stored } of db.getRange({ ...bounds, transaction })) {
        const value = codec.decode(key, stored) ?? spoiled(stored);
        passed(key, key.length, value.length);
        yield { key, value };
      }
    },
    walk(bounds, visit) {
      const passed = ahead.begin(bounds.start, bounds.end);
      blocks.lendEach(db.getRange({ ...bounds, transaction }), () => {
        throttle?.();
        const { lent, keyLength, entryLength } = blocks;
        const entry = lentEntry(blocks, codec) ?? spoiled(lent.subarray(0, entryLength));
        passed(entry, keyLength, entry.length - keyLength);
        return visit(entry, keyLength);
      });
    },
  };
}

/** While a transaction is open, LMDB reuses no pages and every write grows the file. That must not fill the disk. */
function createSpaceCheck(dir: string): () => void {
  const freeBytes = freeSpaceOf(dir);
  const minBytes = freeBytes() / 2;
  return () => {
    if (freeBytes() < minBytes) throw new Error("half of the free disk space was used up while it read the store");
  };
}

const chargedBytes = 512 * 1024;

/** Returns a function to call with the size of each entry; it sleeps as the background budget requires. */
function createCharge(budget: IoBudget, stop: Int32Array): (bytes: number) => void {
  let uncharged = 0;
  return (bytes) => {
    uncharged += bytes;
    if (uncharged < chargedBytes) return;
    Atomics.wait(stop, 0, 0, budget.reserve(uncharged));
    uncharged = 0;
  };
}

const damaged = Buffer.from("damaged");
const entriesPerCheck = 32;
const sliceMs = 0.5;
const restMs = 1;

/**
 * Returns a function to call for each entry; it sleeps after each time slice in which the host was active. Low thread
 * priority alone would not make the job yield to other processes on the machine.
 */
function createThrottle(activity: Int32Array, stop: Int32Array): () => void {
  let entries = 0;
  let seen = Atomics.load(activity, 0);
  let sinceMs = performance.now();
  return () => {
    if (++entries % entriesPerCheck !== 0 || performance.now() - sinceMs < sliceMs) return;
    const before = seen;
    seen = Atomics.load(activity, 0);
    if (seen !== before) Atomics.wait(stop, 0, 0, restMs);
    sinceMs = performance.now();
  };
}
