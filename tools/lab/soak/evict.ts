// Drops the nodes' stores from the page cache, so that a soak run covers uncached reads. A node's first such reads start
// a thread and fill a fixed number of page buffers. If they came late in the run, that would look like a leak.

import { open } from "node:fs/promises";
import { basename, join } from "node:path";
import { advise } from "../../../cluster/platform/page-cache.js";
import { filesUnder } from "../live/disk-usage.js";

/** The kernel keeps the pages that a node has mapped or not yet synced. */
export async function evictStores(dataDir: string): Promise<void> {
  for (const { path } of await filesUnder(join(dataDir, "nodes"))) {
    if (basename(path) !== "data.mdb") continue;
    // A compaction or the removal of a node may have deleted the file.
    const file = await open(path).catch(() => undefined);
    if (file === undefined) continue;
    advise(file.fd, "dontNeed");
    await file.close();
  }
}
