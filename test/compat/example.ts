// An example of a wire or storage format: a value, its encoding, and how additions by later versions are handled.

import { strictEqual } from "node:assert/strict";
import type { Bytes } from "../../src/base/kernel/bytes.js";
import type { Result } from "../../src/base/kernel/fault.js";
import { pack, unpack } from "../../src/base/kernel/msgpack.js";
import { must } from "../results.js";

/** A path into the decoded message, as field names and indexes. */
export type Place = readonly (string | number)[];

/** A field or element that a later version might add to the map or list at `at`. */
export interface Growth {
  readonly at: Place;
  readonly is: "ignored" | "refused";
}

export interface Example {
  readonly name: string;
  readonly meaning: string;
  readonly value: unknown;
  encode(): Bytes;
  decode(bytes: Bytes): Result<unknown>;
  readonly grows: readonly Growth[];
}

/** `grown` has one additional field or element at `at`. */
export function grow(bytes: Bytes, at: Place): Bytes {
  const value = must(unpack(bytes));
  let place: unknown = value;
  for (const step of at) place = new Map(Object.entries(place as object)).get(String(step));
  if (Array.isArray(place)) place.push("later");
  else {
    strictEqual(typeof place, "object", `there is nothing at ${at.join(".")}`);
    Object.assign(place as object, { ofALaterVersion: 1 });
  }
  return pack(value);
}

/** Like `Object.entries`, with the type of its values. */
export function entriesOf<K extends string, V>(record: Readonly<Record<K, V>>): readonly (readonly [K, V])[] {
  return Object.entries<V>(record) as [K, V][];
}

export const ignoredOnTop: readonly Growth[] = [{ at: [], is: "ignored" }];
