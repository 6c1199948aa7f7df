// Returns free memory of the C allocator to the operating system. By itself glibc shrinks a heap only from the top, so
// a process would stay as large as its worst burst of message buffers.

import { createRequire } from "node:module";

interface Ffi {
  load(library: string): { func(signature: string): (pad: number) => number };
}

let trim: ((pad: number) => number) | undefined;

/** Does nothing without glibc or the optional package `koffi`. */
export function trimMalloc(): void {
  trim ??= loadTrim();
  trim(0);
}

function loadTrim(): (pad: number) => number {
  try {
    const koffi: Ffi = createRequire(import.meta.url)("koffi");
    return koffi.load("libc.so.6").func("int malloc_trim(size_t)");
  } catch {
    return () => 0;
  }
}
