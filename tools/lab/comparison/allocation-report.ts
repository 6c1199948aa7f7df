// Preloaded into the processes of `bench requests`. At a signal, it writes the bytes that the main thread has allocated
// so far to a file that is named after the process.

import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { getHeapStatistics } from "node:v8";
import { isMainThread } from "node:worker_threads";

const folder = new URL(import.meta.url).searchParams.get("folder");

// Processes without this module ignore the signal.
if (isMainThread && folder !== null)
  process.on("SIGWINCH", () => {
    const file = join(folder, String(process.pid));
    writeFileSync(`${file}.new`, String(getHeapStatistics().total_allocated_bytes));
    renameSync(`${file}.new`, file);
  });
