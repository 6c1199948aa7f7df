// Compares a replica's index entries with its rows.

import { type Bytes, toHex } from "../../../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../../../src/base/kernel/effect.js";
import { documentStart, indexRange, positionOfRowKey, rowRange } from "../../../../src/data/fragment/layout.js";
import { contains } from "../../../../src/data/fragment/range.js";
import type { Replica } from "../../../../src/data/fragment/replica.js";
import type { Store } from "../../../../src/data/fragment/store.js";
import { type Indexes, positionStart, prepareIndexes } from "../../../../src/data/indexes/entries.js";
import { entriesOf } from "../../../../src/data/indexes/maintenance.js";
import type { IndexDef } from "../../../../src/data/table/table.js";

/** Lists missing and orphaned entries in the indexes that the replica reports as complete. */
export function indexFaults(store: Store, replica: Replica, defs: readonly IndexDef[]): string[] {
  const faults: string[] = [];
  for (const def of defs) {
    const own = replica.indexes.find(({ index }) => index === def.id);
    if (own === undefined || own.cursor !== undefined) {
      faults.push(`index ${def.name} is not whole`);
      continue;
    }
    const indexes = prepareIndexes([def]);
    const wanted = new Set<string>();
    const rows = rowRange(replica.prefix, replica.range);
    for (const { key, value } of store.range(rows.from, rows.to, false)) {
      const entries = entriesFor(indexes, replica, key, value);
      if (entries === undefined) faults.push(`the row at ${toHex(key)} cannot be read`);
      for (const entry of entries ?? []) wanted.add(toHex(entry.key));
    }
    const range = indexRange(replica.prefix, def.id);
    for (const { key } of store.range(range.from, range.to, false)) {
      if (!contains(replica.range, key.subarray(positionStart(def, key)))) continue;
      if (!wanted.delete(toHex(key)))
        faults.push(`index ${def.name} has an entry that no row calls for: ${toHex(key)}`);
    }
    for (const key of wanted) faults.push(`index ${def.name} lacks an entry of a row: ${key}`);
  }
  return faults;
}

/** Returns undefined for a corrupt row, so that the caller can report it and continue. */
function entriesFor(indexes: Indexes, { prefix }: Replica, key: Bytes, value: Bytes): StoreWrite[] | undefined {
  try {
    return entriesOf(indexes, prefix, key, indexes.extract.from(value, documentStart));
  } catch {
    return undefined;
  }
}

/** The number of rows checked. */
export function rowsJudged(store: Store, replica: Replica): number {
  const { from, to } = rowRange(replica.prefix, replica.range);
  let rows = 0;
  for (const { key } of store.range(from, to, false)) rows += positionOfRowKey(key).length > 0 ? 1 : 0;
  return rows;
}
