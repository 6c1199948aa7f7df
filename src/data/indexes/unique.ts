// Detects violations of unique indexes.
// - Candidates are rechecked against their rows, because entries may be stale and long values are truncated.
// - Expired rows and rows with a null or missing field never conflict. A scalar equals a list member.
// - Rows of the current commit are not yet in the store and are tracked through `note`.

import { type Bytes, byteText, emptyBytes, joinBytes, sameBytes } from "../../base/kernel/bytes.js";
import type { StoreSpan } from "../../base/kernel/effect.js";
import { expiryOf } from "../fragment/expiry.js";
import { documentStart, indexPrefixBytes, rowKey } from "../fragment/layout.js";
import { contains } from "../fragment/range.js";
import type { RowChange } from "../fragment/record.js";
import { type ReadPlan, type Store, spanOf } from "../fragment/store.js";
import { type Budget, stepsOver } from "../query/budget.js";
import { combinations, fieldValues, uniqueMembers } from "../query/claim-keys.js";
import { comparedAs } from "../query/fold-case.js";
import { formerSpellings } from "../query/former-spellings.js";
import { valueAt } from "../query/path.js";
import type { Document, Value } from "../query/query.js";
import { keyText } from "../query/value.js";
import type { KeyedTable } from "../table/key.js";
import type { IndexDef, Position, PositionRange } from "../table/table.js";
import { afterWholeValues, readKeyValue } from "../table/tuple.js";
import { entryValues, type Indexes, indexingSteps } from "./entries.js";
import { entryRange } from "./lookup.js";
import { anyValue, valueKey } from "./value-key.js";

export interface UniqueViolation {
  readonly index: IndexDef;
  /** The conflicting row; undefined if the row's lists are too long to check. */
  readonly other: Position | undefined;
  /** The check has used up the budget, so its result is unknown. */
  readonly isTooCostly?: true;
}

export interface UniqueCheck {
  /** Finds a unique violation. `rowAt` returns a row's document as of the pending commit. */
  findViolation(
    position: Position,
    document: Bytes,
    rowAt: (position: Position) => Bytes | undefined,
    budget?: Budget,
  ): UniqueViolation | undefined;
  /** The reads of `findViolation` for these rows. */
  plan(rows: readonly RowChange[]): ReadPlan;
  /** Registers a row of the pending commit, which has no index entries yet. */
  note(position: Position, document: Bytes): void;
}

/** A row's values for each field of an index. */
type Members = readonly (readonly Value[])[];

interface Search {
  readonly span: StoreSpan;
  /** Where the row's position begins in the span's keys. */
  readonly positionAt: number;
}

const hashBytes = 4;
const stepsPerLookup = 30;
/** A unique value has one entry, apart from those of expired rows and truncated values. */
const plannedEntries = 64;
/** More than the entries that one turn can write. Further rows are read when needed. */
const plannedRows = 16_384;

