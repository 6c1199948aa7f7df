// Names a key range for people: by its first key, or in a hash table by its share of the hash space.

import { boundText, keyOfPosition } from "../../../src/data/table/key.js";
import type { Position, TableDef } from "../../../src/data/table/table.js";
import { hashBytes, leadingText, tenantAt } from "../../../src/data/table/tenant.js";
import { widthOf } from "../../../src/prediction/load/inherit.js";

const maxLength = 80;
const start = new Uint8Array(0);

export function rangeLabel(table: TableDef, from: Position, to: Position | undefined): string {
  if (from.length === 0 && to === undefined) return "all keys";
  if (table.partitioning === "range" && from.length === 0 && to !== undefined)
    return `before ${keyLabel(table, to)}`.slice(0, maxLength);
  if (table.partitioning === "range" || from.length > hashBytes) return keyLabel(table, from).slice(0, maxLength);
  const digits = Math.min(4, Math.max(0, Math.ceil(-Math.log10(100 * widthOf(from, to)))));
  const percent = (bound: Position | undefined): number => Number((100 * widthOf(start, bound)).toFixed(digits));
  return `${percent(from)}–${percent(to)} % of hashes`;
}

/** A bound may be a whole key, a partition key alone, or no key at all. */
function keyLabel(table: TableDef, bound: Position): string {
  for (const key of [table.key, { partition: "any" } as const]) {
    const read = keyOfPosition({ ...table, key }, bound);
    if (read.ok) return read.value.map((part) => partText(part)).join(" ");
  }
  const tenant = tenantAt(table, bound);
  return tenant === undefined ? boundText(table, bound) : `${tenant} …`;
}

function partText(part: Parameters<typeof leadingText>[0]): string {
  return Array.isArray(part) ? `[${part.map(partText).join(", ")}]` : (leadingText(part) ?? "(bytes)");
}
