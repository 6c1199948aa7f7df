// Sets the heap growth between full garbage collections in Foreshard's own processes, not in embedding applications.
// V8 counts message buffers towards the heap limit, so by default a node's small heap is collected several times a
// second under load.

import { setFlagsFromString } from "node:v8";
import { memoryLimitMiB } from "./memory.js";

/** Lets the heap grow to four times its live size, the largest factor that V8 chooses by itself. */
const growth = "--heap-growing-percent=300";
/** Changing a flag invalidates all code caches, including Node's own, so wait until the threads have started. */
const afterStartMs = 4000;
/** With less memory, frequent collections are preferable to heaps that are mostly garbage. */
const minMemoryMiB = 2048;

export function relaxHeapLimit(): void {
  if (memoryLimitMiB() >= minMemoryMiB) setTimeout(setFlagsFromString, afterStartMs, growth).unref();
}
