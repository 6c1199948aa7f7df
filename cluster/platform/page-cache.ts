// The system calls on a file's cached and allocated pages that Node does not offer.
// Without the optional package `koffi`, every page counts as cached, and uncached reads block their thread.

import { createRequire } from "node:module";

type Argument = number | bigint | Uint8Array;
interface Call {
  (...values: Argument[]): number | bigint;
  async(...values: [...Argument[], (error: unknown, result: number) => void]): void;
}
interface Ffi {
  load(path: null): { func(declaration: string): Call };
}
interface SystemCalls {
  readonly pageBytes: number;
  readonly mmap: Call;
  readonly munmap: Call;
  readonly mincore: Call;
  /** Only on Linux. */
  readonly fadvise: Call | undefined;
  readonly fallocate: Call | undefined;
}

const [protRead, mapShared, mapFailed] = [1, 1, -1];
const advice = { random: 1, willNeed: 3, dontNeed: 4 } as const;
const punchHoleKeepSize = 3;
const system = loadSystemCalls();

export const canInspectCache = system !== undefined;

function loadSystemCalls(): SystemCalls | undefined {
  try {
    const ffi: Ffi = createRequire(import.meta.url)("koffi");
    const libc = ffi.load(null);
    const onLinux = (declaration: string) => (process.platform === "linux" ? libc.func(declaration) : undefined);
    return {
      pageBytes: Number(libc.func("int getpagesize()")()),
      mmap: libc.func("intptr_t mmap(intptr_t, size_t, int, int, int, int64_t)"),
      munmap: libc.func("int munmap(intptr_t, size_t)"),
      mincore: libc.func("int mincore(intptr_t, size_t, uint8_t *)"),
      fadvise: onLinux("int posix_fadvise(int, int64_t, int64_t, int)"),
      fallocate: onLinux("int fallocate(int, int, int64_t, int64_t)"),
    };
  } catch {
    return undefined;
  }
}

/** Tells the kernel how a part of a file will be read. The default is the whole file. */
export function advise(fd: number, use: keyof typeof advice, offset = 0, length = 0): void {
  system?.fadvise?.(fd, offset, length, advice[use]);
}

/** Frees the disk space of a part of a file, which then reads as zeros. False if the file system cannot. */
export function punchHole(fd: number, offset: number, length: number): Promise<boolean> {
  return new Promise((resolve) => {
    if (system?.fallocate === undefined) return resolve(false);
    system.fallocate.async(fd, punchHoleKeepSize, offset, length, (_error, result) => resolve(result === 0));
  });
}

/** Tests which parts of a file are in the page cache. The mapping that this requires is never read. */
export class Residency {
  private address = mapFailed;
  private mappedBytes = 0;
  private flags = Buffer.allocUnsafeSlow(256);

  constructor(private readonly fd: number) {}

  /** Whether all but `exceptBytes` of this part are cached. Never waits for the disk. */
  has(offset: number, length: number, exceptBytes = 0): boolean {
    if (system === undefined) return true;
    const end = offset + length;
    if (end > this.mappedBytes) {
      this.close();
      this.mappedBytes = 2 * end;
      this.address = Number(system.mmap(0, this.mappedBytes, protRead, mapShared, this.fd, 0));
    }
    const start = offset - (offset % system.pageBytes);
    const pages = Math.ceil((end - start) / system.pageBytes);
    if (pages > this.flags.length) this.flags = Buffer.allocUnsafeSlow(2 * pages);
    if (this.address === mapFailed || system.mincore(this.address + start, end - start, this.flags) !== 0) return true;
    let uncached = 0;
    for (let page = 0; page < pages; page++) if (((this.flags[page] as number) & 1) === 0) uncached++;
    return uncached * system.pageBytes <= exceptBytes;
  }

  close(): void {
    if (this.address !== mapFailed) system?.munmap(this.address, this.mappedBytes);
    this.address = mapFailed;
  }
}
