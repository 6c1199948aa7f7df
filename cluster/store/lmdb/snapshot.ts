// Reads a store on LMDB from a worker thread, in one transaction.

import type { StoreEntry } from "../../../src/data/fragment/store.js";
import { bufferOf } from "../checksum.js";
import { freeSpaceOf } from "../free-space.js";
import { bookkeeping, unpackRedo } from "../identity.js";
import { Layer } from "../overlay.js";
import { type Bounds, type StoredKeys, withWalk } from "../reads.js";
import { withReadOnly } from "./file.js";
import { decoderOf } from "./values.js";

export interface SnapshotOptions {
  /** Returns what a range read yields for a damaged value, or throws. */
  spoiled(stored: Buffer): Buffer;
}

/** `cleared` has the deleted ranges whose keys are still stored. */
export function withSnapshot<T>(
  dir: string,
  { spoiled }: SnapshotOptions,
  read: (keys: StoredKeys, cleared: Layer) => T,
): Promise<T> {
  return withReadOnly(dir, (db) => {
    const transaction = db.useReadTransaction();
    const readStored = (key: Buffer): Buffer | undefined => db.get(key, { transaction });
    const decode = decoderOf(readStored);
    const checkSpace = createSpaceCheck(dir);
    function get(key: Uint8Array): Uint8Array | undefined {
      const stored = readStored(bufferOf(key));
      return stored && decode(key, stored);
    }
    function* range(bounds: Bounds): Generator<StoreEntry> {
      for (const { key, value } of db.getRange({ ...bounds, transaction })) {
        checkSpace();
        yield { key, value: decode(key, value) ?? spoiled(value) };
      }
    }
    try {
      // The first read begins the transaction.
      const redo = readStored(bookkeeping.redo);
      return read(withWalk({ get, range }), redo === undefined ? new Layer() : unpackRedo(redo));
    } finally {
      transaction.done();
    }
  });
}

/** While a transaction is open, LMDB reuses no pages and every write grows the file. That must not fill the disk. */
function createSpaceCheck(dir: string): () => void {
  const freeBytes = freeSpaceOf(dir);
  const minBytes = freeBytes() / 2;
  return () => {
    if (freeBytes() < minBytes) throw new Error("half of the free disk space was used up while it read the store");
  };
}
