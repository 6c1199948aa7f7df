// Combines the calls of one turn of the event loop, as Foreshard's library does. Without that, another store's peak
// would measure its driver.

import type { Doc } from "../dataset.js";
import type { Caller } from "./peer.js";

export const maxBatch = 32;

export interface BatchStore {
  read(keys: readonly string[]): Promise<ReadonlyMap<string, Doc>>;
  /** The keys are distinct and sorted, so that concurrent batches cannot deadlock. */
  write(rows: readonly (readonly [key: string, doc: Doc])[]): Promise<unknown>;
  close(): Promise<unknown>;
}

export function batchingCaller({ read, write, close }: BatchStore): Caller {
  const get = batched(read);
  const put = batched((rows: readonly [string, Doc][]) =>
    write([...new Map(rows)].sort(([a], [b]) => (a < b ? -1 : 1))),
  );
  return { get: (key) => get(key).then((found) => found.get(key)), put: (key, doc) => put([key, doc]), close };
}

/** Every item resolves with the result of its whole batch. */
function batched<Item, Result>(send: (items: readonly Item[]) => Promise<Result>): (item: Item) => Promise<Result> {
  let open: { readonly items: Item[]; readonly result: Promise<Result> } | undefined;
  async function sendLater(items: readonly Item[]): Promise<Result> {
    await new Promise((resolve) => process.nextTick(resolve));
    if (open?.items === items) open = undefined;
    return send(items);
  }
  return (item) => {
    if (open === undefined || open.items.length === maxBatch) {
      const items: Item[] = [];
      open = { items, result: sendLater(items) };
    }
    open.items.push(item);
    return open.result;
  };
}
