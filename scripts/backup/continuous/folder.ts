// Opens the folder of a continuous backup for writing. Nothing in it changes unless it is free, intact and of this
// cluster.

import { mkdir, readdir, rm, stat } from "node:fs/promises";
import { hostname } from "node:os";
import { dirname, join, resolve } from "node:path";
import { unknownTable } from "../../../actors/router/errors.js";
import { FaultError } from "../../../cluster/client/index.js";
import type { JournalTables } from "../../../cluster/client/journal.js";
import { syncFolder } from "../../../cluster/platform/durable-file.js";
import { lockFolder } from "../../../cluster/supervisor/lock.js";
import { fault } from "../../../src/kernel/fault.js";
import { damaged, type FileEntry, refusal } from "../manifest.js";
import {
  type Catalog,
  catalogName,
  emptyCatalog,
  fileNames,
  isFileName,
  readCatalog,
  writeCatalog,
} from "./catalog.js";
import { otherCluster } from "./journals.js";

export interface FolderOptions {
  readonly folder: string;
  /** Defaults to all tables, including future ones. */
  readonly tables: readonly string[] | undefined;
  /** Defaults to that of the previous run. */
  readonly retentionMs: number | undefined;
}

export const defaultRetentionMs = 7 * 86_400_000;
export const useNewFolder = "continue in a new folder";
const maxNameLength = 256;

/** Returns a function that releases the lock. */
export async function lockBackup(folder: string): Promise<() => Promise<void>> {
  await mkdir(folder, { recursive: true });
  await syncFolder(dirname(resolve(folder)));
  const names = await readdir(folder);
  const isForeign = (name: string): boolean => !/^(lock(\.\d+.*)?|lost\+found|continuous\.json\.new)$/.test(name);
  if (!names.includes(catalogName) && names.some(isFileName)) throw damaged(folder, `it lacks ${catalogName}`);
  if (!names.includes(catalogName) && names.some(isForeign))
    throw refusal(`${folder} is neither empty nor a continuous backup: choose a new folder`);
  const lock = await lockFolder(folder);
  if (lock.ok) return lock.value;
  const { code, detail } = lock.fault;
  const holder = detail?.pid === undefined ? "" : ` (pid ${detail.pid})`;
  throw new FaultError(
    fault(code, `another backup is writing to ${folder}${holder}: stop it, or choose another folder`),
  );
}

/** The folder must be locked. */
export async function openCatalog(options: FolderOptions, cluster: JournalTables): Promise<Catalog> {
  const { clusterCreatedMs } = cluster;
  const { folder, tables, retentionMs } = options;
  const found = await readCatalog(folder);
  if (found !== undefined && found.clusterCreatedMs !== clusterCreatedMs) throw otherCluster();
  const name = `${hostname()}:${resolve(folder)}`.slice(-maxNameLength);
  const catalog = found ?? emptyCatalog({ name, clusterCreatedMs, tables: null, retentionMs: defaultRetentionMs });
  await checkSizes(folder, catalog);
  const known = new Set([...cluster.tables.map((table) => table.name), ...(catalog.tables ?? [])]);
  const unknown = tables?.find((table) => !known.has(table));
  if (unknown !== undefined) throw new FaultError(unknownTable(unknown));
  catalog.tables = tables === undefined ? null : [...tables];
  catalog.retentionMs = retentionMs ?? catalog.retentionMs;
  const listed = fileNames(catalog);
  await removeFiles(
    folder,
    (await readdir(folder)).filter((file) => isFileName(file) && !listed.has(file)),
  );
  if (found === undefined) await writeCatalog(folder, catalog);
  return catalog;
}

/** The files of rows and changes, with their paths in the folder as names. */
export function recordFiles({ spans }: Catalog): FileEntry[] {
  return spans.flatMap(({ bases, changes }) => [
    ...bases.flatMap(({ folder, files }) => files.map((file) => ({ ...file, name: join(folder ?? "", file.name) }))),
    ...changes,
  ]);
}

/** Throws if a file is missing or truncated. */
export async function checkSizes(folder: string, catalog: Catalog): Promise<void> {
  for (const { name, bytes } of [...recordFiles(catalog), ...catalog.settings.map((file) => ({ ...file, bytes: 1 }))]) {
    const path = join(folder, name);
    const size = (await stat(path).catch(() => undefined))?.size;
    if (size === undefined || size < bytes)
      throw damaged(path, size === undefined ? "it is missing" : "it is truncated", useNewFolder);
  }
}

export async function removeFiles(folder: string, names: readonly string[]): Promise<void> {
  for (const name of names) await rm(join(folder, name), { recursive: true, force: true });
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
