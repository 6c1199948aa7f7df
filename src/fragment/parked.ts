// Records the key ranges in which a node has parked rows: rows that stay in its store after their replica was removed.
// Parked rows have no replica metadata, request ids or locks, so nothing serves them. They only shorten a later copy.

import * as z from "zod";
import type { StoreWrite } from "../kernel/effect.js";
import { pack, unpack } from "../kernel/msgpack.js";
import type { PositionRange } from "../table/table.js";
import { parkedKey, tablePrefix } from "./layout.js";
import { intersect, withoutRange } from "./range.js";
import type { Store } from "./store.js";

export interface ParkedRange {
  readonly partition: number;
  readonly table: number;
  readonly range: PositionRange;
  /** Wall-clock time. */
  readonly parkedAtMs: number;
}

export const defaultParkedHours = 72;

const bytes = z.instanceof(Uint8Array);
const stored = z.array(z.tuple([z.int(), z.int(), bytes, bytes.nullable(), z.number()]));

/** Throws if the record is undecodable: rows of unknown ranges could otherwise become part of a new replica. */
export function readParked(store: Store): readonly ParkedRange[] {
  const value = store.get(parkedKey);
  if (value === undefined) return [];
  const unpacked = unpack(value);
  const ranges = stored.safeParse(unpacked.ok ? unpacked.value : undefined);
  if (!ranges.success) throw new Error("the list of parked rows is damaged; move the node's folder away");
  return ranges.data.map(([partition, table, from, to, parkedAtMs]) => ({
    partition,
    table,
    range: { from, to: to ?? undefined },
    parkedAtMs,
  }));
}

export function parkedWrite(ranges: readonly ParkedRange[]): StoreWrite {
  const tuples = ranges.map((one) => [one.partition, one.table, one.range.from, one.range.to ?? null, one.parkedAtMs]);
  return { key: parkedKey, value: ranges.length === 0 ? undefined : pack(tuples) };
}

export function prefixOfParked({ partition, table }: ParkedRange): number {
  return tablePrefix(partition, table);
}

export function isParked(ranges: readonly ParkedRange[], prefix: number, range: PositionRange): boolean {
  return ranges.some((one) => prefixOfParked(one) === prefix && intersect(one.range, range) !== undefined);
}

export function withoutParked(ranges: readonly ParkedRange[], prefix: number, gone: PositionRange): ParkedRange[] {
  return ranges.flatMap((one) =>
    prefixOfParked(one) === prefix ? withoutRange([one.range], gone).map((range) => ({ ...one, range })) : one,
  );
}
