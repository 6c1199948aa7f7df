// Computes the index entries of a row.
// - A row has no entry if the first indexed field is missing or an object. A missing later field is stored as
// `noValue`, so that lookups by the leading fields find the row.
// - Each list member is indexed. A row that would need too many entries gets a single one, which every lookup reads.
// - In an index that `entersLists`, a path through lists yields all values that it reaches, as if they were one list.

import { type Bytes, byteText, joinBytes } from "../../base/kernel/bytes.js";
import { indexPrefixBytes } from "../fragment/layout.js";
import { isLockEntry } from "../fragment/lock-entry.js";
import { Budget, stepsOver } from "../query/budget.js";
import { FieldExtract } from "../query/extract.js";
import { comparedAs, foldSteps } from "../query/fold-case.js";
import { type FieldValues, formerSpellings } from "../query/former-spellings.js";
import { valueAt } from "../query/path.js";
import type { Document, FieldPath, Value } from "../query/query.js";
import { compareValues } from "../query/value.js";
import type { IndexDef } from "../table/table.js";
import { anyValue, endOfValueKey, noValue, valueKeys } from "./value-key.js";

/** Maximum entries per row in one index. */
export const entriesPerRow = 64;

/** A table's index definitions with a precompiled field extractor. */
export interface Indexes {
  readonly defs: readonly IndexDef[];
  /** The table's index list from which this object was built. */
  readonly of: readonly IndexDef[];
  /** Reads the indexed fields of a stored value. A lock entry has none. */
  readonly extract: Pick<FieldExtract, "from">;
}

export function prepareIndexes(defs: readonly IndexDef[], of = defs): Indexes {
  const indexed = new FieldExtract(defs.flatMap(({ fields }) => fields));
  return {
    defs,
    of,
    extract: {
      from: (stored, start, budget) => (isLockEntry(stored, start) ? {} : indexed.from(stored, start, budget)),
    },
  };
}

/** The encoded field values of each index entry of `document`. */
export function entryValues(index: IndexDef, document: Document): readonly Bytes[] {
  const current = encodeEntries(index.fields.map((field) => comparedAs(index, indexedValue(index, document, field))));
  return index.unicode ? current : withFormerEntries(index, document, current);
}

/** Steps of `query/budget.ts`. An entry is computed, compared with the row's others, and stored; a claim is also sent. */
const steps = { perEntry: 35, perClaim: 100, perMember: 3 } as const;

/** Estimates the work of adding or removing the entries of a stored document, which every replica has to do. */
export function indexingSteps({ defs, extract }: Indexes, stored: Bytes | undefined, start = 0): number {
  if (stored === undefined) return 0;
  const budget = new Budget();
  chargeEntries(defs, extract.from(stored, start, budget), budget);
  return budget.steps;
}

/** Like `indexingSteps`, for replacing a stored document by another. */
export function reindexingSteps(indexes: Indexes, before: Bytes | undefined, after: Bytes | undefined): number {
  if (before === undefined || after === undefined) return indexingSteps(indexes, before ?? after);
  const budget = new Budget();
  const [old, updated] = [indexes.extract.from(before, 0, budget), indexes.extract.from(after, 0, budget)];
  const changed = indexes.defs.filter((index) => !hasSameValues(index, old, updated, budget));
  chargeEntries(changed, old, budget);
  chargeEntries(changed, updated, budget);
  return budget.steps;
}

/** Most updates do not change indexed fields. */
export function hasSameValues(index: IndexDef, old: Document, updated: Document, budget?: Budget): boolean {
  return index.fields.every((field) => {
    const [a, b] = [indexedValue(index, old, field), indexedValue(index, updated, field)];
    budget?.charge(stepsOver(a));
    return a === b || (a !== undefined && b !== undefined && compareValues(a, b) === 0);
  });
}

/** The part of `indexingSteps` that follows the decoding. */
export function chargeEntries(defs: readonly IndexDef[], document: Document, budget: Budget): void {
  /** Indexes on the same field share its folded form. */
  const folded: (Value | undefined)[] = [];
  for (const index of defs) {
    let entries = 1;
    for (const field of index.fields) {
      const value = indexedValue(index, document, field);
      const members: readonly (Value | undefined)[] = Array.isArray(value) ? value : [value];
      entries *= Math.max(1, members.length);
      budget.charge(members.length * steps.perMember);
      if (!index.caseInsensitive || folded.includes(value)) continue;
      folded.push(value);
      for (const member of members) if (typeof member === "string") budget.charge(foldSteps(member));
    }
    budget.charge(Math.min(entries, entriesPerRow) * (index.values === undefined ? steps.perEntry : steps.perClaim));
  }
}

export function indexedValue({ entersLists }: IndexDef, document: Document, field: FieldPath): Value | undefined {
  const value = valueAt(document, field);
  if (value !== undefined || entersLists !== true) return value;
  const members = membersAt(document, field);
  return members.length === 0 ? undefined : members;
}

function membersAt(value: Value | undefined, path: FieldPath): readonly Value[] {
  if (value === undefined) return [];
  if (path.length === 0) return Array.isArray(value) ? value : [value];
  if (Array.isArray(value)) return value.flatMap((element) => membersAt(element, path));
  return membersAt(valueAt(value, path.slice(0, 1)), path.slice(1));
}

/** Adds the entries that an earlier release may have written. Returns `entries` itself if the row is not affected. */
export function withFormerEntries(index: IndexDef, document: Document, entries: readonly Bytes[]): readonly Bytes[] {
  const former = formerSpellings(index, document);
  if (former.length === 0) return entries;
  const all = [...entries, ...former.flatMap(encodeEntries)];
  return [...new Map(all.map((entry) => [byteText(entry), entry])).values()];
}

function encodeEntries([first, ...others]: FieldValues): readonly Bytes[] {
  let entries = valueKeys(first, entriesPerRow);
  if (entries.length === 0) return entries;
  for (const value of others) {
    const found = valueKeys(value, entriesPerRow);
    const keys = found.length === 0 ? [noValue] : found;
    if (entries.length * keys.length > entriesPerRow) return [anyValue];
    entries = entries.flatMap((entry) => keys.map((key) => joinBytes(entry, key)));
  }
  return entries.length > entriesPerRow ? [anyValue] : entries;
}

/** The offset of the row position in an index key. */
export function positionStart({ fields }: IndexDef, key: Bytes): number {
  return positionStartAfter(fields.length, key);
}

export function positionStartAfter(fieldCount: number, key: Bytes): number {
  let at = indexPrefixBytes;
  if (key[at] === anyValue[0]) return at + 1;
  for (let field = 0; field < fieldCount; field++) at = endOfValueKey(key, at);
  return at;
}
