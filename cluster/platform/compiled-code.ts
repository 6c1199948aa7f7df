// Runs a bundled program with a V8 code cache stored beside it, because compilation dominates start-up time.
// - The cache file is named after the source digest and Node's version and flags, so a stale cache is never used.
// - Writes are atomic, even from concurrent processes. If the folder is read-only, every run compiles.
// - FORESHARD_CODE_CACHE=off neither reads nor writes a cache.

import { closeSync, fsyncSync, openSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { cachedDataVersionTag, getHeapCodeStatistics } from "node:v8";
import { Script } from "node:vm";
import { threadId } from "node:worker_threads";
import { crc32 } from "node:zlib";

/** By this time a long-running program has compiled its start-up code. */
const settledMs = 2_000;
/** The cache is rewritten if this run has compiled this many times as much code as the run that wrote it. */
const growth = 1.1;
/**
 * A cache file ends with `CodeCache.size` and a CRC-32 of code and size. V8 does not verify cached code and crashes if
 * it is corrupt.
 */
const trailerBytes = 8;

/** The parameters are named in `scripts/bundle.mjs`. */
type Body = (
  exports: object,
  require: NodeJS.Require,
  module: object,
  file: string,
  folder: string,
  ...globals: object[]
) => void;

/** Returns the program's exports. `part` selects a separate cache for callers that run the same code paths. */
export function runCompiled(program: URL, part: string): unknown {
  const file = fileURLToPath(program);
  const source = readFileSync(file, "utf8");
  // The build writes a digest of the text into the first line.
  const digest = /^\/\*(\w+)\*\//.exec(source)?.[1] ?? "";
  const cache = `${file}.${part}-${digest}-${cachedDataVersionTag().toString(36)}.cache`;
  const isEnabled = digest !== "" && process.env.FORESHARD_CODE_CACHE !== "off";
  const cached = isEnabled ? readCache(cache) : undefined;
  const script = new Script(source, {
    filename: file,
    ...(cached === undefined ? {} : { cachedData: cached.code }),
  });
  if (isEnabled) scheduleWrite(script, cache, cached?.size ?? 0);
  const module = { exports: {} };
  const body: Body = script.runInThisContext();
  body(module.exports, createRequire(file), module, file, dirname(file), Buffer, performance);
  return module.exports;
}

interface CodeCache {
  readonly code: Buffer;
  /** Total bytecode size of the thread that wrote the cache, in KiB. */
  readonly size: number;
}

function readCache(cache: string): CodeCache | undefined {
  try {
    const bytes = readFileSync(cache);
    const end = bytes.length - trailerBytes;
    const isIntact = end > 0 && crc32(bytes.subarray(0, end + 4)) === bytes.readUInt32LE(end + 4);
    return isIntact ? { code: bytes.subarray(0, end), size: bytes.readUInt32LE(end) } : undefined;
  } catch {
    return undefined;
  }
}

/** Writes the cache after a delay or at exit, because it covers only functions that have been called. */
function scheduleWrite(script: Script, cache: string, known: number): void {
  const keep = (): void => {
    clearTimeout(timer);
    process.off("exit", keep);
    const size = Math.ceil(getHeapCodeStatistics().bytecode_and_metadata_size / 1024);
    const hasGrown = size > known * growth && size > (readCache(cache)?.size ?? 0) * growth;
    if (hasGrown || script.cachedDataRejected === true) write(cache, script.createCachedData(), size);
  };
  // Staggered, so that threads started together do not all write the same cache.
  const timer = setTimeout(keep, settledMs + threadId * 100).unref();
  process.once("exit", keep);
}

function write(cache: string, code: Buffer, size: number): void {
  const draft = `${cache}.${process.pid}-${threadId}`;
  try {
    const file = openSync(draft, "wx");
    try {
      const bytes = Buffer.concat([code], code.length + trailerBytes);
      bytes.writeUInt32LE(size, code.length);
      bytes.writeUInt32LE(crc32(bytes.subarray(0, code.length + 4)), code.length + 4);
      // Unlike writeSync, this throws if only a part can be written.
      writeFileSync(file, bytes);
      fsyncSync(file);
    } finally {
      closeSync(file);
    }
    renameSync(draft, cache);
  } catch {
    // The disk is full or the folder is not writable.
    rmSync(draft, { force: true });
  }
}
