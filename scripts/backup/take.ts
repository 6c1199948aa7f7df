// Takes an online backup. The change feeds of all tables are followed from before the first row is read until a common
// consistency point (the cut) after the last. Rows and changes together reproduce each fragment's state at the cut.
// - Every write acknowledged before the cut begins is included. Writes during the cut (`cut` in the manifest) are
//   included up to each fragment's log position.
// - The manifest is written only after all files have been read back and their digests computed.
// - Reads are limited to `rateBytes` per second, and memory does not grow with the rows or changes.
// - A checkpoint is written after each step, from which an interrupted backup can continue.

import { randomUUID } from "node:crypto";
import type { Client } from "../../cluster/client/index.js";
import { loadHash } from "../../cluster/platform/hash.js";
import { packageVersion } from "../../cluster/platform/version.js";
import { unlessAborted, withRetries } from "../rows/retry.js";
import { createRowCheck, type RowCheck, type SourceRow } from "../rows/row-check.js";
import {
  type BackupCheckpoint,
  readCheckpoint,
  removeCheckpoint,
  removeFilesExcept,
  writeCheckpoint,
} from "./backup-checkpoint.js";
import { copyCluster } from "./cluster/copy.js";
import { contentsOf, Digest, partsOf } from "./contents.js";
import { copyRows } from "./copy-rows.js";
import { cutBetween } from "./cut.js";
import { refusal } from "./faults.js";
import {
  type Backup,
  backupFormat,
  type Definition,
  type FileEntry,
  type Manifest,
  readChain,
  type TableEntry,
  writeManifest,
} from "./manifest.js";
import { createRateLimiter } from "./rate-limit.js";
import { definitionOf, settingsOf } from "./settings.js";
import { storageOf } from "./storage/choice.js";
import { pathBeside } from "./storage/location.js";
import { Fence } from "./storage/storage.js";
import { checkpointAfter, TableBackup } from "./table-backup.js";
import { tableOptionsOf } from "./table-options.js";

export interface BackupOptions {
  readonly folder: string;
  /** Defaults to all tables. */
  readonly tables: readonly string[] | undefined;
  /** Folder of the previous backup, for an incremental backup. */
  readonly since: string | undefined;
  readonly rateBytes: number;
  /** Continues the unfinished backup in `folder`, if there is one. */
  readonly resumes?: boolean;
  /** How many bytes of rows are copied between two checkpoints. Half as many bytes of changes are buffered. */
  readonly stepBytes?: number;
  readonly signal?: AbortSignal;
  onPhase?(what: string): void;
  onProgress(rows: number): void;
  /** Reports a warning to the user. */
  onWarning?(text: string): void;
}

/** A little less than a full file. */
const defaultStepBytes = 60 * 1024 * 1024;
/** With more tables than this, the buffer of each does not shrink further. */
const maxBufferShares = 64;
/** Rate multiplier for reading the files back, which puts no load on the nodes. */
const verifyRateFactor = 2;

export async function takeBackup(client: Client, options: BackupOptions): Promise<Manifest> {
  const { folder } = options;
  const before = options.since === undefined ? [] : await readChain(options.since);
  const fence = new Fence();
  const checkpoint = await openFolder(options, before.at(-1), fence);
  await writeCheckpoint(folder, checkpoint, fence);
  const draft = checkpoint.draft ?? (await readTables(client, options, checkpoint, before.at(-1), fence));
  await writeCheckpoint(folder, { ...checkpoint, tables: [], draft }, fence);
  await removeFilesExcept(
    folder,
    draft.tables.flatMap(({ files }) => files),
  );
  const manifest = await withDigests(before, { folder, manifest: draft }, options);
  await writeManifest(folder, manifest);
  await removeCheckpoint(folder);
  return manifest;
}

/** Returns the checkpoint from which the backup begins or continues. */
async function openFolder(
  { folder, tables, resumes }: BackupOptions,
  last: Backup | undefined,
  fence: Fence,
): Promise<BackupCheckpoint> {
  const selection = JSON.stringify([tables?.toSorted(), last?.manifest.id]);
  const saved = await readCheckpoint(folder, fence);
  // A backup that failed before it had opened its tables has nothing to keep.
  if (saved !== undefined && (saved.tables.length > 0 || saved.draft !== undefined)) {
    if (resumes === true && saved.selection === selection) return { ...saved, runs: (saved.runs ?? 1) + 1 };
    throw refusal(
      `${folder} holds an unfinished backup: continue it with --resume and the same --tables and --since, or choose a new folder`,
    );
  }
  const storage = storageOf(folder);
  await storage.makeFolder(folder);
  if (saved === undefined && (await storage.list(folder)).length > 0)
    throw refusal(`${folder} is not empty: choose a new folder`);
  return { format: 1, selection, beganMs: Date.now(), tables: [] };
}

