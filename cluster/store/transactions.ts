// Writes a batch of buffered commits (a `Layer`) to LMDB.
// - A transaction is prepared before it begins, because lmdb would commit a partial one after an exception.
// - A large range deletion spans several transactions; a redo record keeps the commit atomic across a crash.

import { setImmediate as turnPassed } from "node:timers/promises";
import { checksumBytes, writeChecksum } from "./checksum.js";
import type { Database } from "./disk.js";
import type { EntryTable } from "./entry-table.js";
import { bookkeeping, packRedo, unpackRedo } from "./identity.js";
import { type KeyRange, keyBytes, type Layer } from "./overlay.js";

/** Values checksummed per turn of the event loop. */
const sealSlice = 400;
const clearSlice = 1500;
const reasonTimeoutMs = 1_000;

export async function writeLayer(db: Database, layer: Layer): Promise<void> {
  const entries = await sealed(layer);
  const toDelete = layer.clears.length === 0 ? [] : keysIn(db, layer.clears, clearSlice + 1);
  if (toDelete.length <= clearSlice) return writeAtOnce(db, toDelete, entries);
  await write(db, () => void db.put(bookkeeping.redo, packRedo(layer)));
  await finishClears(db, layer.clears, entries);
}

/** Adds the checksums. Yielding is safe, because a batch that is being written takes no more commits. */
async function sealed({ writes }: Layer): Promise<EntryTable> {
  let count = 0;
  for (let entry = 0; entry < writes.size; entry++) {
    if (writes.isSealed(entry)) continue;
    seal(writes, entry);
    if (++count % sealSlice === 0) await turnPassed();
  }
  return writes;
}

function seal(writes: EntryTable, entry: number): void {
  const [whole, value] = [writes.whole(entry), writes.value(entry, checksumBytes)];
  if (whole !== undefined && value !== undefined) writeChecksum(whole, value);
}

/** Deletes the ranges in several transactions; the last also applies the writes and deletes the redo record. */
async function finishClears(
  db: Database,
  clears: readonly KeyRange[],
  entries: EntryTable,
  lastKey?: Buffer,
): Promise<void> {
  for (;;) {
    const toDelete = keysIn(db, clears, clearSlice);
    if (toDelete.length < clearSlice) return writeAtOnce(db, [...toDelete, bookkeeping.redo], entries, lastKey);
    await write(db, () => {
      for (const key of toDelete) db.remove(key);
    });
  }
}

export async function finishRedo(db: Database): Promise<void> {
  const redo = db.get(bookkeeping.redo);
  if (redo === undefined) return;
  const layer = unpackRedo(redo);
  await finishClears(db, layer.clears, await sealed(layer));
}

/** Applies a flushed batch to a copy of the store, not atomically. With `lastKey`, writes beyond it are skipped. */
export async function replayLayer(db: Database, layer: Layer, lastKey: Buffer | undefined): Promise<void> {
  await finishClears(db, layer.clears, layer.writes, lastKey);
}

function writeAtOnce(db: Database, toDelete: readonly Buffer[], entries: EntryTable, lastKey?: Buffer): Promise<void> {
  return write(db, () => {
    for (const key of toDelete) db.remove(key);
    for (let entry = 0; entry < entries.size; entry++) {
      // LMDB only copies bytes, whatever kind of array they are in.
      const key = entries.key(entry) as Buffer;
      if (lastKey !== undefined && lastKey.compare(key) < 0) continue;
      const value = entries.value(entry, checksumBytes) as Buffer | undefined;
      if (value === undefined) db.remove(key);
      else db.put(key, value);
    }
  });
}

function keysIn(db: Database, ranges: readonly KeyRange[], maxKeys: number): Buffer[] {
  db.resetReadTxn();
  const found: Buffer[] = [];
  for (const { from, to } of ranges) {
    if (found.length >= maxKeys) break;
    const keys = db.getKeys({ start: keyBytes(from), end: keyBytes(to), limit: maxKeys - found.length });
    for (const key of keys) found.push(key);
  }
  return found;
}

/** Runs one transaction and resolves once it is synced. `act` only queues puts and removes, and must not throw. */
export async function write(db: Database, act: () => void): Promise<void> {
  try {
    await db.batch(act);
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
