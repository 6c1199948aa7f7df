// Computes the index writes for row changes. Both are committed atomically.
// Every row that an index covers has all of its entries. Stale entries are harmless, because readers recheck the row.

import { type Bytes, byteText, emptyBytes, sameBytes } from "../../base/kernel/bytes.js";
import type { StoreWrite } from "../../base/kernel/effect.js";
import { documentStart, indexKey, isRowKey, positionOfRowKey } from "../fragment/layout.js";
import { type Budget, maxSteps } from "../query/budget.js";
import type { Document } from "../query/query.js";
import { chargeEntries, entryValues, hasSameValues, type Indexes, withFormerEntries } from "./entries.js";

/** A primary logs less in one record, unless the record is older than the indexes. */
const maxRecordSteps = 2 * maxSteps.request;

/**
 * `before` returns the stored value for a row key. Omit it if all rows are new. If `skipped` is given, it receives the
 * keys of the rows that were left out because there was too much work.
 */
export function indexWrites(
  indexes: Indexes,
  prefix: number,
  writes: readonly StoreWrite[],
  before?: (key: Bytes) => Bytes | undefined,
  budget?: Budget,
  skipped?: Bytes[],
): StoreWrite[] {
  const entries: StoreWrite[] = [];
  const lastStep = (budget?.steps ?? 0) + maxRecordSteps;
  for (const { key, value } of lastOfEach(writes)) {
    if (skipped !== undefined && budget !== undefined && budget.steps > lastStep) {
      skipped.push(key);
      continue;
    }
    const stored = before?.(key);
    const old = stored === undefined ? undefined : indexes.extract.from(stored, documentStart, budget);
    const updated = value === undefined ? undefined : indexes.extract.from(value, documentStart, budget);
    const changed =
      old && updated ? indexes.defs.filter((def) => !hasSameValues(def, old, updated, budget)) : indexes.defs;
    for (const document of [old, updated]) if (budget && document) chargeEntries(changed, document, budget);
    const position = positionOfRowKey(key);
    for (const def of changed) {
      const current = old === undefined ? [] : entryValues(def, old);
      const removed = old === undefined ? current : withFormerEntries(def, old, current);
      // Of several spellings, it is unknown which ones have an entry.
      const existing = removed === current ? current : [];
      const added = updated === undefined ? [] : entryValues(def, updated);
      const [isAdded, exists] = [memberTest(removed.length > 0 ? added : []), memberTest(existing)];
      for (const values of removed)
        if (!isAdded(values)) entries.push({ key: indexKey(prefix, def.id, values, position), value: undefined });
      for (const values of added)
        if (!exists(values)) entries.push({ key: indexKey(prefix, def.id, values, position), value: emptyBytes });
    }
  }
  return entries;
}

/** All index entries of a row. */
export function entriesOf(indexes: Indexes, prefix: number, key: Bytes, document: Document): StoreWrite[] {
  const position = positionOfRowKey(key);
  return indexes.defs.flatMap((def) =>
    entryValues(def, document).map((values) => ({
      key: indexKey(prefix, def.id, values, position),
      value: emptyBytes,
    })),
  );
}

function memberTest(all: readonly Bytes[]): (one: Bytes) => boolean {
  if (all.length < 8) return (one) => all.some((other) => sameBytes(other, one));
  const texts = new Set(all.map((other) => byteText(other)));
  return (one) => texts.has(byteText(one));
}

/** A commit may change a row several times; only the last change is indexed. */
function lastOfEach(writes: readonly StoreWrite[]): Iterable<StoreWrite> {
  const rows = writes.filter(({ key }) => isRowKey(key));
  if (rows.length < 2) return rows;
  return new Map(rows.map((write) => [byteText(write.key), write])).values();
}
