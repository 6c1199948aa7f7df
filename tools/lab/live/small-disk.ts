// A size-limited tmpfs for disk-full tests. Mounting requires root. Unmounting works even while files are open.

import { execFile } from "node:child_process";
import { open, rm, statfs } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";

const run = promisify(execFile);
const MiB = 1024 * 1024;
const ballastName = "ballast";

export class SmallDisk {
  private constructor(readonly folder: string) {}

  /** Mounts a tmpfs on an empty folder. Returns an error message on failure. */
  static async mount(folder: string, sizeMiB: number): Promise<SmallDisk | string> {
    try {
      await run("mount", ["-t", "tmpfs", "-o", `size=${sizeMiB}m,mode=0700`, "tmpfs", folder]);
      return new SmallDisk(folder);
    } catch (error) {
      const [why = ""] = String(error instanceof Error && "stderr" in error ? error.stderr : error).split("\n");
      return `a tmpfs cannot be mounted here (${why.trim()})`;
    }
  }

  /** Fills the disk and returns the number of bytes written. */
  async fill(): Promise<number> {
    const file = await open(join(this.folder, ballastName), "w");
    let bytes = 0;
    try {
      // Use successively smaller writes to fill the last page.
      for (let piece = 16 * MiB; piece >= 4_096; piece /= 16) {
        const chunk = Buffer.alloc(piece);
        for (let isFull = false; !isFull;) {
          const { bytesWritten } = await file.write(chunk).catch(() => ({ bytesWritten: 0 }));
          bytes += bytesWritten;
          isFull = bytesWritten < piece;
        }
      }
    } finally {
      await file.close();
    }
    return bytes;
  }

  /** Fails if more than that is in use. */
  async resize(sizeMiB: number): Promise<void> {
    await run("mount", ["-o", `remount,size=${sizeMiB}m`, this.folder]);
  }

  async free(): Promise<void> {
    await rm(join(this.folder, ballastName), { force: true });
  }

  async freeBytes(): Promise<number> {
    const { bavail, bsize } = await statfs(this.folder);
    return bavail * bsize;
  }

  async unmount(): Promise<void> {
    await run("umount", [this.folder]).catch(() => run("umount", ["-l", this.folder]));
  }
}
