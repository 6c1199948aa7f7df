// Takes an online backup. The journals are followed from before the first row is read until a commit time (the cut) after
// the last. Rows and changes together reproduce the tables at the cut.
// - Every write acknowledged before the cut begins is included, and no transaction is included in part.
// - The manifest is written only after all files have been verified and the digests computed.
// - Reads are limited to `rateBytes` per second, and memory does not grow with the rows or changes.
// - A checkpoint is written after each step, from which an interrupted backup can continue.

import { randomUUID } from "node:crypto";
import { estimateRows } from "../bulk/files/fragments.js";
import { FileWorkers, withWorkers } from "../bulk/files/workers.js";
import { withRetries } from "../bulk/retry.js";
import { createRowCheck, type RowCheck, type SourceRow } from "../bulk/row-check.js";
import type { Client } from "../client/index.js";
import { loadHash } from "../platform/hash.js";
import { packageVersion } from "../platform/version.js";
import { takeKernelLock } from "../supervisor/kernel-lock.js";
import {
  type BackupCheckpoint,
  readCheckpoint,
  removeCheckpoint,
  removeUnlisted,
  writeCheckpoint,
} from "./backup-checkpoint.js";
import { countRows, withTable } from "./checkpoints/table.js";
import { copyCluster } from "./cluster/copy.js";
import { contentsOf, Digest, type History, historyOf } from "./contents.js";
import { identifyCluster } from "./continuous/journals.js";
import { CopySteps } from "./copy-steps.js";
import { notEmpty, openDestination } from "./destination.js";
import { refusal } from "./faults.js";
import type { JournalFollower } from "./journal-follower.js";
import {
  type Backup,
  type Definition,
  type Manifest,
  manifestName,
  readChain,
  readManifest,
  type TableEntry,
  writeManifest,
} from "./manifest.js";
import { createRateLimiter } from "./rate-limit.js";
import { FileNumbers } from "./record-file.js";
import { definitionOf, settingsOf } from "./settings.js";
import { absolute, isInBucket, pathBeside } from "./storage/location.js";
import { probeConditions } from "./storage/s3-probe.js";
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
  onPhase?(what: string, totalRows?: number): void;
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
  const names = await openDestination(folder);
  // In a bucket, the conditional writes of the checkpoint exclude other runs.
  const lock = isInBucket(folder) ? undefined : takeKernelLock(folder);
  if (lock?.state === "busy")
    throw refusal(`another backup is writing to ${folder}: stop it, or choose another folder`);
  try {
    return await writeBackup(client, options, before, names);
  } finally {
    if (lock?.state === "held") lock.release();
  }
}

/** `names`: what the folder holds. */
async function writeBackup(
  client: Client,
  options: BackupOptions,
  before: readonly Backup[],
  names: readonly string[],
): Promise<Manifest> {
  const { folder } = options;
  const fence = new Fence();
  const checkpoint = checkpointFor(options, before.at(-1), await readCheckpoint(folder, fence), names);
  if (isInBucket(folder)) await probeConditions(folder);
  await writeCheckpoint(folder, checkpoint, fence);
  const draft = checkpoint.draft ?? (await readTables(client, options, checkpoint, before, fence));
  await writeCheckpoint(folder, { ...checkpoint, tables: [], bookmark: undefined, draft }, fence);
  // A run that has finished has removed its checkpoint, and with it the fence.
  if (((await readManifest(folder))?.id ?? draft.id) !== draft.id) throw notEmpty(folder, manifestName);
  await removeUnlisted(folder, draft);
  const manifest = await withDigests(before, { folder, manifest: draft }, options, checkpoint.runs === 1);
  await writeManifest(folder, manifest);
  await removeCheckpoint(folder);
  return manifest;
}

/** Returns the checkpoint from which the backup begins or continues. */
function checkpointFor(
  { folder, tables, resumes }: BackupOptions,
  last: Backup | undefined,
  saved: BackupCheckpoint | undefined,
  names: readonly string[],
): BackupCheckpoint {
  const selection = JSON.stringify([tables?.toSorted(), last?.manifest.id]);
  const runs = saved === undefined ? 1 : (saved.runs ?? 1) + 1;
  if (names.includes(manifestName) && saved?.draft === undefined) throw notEmpty(folder, manifestName);
  if (saved === undefined && names[0] !== undefined) throw notEmpty(folder, names[0]);
  // A backup that failed before it had opened its tables has nothing to keep.
  if (saved === undefined || (saved.tables.length === 0 && saved.draft === undefined))
    return { format: 1, selection, beganMs: Date.now(), runs, tables: [] };
  if (resumes === true && saved.selection === selection) return { ...saved, runs };
  throw refusal(
    `${folder} holds an unfinished backup: continue it with --resume and the same --tables and --since, or choose a new folder`,
  );
}

