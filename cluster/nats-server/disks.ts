// Finds the disk of each server's store and sets its size limit. A server survives its limit, but not a full disk.

import { mkdir, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { spaceAt } from "../platform/file-system-space.js";

const MiB = 1024 * 1024;
const minFreeBytes = 256 * MiB;
const share = 0.8;

export interface StoreDisk {
  /** Folder of the server with the same index. */
  readonly folder: string;
  /** Device id; servers on one device share its space. */
  readonly device: number;
  readonly maxFileBytes: number;
}

export function serverFolder(dataDir: string, index: number): string {
  return join(dataDir, "nats", String(index));
}

/** The stores on a disk evenly share 80 % of the sum of its free space and their size. Creates missing folders. */
export async function storeDisks(dataDir: string, servers: number): Promise<Result<readonly StoreDisk[]>> {
  const folders = Array.from({ length: servers }, (_, index) => serverFolder(dataDir, index));
  const devices: number[] = [];
  for (const folder of folders) {
    await mkdir(folder, { recursive: true, mode: 0o700 });
    devices.push((await stat(folder)).dev);
  }
  const found: StoreDisk[] = [];
  for (const [index, folder] of folders.entries()) {
    const device = devices[index] ?? 0;
    const sharing = folders.filter((_, other) => devices[other] === device);
    const { freeBytes } = await spaceAt(folder);
    if (freeBytes < minFreeBytes) return noRoom(dataDir, folder, freeBytes);
    let heldBytes = 0;
    for (const each of sharing) heldBytes += await folderBytes(each);
    found.push({ folder, device, maxFileBytes: Math.floor(((freeBytes + heldBytes) * share) / sharing.length) });
  }
  return ok(found);
}

function noRoom(dataDir: string, folder: string, freeBytes: number): Result<never> {
  return fail(
    "DATA_DIR",
    `the disk of ${folder} has ${Math.floor(freeBytes / MiB)} MiB free; at least ${minFreeBytes / MiB} MiB are needed: free some space, or choose a folder other than ${dataDir} with --data-dir`,
    { freeBytes },
  );
}

// Measures the size of a folder.

/** Total size of all files, recursively. Files deleted during the scan count as 0. */
async function folderBytes(folder: string): Promise<number> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true }).catch(() => []);
  let bytes = 0;
  for (const entry of entries) {
    if (!entry.isFile()) continue;
    bytes += await stat(join(entry.parentPath, entry.name)).then(
      ({ size }) => size,
      () => 0,
    );
  }
  return bytes;
}
