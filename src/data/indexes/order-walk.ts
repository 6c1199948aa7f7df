// Reads the entries of an `OrderPlan` in scan order, in steps.
// Invariant: every planned entry whose row could sort at or before `frontier` has been visited.
// - With several levels, the walk seeks the next value of a field, and reads its entries in the direction of the next
//   field. One index therefore serves all combinations of directions.
// - Entries that the index cannot tell apart (truncated or missing values, further fields) form a group, and the
//   frontier passes a group only at its end.
// - The replicas of a table on one node share their indexes, so entries may lie outside the scan.

import { afterBytes, type Bytes, compareBytes, emptyBytes, joinBytes, sameBytes } from "../../base/kernel/bytes.js";
import type { StoreSpan } from "../../base/kernel/effect.js";
import { indexKey, indexPrefixBytes } from "../fragment/layout.js";
import { type Store, spanOf } from "../fragment/store.js";
import { endOfValues, startOfRows } from "../query/order.js";
import type { Place } from "../query/query.js";
import type { Position, PositionRange } from "../table/table.js";
import { positionStart } from "./entries.js";
import { intersection, type OrderLevel, type OrderPlan } from "./order-plan.js";
import { directed, noLaterValue } from "./sort-key.js";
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

/** Store keys that remain to be read. */
interface Run extends KeySpan {
  /** The beginning of the sort keys of its rows. */
  readonly sortPrefix: Bytes;
  /** Undefined if the entries form one group. */
  readonly by?: RunOrder;
}

interface RunOrder {
  readonly level: OrderLevel;
  /** The index of the level. */
  readonly depth: number;
  /** The encoded values of the index fields before it. */
  readonly prefix: Bytes;
}

const unsortableKeys: readonly KeySpan[] = [
  { from: emptyBytes, to: sortableKeys.from },
  { from: sortableKeys.to, to: Uint8Array.of(0xff) },
];

export class OrderWalk {
  /** The number of entries visited. */
  entries = 0;
  /** The number of searches for the next value of a field. */
  seeks = 0;
  /** The run that was entered last, and the entry that was visited last in it. */
  private last: { readonly run: Run; readonly key?: Bytes } | undefined;
  /** In scan order. */
  private readonly runs: Run[];

  constructor(
    private readonly store: Store,
    private readonly tablePrefix: number,
    readonly plan: OrderPlan,
    private readonly descending: boolean,
    private readonly after: Place | undefined,
    /** The entries of other rows may be visited too. */
    private readonly rows?: PositionRange,
  ) {
    const values = this.runsOf({ level: plan.levels[0], depth: 0, prefix: plan.prefix }, emptyBytes);
    // A long list in a later field replaces all entries of a row by one that has no values.
    const hasLaterFields = plan.index.fields.length > plan.fixedFields + 1;
    this.runs = hasLaterFields ? [{ ...this.overflowKeys(), sortPrefix: emptyBytes }, ...values] : values;
  }

  get isExhausted(): boolean {
    return this.runs.length === 0;
  }

  get frontier(): Place {
    if (this.isExhausted) return endOfValues(this.descending);
    const { run, key } = this.last ?? {};
    if (run?.by === undefined || key === undefined) return this.startOf(run?.sortPrefix ?? emptyBytes);
    const { value, end } = valueIn(key, run.by);
    const group = this.groupOf(run.by.level, value);
    const sortKey = joinBytes(run.sortPrefix, directed(run.by.level, group ?? value));
    return group === undefined && this.plan.ordersTies
      ? { sortKey, position: key.subarray(end) }
      : this.startOf(sortKey);
  }

  /** In stages, what `advance` reads first if it visits up to `maxEntries`, and what `mayLackValues` reads. */
  *nextSpans(maxEntries: number): Generator<readonly StoreSpan[]> {
    const { rows } = this;
    const spansOf = (runs: readonly Run[]): StoreSpan[] =>
      runs.filter(hasKeys).map((run) => ({ ...spanOf(run, maxEntries, undefined, this.isReversed(run)), rows }));
    yield [...spansOf(this.runs), ...this.valuelessKeys().map((keys) => ({ ...spanOf(keys, 1), rows }))];
    for (let run = this.runs.find((one) => this.branches(one)); run !== undefined;) {
      const inner = this.branch(run)?.inner ?? [];
      yield spansOf(inner);
      run = inner.find((one) => this.branches(one));
    }
  }

  /**
   * Visits entries until `visit` returns false, or `maxSeeks` are used. `frontier` already includes the entry that is
   * being visited.
   */
  advance(maxSeeks: number, visit: (position: Position) => boolean): void {
    const { runs } = this;
    const seekLimit = this.seeks + maxSeeks;
    for (let run = runs[0]; run !== undefined; run = runs[0]) {
      if (!this.branches(run)) {
        if (!this.read(run, visit)) return;
        continue;
      }
      if (this.seeks >= seekLimit) return;
      this.seeks++;
      const { inner = [], rest } = this.branch(run) ?? {};
      runs.splice(0, 1, ...inner, ...(rest === undefined ? [] : [rest]));
      if (inner[0] !== undefined) this.last = { run: inner[0] };
    }
  }

  /** Whether matching rows without a sortable first value may exist. They have entries only after a fixed field. */
  mayLackValues(): boolean {
    const { levels, fixedFields } = this.plan;
    if (fixedFields === 0) return !levels[0].requiresValue;
    return this.valuelessKeys().some(({ from, to }) => {
      const [first] = this.store.range(from, to, false, this.rows);
      return first !== undefined;
    });
  }