export function createUniqueCheck(
  indexes: Indexes,
  defs: readonly IndexDef[],
  store: Store,
  prefix: number,
  table: KeyedTable,
  timeMs: number,
): UniqueCheck {
  const noted = new Map<string, Position[]>();
  const nameOf = (def: IndexDef, values: Bytes): string => `${def.id}/${byteText(values)}`;

  function* namedBy(def: IndexDef, values: Bytes, scope: PositionRange): Generator<Position> {
    for (const other of noted.get(nameOf(def, values)) ?? []) if (contains(scope, other)) yield other;
    const { from, to } = entryRange(prefix, def.id, values, scope);
    for (const { key } of store.range(from, to, false, scope)) yield key.subarray(indexPrefixBytes + values.length);
  }

  function live(stored: Bytes | undefined, budget?: Budget): Document | undefined {
    return stored === undefined || expiryOf(stored) <= timeMs ? undefined : indexes.extract.from(stored, 0, budget);
  }

  /** Earlier releases told some values apart that are now equal. Rows with such values stay writable. */
  function wasShared(index: IndexDef, shared: Members, rows: readonly Position[]): boolean {
    const stored = (row: Position): Bytes | undefined => store.get(rowKey(prefix, row))?.subarray(documentStart);
    return (
      index.enforced === true &&
      rows.every((row) => sharedWith(index, shared, live(stored(row))).flat().length === shared.flat().length)
    );
  }

  function searchesFor({ position, document }: RowChange): readonly Search[] {
    const own = live(document);
    if (own === undefined) return [];
    return defs.flatMap((index) => {
      const fields = fieldValues(index, own).map(uniqueMembers);
      if (!isComplete(fields) || entryValues(index, own)[0] === anyValue) return [];
      const scope = scopeOf(index, table, position);
      return searchedValues(index, own, fields).map((values) => ({
        span: { ...spanOf(entryRange(prefix, index.id, values, scope), plannedEntries), rows: scope },
        positionAt: indexPrefixBytes + values.length,
      }));
    });
  }

  return {
    *plan(rows) {
      const searches = rows.flatMap(searchesFor);
      yield searches.map(({ span }) => span);
      const keys: Bytes[] = [];
      for (const { span, positionAt } of searches) {
        const last = Math.min(plannedRows, keys.length + plannedEntries);
        if (keys.length === last) break;
        for (const { key } of store.range(span.from, span.to, false, span.rows))
          if (keys.push(rowKey(prefix, key.subarray(positionAt))) >= last) break;
      }
      yield keys;
    },
    findViolation(position, document, rowAt, budget) {
      const own = live(document);
      if (own === undefined) return undefined;
      for (const index of defs) {
        const fields = fieldValues(index, own).map(uniqueMembers);
        if (!isComplete(fields)) continue;
        if (entryValues(index, own)[0] === anyValue) return { index, other: undefined };
        const scope = scopeOf(index, table, position);
        const searches = searchedValues(index, own, fields);
        const stepsPerCandidate = stepsPerLookup + 4 * stepsOver(fields);
        budget?.charge(searches.length * stepsPerLookup);
        for (const values of searches)
          for (const other of namedBy(index, values, scope)) {
            if (sameBytes(other, position)) continue;
            if (budget?.isExhausted) return { index, other: undefined, isTooCostly: true };
            const candidate = rowAt(other);
            budget?.charge(stepsPerCandidate + (index.caseInsensitive ? indexingSteps(indexes, candidate) : 0));
            const shared = sharedWith(index, fields, live(candidate, budget));
            if (isComplete(shared) && !wasShared(index, shared, [position, other]))
              return { index, other: other.slice() };
          }
      }
      return undefined;
    },
    note(position, document) {
      const own = indexes.extract.from(document);
      for (const index of defs)
        for (const values of entryValues(index, own)) {
          const name = nameOf(index, values);
          const others = noted.get(name);
          if (others === undefined) noted.set(name, [position]);
          else others.push(position);
        }
    },
  };
}

/** Includes former spellings, because this replica may not have rebuilt the other row's entries yet. */
function searchedValues(index: IndexDef, own: Document, fields: Members): readonly Bytes[] {
  return [fields, ...formerSpellings(index, own).map((former) => former.map(uniqueMembers))].flatMap(entriesFor);
}

function scopeOf({ unique }: IndexDef, { partitioning }: KeyedTable, position: Position): PositionRange {
  if (unique !== "partition") return { from: emptyBytes, to: undefined };
  const reader = { bytes: position, at: partitioning === "hash" ? hashBytes : 0 };
  readKeyValue(reader);
  const from = position.subarray(0, reader.at);
  return { from, to: afterWholeValues(from) };
}

/** The entries under which a row with these values may be found: each field as a scalar or as a list member. */
function entriesFor(fields: Members): readonly Bytes[] {
  const keys = fields.map((members) => {
    const all = members.flatMap((value) => [false, true].flatMap((inList) => valueKey(value, inList) ?? []));
    return members.length === 1 ? all : [...new Map(all.map((key) => [byteText(key), key])).values()];
  });
  return combinations(keys).map((parts) => parts.reduce((entry, part) => joinBytes(entry, part)));
}

/** The values in `own` that the other row also has. */
function sharedWith(index: IndexDef, own: Members, other: Document | undefined): Members {
  return index.fields.map((field, at) => {
    const theirs = new Set(uniqueMembers(comparedAs(index, other && valueAt(other, field))).map(keyText));
    return (own[at] ?? []).filter((value) => theirs.has(keyText(value)));
  });
}

function isComplete(fields: Members): boolean {
  return fields.every((members) => members.length > 0);
}
