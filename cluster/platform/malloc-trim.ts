// Returns free memory of the C allocator to the operating system. By itself glibc shrinks a heap only from the top, so
// a process would stay as large as its worst burst of message buffers.

import { createRequire } from "node:module";
import { textOrEmpty } from "./control-groups.js";
import { memoryLimitMiB } from "./memory.js";

interface Ffi {
  load(library: string): { func(signature: string): (pad: number) => number };
}

const trimEveryMs = 12_000;
/** A busier process would need the memory again at once. */
const maxCores = 0.25;
/** Above this share of the memory limit, even a busy process is trimmed, because it is displacing the page cache. */
const maxMemoryShare = 0.5;

let trim: ((pad: number) => number) | undefined;

/** For Foreshard's own processes, not for embedding applications. FORESHARD_MALLOC_TRIM=off disables it. */
export function trimMallocPeriodically(): void {
  if (process.env.FORESHARD_MALLOC_TRIM === "off") return;
  let since = process.cpuUsage();
  setInterval(() => {
    const { user, system } = process.cpuUsage(since);
    since = process.cpuUsage();
    if ((user + system) / 1000 < maxCores * trimEveryMs || isShortOfMemory()) trimMalloc();
  }, trimEveryMs).unref();
}

function isShortOfMemory(): boolean {
  const kibibytes = Number(/^RssAnon:\s*(\d+)/m.exec(textOrEmpty("/proc/self/status"))?.[1]);
  return kibibytes / 1024 > maxMemoryShare * memoryLimitMiB();
}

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
