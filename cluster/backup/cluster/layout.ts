// Relates the fragments of a restored cluster to those of the original, whose ids its load history names.

import type { FragmentId } from "../../../src/base/names/subjects.js";
import { partsOfKey, type SeriesKey, type Slot, seriesKey } from "../../../src/prediction/load/aggregator.js";
import { codeAt, endMsOf, type Rollup, rateOfCode, rollUp, rollupSlots } from "../../../src/prediction/load/rollup.js";
import type { Client } from "../../client/index.js";
import type { Planning } from "./files.js";

/** Each fragment's part of its table, from 0 to 1: of the hash space, or by its rank in a range table. */
export type Layout = Planning["layout"];
type Shares = ReadonlyMap<FragmentId, number>;

export async function readLayout({ cluster }: Client): Promise<Layout> {
  const [tables, fragments] = [await cluster.tables(), await cluster.fragments()];
  return tables.flatMap(({ name: table, partitioning }) => {
    const own = fragments.filter((fragment) => fragment.table === table);
    const starts = own.map(({ from }, at) => (partitioning === "hash" ? hashShare(from) : at / own.length));
    return own.map(({ id }, at) => ({ table, id, from: starts[at] ?? 0, to: starts[at + 1] ?? 1 }));
  });
}

/** A bound of a hash table is shown in hexadecimal, and begins with four bytes of hash. */
function hashShare(bound: unknown): number {
  return typeof bound === "string" ? Number(bound.padEnd(10, "0").slice(0, 10)) / 2 ** 32 : 0;
}

/** Returns a function that gives the load in a roll-up to the fragments that have those keys now. Totals are kept. */
export function rollupMover(saved: Pick<Planning, "layout" | "reshapes">, now: Layout): (rollup: Rollup) => Rollup {
  const successors = new Map(saved.layout.map((old) => [old.id, overlapsOf(old, now)]));
  return (rollup) => {
    const { slotMs, first, keys } = rollup;
    const later = saved.reshapes.filter(({ kind, outcome, endedMs }) => {
      // A split within the hour counts from its nearer end.
      const sinceMs = kind === "split" ? (first * slotMs + endMsOf(rollup)) / 2 : first * slotMs;
      return outcome === "done" && endedMs > sinceMs;
    });
    const counts = Array.from({ length: rollupSlots }, () => new Map<SeriesKey, number>());
    for (const [index, key] of keys.entries()) {
      const { fragment, group } = partsOfKey(key);
      for (const [heir, inherited] of sharesAfter(fragment, later))
        for (const [id, overlap] of successors.get(heir) ?? []) {
          const moved = seriesKey(id, group);
          for (const [at, slot] of counts.entries()) {
            const count = (rateOfCode(codeAt(rollup, index, at)) * slotMs) / 1000;
            slot.set(moved, (slot.get(moved) ?? 0) + inherited * overlap * count);
          }
        }
    }
    const heardMs = new Map([["all", slotMs]]);
    const slots = counts.map((slot, at): Slot => ({ slot: first + at, heardMs, counts: slot }));
    const { keys: movedKeys, codes, isPartial } = rollUp(slotMs, first, slots, rollup.resume);
    return { ...rollup, keys: movedKeys, codes, isPartial: isPartial || rollup.isPartial };
  };
}

function overlapsOf(old: Layout[number], now: Layout): Shares {
  const shares = new Map<FragmentId, number>();
  for (const { table, id, from, to } of now) {
    const overlap = Math.min(to, old.to) - Math.max(from, old.from);
    if (table !== old.table) continue;
    // A split within one partition key leaves a fragment without any hash space.
    if (old.from === old.to && from <= old.from && old.from < to) shares.set(id, 1);
    else if (overlap > 0) shares.set(id, overlap / (old.to - old.from));
  }
  return shares;
}

/** How a fragment's load is divided after these splits and merges. */
function sharesAfter(id: FragmentId, reshapes: Planning["reshapes"]): Shares {
  const shares = new Map([[id, 1]]);
  for (const { kind, fragment, other, upperLoad = 0.5 } of reshapes) {
    const [from, to, part] = kind === "split" ? [fragment, other, upperLoad] : [other, fragment, 1];
    const share = shares.get(from);
    if (share !== undefined) shares.set(from, share * (1 - part)).set(to, (shares.get(to) ?? 0) + share * part);
  }
  return shares;
}
