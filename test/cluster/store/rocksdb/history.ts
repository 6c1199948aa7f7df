// A fixed history of commits, and the contents that an instance must have after each. Every commit also stores its
// number, as a replica stores its position, and replaces the marker of the commit before it.

import assert from "node:assert/strict";
import { RocksDatabase, type RocksDatabaseOptions } from "@harperfast/rocksdb-js";
import { seededRandom } from "../../../../src/base/kernel/random.js";

const keyCount = 1_000;
const changesPerCommit = 8;
const positionKey = Buffer.from("position");
const firstKey = Buffer.from("first");
const markers = { start: Buffer.from("commit "), end: Buffer.from("commit!") };
const markerOf = (position: number): Buffer => Buffer.from(`commit ${position}`);
const keyOf = (n: number): Buffer => Buffer.from(`row ${String(n).padStart(4, "0")}`);

RocksDatabase.config({ blockCacheSize: 2 ** 20, occValidation: "serial", commitThreads: 1 });

/** Opens an instance with the options of docs/internals/storage.md. */
export function openInstance(dir: string, options: RocksDatabaseOptions = {}): RocksDatabase {
  return RocksDatabase.open(dir, {
    encoding: "binary",
    keyEncoding: "binary",
    compression: "lz4",
    arenaBlockSize: 65_536,
    minBlobSize: 2048,
    maxWriteBufferNumber: 4,
    maxWriteBufferSizeToMaintain: 1,
    ...options,
  });
}

/** Values of 2 KiB or more are stored in blob files, so a tenth of the values are that large. */
function changesOf(position: number): [key: Buffer, value: Buffer | undefined][] {
  const random = seededRandom(position);
  return Array.from({ length: changesPerCommit }, () => {
    const [key, kind] = [keyOf(random.below(keyCount)), random.below(10)];
    return [key, kind === 0 ? undefined : Buffer.from(random.hex(kind === 1 ? 1_500 : 100))];
  });
}

export function commit(db: RocksDatabase, position: number): void {
  db.transactionSync(
    (batch) => {
      for (const [key, value] of changesOf(position))
        if (value === undefined) batch.removeSync(key);
        else batch.putSync(key, value);
      if (position === 1) batch.putSync(firstKey, Buffer.alloc(0));
      batch.removeSync(markerOf(position - 1));
      batch.putSync(markerOf(position), Buffer.alloc(0));
      batch.putSync(positionKey, Buffer.from(String(position)));
    },
    { disableSnapshot: true },
  );
}

export function positionOf(db: RocksDatabase): number {
  return Number(db.getSync(positionKey) ?? 0);
}

/** Whether commits before the instance's position are missing. They would have removed a marker, or been the first. */
export function hasGap(db: RocksDatabase): boolean {
  return positionOf(db) > 0 && (db.getSync(firstKey) === undefined || [...db.getKeys(markers)].length !== 1);
}

export function commitUpTo(db: RocksDatabase, last: number): void {
  for (let position = positionOf(db) + 1; position <= last; position++) commit(db, position);
}

type Rows = ReadonlyMap<string, string>;
const model = { position: 0, rows: new Map<string, string>() };

function rowsAt(position: number): Rows {
  if (position < model.position) Object.assign(model, { position: 0, rows: new Map() });
  while (model.position < position)
    for (const [key, value] of changesOf(++model.position))
      if (value === undefined) model.rows.delete(String(key));
      else model.rows.set(String(key), String(value));
  return model.rows;
}

const [start, end] = [keyOf(0), keyOf(keyCount)];
const keys = Array.from({ length: keyCount }, (_, n) => keyOf(n));
const rowsOf = (entries: Iterable<{ key: unknown; value: unknown }>): Rows =>
  new Map(Array.from(entries, ({ key, value }) => [String(key), String(value)]));
const found = (values: readonly unknown[]): Rows =>
  rowsOf(keys.map((key, at) => ({ key, value: values[at] })).filter(({ value }) => value !== undefined));

/** Every way in which a store reads rows. */
export const readers = {
  getSync: (db) => found(keys.map((key) => db.getSync(key))),
  get: async (db) => found(await Promise.all(keys.map((key) => db.get(key)))),
  getMany: async (db) => found(await db.getMany(keys)),
  range: (db) => rowsOf(db.getRange({ start, end })),
  "reverse range": (db) => rowsOf(db.getRange({ start: end, end: Buffer.from("row"), reverse: true })),
} satisfies Record<string, (db: RocksDatabase) => Rows | Promise<Rows>>;

export function isAt(rows: Rows, position: number): boolean {
  const expected = rowsAt(position);
  return rows.size === expected.size && [...rows].every(([key, value]) => expected.get(key) === value);
}

/** Asserts that the instance holds exactly the commits up to its position, and returns that. */
export async function verified(db: RocksDatabase): Promise<number> {
  const position = positionOf(db);
  assert.ok(!hasGap(db), "no commit is missing");
  for (const [name, read] of Object.entries(readers))
    assert.ok(isAt(await read(db), position), `${name} returns the rows of commit ${position}`);
  return position;
}

export async function withInstance<T>(
  dir: string,
  use: (db: RocksDatabase) => T | Promise<T>,
  options?: RocksDatabaseOptions,
): Promise<T> {
  const db = openInstance(dir, options);
  try {
    return await use(db);
  } finally {
    db.close();
  }
}
