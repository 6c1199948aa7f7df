// Shared request decoders for keys, filters and lists.

import { type Fault, fail, fault, ok, type Result } from "../../base/kernel/fault.js";
import type { Hash } from "../../base/kernel/hash.js";
import { decodeRowKey, positionOf } from "../table/key.js";
import type { Position, TableDef } from "../table/table.js";
import { parsePath } from "./path.js";
import type { FieldPath, Filter } from "./query.js";
import { decodeRangeFilter } from "./tenant-filter.js";

/** The context for decoding a request's keys. */
export interface Target {
  readonly table: TableDef;
  readonly hash: Hash;
}

export function positionAt(target: Target, given: unknown): Result<Position> {
  const key = decodeRowKey(target.table, given);
  return key.ok ? positionOf(target.table, key.value, target.hash) : key;
}

/** The filter of a read. */
export function filterIn(given: unknown): Result<Filter | undefined> {
  return given === undefined ? ok(undefined) : decodeRangeFilter(given, { isRead: true });
}

export function pathIn(text: string): Result<FieldPath> {
  const parsed = parsePath(text);
  return "path" in parsed ? ok(parsed.path) : fail("BAD_REQUEST", `the path ${parsed.mistake}`);
}

/** Decodes each element. A fault names the index of the invalid one. */
export function each<G, T>(given: readonly G[], name: string, decode: (element: G) => Result<T>): Result<readonly T[]> {
  const decoded: T[] = [];
  for (const [index, element] of given.entries()) {
    const one = decode(element);
    if (!one.ok) return { ok: false, fault: at(`${name}[${index}]`, one.fault) };
    decoded.push(one.value);
  }
  return ok(decoded);
}

function at(place: string, { code, message, detail }: Fault): Fault {
  return fault(code, `${place}: ${message}`, detail);
}
