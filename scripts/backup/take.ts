// Takes an online backup. The journals are followed from before the first row is read until a commit time (the cut) after
// the last. Rows and changes together reproduce the tables at the cut.
// - Every write acknowledged before the cut begins is included, and no transaction is included in part.
// - The manifest is written only after all files have been read back and their digests computed.
// - Reads are limited to `rateBytes` per second, and memory does not grow with the rows or changes.
// - A checkpoint is written after each step, from which an interrupted backup can continue.

import { randomUUID } from "node:crypto";
import type { Client } from "../../cluster/client/index.js";
import { loadHash } from "../../cluster/platform/hash.js";
import { packageVersion } from "../../cluster/platform/version.js";
import { withRetries } from "../rows/retry.js";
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
import { refusal } from "./faults.js";
import type { JournalFollower } from "./journal-follower.js";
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
import { createRateLimiter, type RateLimiter } from "./rate-limit.js";
import { definitionOf, settingsOf } from "./settings.js";
import { storageOf } from "./storage/choice.js";
import { pathBeside } from "./storage/location.js";
import { Fence } from "./storage/storage.js";
import { progressAfter, type TableBackup, TableBackups } from "./table-backup.js";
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
  await writeCheckpoint(folder, { ...checkpoint, tables: [], bookmark: undefined, draft }, fence);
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
  const { folder, stepBytes = defaultStepBytes } = options;
  const names = await chosen(client, options.tables);
  const bufferBytes = stepBytes / 2 / Math.min(maxBufferShares, names.size);
  const ended = new AbortController();
  const signal = AbortSignal.any([ended.signal, options.signal ?? ended.signal]);
  const backups = new TableBackups({ ...options, client, hash: await loadHash(), bufferBytes, signal });
  try {
    const saved = checkpoint.tables.length > 0 || last === undefined ? checkpoint : progressAfter(last.manifest);
    const follower = await backups.open([...names], saved);
    options.onPhase?.("rows copied");
    const pace = createRateLimiter(options.rateBytes);
    for (;;) {
      const progress = { tables: await backups.checkpoint(), bookmark: follower.bookmark() };
      const isComplete = await follower.during(async (signal) => {
        await writeCheckpoint(folder, { ...checkpoint, ...progress }, fence);
        return copyStep(client, backups.tables, { ...options, signal }, pace);
      });
      if (isComplete) break;
      await follower.catchUp();
    }
    const since = last === undefined ? null : sinceOf(folder, last);
    const identity = { id: randomUUID(), madeBy: packageVersion(), beganMs: checkpoint.beganMs, since };
    const cut = await cutTables(client, backups, follower, options);
    const warn = (text: string): void => options.onWarning?.(text);
    const cluster = options.tables === undefined && { cluster: await copyCluster(client, folder, warn) };
    return { format: backupFormat, ...identity, ...cut, ...cluster };
  } finally {
    ended.abort();
    await backups.close();
  }
}

/** Copies the rows between two checkpoints. Returns true if there were fewer than that. */
async function copyStep(
  client: Client,
  tables: readonly TableBackup[],
  options: BackupOptions,
  pace: RateLimiter,
): Promise<boolean> {
  let maxBytes = options.stepBytes ?? defaultStepBytes;
  for (const { state } of tables) {
    const from = state.copy;
    state.copy = await copyRows(client, state.table, { ...options, from, maxBytes }, pace);
    maxBytes -= bytesOf(state.copy.files) - bytesOf(from.files);
    if (maxBytes <= 0) return false;
  }
  return true;
}

function bytesOf(files: readonly FileEntry[]): number {
  return files.reduce((sum, { bytes }) => sum + bytes, 0);
}

async function cutTables(
  client: Client,
  backups: TableBackups,
  follower: JournalFollower,
  options: BackupOptions,
): Promise<Pick<Manifest, "cut" | "bookmark" | "tables" | "quotas" | "publications">> {
  // The cut fails if a table has been replaced, so definitions and rows belong to the same table.
  const definitions = new Map<TableBackup, Definition>();
  const settings = await follower.during(async () => {
    for (const table of backups.tables) definitions.set(table, await definitionOf(client, table.state.table));
    return settingsOf(client, options);
  });
  const cut = await follower.cut();
  const bookmark = follower.bookmark();
  const entries = [...definitions].map(([table, definition]) => backups.entryOf(table, definition, bookmark));
  return { cut, bookmark, tables: await Promise.all(entries), ...settings };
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
