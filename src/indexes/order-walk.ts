// Reads the entries of an `OrderPlan` in scan order, in steps.
// Invariant: every planned entry whose row could sort at or before `frontier` has been visited.
// Entries that the index cannot tell apart (truncated values, later fields) form a group, and the frontier passes a
// group only at its end. The replicas of a table on one node share their indexes, so entries may lie outside the scan.

import { indexKey, indexPrefixBytes } from "../fragment/layout.js";
import { isEmptyRange, type Store, spanOf } from "../fragment/store.js";
import { afterBytes, type Bytes, compareBytes, emptyBytes, joinBytes } from "../kernel/bytes.js";
import type { StoreSpan } from "../kernel/effect.js";
import { endOfValues, startOfRows } from "../query/order.js";
import type { Place } from "../query/query.js";
import type { Position } from "../table/table.js";
import { positionStart } from "./entries.js";
import { intersection, type OrderPlan } from "./order-plan.js";
import {
  anyValue,
  endOfValueKey,
  isStringKey,
  isTruncated,
  type KeySpan,
  partBytes,
  prefixEnd,
  sortableKeys,
} from "./value-key.js";

export class OrderWalk {
  /** The number of entries visited. */
  entries = 0;
  /** The last entry visited in value order. */
  private lastKey: Bytes | undefined;
  /** The store keys that remain. */
  private readonly spans: KeySpan[];

  constructor(
    private readonly store: Store,
    private readonly tablePrefix: number,
    readonly plan: OrderPlan,
    private readonly descending: boolean,
    after: Place | undefined,
  ) {
    const values = plan.spans.map((span) =>
      this.keysOf(plan.prefix, after === undefined ? span : this.spanAfter(span, after)),
    );
    if (descending) values.reverse();
    // A long list in a later field replaces all entries of a row by one that has no values.
    this.spans = plan.hasLaterFields ? [this.overflowKeys(), ...values] : values;
  }

  get isExhausted(): boolean {
    return this.spans.length === 0;
  }

  get frontier(): Place {
    if (this.isExhausted) return endOfValues(this.descending);
    return this.lastKey === undefined ? startOfRows(this.descending) : this.frontierAt(this.lastKey);
  }

  /** What `advance` reads if it visits up to `maxEntries`, and what `mayLackValues` reads. */
  nextSpans(maxEntries: number): readonly StoreSpan[] {
    const ahead = this.spans.filter(({ from, to }) => compareBytes(from, to) < 0);
    return [
      ...ahead.map((keys) => spanOf(keys, maxEntries, undefined, this.descending)),
      ...this.unsortableKeys().map((keys) => spanOf(keys, 1)),
    ];
  }

  /** Visits entries until `visit` returns false. `frontier` already includes the entry that is being visited. */
  advance(visit: (position: Position) => boolean): void {
    const { spans, descending } = this;
    for (let span = spans[0]; span !== undefined; span = spans[0]) {
      const { from, to } = span;
      for (const { key } of compareBytes(from, to) < 0 ? this.store.range(from, to, descending) : []) {
        const position = key.subarray(positionStart(this.plan.index, key));
        this.entries++;
        if (spans.length <= this.plan.spans.length) this.lastKey = key;
        if (visit(position)) continue;
        spans[0] = descending ? { from, to: new Uint8Array(key) } : { from: afterBytes(key), to };
        return;
      }
      spans.shift();
    }
  }

  /** Whether matching rows without a sortable value may exist. They have entries only after a fixed field. */
  mayLackValues(): boolean {
    const { requiresValue, fixedFields } = this.plan;
    return (
      (!requiresValue && fixedFields === 0) || this.unsortableKeys().some((keys) => !isEmptyRange(this.store, keys))
    );
  }

  private unsortableKeys(): readonly KeySpan[] {
    const { requiresValue, fixedFields, prefix } = this.plan;
    if (requiresValue || fixedFields === 0) return [];
    return [
      this.keysOf(prefix, { from: emptyBytes, to: sortableKeys.from }),
      this.keysOf(prefix, { from: sortableKeys.to, to: Uint8Array.of(0xff) }),
      this.overflowKeys(),
    ];
  }

  private frontierAt(key: Bytes): Place {
    const start = indexPrefixBytes + this.plan.prefix.length;
    const sortKey = key.subarray(start, endOfValueKey(key, start));
    const group = this.groupOf(sortKey);
    if (group === undefined) return { sortKey, position: key.subarray(start + sortKey.length) };
    return { sortKey: this.descending ? prefixEnd(group) : group, position: emptyBytes };
  }

  /** The common prefix of the sort keys in this key's group, or undefined if its entries are in scan order. */
  private groupOf(sortKey: Bytes): Bytes | undefined {
    const key = sortKey.subarray(0, partBytes);
    if (!this.plan.sortsStrings && isStringKey(key)) return new Uint8Array(key.subarray(0, 1));
    return this.plan.hasLaterFields || isTruncated(key) ? new Uint8Array(key) : undefined;
  }

  private spanAfter(span: KeySpan, { sortKey, position }: Place): KeySpan {
    const group = this.groupOf(sortKey);
    const entry = joinBytes(sortKey.subarray(0, partBytes), position);
    const rest = this.descending
      ? { from: sortableKeys.from, to: group === undefined ? entry : prefixEnd(group) }
      : { from: group ?? afterBytes(entry), to: sortableKeys.to };
    return intersection(span, rest);
  }

  private overflowKeys(): KeySpan {
    return this.keysOf(emptyBytes, { from: anyValue, to: prefixEnd(anyValue) });
  }

  private keysOf(prefix: Bytes, { from, to }: KeySpan): KeySpan {
    const { id } = this.plan.index;
    return { from: indexKey(this.tablePrefix, id, prefix, from), to: indexKey(this.tablePrefix, id, prefix, to) };
  }
}
