// Reads a node's LMDB from a worker thread, in one read transaction per job. The writer is notified once it is open.
// - Access is read-only, and the opening thread closes the environment: LMDB deadlocks if a thread exits while writing.

import type { MessagePort } from "node:worker_threads";
import { open } from "lmdb";
import type { Store } from "../../../src/fragment/store.js";
import type { Result } from "../../../src/kernel/fault.js";
import { Blocks } from "../../store/blocks.js";
import { bufferOf, checkedEntry, checkedValue } from "../../store/checksum.js";

export interface StoreToRead {
  readonly dir: string;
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

export async function withStoreSnapshot(
  { dir, port, stop, activity }: StoreToRead,
  job: (store: Store, stopped: () => boolean) => Result<unknown>,
  purpose: ReadPurpose = "compare",
): Promise<Result<unknown>> {
  try {
    const blocks = new Blocks();
    const { encoder, keyEncoder } = blocks;
    const db = open<Buffer, Buffer>({ path: dir, encoder, keyEncoder, readOnly: true, cache: false });
    const throttle = purpose === "compare" ? createThrottle(activity, stop) : undefined;
    const spoiled = (bytes: Uint8Array): Buffer => {
      if (purpose === "copy") throw new Error("a stored value is damaged");
      return Buffer.concat([bytes, damaged]);
    };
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
              yield { key, value: checkedValue(key, value) ?? spoiled(value) };
          },
          walk(from, to, visit) {
            blocks.lendEach(db.getRange({ start: bufferOf(from), end: bufferOf(to), transaction }), () => {
              throttle?.();
              const { lent, keyLength, entryLength } = blocks;
              const entry = checkedEntry(lent, keyLength, entryLength);
              return visit(entry ?? spoiled(lent.subarray(0, entryLength)), keyLength);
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
