// What the shared instance records about the store as a whole.

import type { Bytes } from "../../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../../src/base/kernel/effect.js";
import { type KeyRange, keyBytes } from "../overlay.js";
import { assign, type Extents, entriesOf, overlaps, ownersOf, shared, soleHolderOf, tableOf } from "./extents.js";
import type { Instance } from "./instance.js";

export interface Layout {
  readonly extents: Extents;
  /** Ids are not reused, so that no record of the write log applies to a later instance. */
  readonly nextInstance: number;
  /** The instances that may hold keys of a table which the extents give to another. */
  readonly untrimmed: readonly Untrimmed[];
  /** Deleted ranges whose keys are still stored. No live key is in them. */
  readonly cleared: readonly KeyRange[];
}

export interface Untrimmed {
  readonly instance: number;
  readonly table: string;
}

const initial: Layout = { extents: [], nextInstance: shared + 1, untrimmed: [], cleared: [] };
const fields = Object.keys(initial) as (keyof Layout)[];

function keyOf(field: keyof Layout): Bytes {
  return keyBytes(`\u0001layout ${field}`);
}

export function readLayout(instance: Instance): Layout {
  const read = (field: keyof Layout): unknown => {
    const stored = instance.get(keyOf(field));
    return stored === undefined ? initial[field] : JSON.parse(Buffer.from(stored).toString("latin1"));
  };
  return Object.fromEntries(fields.map((field) => [field, read(field)])) as unknown as Layout;
}

export function layoutWrites(before: Layout, after: Layout): StoreWrite[] {
  return fields
    .filter((field) => before[field] !== after[field])
    .map((field) => ({ key: keyOf(field), value: keyBytes(JSON.stringify(after[field])) }));
}

export function needsTrim({ untrimmed }: Layout, instance: number, table: string): boolean {
  return untrimmed.some((one) => one.instance === instance && one.table === table);
}

/** The instance that holds exactly these rows and their index entries, and nothing that is deleted. */
export function filesOf(layout: Layout, rows: KeyRange): number | undefined {
  const [id, table] = [soleHolderOf(layout.extents, rows), tableOf(rows.from)];
  const hasDeleted = layout.cleared.some((range) => overlaps(range, rows) || overlaps(range, entriesOf(table)));
  return id === undefined || hasDeleted || needsTrim(layout, id, table) ? undefined : id;
}

export function withUntrimmed(layout: Layout, instance: number, table: string): Layout {
  if (needsTrim(layout, instance, table)) return layout;
  return { ...layout, untrimmed: [...layout.untrimmed, { instance, table }] };
}

/** Gives ranges to other instances. Their former holders need a trim, unless they are left without any extent. */
export function reassigned(layout: Layout, changes: Extents): Layout {
  if (changes.length === 0) return layout;
  let next = { ...layout, extents: assign(layout.extents, changes) };
  for (const change of changes)
    for (const former of ownersOf(layout.extents, change))
      if (former !== change.instance) next = withUntrimmed(next, former, tableOf(change.from));
  const kept = new Set([shared, ...next.extents.map(({ instance }) => instance)]);
  return { ...next, untrimmed: next.untrimmed.filter(({ instance }) => kept.has(instance)) };
}
