// Runs LMDB write transactions, on the library's own thread.
// - A transaction is prepared before it begins, because lmdb would commit a partial one after an exception.

import type { RootDatabase } from "lmdb";
import type { StoreWrite } from "../../src/base/kernel/effect.js";

export type Database = RootDatabase<Buffer, Buffer>;

const reasonTimeoutMs = 1_000;
/** MDB_BAD_TXN. */
const badTransaction = -30782;

/** Resolves once the changes are synced. With `append`, their keys ascend from the file's last one and fill each page. */
export async function write(db: Database, changes: readonly StoreWrite[], mode?: "append"): Promise<void> {
  try {
    await attempt(db, changes, mode);
  } catch (error) {
    // Rarely, lmdb 3.5 fails to save its list of free pages. It then aborts, and reads that list from the file again.
    if (!(error instanceof Error && "code" in error && error.code === badTransaction)) throw error;
    await attempt(db, changes, mode);
  }
}

async function attempt(db: Database, changes: readonly StoreWrite[], mode: "append" | undefined): Promise<void> {
  try {
    await db.batch(() => {
      // LMDB only copies bytes, whatever kind of array they are in.
      for (const { key, value } of changes as readonly { key: Buffer; value: Buffer | undefined }[]) {
        if (value === undefined) db.remove(key);
        else if (mode === undefined) db.put(key, value);
        // `put` accepts the options of `putSync`, although its declaration lacks them.
        else (db.put as Database["putSync"]).call(db, key, value, { append: true });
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

export function deadline(ms: number): { readonly reached: Promise<void>; cancel(): void } {
  let timer: NodeJS.Timeout | undefined;
  const reached = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, ms);
  });
  return { reached, cancel: () => clearTimeout(timer) };
}
