// A seeded history of commits for a store on RocksDB, with a model of its contents. Two tables have rows, two indexes
// and replicas that are split, merged and removed. The limits are so small that instances come and go all the time.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import type { Log } from "../../../../cluster/platform/log.js";
import type { NodeStore } from "../../../../cluster/store/node-store.js";
import type { Sizing } from "../../../../cluster/store/rocksdb/tuning.js";
import { openStore } from "../../../../cluster/store/store.js";
import { type Bytes, byteText, emptyBytes } from "../../../../src/base/kernel/bytes.js";
import type { ReceivedFiles, StoreClear, StoreWrite } from "../../../../src/base/kernel/effect.js";
import type { Result } from "../../../../src/base/kernel/fault.js";
import { type Random, seededRandom } from "../../../../src/base/kernel/random.js";
import { allRows } from "../../../../src/data/fragment/digest-buckets.js";
import { indexKey, indexRange, metadataKey, rowKey, rowRange } from "../../../../src/data/fragment/layout.js";
import { bucketRange, decodeBucket, RangeDigest } from "../../../../src/data/fragment/range-digests.js";
import { emptyReplica, metadataWrite } from "../../../../src/data/fragment/replica.js";
import { type Store, walk } from "../../../../src/data/fragment/store.js";
import { valueKey } from "../../../../src/data/indexes/value-key.js";
import type { PositionRange } from "../../../../src/data/table/table.js";
import { testHash } from "../../../hash.js";
import { must } from "../../../results.js";

const [firstSeed = 1, lastSeed = 2] = process.env.STORE_SEEDS?.split("-").map(Number) ?? [];
export const seeds = Array.from({ length: lastSeed - firstSeed + 1 }, (_, at) => firstSeed + at);
export const prefixes = [0x800000ff, 0x80000100] as const;
export const positions = 400;
export const counterKey = Uint8Array.of(0x0c);
const tinySizing = { ownInstanceBytes: 8000, writeBufferBytes: 60_000, sliceKeys: 40, maxInstances: 12 };

export function tryOpen(dir: string, sizing: Partial<Sizing> = tinySizing): Promise<Result<NodeStore>> {
  return openStore(dir, () => "drawn", { bufferBytes: 2 ** 24, sizing });
}

export async function open(dir: string, sizing?: Partial<Sizing>): Promise<NodeStore> {
  return withIndexes(must(await tryOpen(dir, sizing)));
}

/** Opens a store of either engine. A new one is on LMDB, and is converted once that is allowed. */
export async function openConverting(dir: string, log: Log): Promise<NodeStore> {
  const options = { log, mayRollBack: true, checkEveryMs: 5, bufferBytes: 2 ** 24, sizing: tinySizing };
  return withIndexes(must(await openStore(dir, () => "drawn", options)));
}

/** Index `n` has `n` fields. */
function withIndexes(store: NodeStore): NodeStore {
  for (const prefix of prefixes) for (const index of [1, 2]) store.store.declareIndex?.(prefix, index, index);
  return store;
}

/** Positions differ in length, and begin like the values of an index. */
export const positionOf = (n: number): Bytes => Buffer.from(`0${String(n).padStart(5, "0")}${"\x20".repeat(n % 3)}`);
export const rangeOf = (first: number, end: number): PositionRange => ({
  from: first === 0 ? emptyBytes : positionOf(first),
  to: end === positions ? undefined : positionOf(end),
});

export function entryKey(prefix: number, index: number, value: number, n: number): Bytes {
  const values = Array.from({ length: index }, () => valueKey(value % 2 === 0 ? value : `v${value}`) as Bytes);
  return indexKey(prefix, index, Buffer.concat(values), positionOf(n));
}

export function replicaWrite(fragment: number, prefix: number, range: PositionRange, bytes: number): StoreWrite {
  return metadataWrite({ ...emptyReplica(fragment, prefix, range), lsn: 1, bytes });
}

/** Rows with an entry each, whose values are twice as long as `hexBytes`. */
export function rowsOf(first: number, end: number, hexBytes = 200, table: number = prefixes[0]): StoreWrite[] {
  const random = seededRandom(first);
  return Array.from({ length: end - first }, (_, at) => [
    { key: rowKey(table, positionOf(first + at)), value: Buffer.from(random.hex(hexBytes)) },
    { key: entryKey(table, 1, at % 7, first + at), value: emptyBytes },
  ]).flat();
}

