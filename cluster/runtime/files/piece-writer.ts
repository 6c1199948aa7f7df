// Writes received pieces, and syncs them in small steps.

import * as fs from "node:fs";
import { promisify } from "node:util";
import type { Bytes } from "../../../src/base/kernel/bytes.js";

/** A larger sync would delay those of the log, which may be on the same file system. */
const syncBytes = 2 * 1024 * 1024;

/** All transfers sync one at a time, because the node's reads need the other threads of libuv's pool. */
let lastSync: Promise<void> = Promise.resolve();

export function sync(fd: number): Promise<void> {
  const synced = lastSync.then(() => promisify(fs.fdatasync)(fd));
  lastSync = synced.catch(() => undefined);
  return synced;
}

export async function withFile<T>(path: string, use: (fd: number) => Promise<T>): Promise<T> {
  const fd = fs.openSync(path, fs.constants.O_WRONLY | fs.constants.O_CREAT);
  try {
    return await use(fd);
  } finally {
    fs.closeSync(fd);
  }
}

export class PieceWriter {
  private unsyncedBytes = 0;

  async write(fd: number, piece: Bytes, offset: number): Promise<void> {
    for (let done = 0; done < piece.length;) done += fs.writeSync(fd, piece, done, piece.length - done, offset + done);
    this.unsyncedBytes += piece.length;
    if (this.unsyncedBytes < syncBytes) return;
    this.unsyncedBytes = 0;
    await sync(fd);
  }
}
