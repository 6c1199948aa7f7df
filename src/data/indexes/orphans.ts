// Finds the index entries that remain after ranges of rows were cleared.
// The store lists those ranges behind a flag. An entry outside them is kept, and an entry in a range that is still empty
// is deleted. Rows are read only where a range has been filled again before the sweep reached it.

import { afterBytes, type Bytes, compareBytes, emptyBytes, joinBytes, sameBytes } from "../../base/kernel/bytes.js";
import type { StoreClear, StoreWrite } from "../../base/kernel/effect.js";
import {
  documentStart,
  hasOrphansKey,
  indexesRange,
  indexOfKey,
  indexPrefixBytes,
  rowKey,
  rowRange,
} from "../fragment/layout.js";
import { coalesce, overlapsAny, rangeAround } from "../fragment/range.js";
import { isEmptyRange, type ReadPlan, type Store, salvage, spanOf, walk } from "../fragment/store.js";
import { Budget } from "../query/budget.js";
import type { IndexDef, PositionRange } from "../table/table.js";
import { chargeEntries, entryValues, type Indexes, positionStart } from "./entries.js";

/** The flag of a release before 0.4, which lists no ranges, has only the counter. */
const formerFlagBytes = 1;
const entriesPerSlice = 1024;

/** The flag and the list of cleared ranges. */
export function orphanKeys(prefix: number): StoreClear {
  return { from: hasOrphansKey(prefix), to: hasOrphansKey(prefix + 1) };
}

/** Changes whenever ranges are added, which makes a running sweep repeat. */
export function orphanMark(store: Store, prefix: number): number | undefined {
  return store.get(hasOrphansKey(prefix))?.[0];
}

/** Records that the rows of `ranges` are deleted without their index entries. */
export function orphanWrites(store: Store, prefix: number, ranges: readonly PositionRange[]): StoreWrite[] {
  const flag = store.get(hasOrphansKey(prefix)) ?? Uint8Array.of(0, 0);
  const listed = coalesce(ranges).map(({ from, to = emptyBytes }) => {
    const key = joinBytes(listStart(prefix), from);
    const known = store.get(key) ?? to;
    const isWider = known.length === 0 || (to.length > 0 && compareBytes(known, to) > 0);
    return { key, value: isWider ? known : to };
  });
  return [{ key: hasOrphansKey(prefix), value: Uint8Array.from(flag, (byte) => byte + 1) }, ...listed];
}

export function mayHaveOrphans(store: Store, prefix: number, range: PositionRange): boolean {
  return overlapsAny(clearedRanges(store, prefix), range);
}

function listStart(prefix: number): Bytes {
  return afterBytes(hasOrphansKey(prefix));
}

function clearedRanges(store: Store, prefix: number): readonly PositionRange[] {
  if (store.get(hasOrphansKey(prefix))?.length === formerFlagBytes) return [{ from: emptyBytes, to: undefined }];
  const start = listStart(prefix);
  return coalesce(
    Array.from(store.range(start, orphanKeys(prefix).to, false), ({ key, value }) => ({
      from: key.subarray(start.length),
      to: value.length === 0 ? undefined : value,
    })),
  );
}

interface Candidate {
  readonly key: Bytes;
  readonly def: IndexDef;
  readonly row: Bytes;
}

/** One step of a sweep over all indexes of a table. */
export class OrphanSlice {
  /** Undefined after the last entry. */
  next: Bytes | undefined;
  private readonly ofDroppedIndexes: Bytes[] = [];
  private readonly candidates = new Map<PositionRange, Candidate[]>();

  static *plan(store: Store, prefix: number, indexes: Indexes, cursor: Bytes): ReadPlan {
    yield [spanOf({ from: cursor, to: indexesRange(prefix).to }, entriesPerSlice)];
    const slice = new OrphanSlice(store, prefix, indexes, cursor);
    yield [...slice.candidates.keys()].map((range) => spanOf(rowRange(prefix, range), 1));
    yield [...slice.candidates].flatMap(([range, found]) => (slice.isEmpty(range) ? [] : found.map(({ row }) => row)));
  }

  constructor(
    private readonly store: Store,
    private readonly prefix: number,
    private readonly indexes: Indexes,
    cursor: Bytes,
  ) {
    const keys: Bytes[] = [];
    const { to } = indexesRange(prefix);
    walk(store, cursor, to, (entry, keyLength) => keys.push(entry.slice(0, keyLength)) < entriesPerSlice);
    const last = keys[entriesPerSlice - 1];
    this.next = last && afterBytes(last);
    const cleared = clearedRanges(store, prefix);
    for (const key of keys) this.classify(key, cleared);
  }

  /** Ends the slice early, and moves `next` back, if the rows are costly to check. */
  deletions(): StoreWrite[] {
    const orphans: Candidate[] = [];
    const doubtful: Candidate[] = [];
    for (const [range, found] of this.candidates) (this.isEmpty(range) ? orphans : doubtful).push(...found);
    const budget = new Budget();
    for (const one of doubtful.sort((a, b) => compareBytes(a.key, b.key))) {
      if (budget.shouldYield) {
        this.next = one.key;
        break;
      }
      if (!this.matchesRow(one, budget)) orphans.push(one);
    }
    return [...this.ofDroppedIndexes, ...orphans.map(({ key }) => key)].map((key) => ({ key, value: undefined }));
  }

  private classify(key: Bytes, cleared: readonly PositionRange[]): void {
    const def = this.indexes.defs.find(({ id }) => id === indexOfKey(key));
    if (def === undefined) {
      this.ofDroppedIndexes.push(key);
      return;
    }
    const position = key.subarray(positionStart(def, key));
    const range = rangeAround(cleared, position);
    if (range === undefined) return;
    const found = this.candidates.get(range) ?? [];
    found.push({ key, def, row: rowKey(this.prefix, position) });
    this.candidates.set(range, found);
  }

  private isEmpty(range: PositionRange): boolean {
    return isEmptyRange(this.store, rowRange(this.prefix, range));
  }

  /** A damaged row keeps its entries. It may be parked, and then must not stop the node. */
  private matchesRow({ key, def, row }: Candidate, budget: Budget): boolean {
    const [stored] = salvage(this.store, { from: row, to: afterBytes(row) });
    if (stored === undefined || stored.value.length === 0) return stored !== undefined;
    const values = key.subarray(indexPrefixBytes, positionStart(def, key));
    const document = this.indexes.extract.from(stored.value, documentStart, budget);
    chargeEntries([def], document, budget);
    return entryValues(def, document).some((one) => sameBytes(one, values));
  }
}
