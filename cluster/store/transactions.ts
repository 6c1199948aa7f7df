// Transactions. Owns the way of a layer into LMDB.
// - A transaction is put together before it begins: nothing throws inside one (lmdb would commit the half).
// - Large clears are spread over several transactions behind a redo record, so that a crash leaves all of the commit or none of it.

import { setImmediate as turnPassed } from "node:timers/promises";
import { checksumBytes, writeChecksum } from "./checksum.js";
import type { Database } from "./disk.js";
import type { EntryTable } from "./entry-table.js";
import { bookkeeping, packRedo, unpackRedo } from "./identity.js";
import { type KeyRange, keyBytes, type Layer } from "./overlay.js";

/** Values that get their checksums in one go. */
const sealSlice = 400;
const clearSlice = 1500;
const reasonLimitMs = 1_000;

export async function writeLayer(db: Database, layer: Layer): Promise<void> {
  const entries = await sealed(layer);
  const doomed = layer.clears.length === 0 ? [] : keysIn(db, layer.clears, clearSlice + 1);
  if (doomed.length <= clearSlice) return writeAtOnce(db, doomed, entries);
  await write(db, () => void db.put(bookkeeping.redo, packRedo(layer)));
  await finishClears(db, layer.clears, entries);
}

/** Nothing is added to a layer that is being written, so this may take its time. */
async function sealed({ writes }: Layer): Promise<EntryTable> {
  for (let first = 0; first < writes.size; first += sealSlice) {
    if (first > 0) await turnPassed();
    seal(writes, first, Math.min(writes.size, first + sealSlice));
  }
  return writes;
}

function seal(writes: EntryTable, first: number, end: number): void {
  for (let entry = first; entry < end; entry++) {
    const [whole, value] = [writes.whole(entry), writes.value(entry, checksumBytes)];
    if (whole !== undefined && value !== undefined) writeChecksum(whole, value);
  }
}

/** The slices of a large clear, then everything else of its commits together with the end of the redo record. */
async function finishClears(db: Database, clears: readonly KeyRange[], entries: EntryTable): Promise<void> {
  for (;;) {
    const doomed = keysIn(db, clears, clearSlice);
    if (doomed.length < clearSlice) return writeAtOnce(db, [...doomed, bookkeeping.redo], entries);
    await write(db, () => {
      for (const key of doomed) db.remove(key);
    });
  }
}

export async function finishRedo(db: Database): Promise<void> {
  const redo = db.get(bookkeeping.redo);
  if (redo === undefined) return;
  const layer = unpackRedo(redo);
  await finishClears(db, layer.clears, await sealed(layer));
}

function writeAtOnce(db: Database, doomed: readonly Buffer[], entries: EntryTable): Promise<void> {
  return write(db, () => {
    for (const key of doomed) db.remove(key);
    for (let entry = 0; entry < entries.size; entry++) {
      // LMDB only copies bytes, whatever kind of array they are in.
      const key = entries.key(entry) as Buffer;
      const value = entries.value(entry, checksumBytes) as Buffer | undefined;
      if (value === undefined) db.remove(key);
      else db.put(key, value);
    }
  });
}

function keysIn(db: Database, ranges: readonly KeyRange[], most: number): Buffer[] {
  db.resetReadTxn();
  const found: Buffer[] = [];
  for (const { from, to } of ranges) {
    if (found.length >= most) break;
    const keys = db.getKeys({ start: keyBytes(from), end: keyBytes(to), limit: most - found.length });
    for (const key of keys) found.push(key);
  }
  return found;
}

/** One transaction, settled after its sync. `act` only queues puts and removes: it must not throw. */
export async function write(db: Database, act: () => void): Promise<void> {
  try {
    await db.batch(act);
  } catch (error) {
    throw await reasonOf(error);
  }
}

/** The error of a failed batch holds another promise, which rejects with the reason: unheard, it would end the process. */
async function reasonOf(error: unknown): Promise<unknown> {
  if (!(error instanceof Error) || !("commitError" in error)) return error;
  const limit = deadline(reasonLimitMs);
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
