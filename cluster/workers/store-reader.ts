// Store reader. Owns the way in which a worker thread reads a node's LMDB: one read transaction, told to the writer as soon as it is there, closed after the
// job.
// - Nothing is ever written here, and the environment is closed by the thread that opened it: LMDB deadlocks when a thread ends while it writes.
// - A value that does not fit its checksum is read as one that no sound copy can have: digests show it, and the copy is mended where a reader of the node would
//   have to stop.

import type { MessagePort } from "node:worker_threads";
import { open } from "lmdb";
import type { Store } from "../../src/fragment/store.js";
import type { Result } from "../../src/kernel/fault.js";
import { Blocks } from "../store/blocks.js";
import { bufferOf, checkedEntry, checkedValue } from "../store/checksum.js";

export interface StoreToRead {
  readonly dir: string;
  readonly port: MessagePort;
  /** Not 0: the job is to end. */
  readonly stop: Int32Array;
  /** Counts the requests and log records of the host. */
  readonly activity: Int32Array;
}

export async function onStoreAt(
  { dir, port, stop, activity }: StoreToRead,
  job: (store: Store, stopped: () => boolean) => Result<unknown>,
): Promise<Result<unknown>> {
  try {
    const blocks = new Blocks();
    const { encoder, keyEncoder } = blocks;
    const db = open<Buffer, Buffer>({ path: dir, encoder, keyEncoder, readOnly: true, cache: false });
    const giveWay = givingWay(activity, stop);
    try {
      db.resetReadTxn();
      const transaction = db.useReadTransaction();
      try {
        const store: Store = {
          get(key) {
            const sealed = db.get(bufferOf(key), { transaction });
            return sealed === undefined ? undefined : checkedValue(key, sealed);
          },
          *range(from, to) {
            for (const { key, value } of db.getRange({ start: bufferOf(from), end: bufferOf(to), transaction }))
              yield { key, value: checkedValue(key, value) ?? Buffer.concat([value, damaged]) };
          },
          walk(from, to, visit) {
            blocks.lendEach(db.getRange({ start: bufferOf(from), end: bufferOf(to), transaction }), () => {
              giveWay();
              const { lent, keyLength, entryLength } = blocks;
              const entry = checkedEntry(lent, keyLength, entryLength);
              return visit(entry ?? Buffer.concat([lent.subarray(0, entryLength), damaged]), keyLength);
            });
          },
        };
        // The first read begins the transaction.
        store.get(Uint8Array.of(0));
        port.postMessage("opened");
        return job(store, () => Atomics.load(stop, 0) !== 0);
      } finally {
        transaction.done();
      }
    } finally {
      await db.close();
    }
  } finally {
    port.close();
  }
}

const damaged = Buffer.from("damaged");
const entriesPerLook = 32;
const sliceMs = 0.5;
const restMs = 1;

/** To be called for each entry: rests after each slice in which the host had work. A low priority does not do that for the other processes of a machine. */
function givingWay(activity: Int32Array, stop: Int32Array): () => void {
  let entries = 0;
  let seen = Atomics.load(activity, 0);
  let sinceMs = performance.now();
  return () => {
    if (++entries % entriesPerLook !== 0 || performance.now() - sinceMs < sliceMs) return;
    const before = seen;
    seen = Atomics.load(activity, 0);
    if (seen !== before) Atomics.wait(stop, 0, 0, restMs);
    sinceMs = performance.now();
  };
}
