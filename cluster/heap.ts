// Heap. Owns how far the heaps of our own processes may grow between two full collections of garbage. A program that embeds a cluster keeps its own settings.
// V8 counts the buffers of messages towards a heap's limit, and a node's heap is small: left alone it is collected several times a second under load.

import { setFlagsFromString } from "node:v8";

/** To four times what is alive, which is the most that V8 chooses by itself. */
const growth = "--heap-growing-percent=300";
/** With another setting V8 refuses all code that was compiled before, Node's own included: so not before the threads have started. */
const afterStartMs = 4000;

export function relaxHeapLimit(): void {
  setTimeout(setFlagsFromString, afterStartMs, growth).unref();
}
