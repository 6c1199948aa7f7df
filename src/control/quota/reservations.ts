// Tracks the storage that the prepared transactions of one fragment will add or free. Growth counts as used from the
// prepare on, and freed storage counts as used until the commit, so neither a commit nor an abort needs more quota.

import { byteText } from "../../base/kernel/bytes.js";
import type { Position } from "../../data/table/table.js";
import { type Amount, minus, nothing, plus, positive } from "./amount.js";
import { type Growth, sumsOf } from "./meter.js";
import type { PartAmount } from "./report.js";

export class Reservations {
  /** Reserved storage by transaction, then by row. */
  private readonly transactions = new Map<string, Map<string, Growth>>();

  has(transaction: string, row: Position): boolean {
    return this.transactions.get(transaction)?.has(byteText(row)) === true;
  }

  add(transaction: string, row: Position, growth: Growth): void {
    const rows = this.transactions.get(transaction) ?? new Map<string, Growth>();
    this.transactions.set(transaction, rows.set(byteText(row), growth));
  }

  /** Releases a transaction's reservations for these rows, and returns the resulting changes in usage. */
  release(transaction: string, released: readonly Position[] | "all"): readonly Growth[] {
    const before = this.of(transaction).map((one) => ({ group: one.group, ...minus(nothing, positive(one)) }));
    const rows = this.transactions.get(transaction);
    if (released !== "all") for (const row of released) rows?.delete(byteText(row));
    if (released === "all" || rows?.size === 0) this.transactions.delete(transaction);
    return [...before, ...this.of(transaction).map((one) => ({ group: one.group, ...positive(one) }))];
  }

  ids(): Iterable<string> {
    return this.transactions.keys();
  }

  /** The net growth for each group. */
  of(transaction: string): readonly Growth[] {
    return sumsOf([...(this.transactions.get(transaction)?.values() ?? [])]);
  }
}

export interface FragmentUsage {
  readonly groups: ReadonlyMap<string, Amount>;
  readonly reservations: Reservations;
}

/** Sums fragments up by group. `stored` includes reservations. */
export function usageOf(fragments: ReadonlyMap<number, FragmentUsage>): {
  readonly stored: ReadonlyMap<string, Amount>;
  readonly freeing: ReadonlyMap<string, readonly PartAmount[]>;
} {
  const stored = new Map<string, Amount>();
  const freeing = new Map<string, PartAmount[]>();
  const add = (group: string, amount: Amount): unknown => stored.set(group, plus(stored.get(group) ?? nothing, amount));
  for (const [fragment, { groups, reservations }] of fragments) {
    for (const [group, amount] of groups) add(group, amount);
    for (const transaction of reservations.ids())
      for (const growth of reservations.of(transaction)) {
        add(growth.group, positive(growth));
        if (growth.rows >= 0 && growth.bytes >= 0) continue;
        const parts = freeing.get(growth.group) ?? [];
        parts.push({ transaction, fragment, ...positive(minus(nothing, growth)) });
        freeing.set(growth.group, parts);
      }
  }
  return { stored, freeing };
}
