// Changes files so that the change survives a power loss. A new name is durable only once its folder is synced.

import { open, readdir, rename, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";

/** Replaces a file atomically, by way of `draft`, which must be on the same file system. */
export async function replaceFile(
  path: string,
  text: string,
  { draft = `${path}.new`, mode = 0o666 } = {},
): Promise<void> {
  await writeFile(draft, text, { mode, flush: true });
  await renameDurably(draft, path);
}

/** The contents of `from` must have been synced. */
export async function renameDurably(from: string, to: string): Promise<void> {
  await rename(from, to);
  for (const folder of new Set([dirname(to), dirname(from)])) await syncFolder(folder);
}

/** Syncs everything below a folder. Files may be deleted meanwhile. */
export async function syncTree(folder: string): Promise<void> {
  const ifPresent = <T>(work: Promise<T>) =>
    work.catch((error) => (error.code === "ENOENT" ? undefined : Promise.reject(error)));
  for (const entry of (await ifPresent(readdir(folder, { withFileTypes: true }))) ?? []) {
    const path = join(folder, entry.name);
    const handle = entry.isFile() ? await ifPresent(open(path, "r")) : undefined;
    await handle?.sync().finally(() => handle.close());
    if (entry.isDirectory()) await syncTree(path);
  }
  await ifPresent(syncFolder(folder));
}

/** Some network file systems cannot sync a folder, and a folder may be writable without being readable. */
const unsupported = ["EINVAL", "ENOTSUP", "EPERM", "EACCES"];

export async function syncFolder(folder: string): Promise<void> {
  try {
    const handle = await open(folder, "r");
    await handle.sync().finally(() => handle.close());
  } catch (error) {
    if (!unsupported.includes(Object(error).code)) throw error;
  }
}
