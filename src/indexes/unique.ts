// Unique. Owns finding a second row with the values that a unique index allows once.
// - What entries name is judged on the rows themselves: entries may be left over, and long values share theirs.
// - Rows that lack one of the fields clash with none, and neither does a row whose time is over.
// - Within a commit, rows see each other by what was noted: the store shows them only afterwards.

import { expiryOf } from "../fragment/expiry.js";
import { indexKey, indexPrefixBytes } from "../fragment/layout.js";
import { contains } from "../fragment/range.js";
import type { Store } from "../fragment/store.js";
import { type Bytes, byteText, emptyBytes, sameBytes } from "../kernel/bytes.js";
import { valueAt } from "../query/path.js";
import type { Document, Value } from "../query/query.js";
import { compareValues } from "../query/value.js";
import type { KeyedTable } from "../table/key.js";
import type { IndexDef, Position, PositionRange } from "../table/table.js";
import { afterWholeValues, readKeyValue } from "../table/tuple.js";
import { entryValues, type Indexes } from "./entries.js";
import { anyValue, behind, valueKeys } from "./value-key.js";

export interface Clash {
  readonly index: IndexDef;
  /** Undefined: no other row, but lists too long to be compared. */
  readonly other: Position | undefined;
}

export interface UniqueCheck {
  /** `rowAt`: the stored document of a row as it will be, or undefined. */
  clashOf(position: Position, document: Bytes, rowAt: (position: Position) => Bytes | undefined): Clash | undefined;
  /** The row is part of the commit. */
  note(position: Position, document: Bytes): void;
}

const hashBytes = 4;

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
    const from = indexKey(prefix, def.id, values, scope.from);
    const to =
      scope.to === undefined
        ? indexKey(prefix, def.id, behind(values), emptyBytes)
        : indexKey(prefix, def.id, values, scope.to);
    for (const { key } of store.range(from, to, false)) yield key.subarray(indexPrefixBytes + values.length);
  }

  return {
    clashOf(position, document, rowAt) {
      const own = indexes.extract.from(document);
      for (const index of defs) {
        if (!isComplete(index, own)) continue;
        const scope = scopeOf(index, table, position);
        for (const values of entryValues(index, own)) {
          if (values === anyValue) return { index, other: undefined };
          for (const other of namedBy(index, values, scope)) {
            if (sameBytes(other, position)) continue;
            const row = rowAt(other);
            if (row === undefined || expiryOf(row) <= timeMs) continue;
            if (isAlike(index, own, indexes.extract.from(row))) return { index, other: other.slice() };
          }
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

function isComplete({ fields }: IndexDef, document: Document): boolean {
  return fields.every((field) => valueKeys(valueAt(document, field)).length > 0);
}

function scopeOf({ unique }: IndexDef, { partitioning }: KeyedTable, position: Position): PositionRange {
  if (unique !== "partition") return { from: emptyBytes, to: undefined };
  const reader = { bytes: position, at: partitioning === "hash" ? hashBytes : 0 };
  readKeyValue(reader);
  const from = position.subarray(0, reader.at);
  return { from, to: afterWholeValues(from) };
}

/** Every field of the one has a value, or a member of its list, that the other has, too. */
function isAlike({ fields }: IndexDef, one: Document, other: Document): boolean {
  return fields.every((field) => {
    const values = membersOf(valueAt(other, field));
    return membersOf(valueAt(one, field)).some((value) => values.some((second) => compareValues(value, second) === 0));
  });
}

function membersOf(value: Value | undefined): readonly Value[] {
  if (value === undefined) return [];
  return Array.isArray(value) ? (value as readonly Value[]) : [value];
}
