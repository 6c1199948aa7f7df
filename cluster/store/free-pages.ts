// Returns the free pages of a store's file to the file system in place, for disks without room for a compacted copy.
// - A page is released only if LMDB could overwrite it in its next transaction: it is on the free list, and neither a
//   reader nor one of the last two transactions can reach it. A crash at any point is therefore harmless.
// Source: mdb_page_alloc in the `lmdb` package's mdb.c.

import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import { advise, punchHole } from "../platform/page-cache.js";
import type { Disk } from "./disk.js";
import {
  childOf,
  headerBytes,
  isTreePage,
  keyOf,
  type Meta,
  nodeAt,
  nodeCount,
  numberAt,
  overflowOf,
  type Run,
  valueAt,
} from "./lmdb-page.js";

const [inUse, releasable, stillReadable] = [0, 1, 2];
const firstDataPage = 2;
const numberBytes = 8;
/** Bounds on one call, during which the store cannot flush. */
const sliceMs = 250;
const maxRunPages = 4096;
const damaged = "its list of free pages is damaged";

/**
 * Releases free pages from page `from` on. Returns the page at which to continue, or undefined at the end or if the file
 * system cannot release pages. No transaction may run during the call.
 */
export async function releaseFreePages(disk: Disk, from: number): Promise<number | undefined> {
  const { meta } = disk.file;
  const file = await open(join(disk.context.dir, "data.mdb"), "r+");
  try {
    advise(file.fd, "random");
    const states = await pageStates(file, meta, Math.min(meta.transaction - 1, ...readerTransactions(disk)));
    const endMs = performance.now() + sliceMs;
    for (let first = states.indexOf(releasable, from); first >= 0; first = states.indexOf(releasable, first)) {
      let count = 1;
      while (count < maxRunPages && states[first + count] === releasable) count++;
      if (!(await punchHole(file.fd, first * meta.pageBytes, count * meta.pageBytes))) return undefined;
      first += count;
      if (performance.now() > endMs) return first;
    }
    return undefined;
  } finally {
    await file.close();
  }
}

/** LMDB lists each reader as process, thread and transaction. */
function readerTransactions({ db }: Disk): number[] {
  return [...db.readerList().matchAll(/^ *\d+ \w+ (\d+)$/gm)].map(([, transaction]) => Number(transaction));
}

async function pageStates(file: FileHandle, meta: Meta, oldestTransaction: number): Promise<Uint8Array> {
  const states = new Uint8Array(meta.lastPage + 1);
  let unaccounted = states.length - firstDataPage - meta.main.pages - meta.free.pages;
  for await (const { freedBy, list } of freeLists(file, meta, meta.free.root, meta.free.depth - 1))
    for (const { first, count } of runsIn(list)) {
      if (first < firstDataPage || first + count > states.length) throw new Error(damaged);
      for (let page = first; page < first + count; page++) {
        if (states[page] === inUse) unaccounted--;
        if (states[page] !== stillReadable) states[page] = freedBy < oldestTransaction ? releasable : stillReadable;
      }
    }
  if (unaccounted < 0) throw new Error(damaged);
  return states;
}

async function* freeLists(
  file: FileHandle,
  meta: Meta,
  number: number,
  height: number,
): AsyncGenerator<{ readonly freedBy: number; readonly list: Buffer }> {
  if (height < 0) return;
  const page = await readRun(file, meta, { first: number, count: 1 });
  if (!isTreePage(page, number, height === 0)) throw new Error(damaged);
  for (let index = 0; index < nodeCount(page); index++) {
    const node = nodeAt(page, index);
    if (height > 0) yield* freeLists(file, meta, childOf(page, node), height - 1);
    else {
      const run = overflowOf(page, node);
      const list = run ? (await readRun(file, meta, run)).subarray(headerBytes) : page.subarray(valueAt(page, node));
      yield { freedBy: numberAt(keyOf(page, node), 0), list };
    }
  }
}

/** After its length, a list has page numbers and zeros as padding. A negative number is the length of the next run. */
function* runsIn(list: Buffer): Generator<Run> {
  let count = 1;
  for (let at = 1; at <= numberAt(list, 0); at++) {
    const entry = numberAt(list, at * numberBytes);
    if (entry > 0) yield { first: entry, count };
    count = entry < 0 ? -entry : 1;
  }
}

async function readRun(file: FileHandle, { pageBytes }: Meta, { first, count }: Run): Promise<Buffer> {
  const pages = Buffer.alloc(count * pageBytes);
  await file.read(pages, 0, pages.length, first * pageBytes);
  return pages;
}
