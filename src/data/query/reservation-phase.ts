// The phases with which a transaction reserves ranges at a primary (`src/data/fragment/reservations.ts`), and their
// encoding. They name no rows, so their writes have no steps.

import { limits } from "../../base/config/limits.js";
import { positionBytesLimit } from "../table/key.js";
import type { Position, PositionRange } from "../table/table.js";
import { encodeFilter } from "./filter.js";
import type { Filter } from "./query.js";
import { decodeRangeFilter } from "./tenant-filter.js";

/** The longest that one reservation delays writes. It is below the default deadline, so that they still succeed. */
export const maxHoldMs = 3000;
/** Maximum keys and ranges of one request. */
export const maxReservedRanges = limits.batchOps;

/** The rows of a range that match a filter, including those that do not exist yet. */
export interface FilteredRange extends PositionRange {
  readonly filter: Filter | undefined;
}

/** Identifies one uninterrupted reservation: the primary's epoch, and a number that it never uses again. */
export type Grant = readonly [epoch: number, serial: number];

export type RangeRequest =
  /** Blocks other writers, and waits for those that are prepared. The reply's versions are a `Grant`. */
  | {
      readonly kind: "reserve";
      readonly ranges: readonly FilteredRange[];
      readonly holdMs: number;
      /** The owner intends to write there, so younger owners should wait instead of sharing the ranges. */
      readonly isExclusive: boolean;
    }
  /** Fails with CONFLICT unless the reservation has excluded all writers so far, and `untilMs` has not been reached. */
  | { readonly kind: "confirm"; readonly grant: Grant; readonly untilMs: number | undefined }
  /** Ends all reservations with this id. */
  | { readonly kind: "release" };

export function encodeRangeRequest(request: RangeRequest): readonly unknown[] {
  switch (request.kind) {
    case "reserve":
      return [request.ranges.map(encodeRange), request.holdMs, request.isExclusive];
    case "confirm":
      return [...request.grant, request.untilMs ?? null];
    case "release":
      return [];
  }
}

export function encodeRange({ from, to, filter }: FilteredRange): unknown {
  return [from, to ?? null, filter === undefined ? null : encodeFilter(filter)];
}

/** Returns undefined for malformed input. */
export function decodeRangeRequest(kind: RangeRequest["kind"], wire: readonly unknown[]): RangeRequest | undefined {
  const [first, second, third] = wire;
  if (kind === "release") return { kind };
  if (typeof second !== "number") return undefined;
  if (kind === "confirm") {
    if (typeof first !== "number" || (third !== null && typeof third !== "number")) return undefined;
    return { kind, grant: [first, second], untilMs: third ?? undefined };
  }
  if (!Array.isArray(first) || first.length > maxReservedRanges || !(second > 0 && second <= maxHoldMs))
    return undefined;
  const ranges = first.flatMap((range) => decodeRange(range) ?? []);
  return ranges.length < first.length ? undefined : { kind, ranges, holdMs: second, isExclusive: third === true };
}

function decodeRange(given: unknown): FilteredRange | undefined {
  const [from, to, wire]: readonly unknown[] = Array.isArray(given) ? given : [];
  if (!isPosition(from) || (to !== null && !isPosition(to))) return undefined;
  const filter = wire === null ? undefined : decodeRangeFilter(wire);
  return filter?.ok === false ? undefined : { from, to: to ?? undefined, filter: filter?.value };
}

function isPosition(given: unknown): given is Position {
  return given instanceof Uint8Array && given.length <= positionBytesLimit;
}
