// Statistics of a store's LMDB file.

import * as z from "zod";
import type { Disk } from "./disk.js";

export interface FileStats {
  /** Size of the pages in use; `fileBytes` includes the free pages that take disk space. */
  readonly usedBytes: number;
  readonly fileBytes: number;
  readonly freePages: number;
  readonly entries: number;
  /** LMDB reader slots in use. */
  readonly readers: number;
}

const lmdbStats = z.object({
  pageSize: z.number(),
  entryCount: z.number(),
  lastPageNumber: z.number(),
  numReaders: z.number(),
  root: z.object({ treeBranchPageCount: z.number(), treeLeafPageCount: z.number(), overflowPages: z.number() }),
});

export function fileStatsOf({ db, file }: Disk): FileStats {
  const found = lmdbStats.safeParse(db.getStats());
  if (!found.success) return { usedBytes: 0, fileBytes: 0, freePages: 0, entries: 0, readers: 0 };
  const { pageSize, entryCount, lastPageNumber, numReaders, root } = found.data;
  const pages = root.treeBranchPageCount + root.treeLeafPageCount + root.overflowPages;
  return {
    usedBytes: pages * pageSize,
    fileBytes: Math.max(pages * pageSize, Math.min((lastPageNumber + 1) * pageSize, file.allocatedBytes())),
    freePages: Math.max(0, lastPageNumber + 1 - pages),
    entries: entryCount,
    readers: numReaders,
  };
}
