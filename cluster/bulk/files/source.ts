// The rows that are to be loaded, as the worker threads read them.

import { expiryOf, withoutExpiry } from "../../../src/data/fragment/expiry.js";
import { positionOfRowKey, readRow } from "../../../src/data/fragment/layout.js";
import type { StoreEntry } from "../../../src/data/fragment/store.js";
import { clientKey, type KeyedTable, keyOfPosition } from "../../../src/data/table/key.js";
import type { Position, PositionRange } from "../../../src/data/table/table.js";
import { FaultError, type Key } from "../../client/index.js";
import type { CheckedRow } from "../row-check.js";
import type { RowSorter } from "../row-sorter.js";
import type { RowSources } from "./merged-rows.js";
import type { FileWorkers } from "./workers.js";

export interface LoadSource {
  /** An estimate. */
  bytesIn(range: PositionRange): number;
  /** The sources are valid during `work`. */
  use<T>(range: PositionRange, work: (sources: RowSources) => Promise<T>): Promise<T>;
  /** The range will probably not be used again. */
  release(range: PositionRange): Promise<void>;
}

const blockRows = 1000;

/** `sorter` must be finished. */
export function sortedSource(sorter: RowSorter, defaultExpiryMs = Number.POSITIVE_INFINITY): LoadSource {
  return {
    bytesIn: (range) => sorter.bytesIn(range),
    use: (range, work) => work({ range, checkpoints: [], sorted: sorter.within(range), defaultExpiryMs }),
    release: async () => undefined,
  };
}

export function keyAt(table: KeyedTable, position: Position): Key {
  const key = keyOfPosition(table, position);
  if (!key.ok) throw new FaultError(key.fault);
  return clientKey(key.value) as Key;
}

/** Yields the rows of the ranges in order, in the form of the ordinary write path. */
export async function* rowsIn(
  workers: FileWorkers,
  source: LoadSource,
  table: KeyedTable,
  ranges: readonly PositionRange[],
): AsyncGenerator<readonly CheckedRow[]> {
  for (const range of ranges)
    for (let from: Position | undefined = range.from; from !== undefined;) {
      const rest: PositionRange = { from, to: range.to };
      const { rows, next } = await source.use(rest, (sources) => workers.run("read", sources));
      await source.release({ from, to: next ?? range.to });
      from = next;
      for (let at = 0; at < rows.length; at += blockRows)
        yield rows.slice(at, at + blockRows).map((row) => checkedRowOf(table, row));
    }
}

function checkedRowOf(table: KeyedTable, { key, value }: StoreEntry): CheckedRow {
  const [position, { version: number, document }] = [positionOfRowKey(key), readRow(value)];
  const expiresMs = expiryOf(document);
  const expiresAt = expiresMs === Number.POSITIVE_INFINITY ? null : new Date(expiresMs);
  return { number, key: keyAt(table, position), position, doc: withoutExpiry(document), expiresAt };
}
