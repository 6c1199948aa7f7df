// Keeps the files of a backup in the file system. Errors are those of Node.

import { constants } from "node:fs";
import { type FileHandle, mkdir, open, readdir, readFile, rm, stat } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { replaceFile, syncFolder } from "../../platform/durable-file.js";
import { refusal } from "../faults.js";
import type { FileWriter, Storage } from "./storage.js";

const chunkBytes = 1024 * 1024;
/** A larger flush would stall other syncs on the disk, such as those of a local cluster's logs. */
const maxUnsyncedBytes = 1024 * 1024;

export const folderStorage: Storage = {
  readText: (path) =>
    readFile(path, "utf8").catch((error: NodeJS.ErrnoException) => {
      if (error.code === "ENOENT" || error.code === "ENOTDIR") return undefined;
      throw refusal(`${path} cannot be read (${error.message})`);
    }),
  replace: (path, text) => replaceFile(path, text),
  async *read(path, maxBytes) {
    const handle = await open(path, "r");
    try {
      for (let left = maxBytes; left > 0;) {
        const buffer = Buffer.allocUnsafe(Math.min(left, chunkBytes));
        const { bytesRead } = await handle.read(buffer, 0, buffer.length, null);
        if (bytesRead === 0) return;
        left -= bytesRead;
        yield buffer.subarray(0, bytesRead);
      }
    } finally {
      await handle.close();
    }
  },
  create: (path) => new LocalWriter(path),
  async makeFolder(path) {
    await mkdir(path, { recursive: true });
    await syncFolder(dirname(resolve(path)));
  },
  syncFolder,
  list: (folder) => readdir(folder),
  async sizes(folder, names) {
    const sizes: (number | undefined)[] = [];
    for (const name of names) sizes.push((await stat(join(folder, name)).catch(() => undefined))?.size);
    return sizes;
  },
  remove: (path) => rm(path, { recursive: true, force: true }),
};

/** The file is closed after each flush, so that a later append notices if it was deleted. */
class LocalWriter implements FileWriter {
  private handle: FileHandle | undefined;
  private exists = false;
  private unsyncedBytes = 0;

  constructor(private readonly path: string) {}

  async append(bytes: Buffer): Promise<void> {
    this.handle ??= await open(this.path, this.exists ? constants.O_WRONLY | constants.O_APPEND : "wx");
    this.exists = true;
    await this.handle.appendFile(bytes);
    this.unsyncedBytes += bytes.length;
    if (this.unsyncedBytes < maxUnsyncedBytes) return;
    await this.handle.datasync();
    this.unsyncedBytes = 0;
  }

  async flush(): Promise<void> {
    const { handle } = this;
    this.handle = undefined;
    this.unsyncedBytes = 0;
    await handle?.datasync().finally(() => handle.close());
  }
}
