// Defines a roll-up: the query rate of each series in twelve long-horizon slots (an hour), summed over all nodes.
// - Its size does not depend on the number of nodes, and is limited: if necessary, the smallest series are left out.
//   They still count in the total.
// - Rates are stored on a logarithmic scale in two bytes, with a relative error below 0.05 %.

import * as z from "zod";
import type { Bytes } from "../../base/kernel/bytes.js";
import { unpackerOf } from "../../base/kernel/decoder.js";
import type { Result } from "../../base/kernel/fault.js";
import { pack } from "../../base/kernel/msgpack.js";
import { type SeriesKey, type Slot, totalIn } from "./aggregator.js";
import { nodesIn } from "./past.js";

export const rollupSlots = 12;
/** Nine weeks, so that the eight which a forecaster keeps are always complete. */
export const rollupsKept = 9 * 7 * 24;
export const maxRollupBytes = 168 * 1024;
/** A page of roll-ups ends once it has this size. With the last one, and as base64, it still fits into a request. */
export const rollupPageBytes = 192 * 1024;

/** A position in the load stream. `created` identifies the stream, whose sequences restart if it is recreated. */
export interface LoadPosition {
  readonly created: string;
  readonly seq: number;
}

export interface Rollup {
  readonly slotMs: number;
  readonly first: number;
  /** No sample of a later slot precedes this position. */
  readonly resume: LoadPosition;
  /** Queries per second of all series; null for a slot without samples. */
  readonly totals: readonly (number | null)[];
  /** Mean number of reporting nodes. */
  readonly nodes: readonly number[];
  readonly keys: readonly SeriesKey[];
  /** See `codeAt`. */
  readonly codes: Bytes;
  /** If true, the load of a series that is not listed is unknown. Otherwise it is zero. */
  readonly isPartial: boolean;
}

const headerBytes = 1024;
const codeBytes = 2;
const codesPerLog = 2000;
/** The rate below which the scale is linear. */
const smallRate = 0.001;
const maxCode = 0xfffe;
const utf8 = new TextEncoder();

/** `slots` are those from `first` on that have samples. */
export function rollUp(slotMs: number, first: number, slots: readonly Slot[], resume: LoadPosition): Rollup {
  const grid = Array.from({ length: rollupSlots }, (_, at) => slots.find(({ slot }) => slot === first + at));
  const sums = new Map<SeriesKey, number>();
  for (const { counts } of slots) for (const [key, count] of counts) sums.set(key, (sums.get(key) ?? 0) + count);
  let bytes = headerBytes;
  const keys = [...sums]
    .sort((a, b) => b[1] - a[1])
    .map(([key]) => key)
    .filter((key) => {
      bytes += utf8.encode(key).length + 3 + rollupSlots * codeBytes;
      return bytes <= maxRollupBytes;
    });
  const codes = new Uint8Array(keys.length * rollupSlots * codeBytes);
  const view = new DataView(codes.buffer);
  for (const [at, slot] of grid.entries()) {
    const heardMs = Math.max(1, ...(slot?.heardMs.values() ?? []));
    for (const [index, key] of keys.entries()) {
      const rate = (1000 * (slot?.counts.get(key) ?? 0)) / heardMs;
      const code = Math.min(maxCode, Math.round(codesPerLog * Math.log1p(rate / smallRate)));
      view.setUint16((index * rollupSlots + at) * codeBytes, code);
    }
  }
  return {
    slotMs,
    first,
    resume,
    totals: grid
      .map((slot) => (slot === undefined ? Number.NaN : totalIn(slot, slotMs)))
      .map((total) => (total >= 0 ? total : null)),
    nodes: grid.map((slot) => (slot === undefined ? 0 : nodesIn(slot.heardMs))),
    keys,
    codes,
    isPartial: keys.length < sums.size,
  };
}

/** The coded rate of the series `keys[index]` in the slot `first + at`. It is never 0xffff. */
export function codeAt({ codes }: Rollup, index: number, at: number): number {
  const offset = (index * rollupSlots + at) * codeBytes;
  return Math.min(maxCode, ((codes[offset] ?? 0) << 8) | (codes[offset + 1] ?? 0));
}

export function rateOfCode(code: number): number {
  return smallRate * Math.expm1(code / codesPerLog);
}

export function endMsOf({ slotMs, first }: Rollup): number {
  return (first + rollupSlots) * slotMs;
}

export function encodeRollup(rollup: Rollup): Bytes {
  return pack(rollup);
}

const schema = z
  .object({
    slotMs: z.int().positive(),
    first: z.int().min(0),
    resume: z.object({ created: z.string(), seq: z.int().min(0) }),
    totals: z.array(z.number().min(0).nullable()).length(rollupSlots),
    nodes: z.array(z.number().min(0)).length(rollupSlots),
    keys: z.array(z.string()),
    codes: z.instanceof(Uint8Array),
    isPartial: z.boolean(),
  })
  .refine(({ keys, codes }) => codes.length === keys.length * rollupSlots * codeBytes);

/** Fields that a later version adds are ignored. */
export const decodeRollup: (bytes: Bytes) => Result<Rollup> = unpackerOf(schema, "a roll-up of load");
