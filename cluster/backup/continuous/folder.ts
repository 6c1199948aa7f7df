// Opens the folder of a continuous backup for writing. Nothing in it changes unless it is free, intact and of this
// cluster.

import { hostname } from "node:os";
import { join, resolve, sep } from "node:path";
import { unknownTable } from "../../../actors/router/errors.js";
import { fault } from "../../../src/base/kernel/fault.js";
import { pause } from "../../bulk/retry.js";
import { FaultError } from "../../client/index.js";
import type { JournalTables } from "../../client/journal.js";
import { lockFolder } from "../../supervisor/lock.js";
import { partsIn } from "../checkpoints/stored-files.js";
import { clusterFileNames } from "../cluster/files.js";
import { openDestination } from "../destination.js";
import { damaged, otherWriter, refusal } from "../faults.js";
import type { FilePart } from "../manifest.js";
import { storageOf } from "../storage/choice.js";
import { absolute, isInBucket, pathIn } from "../storage/location.js";
import { probeConditions } from "../storage/s3-probe.js";
import type { Fence } from "../storage/storage.js";
import { type Catalog, catalogName, emptyCatalog, fileNames, isFileName, readCatalog } from "./catalog.js";
import { type CatalogWriter, takeoverMs } from "./catalog-writer.js";
import { otherCluster } from "./journals.js";

export interface FolderOptions {
  readonly folder: string;
  /** Defaults to all tables, including future ones. */
  readonly tables: readonly string[] | undefined;
  /** Defaults to that of the previous run. */
  readonly retentionMs: number | undefined;
  /** While the backup waits for another writer, this makes it fail with the signal's reason. */
  readonly signal: AbortSignal;
  onWarning?(text: string): void;
  /** If given, it is called instead of failing while another backup writes to the bucket. */
  onOtherWriter?(): void;
}

export const defaultRetentionMs = 7 * 86_400_000;
export const useNewFolder = "continue in a new folder";
export const maxNameLength = 256;
const takeoverPollMs = 2000;
/** More than a running backup can have given to files that its stored catalog does not list. */
const skippedNumbers = 100_000;

/** Returns a function that releases the lock. In a bucket, `openCatalog` excludes other backups instead. */
export async function lockBackup(folder: string): Promise<() => Promise<void>> {
  // A large backup takes long to list, and a standby must be quick.
  if ((await storageOf(folder).readText(pathIn(folder, catalogName))) === undefined) await checkUnused(folder);
  if (isInBucket(folder)) return probeConditions(folder).then(() => async () => undefined);
  const lock = await lockFolder(folder);
  if (lock.ok) return lock.value;
  const { code, detail } = lock.fault;
  const holder = detail?.pid === undefined ? "" : ` (pid ${detail.pid})`;
  throw new FaultError(
    fault(code, `another backup is writing to ${folder}${holder}: stop it, or choose another folder`, {
      isOtherWriter: true,
    }),
  );
}

async function checkUnused(folder: string): Promise<void> {
  const names = await openDestination(folder);
  if (names.length === 0 || names.includes(catalogName)) return;
  if (names.some(isFileName)) throw damaged(folder, `it lacks ${catalogName}`);
  throw refusal(`${folder} is neither empty nor a continuous backup: choose a new folder`);
}

/** The folder must be locked. In a bucket, `inspectFiles` remains to be called. */
export async function openCatalog(
  options: FolderOptions,
  cluster: JournalTables,
  writer: CatalogWriter,
): Promise<Catalog> {
  const { clusterCreatedMs } = cluster;
  const { folder, tables, retentionMs } = options;
  const found = await awaitTurn(options, clusterCreatedMs, writer.fence);
  const name = (isInBucket(folder) ? absolute(folder) : `${hostname()}:${resolve(folder)}`).slice(-maxNameLength);
  const catalog = found ?? emptyCatalog({ name, clusterCreatedMs, tables: null, retentionMs: defaultRetentionMs });
  const known = new Set([...cluster.tables.map((table) => table.name), ...(catalog.tables ?? [])]);
  const unknown = tables?.find((table) => !known.has(table));
  if (unknown !== undefined) throw new FaultError(unknownTable(unknown));
  if (found !== undefined && isInBucket(folder)) await takeOver(catalog, writer);
  if (!isInBucket(folder)) await inspectFiles(folder, catalog, writer, options.signal);
  catalog.tables = tables === undefined ? null : [...tables];
  catalog.retentionMs = retentionMs ?? catalog.retentionMs;
  if (found === undefined) await writer.write(catalog);
  return catalog;
}

