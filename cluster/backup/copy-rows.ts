// Copies the rows of a table into backup files, in key order. It skips the ranges that the copy has as checkpoints.

import { setTimeout as sleep } from "node:timers/promises";
import type { PositionRange } from "../../src/data/table/table.js";
import { rangeOf } from "../bulk/files/fragments.js";
import { unlessAborted, withRetries } from "../bulk/retry.js";
import { bulkPageRows } from "../bulk/row-reader.js";
import { SkippingScan } from "../bulk/skipping-scan.js";
import { type Client, FaultError, type Page, type ScanOptions } from "../client/index.js";
import { forIteration } from "../client/partial-pages.js";
import { loadHash } from "../platform/hash.js";
import { tableReplaced } from "./faults.js";
import type { Checkpoint, FileEntry } from "./manifest.js";
import type { RateLimiter } from "./rate-limit.js";
import { type FileNumbers, RecordWriter } from "./record-file.js";

export interface RowCopy {
  readonly files: readonly FileEntry[];
  readonly checkpoints?: readonly Checkpoint[] | undefined;
  /** Where the scan continues: undefined at its start, and null after its end. */
  readonly cursor?: string | null | undefined;
}

interface CopyOptions {
  readonly folder: string;
  readonly numbers?: FileNumbers;
  /** Continues this copy. */
  readonly from?: RowCopy;
  /** Returns after about this many bytes. */
  readonly maxBytes?: number;
  readonly signal?: AbortSignal | undefined;
  onProgress?(rows: number): void;
  /** Called for each failed attempt to read a page. */
  onFault?(error: Error): void;
}

/** The first pages are small, so that the rate limit also applies to a small table. */
const firstPageRows = 16;
const pageDeadlineMs = 30_000;

/** The returned files are synced, and hold exactly the rows before the returned cursor. */
export async function copyRows(
  client: Client,
  table: string,
  options: CopyOptions,
  pace: RateLimiter,
): Promise<RowCopy> {
  const { from, signal, maxBytes = Number.POSITIVE_INFINITY } = options;
  const writer = new RecordWriter(options.folder, table, "rows", [...(from?.files ?? [])], options.numbers);
  const { checkpoints = [] } = from ?? {};
  const scan = from?.cursor === null ? undefined : await scanSkipping(client, table, checkpoints.map(rangeOf));
  let cursor = from?.cursor === undefined ? scan?.firstCursor : from.cursor;
  let limit = cursor === undefined ? firstPageRows : bulkPageRows;
  let ahead: Promise<Page<object> | undefined> | undefined;
  try {
    for (let copied = 0; cursor !== null && copied < maxBytes;) {
      const read: Page<object> | undefined = await unlessAborted(
        ahead ?? readPage(client, table, cursor, limit, options),
        signal,
      );
      const page: Page<object> | undefined = read && (scan?.filter(read) ?? read);
      limit = Math.min(bulkPageRows, 2 * limit);
      // The node reads the next page while this one is encoded. The request leaves at the end of the turn.
      ahead = page?.cursor ? readPage(client, table, page.cursor, limit, options) : undefined;
      ahead?.catch(() => undefined);
      await sleep(0);
      if (page === undefined) continue;
      const bytes = await writer.write(page.rows);
      options.onProgress?.(page.rows.length);
      cursor = page.cursor;
      copied += bytes;
      await pace.spend(bytes);
    }
  } finally {
    await writer.finish();
  }
  return { files: writer.files, cursor, ...(checkpoints.length > 0 && { checkpoints }) };
}

/** Undefined if there is nothing to skip. */
export async function scanSkipping(
  { admin }: Client,
  name: string,
  ranges: readonly PositionRange[],
): Promise<SkippingScan | undefined> {
  if (ranges.length === 0) return undefined;
  const table = (await withRetries(() => admin.journalTables())).tables.find((one) => one.name === name);
  if (table === undefined) throw tableReplaced(name);
  return new SkippingScan(table, ranges, await loadHash());
}

/** Retries on retryable errors. Undefined if the cluster is still overloaded, which must not end a backup. */
async function readPage(
  client: Client,
  table: string,
  cursor: string | undefined,
  limit: number,
  { signal, onFault }: CopyOptions,
): Promise<Page<object> | undefined> {
  const options = forIteration<ScanOptions>({
    limit,
    deadlineMs: pageDeadlineMs,
    ...(cursor === undefined ? {} : { cursor }),
  });
  async function attempt(): Promise<Page<object>> {
    signal?.throwIfAborted();
    try {
      return await client.table<object>(table).page(options);
    } catch (error) {
      if (error instanceof Error) onFault?.(error);
      throw error;
    }
  }
  return withRetries(attempt).catch((error: unknown) => {
    if (error instanceof FaultError && error.code === "OVERLOADED") return undefined;
    throw error;
  });
}