  /** Reads the first run. Returns false if `visit` has stopped it. */
  private read(run: Run, visit: (position: Position) => boolean): boolean {
    const reversed = this.isReversed(run);
    for (const { key } of hasKeys(run) ? this.store.range(run.from, run.to, reversed, this.rows) : []) {
      this.entries++;
      this.last = { run, key };
      if (visit(key.subarray(positionStart(this.plan.index, key)))) continue;
      this.runs[0] = reversed ? { ...run, to: new Uint8Array(key) } : { ...run, from: afterBytes(key) };
      return false;
    }
    this.runs.shift();
    return true;
  }

  private branches(run: Run): boolean {
    return run.by !== undefined && run.by.depth + 1 < this.plan.levels.length && hasKeys(run);
  }

  /** Divides a run into the runs of its first value, and the rest. Undefined if it has no entries. */
  private branch(run: Run): { readonly inner: readonly Run[]; readonly rest: Run } | undefined {
    const { by } = run;
    const reversed = this.isReversed(run);
    const [first] = this.store.range(run.from, run.to, reversed, this.rows);
    const next = by && this.plan.levels[by.depth + 1];
    if (by === undefined || next === undefined || first === undefined) return undefined;
    const { value } = valueIn(first.key, by);
    const group = this.groupOf(by.level, value);
    const prefix = joinBytes(by.prefix, group ?? value);
    const sortPrefix = joinBytes(run.sortPrefix, directed(by.level, group ?? value));
    const keys = this.keysOf(emptyBytes, { from: prefix, to: prefixEnd(prefix) });
    const rest = reversed ? { ...run, to: keys.from } : { ...run, from: keys.to };
    if (group !== undefined) return { inner: [{ ...intersection(keys, run), sortPrefix }], rest };
    const valueless = (next.requiresValue ? [] : unsortableKeys).map((span) => ({
      ...this.keysOf(prefix, span),
      sortPrefix: joinBytes(sortPrefix, noLaterValue(this.descending)),
    }));
    return { inner: [...this.runsOf({ level: next, depth: by.depth + 1, prefix }, sortPrefix), ...valueless], rest };
  }

  /** The runs with the sortable values of a level. */
  private runsOf(by: RunOrder, sortPrefix: Bytes): Run[] {
    const remaining = this.keysAfter(by, sortPrefix);
    const runs = by.level.spans.map((span) => ({
      ...this.keysOf(by.prefix, intersection(span, remaining)),
      sortPrefix,
      by,
    }));
    return this.isReversed({ by }) ? runs.reverse() : runs;
  }

  /** The keys of a level whose rows may follow `after`, which may be a frontier and so end inside a value. */
  private keysAfter(by: RunOrder, sortPrefix: Bytes): KeySpan {
    const { sortKey = emptyBytes, position = emptyBytes } = this.after ?? {};
    const isInside =
      sortKey.length > sortPrefix.length && sameBytes(sortKey.subarray(0, sortPrefix.length), sortPrefix);
    if (!isInside) return sortableKeys;
    const part = directed(by.level, sortKey.subarray(sortPrefix.length, sortPrefix.length + partBytes));
    if (this.isReversed({ by }) && compareBytes(part, sortableKeys.to) >= 0) return sortableKeys;
    const value = new Uint8Array(part.subarray(0, endOfValueKey(part, 0)));
    const isLastLevel = this.plan.ordersTies && by.depth + 1 === this.plan.levels.length;
    const group = this.groupOf(by.level, value) ?? (isLastLevel ? undefined : value);
    const entry = joinBytes(part, position);
    return this.isReversed({ by })
      ? { from: sortableKeys.from, to: group === undefined ? entry : prefixEnd(group) }
      : { from: group ?? afterBytes(entry), to: sortableKeys.to };
  }

  /** The common prefix of the values that the index cannot tell from this one, or undefined if there are none. */
  private groupOf({ sortsStrings }: OrderLevel, value: Bytes): Bytes | undefined {
    if (!sortsStrings && isStringKey(value)) return new Uint8Array(value.subarray(0, 1));
    return isTruncated(value) ? new Uint8Array(value) : undefined;
  }

  /** The place before all rows whose sort keys have this prefix. */
  private startOf(sortPrefix: Bytes): Place {
    if (sortPrefix.length === 0) return startOfRows(this.descending);
    return { sortKey: this.descending ? prefixEnd(new Uint8Array(sortPrefix)) : sortPrefix, position: emptyBytes };
  }

  private isReversed({ by }: Pick<Run, "by">): boolean {
    return this.descending !== (by?.level.isInverted ?? false);
  }

  private valuelessKeys(): readonly KeySpan[] {
    const { levels, fixedFields, prefix } = this.plan;
    if (levels[0].requiresValue || fixedFields === 0) return [];
    return [...unsortableKeys.map((span) => this.keysOf(prefix, span)), this.overflowKeys()];
  }

  private overflowKeys(): KeySpan {
    return this.keysOf(emptyBytes, { from: anyValue, to: prefixEnd(anyValue) });
  }

  private keysOf(prefix: Bytes, { from, to }: KeySpan): KeySpan {
    const { id } = this.plan.index;
    return { from: indexKey(this.tablePrefix, id, prefix, from), to: indexKey(this.tablePrefix, id, prefix, to) };
  }
}

function hasKeys({ from, to }: KeySpan): boolean {
  return compareBytes(from, to) < 0;
}

/** The value of a level in a store key, and the offset after it. */
function valueIn(key: Bytes, { prefix }: RunOrder): { readonly value: Bytes; readonly end: number } {
  const start = indexPrefixBytes + prefix.length;
  const end = endOfValueKey(key, start);
  return { value: key.subarray(start, end), end };
}
