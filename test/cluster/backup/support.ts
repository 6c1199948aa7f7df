// Shared by the tests that back up and restore on a real cluster.

import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { checkRestore, type RestoreOptions, restoreBackup } from "../../../cluster/backup/restore.js";
import { takeBackup } from "../../../cluster/backup/take.js";
import type { Client } from "../../../cluster/index.js";

/** Returns the backup's folder, a new one in `root`. */
export async function backUp(db: Client, root: string, tables?: readonly string[], since?: string): Promise<string> {
  const folder = join(root, randomUUID());
  await takeBackup(db, { folder, tables, since, rateBytes: 2 ** 30, onProgress: () => undefined });
  return folder;
}

/** Checks, then restores. Returns the notes of the restore. */
export async function restore(
  db: Client,
  folder: string,
  as: Record<string, string> = {},
  more: Partial<RestoreOptions> = {},
): Promise<string> {
  const notes: string[] = [];
  const options = {
    folder,
    tables: undefined,
    names: new Map(Object.entries(as)),
    onProgress: () => undefined,
    ...more,
  };
  await checkRestore(db, options);
  await restoreBackup(db, { onWarning: (text) => notes.push(text), ...options });
  return notes.join("\n");
}

export async function rowsOf(db: Client, table: string): Promise<readonly unknown[]> {
  const rows: unknown[] = [];
  for await (const { key, doc, expiresAt } of db.table(table).scan()) rows.push([key, doc, expiresAt]);
  return rows;
}

export async function untilExpired(db: Client, table: string, key: string): Promise<void> {
  while ((await db.table(table).get(key)) !== null) await sleep(20);
}
