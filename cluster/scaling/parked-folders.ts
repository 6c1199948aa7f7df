// Keeps the folders of nodes that autoscaling has removed, so that such a node returns with its parked rows.
// Parked folders are in a directory of their own. No node runs from there, so expiry cannot delete a replica.

import { mkdir, readdir, rm, stat, utimes } from "node:fs/promises";
import { basename, join } from "node:path";
import { renameDurably } from "../platform/durable-file.js";

const hourMs = 3_600_000;

export class ParkedFolders {
  constructor(
    private readonly root: string,
    private readonly retentionHours: number,
  ) {}

  /** Takes the folder of a node that the cluster has removed. It is deleted if it cannot be kept. */
  async park(folder: string, nowMs: number): Promise<void> {
    const parked = join(this.root, basename(folder));
    await remove(parked);
    if (this.retentionHours > 0)
      await mkdir(this.root, { recursive: true, mode: 0o700 })
        .then(() => utimes(folder, nowMs / 1000, nowMs / 1000))
        .then(() => renameDurably(folder, parked))
        .catch(() => undefined);
    await remove(folder);
  }

  /** Moves a parked folder back. False if there is none, or if `folder` exists and is not empty. */
  restore(folder: string): Promise<boolean> {
    return renameDurably(join(this.root, basename(folder)), folder).then(
      () => true,
      () => false,
    );
  }

  /** Deletes the folders that have reached the retention limit, and returns their nodes. */
  async expire(nowMs: number): Promise<readonly string[]> {
    const expired: string[] = [];
    for (const id of await readdir(this.root).catch(() => [])) {
      const { mtimeMs } = await stat(join(this.root, id));
      if (nowMs - mtimeMs < this.retentionHours * hourMs) continue;
      await remove(join(this.root, id));
      expired.push(id);
    }
    return expired;
  }
}

function remove(folder: string): Promise<void> {
  return rm(folder, { recursive: true, force: true });
}