export interface Commit {
  readonly writes: StoreWrite[];
  readonly clears: StoreClear[];
}

export function durably(store: NodeStore, { writes = [], clears = [] }: Partial<Commit>, files?: ReceivedFiles) {
  return new Promise<void>((resolve, reject) =>
    store.commit(
      writes,
      clears,
      (why) => (why === undefined ? resolve() : reject(new Error(why.message))),
      true,
      files,
    ),
  );
}

export function checkpoint(store: NodeStore, rows: StoreClear, name: string): Promise<Result<void> | undefined> {
  return new Promise((resolve) =>
    store.snapshot((snapshot) => {
      if ("code" in snapshot) return resolve({ ok: false, fault: snapshot });
      resolve(store.files?.checkpoint(rows, name));
      snapshot.release();
    }),
  );
}

export class Workload {
  /** Keys and values, with one character per byte. */
  readonly model = new Map<string, string>();
  commits = 0;
  /** The first positions of each table's replicas. */
  private readonly starts = prefixes.map(() => [0]);
  /** The indexed value of each row that has entries. */
  private readonly indexed = prefixes.map(() => new Map<number, number>());
  private readonly random: Random;

  constructor(seed: number) {
    this.random = seededRandom(seed);
  }

  replicasOf(table: number): { readonly first: number; readonly end: number }[] {
    const starts = this.starts[table] ?? [];
    return starts.map((first, at) => ({ first, end: starts[at + 1] ?? positions }));
  }

  next(): Commit {
    const { random, model } = this;
    const commit: Commit = { writes: [{ key: counterKey, value: Buffer.from(String(++this.commits)) }], clears: [] };
    const table = random.below(prefixes.length);
    const prefix = prefixes[table] as number;
    const replicas = this.replicasOf(table);
    const replica = replicas[random.below(replicas.length)] as (typeof replicas)[number];
    const kind = random.below(40);
    if (kind === 0) commit.clears.push(indexRange(prefix, 1 + random.below(2)));
    else if (kind < 3) this.clearRows(commit, table, replica.first, replica.end);
    else if (kind === 3) this.clearRows(commit, table, random.below(200), 200 + random.below(200));
    else if (kind < 8) this.reshape(commit, table);
    for (let left = random.below(kind < 4 ? 2 : 30); left > 0; left--) this.changeRow(commit, table);
    for (const { from, to } of commit.clears)
      for (const key of model.keys()) if (key >= byteText(from) && key < byteText(to)) model.delete(key);
    this.remember(commit.writes);
    const metadata = this.replicasOf(table).map(({ first, end }) => {
      const rows = [...(this.indexed[table]?.keys() ?? [])].filter((n) => n >= first && n < end).length;
      return replicaWrite(table * positions + first, prefix, rangeOf(first, end), rows * 400);
    });
    this.remember(metadata);
    commit.writes.push(...metadata);
    return commit;
  }

  /** Compares every key, in both directions, and the index entries that each replica asks for. */
  verify(store: Store): void {
    const expected = [...this.model].sort(([a], [b]) => (a < b ? -1 : 1));
    const read = ({ from, to }: StoreClear, reverse: boolean, rows?: PositionRange): [string, string][] =>
      Array.from(store.range(from, to, reverse, rows), ({ key, value }) => [byteText(key), byteText(value)]);
    const all = { from: Uint8Array.of(2), to: Uint8Array.of(0xff) };
    const withoutDigests = (entries: [string, string][]) => entries.filter(([key]) => key[0] !== "\x0a");
    assert.deepEqual(withoutDigests(read(all, false)), expected);
    assert.deepEqual(withoutDigests(read(all, true)).reverse(), expected);
    for (const [table, prefix] of prefixes.entries())
      for (const { first, end } of this.replicasOf(table)) {
        const found = new Set(read(indexRange(prefix, 2), false, rangeOf(first, end)).map(([key]) => key));
        for (let n = first; n < end; n++) {
          const [row, entry] = [
            rowKey(prefix, positionOf(n)),
            entryKey(prefix, 2, this.indexed[table]?.get(n) ?? 0, n),
          ];
          const stored = store.get(row);
          assert.equal(stored && byteText(stored), this.model.get(byteText(row)));
          assert.equal(found.has(byteText(entry)), this.model.has(byteText(entry)));
        }
      }
  }

