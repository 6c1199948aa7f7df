// Reads a node's store from a worker thread, in one snapshot per job. The writer is notified once it is open.

import type { MessagePort } from "node:worker_threads";
import type { Result } from "../../../src/base/kernel/fault.js";
import type { Store } from "../../../src/data/fragment/store.js";
import { usesRocksDb } from "../../store/folder.js";
import { IoBudget } from "../../store/io.js";
import type { Layer } from "../../store/overlay.js";
import { getIn, rangeIn, type StoredKeys, walkIn } from "../../store/reads.js";
import { zstd } from "../../store/zstd.js";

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
 * - `compare`: the job yields to the host's requests. A damaged value is returned as one that no healthy replica can
 *   have, unless it is in RocksDB's shared instance.
 *   The digests then differ and the replica is repaired.
 * - `copy`: the job does not yield, because the copy's rate is limited. A damaged value fails it, so it is never sent.
 */
export type ReadPurpose = "compare" | "copy";

type SnapshotJob = (store: Store, stopped: () => boolean) => Result<unknown>;

/** The job may read only the keys of this fragment's replica. */
export async function withStoreSnapshot(
  { dir, budget, port, stop, activity }: StoreToRead,
  fragment: number,
  job: SnapshotJob,
  purpose: ReadPurpose,
): Promise<Result<unknown>> {
  try {
    const run = (stored: StoredKeys, cleared: Layer): Result<unknown> => {
      port.postMessage("opened");
      const throttle = purpose === "compare" ? createThrottle(activity, stop) : undefined;
      const charge = createCharge(new IoBudget(budget), stop);
      const walk: StoredKeys["walk"] = (bounds, visit) =>
        stored.walk(bounds, (entry, keyLength) => {
          throttle?.();
          charge(entry.length);
          return visit(entry, keyLength);
        });
      const [keys, layers] = [{ ...stored, walk }, [cleared]];
      const store: Store = {
        get: (key) => getIn(keys, layers, key),
        range: (from, to, reverse) => rangeIn(keys, layers, from, to, reverse),
        walk: (from, to, visit) => walkIn(keys, layers, { from, to }, visit),
        compression: zstd,
      };
      return job(store, () => Atomics.load(stop, 0) !== 0);
    };
    if (usesRocksDb(dir))
      return (await import("../../store/rocksdb/snapshot.js")).withSnapshot(
        dir,
        { fragment, isCompared: purpose === "compare" },
        run,
      );
    const spoiled = (stored: Buffer): Buffer => {
      if (purpose === "copy") throw new Error("a stored value is damaged");
      return Buffer.concat([stored, damaged]);
    };
    return await (await import("../../store/lmdb/snapshot.js")).withSnapshot(dir, { spoiled }, run);
  } finally {
    port.close();
  }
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
