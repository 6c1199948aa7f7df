// Records the key ranges in which a node has parked rows: rows that stay in its store after their replica was removed.
// Parked rows have no replica metadata or request ids, so nothing serves them. They only shorten a later copy.
// Where a parked range overlaps a local replica, the rows are that replica's, and the baselines are never used.

import * as z from "zod";
import type { StoreWrite } from "../../base/kernel/effect.js";
import { pack, unpack } from "../../base/kernel/msgpack.js";
import type { PositionRange } from "../table/table.js";
import { type Baseline, baselinesWithin, encodeBaselines, readBaselines } from "./baseline.js";
import { parkedKey, tablePrefix } from "./layout.js";
import { intersect, withoutRange } from "./range.js";
import type { Store } from "./store.js";

export interface ParkedRange {
  readonly partition: number;
  readonly table: number;
  readonly range: PositionRange;
  /** Wall-clock time. */
  readonly parkedAtMs: number;
  /** The approximate size of the rows. */
  readonly bytes?: number;
  /** Absent before cluster version 4, whose stores must stay readable by release 0.3. */
  readonly baselines?: readonly Baseline[];
}

export const defaultParkedHours = 72;

const bytes = z.instanceof(Uint8Array);
const stored = z.array(
  z.tuple([z.int(), z.int(), bytes, bytes.nullable(), z.number(), z.number().optional(), z.unknown().optional()]),
);

/** Throws if the record is undecodable: rows of unknown ranges could otherwise become part of a new replica. */
export function readParked(store: Store): readonly ParkedRange[] {
  const value = store.get(parkedKey);
  if (value === undefined) return [];
  const unpacked = unpack(value);
  const ranges = stored.safeParse(unpacked.ok ? unpacked.value : undefined);
  if (!ranges.success) throw new Error("the list of parked rows is damaged; move the node's folder away");
  return ranges.data.map(([partition, table, from, to, parkedAtMs, size, baselines]) => ({
    partition,
    table,
    range: { from, to: to ?? undefined },
    parkedAtMs,
    ...(size !== undefined && { bytes: size, baselines: readBaselines(baselines) }),
  }));
}

export function parkedWrite(ranges: readonly ParkedRange[]): StoreWrite {
  const tuples = ranges.map(({ partition, table, range, parkedAtMs, bytes: size = 0, baselines }) => [
    ...[partition, table, range.from, range.to ?? null, parkedAtMs],
    ...(baselines === undefined ? [] : [size, encodeBaselines(baselines)]),
  ]);
  return { key: parkedKey, value: ranges.length === 0 ? undefined : pack(tuples) };
}

export function prefixOfParked({ partition, table }: ParkedRange): number {
  return tablePrefix(partition, table);
}

/** Without `range`, whether any rows of the table are parked. */
export function isParked(ranges: readonly ParkedRange[], prefix: number, range?: PositionRange): boolean {
  return ranges.some((one) => prefixOfParked(one) === prefix && intersect(one.range, range ?? one.range) !== undefined);
}

export function parkedBaselines(ranges: readonly ParkedRange[], prefix: number, range: PositionRange): Baseline[] {
  return ranges.flatMap((one) => (prefixOfParked(one) === prefix ? baselinesWithin(one.baselines ?? [], range) : []));
}

export function withoutParked(ranges: readonly ParkedRange[], prefix: number, gone: PositionRange): ParkedRange[] {
  return ranges.flatMap((one) => {
    if (!isParked([one], prefix, gone)) return one;
    return withoutRange([one.range], gone).map((range, _at, parts) => ({
      ...one,
      range,
      bytes: Math.floor((one.bytes ?? 0) / (parts.length + 1)),
      ...(one.baselines && { baselines: baselinesWithin(one.baselines, range) }),
    }));
  });
}
