// Reads a table of a backup on worker threads, without decoding the rows of its checkpoints.

import type { Hash } from "../../../src/base/kernel/hash.js";
import type { Owners, Tally } from "../../bulk/files/work-thread.js";
import { type FileWorkers, inLanes } from "../../bulk/files/workers.js";
import { createRowCheck } from "../../bulk/row-check.js";
import { RowSorter } from "../../bulk/row-sorter.js";
import { Digest, type History, keyId } from "../contents.js";
import { type BackupRecord, readRecords } from "../record-file.js";
import { isUpdate, type UpdateReceiver } from "../saved-updates.js";
import { BackupSource } from "./source.js";
import { partsIn } from "./stored-files.js";

export interface OpenTable {
  readonly source: BackupSource;
  /** Covers the checksums of the checkpoints' files, and the other rows and changes. */
  readonly digest: string;
}

export interface ReadOptions {
  readonly workers: FileWorkers;
  readonly hash: Hash;
  readonly verifies: boolean;
  readonly onUpdates?: UpdateReceiver | undefined;
}

/** The table must have checkpoints. */
export async function withTable<T>(
  history: History,
  options: ReadOptions,
  work: (table: OpenTable) => Promise<T>,
): Promise<T> {
  const { workers, hash, verifies } = options;
  const sorter = new RowSorter(workers.signal);
  try {
    const digest = new Digest(hash);
    for (const { sha256 } of partsIn(history.checkpoints?.list)) digest.add({ key: sha256, doc: null });
    await sortOthers(history, options, sorter, digest);
    return await work({
      source: new BackupSource(workers, sorter, history.checkpoints, verifies),
      digest: digest.text,
    });
  } finally {
    await sorter.close();
  }
}

async function* otherRecords({ folder, rowFiles, changes }: History): AsyncGenerator<readonly BackupRecord[]> {
  for (const file of rowFiles) yield* readRecords(folder, file);
  yield* changes();
}

async function sortOthers(
  history: History,
  { workers, hash, onUpdates }: ReadOptions,
  sorter: RowSorter,
  digest: Digest,
): Promise<void> {
  const check = createRowCheck(history.table, hash, `the backup of ${history.table.name}`);
  const updates = new Map<string, BackupRecord>();
  let invalid: unknown;
  for await (const block of otherRecords(history)) {
    workers.signal?.throwIfAborted();
    const rows = block.flatMap((record) => {
      const { key, version: number, doc, expiresAt = null } = record;
      digest.add(record);
      if (isUpdate(record)) {
        if (number >= (updates.get(keyId(key))?.version ?? 0)) updates.set(keyId(key), record);
        return [];
      }
      try {
        const row = check({ key, number, doc: doc ?? {}, expiresAt });
        return doc === null ? { ...row, doc: new Uint8Array() } : row;
      } catch (error) {
        // Damage is the likelier cause, and the file's checksum is compared at its end.
        invalid ??= error;
        return [];
      }
    });
    await sorter.add(rows);
  }
  if (invalid !== undefined) throw invalid;
  await sorter.finish();
  const live = [...updates.values()].flatMap(({ doc, timeMs: _, ...row }) => (doc === null ? [] : { ...row, doc }));
  if (live.length > 0) await onUpdates?.(live);
}

export interface CountOptions {
  /** If absent, expired rows may not be counted as such. */
  readonly owners?: readonly Owners[];
  /** Reads each checkpoint, even if no change concerns it. */
  readonly opensAll: boolean;
  onProgress?(rows: number): void;
}

/** The rows of a checkpoint are read only if they may have expired or belong to a quota. */
export async function countRows(
  workers: FileWorkers,
  source: BackupSource,
  { owners, opensAll, onProgress }: CountOptions,
): Promise<Tally> {
  const total: Tally = { rows: 0, expired: 0, usage: (owners ?? []).map(() => new Map()) };
  const hasQuotas = owners?.some(({ quotas }) => quotas.length > 0) === true;
  const [pieces, nowMs] = [source.pieces(), Date.now()];
  await inLanes(workers.threads, async (hasFailed) => {
    for (let piece = pieces.shift(); piece !== undefined && !hasFailed(); piece = pieces.shift()) {
      const { range, checkpoint } = piece;
      const readsAll = owners !== undefined && (hasQuotas || checkpoint?.mayExpire === true);
      const found =
        readsAll || opensAll || source.hasSortedRowsIn(range)
          ? await source.use(range, (sources) =>
              readsAll
                ? workers.run("tally", { sources, nowMs, owners })
                : workers.run("tallyChanges", { sources, nowMs }),
            )
          : undefined;
      await source.release(range);
      const rows = (found?.rows ?? 0) + (readsAll ? 0 : (checkpoint?.rows ?? 0));
      total.rows += rows;
      total.expired += found?.expired ?? 0;
      for (const [at, usage] of found?.usage.entries() ?? [])
        for (const [group, more] of usage) {
          const { rows = 0, bytes = 0 } = total.usage[at]?.get(group) ?? {};
          total.usage[at]?.set(group, { rows: rows + more.rows, bytes: bytes + more.bytes });
        }
      onProgress?.(rows);
    }
  });
  return total;
}
