// Carries the progress of range updates through a backup, so that a restored table changes no row twice.
// The progress is committed with the rows, in a hidden table. Its records are therefore kept in the files of those rows,
// under keys that no row can have, and share their cut, their gaps and their retention.

import * as z from "zod";
import { updatesPerImport } from "../../src/api/protocol/journal-operations.js";
import { supports } from "../../src/base/config/versions.js";
import { unlessAborted, withRetries } from "../bulk/retry.js";
import { type Client, FaultError, type Row } from "../client/index.js";
import type { JournalTable, JournalTables } from "../client/journal.js";
import type { BackupRecord } from "./record-file.js";

/** The updated table. */
export type Owner = Pick<JournalTable, "id" | "name">;
export type UpdateReceiver = (updates: readonly Row<object>[]) => Promise<void>;

const page = z.object({
  rows: z.array(
    z.object({ key: z.string(), version: z.number(), doc: z.looseObject({}), expiresAt: z.date().optional() }),
  ),
  cursor: z.string().nullable(),
});

/** Whether this is the hidden table of range updates, in a cluster from which backups take it. */
export function holdsUpdates({ valuesOf, key }: JournalTable, cluster: JournalTables): boolean {
  return valuesOf !== undefined && key.partition === "string" && supports(cluster, "restoredUpdates");
}

/** Converts a row or a change of the hidden table. A row that was itself restored keeps its origin. */
export function updateRecord({ id, name }: Owner, record: BackupRecord): BackupRecord {
  const key = [null, record.key] as unknown as BackupRecord["key"];
  return { ...record, key, doc: record.doc && { origin: { id, name }, ...record.doc } };
}

export function isUpdate({ key }: Pick<BackupRecord, "key">): boolean {
  return Array.isArray(key) && key[0] === null;
}

/** Reads the progress strongly, in pages. */
export async function* readUpdates(
  { admin }: Client,
  owner: Owner,
  signal: AbortSignal,
): AsyncGenerator<readonly BackupRecord[]> {
  for (let cursor: string | null | undefined; cursor !== null;) {
    const body = { table: owner.name, ...(cursor !== undefined && { cursor }) };
    const reading = withRetries(() => admin.savedUpdates("exportUpdates", body));
    const reply: z.output<typeof page> = page.parse(await unlessAborted(reading, signal));
    yield reply.rows.map(({ expiresAt, ...row }) => updateRecord(owner, { ...row, ...(expiresAt && { expiresAt }) }));
    cursor = reply.cursor;
  }
}

/** Yields the rows, and passes the progress to `receive`. */
export async function* withoutUpdates(
  blocks: AsyncIterable<readonly Row<object>[]>,
  receive?: UpdateReceiver,
): AsyncGenerator<readonly Row<object>[]> {
  for await (const block of blocks) {
    const updates = block.filter(isUpdate);
    if (updates.length > 0) await receive?.(updates);
    yield updates.length === 0 ? block : block.filter((row) => !isUpdate(row));
  }
}

/** Skips what has expired by the cluster's clock. Writing the same progress again is harmless. */
export function updateWriter({ admin }: Client, table: string): UpdateReceiver {
  /** The latest expiry time that the cluster has rejected for being in the past. */
  let pastMs = Number.NEGATIVE_INFINITY;
  return async (rows) => {
    let left = rows.map(({ key, doc, expiresAt }) => ({
      key: Object(key)[1],
      doc,
      ...(expiresAt && { expiresAtMs: expiresAt.getTime() }),
    }));
    for (;;) {
      left = left.filter(({ expiresAtMs = Number.POSITIVE_INFINITY }) => expiresAtMs > pastMs);
      const updates = left.slice(0, updatesPerImport);
      if (updates.length === 0) return;
      try {
        await withRetries(() => admin.savedUpdates("importUpdates", { table, updates }));
        left = left.slice(updates.length);
      } catch (error) {
        const step = error instanceof FaultError && error.detail.expired === true ? error.detail.step : undefined;
        const expiredMs = typeof step === "number" ? updates[step]?.expiresAtMs : undefined;
        if (expiredMs === undefined) throw error;
        pastMs = expiredMs;
      }
    }
  };
}