/** Returns the manifest without digests. */
async function readTables(
  client: Client,
  options: BackupOptions,
  checkpoint: BackupCheckpoint,
  last: Backup | undefined,
  fence: Fence,
): Promise<Manifest> {
  const { folder, signal, stepBytes = defaultStepBytes } = options;
  const names = await chosen(client, options.tables);
  const bufferBytes = stepBytes / 2 / Math.min(maxBufferShares, names.size);
  const starts = [...checkpoint.tables, ...(last?.manifest.tables.map(checkpointAfter) ?? [])];
  const tables: TableBackup[] = [];
  const save = async (): Promise<void> => {
    const states = await Promise.all(tables.map((table) => table.checkpoint()));
    await writeCheckpoint(folder, { ...checkpoint, tables: states }, fence);
  };
  try {
    for (const name of names) {
      signal?.throwIfAborted();
      tables.push(
        await TableBackup.open(
          name,
          starts.find(({ table }) => table === name),
          { ...options, client, bufferBytes },
        ),
      );
    }
    await save();
    await copyTables(client, tables, options, save);
    const since = last === undefined ? null : sinceOf(folder, last);
    const identity = { id: randomUUID(), madeBy: packageVersion(), beganMs: checkpoint.beganMs, since };
    const cut = await cutTables(client, tables, options);
    const warn = (text: string): void => options.onWarning?.(text);
    const cluster = options.tables === undefined && { cluster: await copyCluster(client, folder, warn) };
    return { format: backupFormat, ...identity, ...cut, ...cluster };
  } finally {
    await Promise.all(tables.map((table) => table.close()));
  }
}

async function copyTables(
  client: Client,
  tables: readonly TableBackup[],
  options: BackupOptions,
  save: () => Promise<void>,
): Promise<void> {
  const { signal, stepBytes: maxBytes = defaultStepBytes } = options;
  const pace = createRateLimiter(options.rateBytes);
  const unsaved = new Set<TableBackup>();
  let unsavedBytes = 0;
  options.onPhase?.("rows copied");
  for (const table of tables)
    for (const { state } = table; state.copy.cursor !== null; ) {
      const from = state.copy;
      state.copy = await copyRows(client, state.table, { ...options, from, maxBytes }, pace);
      unsaved.add(table);
      unsavedBytes += bytesOf(state.copy.files) - bytesOf(from.files);
      if (unsavedBytes < maxBytes) continue;
      await unlessAborted(Promise.all([...unsaved].map(({ feed }) => feed.catchUp())), signal);
      await save();
      unsaved.clear();
      unsavedBytes = 0;
    }
}

function bytesOf(files: readonly FileEntry[]): number {
  return files.reduce((sum, { bytes }) => sum + bytes, 0);
}

async function cutTables(
  client: Client,
  tables: readonly TableBackup[],
  options: BackupOptions,
): Promise<Pick<Manifest, "cut" | "tables" | "quotas" | "publications">> {
  // The feeds are still open and fail if a table is replaced, so definitions and rows belong to the same table.
  const definitions = new Map<TableBackup, Definition>();
  for (const table of tables) definitions.set(table, await definitionOf(client, table.state.table));
  const settings = await settingsOf(client, options);
  const fromMs = Date.now();
  const entries = await cutBetween(client.admin, {
    tables: tables.map(({ state }) => state.table),
    reach: async () => void (await unlessAborted(Promise.all(tables.map(({ feed }) => feed.reach())), options.signal)),
    take: () => [...definitions].map(([table, definition]) => table.cut(definition)),
    onWarning: (text) => options.onWarning?.(text),
  });
  const cut = { fromMs, toMs: Date.now() };
  return { cut, tables: await Promise.all(entries.map((entry) => entry())), ...settings };
}

async function chosen(client: Client, names: readonly string[] | undefined): Promise<ReadonlySet<string>> {
  return new Set(names ?? (await withRetries(() => client.cluster.tables())).map(({ name }) => name));
}

function sinceOf(folder: string, { folder: last, manifest }: Backup): NonNullable<Manifest["since"]> {
  return { id: manifest.id, folder: pathBeside(folder, last) };
}

/** Updates by earlier releases could grow a row beyond what a restore may write. */
function rejectionOf(check: RowCheck, row: SourceRow): string | undefined {
  try {
    check(row);
    return undefined;
  } catch (error) {
    const why = error instanceof Error ? error.message : error;
    return `a restore would reject the key ${JSON.stringify(row.key)} (${why}); correct that row and back up again`;
  }
}

/** Fills in row counts and digests by reading all files of the chain. */
async function withDigests(before: readonly Backup[], backup: Backup, options: BackupOptions): Promise<Manifest> {
  const hash = await loadHash();
  const pace = createRateLimiter(options.rateBytes * verifyRateFactor);
  const tables: TableEntry[] = [];
  options.onPhase?.("rows verified");
  for (const entry of backup.manifest.tables) {
    const digest = new Digest(hash);
    const check = createRowCheck(tableOptionsOf(entry, entry.name, hash), hash, entry.name);
    let problem: string | undefined;
    for await (const block of contentsOf(partsOf([...before, backup], entry.name))) {
      options.signal?.throwIfAborted();
      options.onProgress(block.length);
      let bytes = 0;
      for (const row of block) {
        bytes += digest.add(row);
        problem ??= rejectionOf(check, { ...row, number: digest.rows });
      }
      await pace.spend(bytes);
    }
    if (problem !== undefined) options.onWarning?.(problem);
    tables.push({ ...entry, rows: digest.rows, digest: digest.text });
  }
  return { ...backup.manifest, tables };
}
