// Prepares an opened store for use: finishes an interrupted flush, and records the boot durably.

import { dirname } from "node:path";
import type { Result } from "../../src/kernel/fault.js";
import { syncFolder } from "../platform/durable-file.js";
import type { Disk } from "./disk.js";
import { type Identity, readIdentity } from "./identity.js";
import { finishRedo, write } from "./transactions.js";

export async function boot(disk: Disk, dir: string, drawId: () => string): Promise<Result<Identity>> {
  const { db } = disk;
  const identity = readIdentity((key) => db.get(key), dir, drawId);
  if (!identity.ok) {
    await db.close();
    return identity;
  }
  await finishRedo(db);
  await write(db, () => {
    for (const [key, value] of identity.value.entries) db.put(key, value);
  });
  // LMDB syncs its file, but not the new names.
  if (identity.value.bootCount === 1) for (const folder of [dir, dirname(dir)]) await syncFolder(folder);
  return identity;
}
