// Puts the files of checkpoints into a backup, and makes them available again as a local folder.
// A file in a folder is one part, and is moved or linked. In a bucket, it is divided so that each part fits in memory.

import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { appendFile, rename, stat, symlink, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import type { FileWorkers } from "../../bulk/files/workers.js";
import { damaged } from "../faults.js";
import type { Checkpoint, FilePart } from "../manifest.js";
import { storageOf } from "../storage/choice.js";
import { isInBucket, pathIn } from "../storage/location.js";

export type CheckpointFile = Checkpoint["files"][number];
export type PartLocator = (part: FilePart) => string;

const bucketPartBytes = 16 * 1024 * 1024;

export function partsIn(checkpoints: readonly Checkpoint[] = []): FilePart[] {
  return checkpoints.flatMap(({ files }) => files.flatMap(({ parts }) => parts));
}

/** Takes the synced file at `path` away, which for a folder must be on the same file system. */
export async function storeFile(
  workers: FileWorkers,
  path: string,
  folder: string,
  newName: () => string,
): Promise<FilePart[]> {
  const { size } = await stat(path);
  const partBytes = isInBucket(folder) ? bucketPartBytes : size;
  const parts: FilePart[] = [];
  for (let offset = 0; offset < size; offset += partBytes) {
    const [name, bytes] = [newName(), Math.min(partBytes, size - offset)];
    parts.push({ name, bytes, sha256: await workers.run("checksum", { path, offset, bytes }) });
    if (!isInBucket(folder)) await rename(path, join(folder, name));
    else {
      const writer = storageOf(folder).create(pathIn(folder, name));
      for await (const chunk of createReadStream(path, {
        start: offset,
        end: offset + bytes - 1,
        highWaterMark: bytes,
      }))
        await writer.append(chunk);
      await writer.flush();
    }
  }
  return parts;
}

/** Sizes are always checked, and so is whatever is copied. `verifies` also reads the files that are linked. */
export async function provideFile(
  workers: FileWorkers,
  { file, parts }: CheckpointFile,
  pathOf: PartLocator,
  folder: string,
  verifies: boolean,
): Promise<void> {
  const target = join(folder, file);
  const [only] = parts;
  if (only !== undefined && parts.length === 1 && !isInBucket(pathOf(only))) {
    const path = resolve(pathOf(only));
    const { size } = await stat(path).catch((error: Error) => Promise.reject(unreadable(path, error)));
    const sha256 = verifies ? await workers.run("checksum", { path, offset: 0, bytes: size }) : only.sha256;
    check(path, only, size, sha256);
    return symlink(path, target);
  }
  await writeFile(target, "");
  for (const part of parts) {
    const [path, hash] = [pathOf(part), createHash("sha256")];
    let bytes = 0;
    for await (const chunk of readPart(path)) {
      workers.signal?.throwIfAborted();
      hash.update(chunk);
      bytes += chunk.length;
      await appendFile(target, chunk);
    }
    check(path, part, bytes, hash.digest("hex"));
  }
}

async function* readPart(path: string): AsyncGenerator<Buffer> {
  try {
    yield* storageOf(path).read(path, Number.POSITIVE_INFINITY);
  } catch (error) {
    throw error instanceof Error && "syscall" in error ? unreadable(path, error) : error;
  }
}

function unreadable(path: string, { message }: Error): Error {
  return damaged(path, `it cannot be read (${message})`);
}

function check(path: string, part: FilePart, bytes: number, sha256: string): void {
  if (bytes !== part.bytes) throw damaged(path, `it has ${bytes} bytes instead of ${part.bytes}`);
  if (sha256 !== part.sha256) throw damaged(path, "its SHA-256 does not match");
}
