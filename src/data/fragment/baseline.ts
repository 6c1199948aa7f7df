// Describes from which log position the rows that a copy finds in its store can be caught up.
// Invariant: in a baseline's range, the store differs from the fragment as of `hash` only in rows that the later records
// up to `newestHash` changed. Every stored row has its lock key, and its entries in the listed indexes.

import * as z from "zod";
import type { Bytes } from "../../base/kernel/bytes.js";
import type { PositionRange } from "../table/table.js";
import { intersect } from "./range.js";

export interface Baseline {
  readonly range: PositionRange;
  readonly lsn: number;
  readonly hash: Bytes;
  /** Differs from `hash` for the rows of an unfinished copy, which were read at different LSNs. */
  readonly newestHash: Bytes;
  readonly indexes: readonly number[];
}

const bytes = z.instanceof(Uint8Array);
const stored = z.array(z.tuple([bytes, bytes.nullable(), z.number(), bytes, bytes, z.array(z.int())]));

export function baselinesWithin(baselines: readonly Baseline[], bounds: PositionRange): Baseline[] {
  return baselines.flatMap((baseline) => {
    const range = intersect(baseline.range, bounds);
    return range === undefined ? [] : { ...baseline, range };
  });
}

export function encodeBaselines(baselines: readonly Baseline[]): unknown {
  return baselines.map((one) => [one.range.from, one.range.to ?? null, one.lsn, one.hash, one.newestHash, one.indexes]);
}

/** Absent or corrupt baselines yield none, so that all rows are compared. */
export function readBaselines(value: unknown): readonly Baseline[] {
  if (value === undefined) return [];
  return (stored.safeParse(value).data ?? []).map(([from, to, lsn, hash, newestHash, indexes]) => ({
    range: { from, to: to ?? undefined },
    lsn,
    hash,
    newestHash,
    indexes,
  }));
}
