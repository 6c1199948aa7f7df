// Reconstructs a table from a backup chain (the full backup's rows, overridden by later changes) and computes its
// digest.
// - Every file of the chain is read and verified.
// - Memory holds only the keys of changed rows, and of those only one share at a time.
// - The digest ignores row order and versions, because restored rows get new versions.

import type { Hash } from "../../src/base/kernel/hash.js";
import { pack } from "../../src/base/kernel/msgpack.js";
import type { KeyedTable } from "../../src/data/table/key.js";
import type { Row } from "../client/index.js";
import { loadHash } from "../platform/hash.js";
import { checkpointRows } from "./checkpoints/rows.js";
import type { Checkpoints } from "./checkpoints/source.js";
import type { PartLocator } from "./checkpoints/stored-files.js";
import { damaged } from "./faults.js";
import type { Backup, Definition, FileEntry, TableEntry } from "./manifest.js";
import { type BackupRecord, readRecords } from "./record-file.js";
import { type UpdateReceiver, withoutUpdates } from "./saved-updates.js";
import { pathIn } from "./storage/location.js";

/** Row count and sum of row hashes. */
export class Digest {
  rows = 0;
  private sum = 0n;

  constructor(private readonly hash: Hash) {}

  /** Returns the size of the row in bytes. */
  add({ key, doc }: Pick<BackupRecord, "key" | "doc">): number {
    const bytes = pack([key, doc]);
    this.rows++;
    this.sum = BigInt.asUintN(64, this.sum + this.hash.h64(bytes));
    return bytes.length;
  }
  get text(): string {
    return this.sum.toString(16).padStart(16, "0");
  }
}

/** Encodes a key as a unique string. Dates, bytes and strings never collide. */
export function keyId(key: unknown): string {
  return Buffer.from(pack(key)).toString("latin1");
}

interface Part {
  readonly folder: string;
  readonly entry: TableEntry;
}

/** The table's latest full copy, followed by its increments. */
export function partsOf(chain: readonly Backup[], table: string): readonly Part[] {
  const parts = chain.flatMap(({ folder, manifest }) => {
    const entry = manifest.tables.find(({ name }) => name === table);
    return entry === undefined ? [] : [{ folder, entry }];
  });
  const first = parts.findLastIndex(({ entry }) => entry.full);
  return parts.slice(Math.max(0, first));
}

type Rows = AsyncGenerator<readonly Row<object>[]>;

/** A copy of a table, and the changes since the copy began. */
export interface History {
  readonly table: KeyedTable & { readonly name: string };
  readonly folder: string;
  /** The row files hold the rows outside these. */
  readonly checkpoints?: Checkpoints | undefined;
  readonly rowFiles: readonly FileEntry[];
  /** An upper bound. */
  readonly changeCount: number;
  changes(): AsyncIterable<readonly BackupRecord[]>;
}

/** A million short keys take roughly 150 MB. */
const changesPerShare = 2_000_000;

export function keyedTableOf({ name, partitioning, key: { partition, sort } }: Definition): History["table"] {
  return { name, partitioning, key: sort === undefined ? { partition } : { partition, sort } };
}

/** Finds the parts that the backup in `folder` lists. */
export function locatorOf(chain: readonly Backup[], folder: string): PartLocator {
  return ({ name, backup }) => pathIn(chain.find(({ manifest }) => manifest.id === backup)?.folder ?? folder, name);
}

/** The table as of the last backup of the chain, which must have it. */
export function historyOf(chain: readonly Backup[], table: string): History {
  const parts = partsOf(chain, table);
  const { folder, entry: first } = parts[0] as Part;
  const files = parts.flatMap(({ folder, entry }) => filesOf(entry, "changes").map((file) => ({ folder, file })));
  return {
    table: keyedTableOf(first),
    folder,
    checkpoints: first.checkpoints && { list: first.checkpoints, pathOf: locatorOf(chain, folder) },
    rowFiles: filesOf(first, "rows"),
    changeCount: files.reduce((sum, { file }) => sum + file.records, 0),
    async *changes() {
      for (const { folder, file } of files) yield* readRecords(folder, file);
    },
  };
}

/** Yields the table's rows in blocks. */
export async function* contentsOf(history: History, onUpdates?: UpdateReceiver): Rows {
  yield* withoutUpdates(latestRows(history, await loadHash()), onUpdates);
}

/**
 * Yields the latest version of each row, and empty blocks in between so that the caller can cancel. The files are read
 * again for each share of the changed keys.
 */
export async function* latestRows(history: History, hash: Hash, perShare = changesPerShare): Rows {
  // The order of the rows depends on the number of shares, and must not change while a continuous backup grows.
  let count = 0;
  for await (const block of history.changeCount > perShare ? history.changes() : []) {
    count += block.length;
    yield [];
  }
  const shares = Math.max(1, Math.ceil(count / perShare));
  for (let share = 0; share < shares; share++)
    yield* rowsOfShare(history, (id) => shares === 1 || hash.h32(Buffer.from(id, "latin1")) % shares === share);
}

async function* copiedRows({ table, folder, rowFiles, checkpoints }: History): Rows {
  if (checkpoints !== undefined) yield* checkpointRows(table, checkpoints);
  for (const file of rowFiles) for await (const block of readRecords(folder, file)) yield block.filter(isRow);
}

async function* rowsOfShare(history: History, isInShare: (id: string) => boolean): Rows {
  const { changes } = history;
  const latest = new Map<string, { readonly version: number; readonly ordinal: number }>();
  let ordinal = 0;
  for await (const block of changes()) {
    for (const { key, version } of block) {
      const id = keyId(key);
      ordinal++;
      if (isInShare(id) && version >= (latest.get(id)?.version ?? 0)) latest.set(id, { version, ordinal });
    }
    yield [];
  }
  for await (const block of copiedRows(history))
    yield block.filter(({ key, version }) => {
      const id = keyId(key);
      if ((latest.get(id)?.version ?? version) < version)
        throw damaged(history.folder, "a row is newer than its last change");
      return isInShare(id) && !latest.has(id);
    });
  ordinal = 0;
  for await (const block of changes())
    yield block
      .filter(({ key }) => ++ordinal === latest.get(keyId(key))?.ordinal)
      .map(({ timeMs: _, ...record }) => record)
      .filter(isRow);
}

function isRow(record: BackupRecord): record is Row<object> {
  return record.doc !== null;
}

function filesOf({ files }: TableEntry, kind: "rows" | "changes"): TableEntry["files"] {
  return files.filter(({ name }) => name.includes(`.${kind}.`));
}
