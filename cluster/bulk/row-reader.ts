// Reads a key range page by page, prefetching the next page and retrying on retryable errors.

import { setTimeout as pause } from "node:timers/promises";
import { limits } from "../../src/base/config/limits.js";
import { FaultError, type Page, type Row, type ScanOptions, type Table } from "../client/index.js";
import { forIteration } from "../client/partial-pages.js";
import { unlessAborted } from "./retry.js";

/** Nodes treat a scan with more than the default limit as background work. They also limit the bytes of a page. */
export const bulkPageRows = 2000;
/** Default deadline for one page. */
const pageDeadlineMs = 30_000;
const retryDelayMs = 250;

export async function* readPages(
  ...args: Parameters<typeof readPagesWithCursors>
): AsyncGenerator<readonly Row<object>[]> {
  for await (const { rows } of readPagesWithCursors(...args)) yield rows;
}

/** Retries each page for up to `timeoutMs`. `OVERLOADED` is retried indefinitely. */
export async function* readPagesWithCursors(
  table: Pick<Table<object>, "page">,
  options: ScanOptions,
  timeoutMs: number,
  signal?: AbortSignal,
): AsyncGenerator<Page<object>> {
  const deadlineMs = Math.min(options.deadlineMs ?? pageDeadlineMs, limits.deadlineMs);
  const ask = (cursor?: string): Promise<Page<object>> => {
    const page = retryUntilTimeout(
      () => table.page({ ...forIteration(options), deadlineMs, ...(cursor ? { cursor } : {}) }),
      timeoutMs,
      signal,
    );
    // An abandoned prefetch must not cause an unhandled rejection.
    page.catch(() => undefined);
    return page;
  };
  let next: Promise<Page<object>> | undefined = ask();
  while (next !== undefined) {
    const page: Page<object> = await unlessAborted(next, signal);
    next = page.cursor === null ? undefined : ask(page.cursor);
    yield page;
  }
}

async function retryUntilTimeout<T>(ask: () => Promise<T>, timeoutMs: number, signal?: AbortSignal): Promise<T> {
  const endMs = performance.now() + timeoutMs;
  for (;;) {
    signal?.throwIfAborted();
    try {
      return await ask();
    } catch (error) {
      if (!(error instanceof FaultError) || error.retry === "no") throw error;
      if (error.code !== "OVERLOADED" && performance.now() >= endMs) throw error;
      await pause(retryDelayMs);
    }
  }
}
