// Cuts lists to the size of a reply. Their items may contain keys, so their number does not bound their size.

import { limits } from "../../base/config/limits.js";

const scalarBytes = 24;
const utf8 = new TextEncoder();

/** The first items that fit into `maxBytes`, and at least one. `lineOf` is called only as far as needed. */
export function linesThatFit<T, L>(
  items: Iterable<T>,
  lineOf: (item: T) => L,
  maxBytes: number = limits.replyBytes,
): L[] {
  const lines: L[] = [];
  let bytes = 0;
  for (const item of items) {
    const line = lineOf(item);
    bytes += replyBytesOf(line);
    if (bytes > maxBytes && lines.length > 0) break;
    lines.push(line);
  }
  return lines;
}

/**
 * Lists tables by name, so that pages skip none while others are created or dropped. A caller that does not pass `after`
 * would mistake a page for the whole list, and gets all tables or a size error.
 */
export function tablesPage<T extends { readonly name: string }>(
  all: readonly T[],
  after: string | undefined,
): { readonly tables: readonly T[]; readonly next?: string | undefined } {
  if (after === undefined) return { tables: all };
  const left = all.filter(({ name }) => name > after).sort((a, b) => (a.name < b.name ? -1 : 1));
  const tables = linesThatFit(left, (table) => table);
  return tables.length < left.length ? { tables, next: tables.at(-1)?.name } : { tables };
}

/** An upper bound for a value's size in a list, in both JSON and MessagePack. */
export function replyBytesOf(value: unknown): number {
  if (typeof value === "string") return utf8.encode(JSON.stringify(value)).length + 1;
  if (typeof value === "number" && !Number.isInteger(value)) return scalarBytes + 2;
  if (typeof value !== "object" || value === null) return String(value).length + 1;
  if (value instanceof Uint8Array) return Math.ceil((value.length * 4) / 3) + scalarBytes;
  if (value instanceof Date) return 2 * scalarBytes;
  const parts: readonly unknown[] = Array.isArray(value) ? value : Object.entries(value).flat();
  return parts.reduce((sum: number, part) => sum + replyBytesOf(part), 3);
}
