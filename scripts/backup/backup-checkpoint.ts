// The state of an unfinished backup, from which `backup --resume` continues. It is removed with the last step.
// Invariant: the files that it lists are durable, and each table's changes reach past the time at which its listed rows
// were read. Continuing from the bookmark therefore also proves that those rows were not rolled back.

import * as z from "zod";
import { bookmarkSchema, type FileEntry, fileSchema, manifestSchema, readChecked, writeChecked } from "./manifest.js";
import { storageOf } from "./storage/choice.js";
import { pathIn } from "./storage/location.js";
import type { Fence } from "./storage/storage.js";

const checkpointName = "checkpoint.json";

const files = z.array(fileSchema).readonly();
const tableSchema = z.object({
  table: z.string(),
  full: z.boolean(),
  copy: z.object({ files, cursor: z.string().nullish() }),
  changes: files,
});
const schema = z.object({
  format: z.literal(1),
  /** Identifies the chosen tables and the base backup. */
  selection: z.string(),
  beganMs: z.number(),
  /** Each resumed run increments it, which fences the previous one. */
  runs: z.number().optional(),
  tables: z.array(tableSchema).readonly(),
  bookmark: bookmarkSchema.optional(),
  /** Set after the cut, when only the digests remain to be computed. */
  draft: manifestSchema.optional(),
});

export type TableCheckpoint = z.output<typeof tableSchema>;
export type BackupCheckpoint = z.output<typeof schema>;

export function readCheckpoint(folder: string, fence?: Fence): Promise<BackupCheckpoint | undefined> {
  return readChecked(pathIn(folder, checkpointName), schema, [1], "back up into a new folder", fence);
}

export async function writeCheckpoint(folder: string, checkpoint: BackupCheckpoint, fence: Fence): Promise<void> {
  await storageOf(folder).syncFolder(folder);
  await writeChecked(pathIn(folder, checkpointName), checkpoint, { fence });
}

export function removeCheckpoint(folder: string): Promise<void> {
  return storageOf(folder).remove(pathIn(folder, checkpointName));
}

/** Removes the data files that were written after a checkpoint or after the cut. With `table`, only that table's. */
export async function removeFilesExcept(folder: string, kept: readonly FileEntry[], table?: string): Promise<void> {
  const names = new Set(kept.map(({ name }) => name));
  const prefix = table === undefined ? "" : `${table}.`;
  for (const name of await storageOf(folder).list(folder))
    if (name.startsWith(prefix) && !names.has(name) && fileSchema.shape.name.safeParse(name).success)
      await storageOf(folder).remove(pathIn(folder, name));
}
