// Finds the client group charged for a row, by partition key: exact match, then longest prefix, then the table.

import { type KeyedTable, keyOfPosition } from "../../data/table/key.js";
import type { Position } from "../../data/table/table.js";
import { leadingText } from "../../data/table/tenant.js";
import { ownedKeys, type Quota } from "./quota.js";

export interface Ownership {
  /** The only group charged for this table; undefined if that depends on the key. */
  readonly whole: string | undefined;
  /** Returns undefined if no group is charged for the row. */
  of(position: Position): string | undefined;
}

/** Returns undefined if no group is charged for any row of the table. */
export function ownershipOf(quotas: readonly Quota[], name: string, table: KeyedTable): Ownership | undefined {
  const keys = new Map<string, string>();
  const beginnings = new Map<string, string>();
  let rest: string | undefined;
  for (const { group, keys: texts } of quotas)
    for (const text of texts) {
      const owned = ownedKeys(text);
      if (owned.table !== name) continue;
      if (owned.key === undefined) rest = group;
      else (owned.isBeginning ? beginnings : keys).set(owned.key, group);
    }
  if (keys.size === 0 && beginnings.size === 0) return rest === undefined ? undefined : { whole: rest, of: () => rest };
  const lengths = [...new Set([...beginnings.keys()].map(({ length }) => length))].sort((a, b) => b - a);
  return {
    whole: undefined,
    of(position) {
      const key = keyOfPosition(table, position);
      const text = key.ok ? leadingText(key.value[0]) : undefined;
      if (text === undefined) return rest;
      const own = keys.get(text);
      if (own !== undefined) return own;
      for (const length of lengths) {
        const group = text.length < length ? undefined : beginnings.get(text.slice(0, length));
        if (group !== undefined) return group;
      }
      return rest;
    },
  };
}
