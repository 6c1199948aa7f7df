// Runs LMDB write transactions, on the library's own thread.
// - A transaction is prepared before it begins, because lmdb would commit a partial one after an exception.

import type { StoreWrite } from "../../../src/base/kernel/effect.js";
import { deadline } from "../../platform/deadline.js";
import type { Database } from "./file.js";

const reasonTimeoutMs = 1_000;
/** MDB_BAD_TXN. */
const badTransaction = -30782;

/** Resolves once the changes are synced. */
export async function write(db: Database, changes: readonly StoreWrite[]): Promise<void> {
  try {
    await attempt(db, changes);
  } catch (error) {
    // Rarely, lmdb 3.5 fails to save its list of free pages. It then aborts, and reads that list from the file again.
    if (!(error instanceof Error && "code" in error && error.code === badTransaction)) throw error;
    await attempt(db, changes);
  }
}

async function attempt(db: Database, changes: readonly StoreWrite[]): Promise<void> {
  try {
    await db.batch(() => {
      // LMDB only copies bytes, whatever kind of array they are in.
      for (const { key, value } of changes as readonly { key: Buffer; value: Buffer | undefined }[]) {
        if (value === undefined) db.remove(key);
        else db.put(key, value);
      }
    });
  } catch (error) {
    throw await reasonOf(error);
  }
}

/** A failed batch's error holds a promise that rejects with the cause; if unhandled, it would end the process. */
async function reasonOf(error: unknown): Promise<unknown> {
  if (!(error instanceof Error) || !("commitError" in error)) return error;
  const limit = deadline(reasonTimeoutMs);
  const why = await Promise.race([
    Promise.resolve(error.commitError).then(
      () => error,
      (reason: unknown) => reason,
    ),
    limit.reached.then(() => error),
  ]);
  limit.cancel();
  return why;
}