  private remember(writes: readonly StoreWrite[]): void {
    for (const { key, value } of writes)
      if (value === undefined) this.model.delete(byteText(key));
      else this.model.set(byteText(key), byteText(value));
  }

  private reshape({ writes }: Commit, table: number): void {
    const starts = this.starts[table] as number[];
    const at = this.random.below(starts.length);
    const cut = 1 + this.random.below(positions - 1);
    if (at > 0 && this.random.below(6) < starts.length)
      writes.push({ key: metadataKey(table * positions + (starts.splice(at, 1)[0] as number)), value: undefined });
    else if (!starts.includes(cut)) starts.splice(starts.findLastIndex((start) => start < cut) + 1, 0, cut);
  }

  private clearRows(commit: Commit, table: number, first: number, end: number): void {
    commit.clears.push(rowRange(prefixes[table] as number, rangeOf(first, end)));
    for (let n = first; n < end; n++) this.index(commit, table, n, undefined);
  }

  /** Some rows are large enough for RocksDB's blob files. */
  private changeRow(commit: Commit, table: number): void {
    const [n, kind] = [this.random.below(positions), this.random.below(12)];
    const value = kind === 0 ? undefined : Buffer.from(this.random.hex(kind === 1 ? 1200 : 60));
    commit.writes.push({ key: rowKey(prefixes[table] as number, positionOf(n)), value });
    this.index(commit, table, n, value && this.random.below(20));
  }

  private index({ writes }: Commit, table: number, n: number, value: number | undefined): void {
    const [prefix, indexed] = [prefixes[table] as number, this.indexed[table] as Map<number, number>];
    const old = indexed.get(n);
    for (const index of [1, 2]) {
      if (old !== undefined) writes.push({ key: entryKey(prefix, index, old, n), value: undefined });
      if (value !== undefined) writes.push({ key: entryKey(prefix, index, value, n), value: emptyBytes });
    }
    if (value === undefined) indexed.delete(n);
    else indexed.set(n, value);
  }
}

/**
 * Makes the next commit. Now and then it waits for it, or replaces a replica's rows by their own checkpoint, which must
 * change nothing. Returns whether it did that.
 */
export async function advance(store: NodeStore, workload: Workload, random: Random): Promise<boolean> {
  const commit = workload.next();
  const kind = random.below(12);
  if (kind > 3) store.commit(commit.writes, commit.clears);
  else await durably(store, commit);
  if (kind > 0) return false;
  const table = random.below(prefixes.length);
  let isMoved = false;
  for (const { first, end } of workload.replicasOf(table)) {
    const [rows, name] = [rowRange(prefixes[table] as number, rangeOf(first, end)), random.hex(8)];
    store.store.digests?.align(rows);
    if (isMoved || (await checkpoint(store, rows, name))?.ok !== true) continue;
    await durably(store, { clears: [rows] }, { name, rows });
    isMoved = true;
  }
  return isMoved;
}

/** Returns the number of stored buckets. */
export function checkDigests(store: Store): number {
  const { from, to } = bucketRange(allRows);
  const buckets = Array.from(store.range(from, to, false), decodeBucket);
  for (const bucket of buckets) {
    assert.ok(bucket !== undefined);
    const actual = new RangeDigest();
    walk(store, bucket.from, bucket.to, (entry) => actual.count(entry, testHash) === undefined);
    assert.equal(bucket.digest.text, actual.text);
  }
  return buckets.length;
}

/** Kills the victim once it has reported `more` commits. Returns the last. */
export async function killVictim(dir: string, seed: number, more: number): Promise<number> {
  const victim = fileURLToPath(new URL("./store-victim.js", import.meta.url));
  const child = spawn(process.execPath, [victim, dir, String(seed)], { stdio: ["ignore", "pipe", "inherit"] });
  const exited = once(child, "exit");
  let [lines, last] = [0, 0];
  for await (const line of createInterface(child.stdout)) {
    last = Number(line);
    if (++lines === more) child.kill("SIGKILL");
  }
  assert.deepEqual(await exited, [null, "SIGKILL"]);
  return last;
}
