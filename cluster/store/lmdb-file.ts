// Validates a data file before LMDB maps it; reading a mapping beyond a truncated file would kill the process.

import { closeSync, existsSync, openSync, readSync, statSync, truncateSync } from "node:fs";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { advise } from "../platform/page-cache.js";
import { corruptionMessage } from "./damage.js";
import { decodeMeta, type Meta, metaBytes } from "./lmdb-page.js";

/** An intact file may be this much shorter: LMDB counts, but never writes, tail pages that a transaction freed. */
const looseTailPages = 64;

/** Checks that LMDB can open `path`, and pads unwritten tail pages. A missing or empty file counts as new. */
export function checkLmdbFile(path: string): Result<"new" | "whole"> {
  if (!existsSync(path)) return ok("new");
  const sizeBytes = statSync(path).size;
  if (sizeBytes === 0) return ok("new");
  const newer = readMetaOf(path);
  if (newer === undefined) return damaged(path, "it has no valid LMDB header");
  const wantedBytes = (newer.lastPage + 1) * newer.pageBytes;
  if (sizeBytes < wantedBytes - looseTailPages * newer.pageBytes)
    return damaged(path, `it is truncated to ${sizeBytes} of ${wantedBytes} bytes`);
  if (sizeBytes < wantedBytes) truncateSync(path, wantedBytes);
  return ok("whole");
}

function damaged(path: string, why: string): Result<never> {
  return fail("DATA_DIR", corruptionMessage(path, why));
}

function readMetaOf(path: string): Meta | undefined {
  const fd = openSync(path, "r");
  try {
    // Readahead from here would continue whenever a later read reaches its end, outside the I/O budget.
    advise(fd, "random");
    return readMeta(fd);
  } finally {
    closeSync(fd);
  }
}

/** The newer of the file's two meta pages, or undefined unless both are valid. */
export function readMeta(fd: number): Meta | undefined {
  const page = Buffer.alloc(metaBytes);
  const metaAt = (at: number) => (readSync(fd, page, 0, metaBytes, at) < metaBytes ? undefined : decodeMeta(page));
  const first = metaAt(0);
  const second = first && metaAt(first.pageBytes);
  if (first === undefined || second?.pageBytes !== first.pageBytes) return undefined;
  return first.transaction > second.transaction ? first : second;
}
