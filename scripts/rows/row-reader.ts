// Reads a key range page by page, prefetching the next page and retrying on retryable errors.

import { setTimeout as pause } from "node:timers/promises";
import { FaultError, type Page, type Row, type ScanOptions, type Table } from "../../cluster/client/index.js";
import { forIteration } from "../../cluster/client/partial-pages.js";

/** Default deadline for one page. */
const pageDeadlineMs = 30_000;
const retryDelayMs = 250;

/** Retries each page for up to `timeoutMs`. `OVERLOADED` is retried indefinitely. */
export async function* readPages(
  table: Pick<Table<object>, "page">,
  options: ScanOptions,
  timeoutMs: number,
): AsyncGenerator<readonly Row<object>[]> {
  const ask = (cursor?: string): Promise<Page<object>> => {
    const page = retryUntilTimeout(
      () => table.page({ deadlineMs: pageDeadlineMs, ...forIteration(options), ...(cursor ? { cursor } : {}) }),
      timeoutMs,
    );
    // An abandoned prefetch must not cause an unhandled rejection.
    page.catch(() => undefined);
    return page;
  };
  let next: Promise<Page<object>> | undefined = ask();
  while (next !== undefined) {
    const { rows, cursor }: Page<object> = await next;
    next = cursor === null ? undefined : ask(cursor);
    yield rows;
  }
}

async function retryUntilTimeout<T>(ask: () => Promise<T>, timeoutMs: number): Promise<T> {
  const endMs = performance.now() + timeoutMs;
  for (;;) {
    try {
      return await ask();
    } catch (error) {
      if (!(error instanceof FaultError) || error.retry === "no") throw error;
      if (error.code !== "OVERLOADED" && performance.now() >= endMs) throw error;
      await pause(retryDelayMs);
    }
  }
}
