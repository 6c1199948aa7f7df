// The client's side of a change feed.

import type { Fields } from "./call.js";
import { untilAborted } from "./steps.js";
import type { Change, ChangeBatch, Filter, WatchOptions } from "./table-types.js";

/** An open change feed. Each change is delivered once; after an error, resume from `cursor`. */
export class Watch<Doc> implements AsyncIterable<Change<Doc>> {
  private mark: string | undefined;

  constructor(
    private readonly poll: (body: object) => Promise<Fields>,
    private readonly options: WatchOptions,
  ) {
    this.mark = options.cursor;
  }

  /** The position after the last fully consumed batch. Before that, the `cursor` option or undefined. */
  get cursor(): string | undefined {
    return this.mark;
  }

  /** Yields changes until `signal` is aborted. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Change<Doc>, void, undefined> {
    for await (const { changes } of this.batches()) yield* changes;
  }

  /** Yields changes in batches, each with the cursor after it. Batches may be empty. */
  async *batches(): AsyncGenerator<ChangeBatch<Doc>, void, undefined> {
    const { filter, unmatched, waitMs, signal } = this.options;
    while (signal?.aborted !== true) {
      const answer = await this.next({ cursor: this.mark, filter, unmatched, waitMs });
      if (answer === undefined) return;
      const cursor = String(answer.cursor);
      yield { changes: answer.changes as Change<Doc>[], cursor, ...(answer.more === true ? { more: true } : {}) };
      this.mark = cursor;
    }
  }

  /** The first poll has no cursor and returns at once: from its answer on, no change is missed. */
  private async next(body: {
    cursor: string | undefined;
    filter: Filter | undefined;
    unmatched: boolean | undefined;
    waitMs: number | undefined;
  }): Promise<Fields | undefined> {
    const { signal } = this.options;
    const asked = this.poll(body.cursor === undefined ? { ...body, waitMs: 0 } : body);
    return untilAborted(asked, signal).catch((error: unknown) => (signal?.aborted ? undefined : Promise.reject(error)));
  }
}
