// The state of an unfinished backup, from which `backup --resume` continues. It is removed with the last step.
// Invariant: the files that it lists are durable, and each table's changes reach past the time at which its listed rows
// were read. Continuing from the bookmark therefore also proves that those rows were not rolled back.

import * as z from "zod";
import { partsIn } from "./checkpoints/stored-files.js";
import { clusterFileNames } from "./cluster/files.js";
import {
  bookmarkSchema,
  checkpointSchema,
  clusterFile,
  fileSchema,
  type Manifest,
  manifestSchema,
  partSchema,
  readChecked,
  writeChecked,
} from "./manifest.js";
import { storageOf } from "./storage/choice.js";
import { pathIn } from "./storage/location.js";
import type { Fence } from "./storage/storage.js";

const checkpointName = "checkpoint.json";

const files = z.array(fileSchema).readonly();
const tableSchema = z.object({
  table: z.string(),
  full: z.boolean(),
  copy: z.object({ files, checkpoints: z.array(checkpointSchema).readonly().optional(), cursor: z.string().nullish() }),
  changes: files,
});
const schema = z.object({
  /** 2 with checkpoints, whose ranges release 0.4 would leave out. */
  format: z.literal([1, 2]),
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
  return readChecked(pathIn(folder, checkpointName), schema, [1, 2], "back up into a new folder", { fence });
}

export async function writeCheckpoint(folder: string, checkpoint: BackupCheckpoint, fence: Fence): Promise<void> {
  await storageOf(folder).syncFolder(folder);
  const copies = [...checkpoint.tables.map(({ copy }) => copy), ...(checkpoint.draft?.tables ?? [])];
  const format = copies.some(({ checkpoints }) => checkpoints !== undefined) ? 2 : 1;
  await writeChecked(pathIn(folder, checkpointName), { ...checkpoint, format }, { fence });
}

export function removeCheckpoint(folder: string): Promise<void> {
  return storageOf(folder).remove(pathIn(folder, checkpointName));
}

/**
 * Removes the files that `draft` does not list. Call it once a checkpoint holds the draft: every later run completes the
 * same one, so it does not matter when the requests arrive.
 */
export async function removeUnlisted(folder: string, { tables, cluster }: Manifest): Promise<void> {
  const listed = tables.flatMap(({ files, checkpoints }) => [
    ...files,
    ...partsIn(checkpoints).filter(({ backup }) => backup === undefined),
  ]);
  const kept = new Set([...listed.map(({ name }) => name), ...clusterFileNames(cluster)]);
  const isOwn = (name: string): boolean =>
    [fileSchema.shape.name, partSchema.shape.name, clusterFile].some((one) => one.safeParse(name).success);
  for (const name of await storageOf(folder).list(folder))
    if (isOwn(name) && !kept.has(name)) await storageOf(folder).remove(pathIn(folder, name));
}
