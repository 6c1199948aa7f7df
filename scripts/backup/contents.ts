// Reconstructs a table from a backup chain (the full backup's rows, overridden by later changes) and computes its
// digest.
// - Every file of the chain is read and verified.
// - The digest ignores row order and versions, because restored rows get new versions.

import type { Row } from "../../cluster/client/index.js";
import type { Hash } from "../../src/kernel/hash.js";
import { pack } from "../../src/kernel/msgpack.js";
import { type Backup, damaged, type TableEntry } from "./manifest.js";
import { type BackupRecord, readRecords } from "./record-file.js";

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

/** Yields the table's rows as of the last part, in blocks. */
export async function* contentsOf(parts: readonly Part[]): AsyncGenerator<readonly Row<object>[]> {
  const latest = new Map<string, BackupRecord>();
  for (const { folder, entry } of parts)
    for (const file of filesOf(entry, "changes"))
      for await (const block of readRecords(folder, file))
        for (const change of block) latest.set(keyId(change.key), change);
  const [first] = parts;
  if (first === undefined) return;
  for (const file of filesOf(first.entry, "rows"))
    for await (const block of readRecords(first.folder, file)) {
      const kept = block.filter(isRow).filter(({ key, version }) => {
        const change = latest.get(keyId(key));
        // A copied row cannot be newer than its last recorded change.
        if (change !== undefined && change.version < version)
          throw damaged(file.name, "it contains a row that is newer than the backup's snapshot");
        return change === undefined;
      });
      if (kept.length > 0) yield kept;
    }
  const changed = [...latest.values()].filter(isRow);
  for (let at = 0; at < changed.length; at += changesAtOnce) yield changed.slice(at, at + changesAtOnce);
}

const changesAtOnce = 1000;

export function isRow(record: BackupRecord): record is Row<object> {
  return record.doc !== null;
}

function filesOf({ files }: TableEntry, kind: "rows" | "changes"): TableEntry["files"] {
  return files.filter(({ name }) => name.includes(`.${kind}.`));
}