/**
 * Throws if a file is missing, and removes those that earlier writers left unlisted. Call it while `catalog` equals
 * the stored one. The backup may then go on, and even be deposed: whatever is created later has a higher number.
 */
export async function inspectFiles(
  folder: string,
  catalog: Catalog,
  writer: CatalogWriter,
  signal: AbortSignal,
): Promise<void> {
  const listed = fileNames(catalog);
  // A locked folder has no later writer, and its numbers are used again.
  const firstNew = isInBucket(folder) ? catalog.nextNumber : Number.POSITIVE_INFINITY;
  await writer.unlessDeposed(checkSizes(folder, catalog));
  for (const name of await storageOf(folder).list(folder)) {
    if (signal.aborted && isInBucket(folder)) return;
    if (isFileName(name) && !listed.has(name) && Number.parseInt(name, 10) < firstNew)
      await removeFiles(folder, [name]);
  }
}

/** Returns the stored catalog, if any, once it has no writer. */
async function awaitTurn(options: FolderOptions, clusterCreatedMs: number, fence: Fence): Promise<Catalog | undefined> {
  const { folder, signal, onWarning, onOtherWriter } = options;
  for (let seen: { readonly version: string | undefined; readonly atMs: number } | undefined; ;) {
    const found = await readCatalog(folder, fence);
    if (found !== undefined && found.clusterCreatedMs !== clusterCreatedMs) throw otherCluster();
    if (found === undefined || found.isReleased === true || !isInBucket(folder)) return found;
    if (seen === undefined)
      onWarning?.(`waiting up to ${takeoverMs / 1000} s to see whether another backup is writing to ${folder}`);
    else if (seen.version !== fence.version) {
      if (onOtherWriter === undefined) throw otherWriter(folder);
      onOtherWriter();
    }
    if (seen === undefined || seen.version !== fence.version)
      seen = { version: fence.version, atMs: performance.now() };
    if (performance.now() >= seen.atMs + takeoverMs) return found;
    await pause(takeoverPollMs, signal);
    signal.throwIfAborted();
  }
}

/**
 * Fails if another backup has written the catalog since it was read. Otherwise that backup can never write it again. It
 * may still create or delete files that the catalog does not list, so their numbers are skipped.
 */
async function takeOver(catalog: Catalog, writer: CatalogWriter): Promise<void> {
  catalog.nextNumber += skippedNumbers;
  catalog.isReleased = undefined;
  await writer.write(catalog);
}

/** The files of checkpoints, rows and changes, with their paths in the folder as names. */
export function recordFiles({ spans }: Catalog): FilePart[] {
  return spans.flatMap(({ bases, changes }) => [
    ...bases.flatMap(({ checkpoints }) => partsIn(checkpoints)),
    ...bases.flatMap(({ folder, files }) => files.map((file) => ({ ...file, name: join(folder ?? "", file.name) }))),
    ...changes,
  ]);
}

/** Throws if a file is missing or truncated, unless it has been pruned from `catalog` meanwhile. */
export async function checkSizes(folder: string, catalog: Catalog): Promise<void> {
  const small = [...catalog.settings.map(({ name }) => name), ...clusterFileNames(catalog.cluster)];
  const files = [...recordFiles(catalog), ...small.map((name) => ({ name, bytes: 1 }))];
  const sizes = await storageOf(folder).sizes(
    folder,
    files.map(({ name }) => name),
  );
  const kept = fileNames(catalog);
  for (const [at, { name, bytes }] of files.entries()) {
    if (!kept.has(name.split(sep)[0] ?? "")) continue;
    const [path, size] = [pathIn(folder, name), sizes[at]];
    if (size === undefined || size < bytes)
      throw damaged(path, size === undefined ? "it is missing" : "it is truncated", useNewFolder);
  }
}

export async function removeFiles(folder: string, names: readonly string[]): Promise<void> {
  for (const name of names) await storageOf(folder).remove(pathIn(folder, name));
}

/** Explains an error of the file system, and returns any other unchanged. */
export function explainWriteError(error: unknown, folder: string): unknown {
  if (!(error instanceof Error && "syscall" in error && "code" in error)) return error;
  if (error.code === "ENOENT") return damaged(folder, `a file is missing (${error.message})`, useNewFolder);
  const isFull = ["ENOSPC", "EDQUOT"].includes(String(error.code));
  const why = isFull
    ? `the disk of ${folder} is full: free some space`
    : `${folder} cannot be written (${error.message})`;
  return refusal(`${why}; what was backed up is intact, and the same command resumes from there`);
}
