// The threads and the temporary folders of one command's work with files. Both are created when first needed.

import { mkdtemp, readdir, rm } from "node:fs/promises";
import { availableParallelism, hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { fault } from "../../../src/base/kernel/fault.js";
import { FaultError } from "../../platform/fault-error.js";
import { ModuleThreads } from "../../store/threads.js";
import { unlessAborted } from "../retry.js";
import type * as linkThread from "./link-thread.js";
import type * as workThread from "./work-thread.js";

type Work = typeof workThread;

export interface Pacing {
  /** The limit, which `spend` enforces. */
  readonly bytesPerS: number;
  spend(bytes: number): Promise<void>;
}

const maxThreads = 4;
const maxSliceBytes = 16 * 1024 * 1024;
const slicesPerS = 4;
const rootPrefix = `foreshard-files-${encodeURIComponent(hostname())}@`;

export class FileWorkers {
  readonly threads = Math.min(maxThreads, Math.max(2, availableParallelism()));
  readonly link = new ModuleThreads<typeof linkThread>("cluster/bulk/files/link-thread.js");
  private readonly pool = new ModuleThreads<Work>("cluster/bulk/files/work-thread.js", this.threads);
  /** Even a command that needs no folder removes them, such as a resumed one that has nothing left to load. */
  private readonly leftoversRemoved = removeLeftovers();
  private root: Promise<string> | undefined;

  constructor(readonly signal?: AbortSignal | undefined) {}

  /** False if RocksDB cannot be loaded on this machine. */
  areAvailable(): Promise<boolean> {
    return this.pool.call("ping", undefined).then(
      () => true,
      () => false,
    );
  }

  run<Name extends keyof Work>(name: Name, input: Parameters<Work[Name]>[0]): Promise<Awaited<ReturnType<Work[Name]>>> {
    return unlessAborted(this.pool.call(name, input), this.signal);
  }

  /** Runs a transfer to its end, a slice at a time. */
  async transfer(slice: (maxBytes: number) => Promise<linkThread.Progress>, pace: Pacing | undefined): Promise<void> {
    const maxBytes = Math.min(maxSliceBytes, Math.ceil((pace?.bytesPerS ?? Number.POSITIVE_INFINITY) / slicesPerS));
    for (let isDone = false; !isDone;) {
      const progress = await unlessAborted(slice(maxBytes), this.signal);
      isDone = progress.isDone;
      await unlessAborted(Promise.resolve(pace?.spend(progress.bytes)), this.signal);
    }
  }

  /** An empty folder in `TMPDIR`. */
  async newFolder(): Promise<string> {
    this.root ??= this.leftoversRemoved.then(() => mkdtemp(join(tmpdir(), `${rootPrefix}${process.pid}-`)));
    return mkdtemp(join(await this.root, "part-"));
  }

  async close(): Promise<void> {
    await Promise.all([this.link.close(), this.pool.close(), this.leftoversRemoved]);
    const root = await this.root?.catch(() => undefined);
    if (root !== undefined) await removeFolder(root);
  }
}

/** Removes the folders that killed commands have left on this machine. */
async function removeLeftovers(): Promise<void> {
  for (const name of await readdir(tmpdir()).catch(() => []))
    if (name.startsWith(rootPrefix) && hasEnded(Number.parseInt(name.slice(rootPrefix.length), 10)))
      await removeFolder(join(tmpdir(), name)).catch(() => undefined);
}

function hasEnded(pid: number): boolean {
  try {
    return !process.kill(pid, 0);
  } catch (error) {
    return Object(error).code === "ESRCH";
  }
}

export function removeFolder(path: string): Promise<void> {
  return rm(path, { recursive: true, force: true, maxRetries: 3 });
}

export async function withWorkers<T>(
  signal: AbortSignal | undefined,
  work: (workers: FileWorkers) => Promise<T>,
): Promise<T> {
  const workers = new FileWorkers(signal);
  try {
    return await work(workers);
  } finally {
    await workers.close();
  }
}

/** Like `Promise.all` of `count` calls, but it settles only when all have ended. `work` should stop once one has failed. */
export async function inLanes(count: number, work: (hasFailed: () => boolean) => Promise<void>): Promise<void> {
  const errors: unknown[] = [];
  const lane = (): Promise<unknown> => work(() => errors.length > 0).catch((error: unknown) => errors.push(error));
  await Promise.all(Array.from({ length: count }, lane));
  if (errors.length > 0) throw errors[0];
}

/** Gives the remedy if `TMPDIR` is full, and returns any other error unchanged. */
export function explainFullDisk(error: unknown): unknown {
  if (
    error instanceof FaultError ||
    !(error instanceof Error) ||
    !/ENOSPC|EDQUOT|No space left|quota exceeded/i.test(error.message)
  )
    return error;
  const why = `${tmpdir()} is full (${error.message}); set TMPDIR to a folder with more room, and run the command again`;
  return new FaultError(fault("NOT_POSSIBLE", why));
}