/** Returns the manifest without digests. */
async function readTables(
  client: Client,
  options: BackupOptions,
  checkpoint: BackupCheckpoint,
  before: readonly Backup[],
  fence: Fence,
): Promise<Manifest> {
  const last = before.at(-1);
  const { folder, stepBytes = defaultStepBytes } = options;
  const names = await chosen(client, options.tables);
  const bufferBytes = stepBytes / 2 / Math.min(maxBufferShares, names.size);
  const ended = new AbortController();
  const signal = AbortSignal.any([ended.signal, options.signal ?? ended.signal]);
  const numbers = new FileNumbers(checkpoint.runs ?? 1);
  const backups = new TableBackups({ ...options, client, hash: await loadHash(), numbers, bufferBytes, signal });
  const workers = new FileWorkers(signal);
  const pace = createRateLimiter(options.rateBytes);
  const steps = new CopySteps(backups.tables, { ...options, client, workers, numbers, pace, stepBytes, before });
  try {
    const saved = checkpoint.tables.length > 0 || last === undefined ? checkpoint : progressAfter(last.manifest);
    const follower = await backups.open([...names], saved);
    options.onPhase?.("rows copied", await rowsToCopy(client, backups.tables));
    for (;;) {
      const progress = { tables: await backups.checkpoint(), bookmark: follower.bookmark() };
      const isComplete = await follower.during(async (signal) => {
        await writeCheckpoint(folder, { ...checkpoint, ...progress }, fence);
        return steps.next(signal);
      });
      if (isComplete) break;
      await follower.catchUp();
    }
    await follower.during((signal) => backups.copyUpdates(signal));
    const since = last === undefined ? null : sinceOf(folder, last);
    const identity = { id: randomUUID(), madeBy: packageVersion(), beganMs: checkpoint.beganMs, since };
    const cut = await cutTables(client, backups, follower, options);
    const warn = (text: string): void => options.onWarning?.(text);
    const newName = (): string => `${String(numbers.next("cluster")).padStart(8, "0")}.cluster`;
    const cluster = options.tables === undefined && { cluster: await copyCluster({ client, folder, newName, warn }) };
    return {
      format: cut.tables.some(({ checkpoints }) => checkpoints !== undefined)
        ? 4
        : follower.updatedTables().size > 0
          ? 3
          : 1,
      ...identity,
      ...(isInBucket(folder) && { location: absolute(folder) }),
      ...cut,
      ...cluster,
    };
  } finally {
    ended.abort();
    await workers.close();
    await Promise.all([steps.close(), backups.close()]);
  }
}

/** An estimate for the time remaining. Undefined if the cluster gives none. */
async function rowsToCopy(client: Client, tables: readonly TableBackup[]): Promise<number | undefined> {
  const fresh = tables.filter(({ state }) => state.copy.cursor !== null).map(({ state }) => state.table);
  return estimateRows(client, fresh);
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
    const listed = new Map((await identifyCluster(client)).tables.map((table) => [table.name, table]));
    for (const table of backups.tables)
      definitions.set(table, await definitionOf(client, table.state.table, listed.get(table.state.table)));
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

/** `isFresh`: the checksums of the checkpoints have just been computed from the stored files. */
async function digestOfFiles(
  history: History,
  options: BackupOptions,
  isFresh: boolean,
): Promise<Pick<TableEntry, "rows" | "digest">> {
  const hash = await loadHash();
  return withWorkers(options.signal, (workers) =>
    withTable(history, { workers, hash, verifies: !isFresh }, async ({ source, digest }) => {
      const { rows } = await countRows(workers, source, { opensAll: !isFresh, onProgress: options.onProgress });
      return { rows, digest };
    }),
  );
}

/** Fills in row counts and digests by reading all files of the chain. */
async function withDigests(
  before: readonly Backup[],
  backup: Backup,
  options: BackupOptions,
  isFirstRun: boolean,
): Promise<Manifest> {
  const hash = await loadHash();
  const pace = createRateLimiter(options.rateBytes * verifyRateFactor);
  const tables: TableEntry[] = [];
  options.onPhase?.("rows verified");
  for (const entry of backup.manifest.tables) {
    const history = historyOf([...before, backup], entry.name);
    if (history.checkpoints !== undefined) {
      tables.push({ ...entry, ...(await digestOfFiles(history, options, isFirstRun && entry.full)) });
      continue;
    }
    const digest = new Digest(hash);
    const check = createRowCheck(tableOptionsOf(entry, entry.name, hash), hash, entry.name);
    let problem: string | undefined;
    for await (const block of contentsOf(history)) {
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
