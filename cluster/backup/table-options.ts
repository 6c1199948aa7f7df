// Turns a table's entry in a manifest into the options that create it again.

import { limits } from "../../src/base/config/limits.js";
import { compareBytes } from "../../src/base/kernel/bytes.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import { pack, unpack } from "../../src/base/kernel/msgpack.js";
import { fromBase64 } from "../../src/data/query/base64.js";
import { decodeBound, decodeKey, type KeyedTable, positionOfBound } from "../../src/data/table/key.js";
import type { CreateTableOptions, Key } from "../client/index.js";
import { damaged } from "./faults.js";
import type { Definition } from "./manifest.js";

export type TableOptions = CreateTableOptions & KeyedTable & { readonly fragments: number };

export function tableOptionsOf(entry: Definition, name: string, hash: Hash): TableOptions {
  const { partitioning, replicas, fragments, ttlMs, tenantKey } = entry;
  const { partition, sort } = entry.key;
  const key = sort === undefined ? { partition } : { partition, sort };
  const settings = { ...(ttlMs !== undefined && { ttlMs }), ...(tenantKey !== undefined && { tenantKey }) };
  const options = { name, partitioning, key, replicas, fragments, ...settings };
  // A table that was saved without the setting must not get the default of new tables.
  if (partitioning === "hash")
    return sort === undefined ? options : { ...options, partitionSplits: entry.partitionSplits === true };
  const splitAt = withinOneRequest(splitKeys(options, boundsIn(entry), hash));
  return { ...options, splitAt, fragments: splitAt.length + 1 };
}

/** The keys must fit in the request that creates the table, and twice in its ledger record. */
const maxSplitBytes = limits.requestBytes / 4;

/** Splits can give a table more keys than it could be created with. It then gets fewer, larger fragments. */
function withinOneRequest(keys: readonly Key[]): readonly Key[] {
  return pack(keys).length <= maxSplitBytes ? keys : withinOneRequest(keys.filter((_, at) => at % 2 === 1));
}

function boundsIn({ name, splitAt }: Definition): readonly unknown[] {
  const bytes = fromBase64(splitAt);
  const bounds = bytes === undefined ? undefined : unpack(bytes);
  if (bounds?.ok !== true || !Array.isArray(bounds.value)) throw damaged(name, "its split keys cannot be read");
  return bounds.value;
}

/** A bound that is not a key of the table is skipped: that changes the layout, but no row. */
function splitKeys(table: KeyedTable, bounds: readonly unknown[], hash: Hash): readonly Key[] {
  const keys: Key[] = [];
  let previous: Uint8Array = new Uint8Array(0);
  for (const bound of bounds) {
    const key = decodeBound(table, partsOfBound(bound), "splitAt");
    const position = key.ok ? positionOfBound(table, key.value, hash) : key;
    if (!key.ok || !position.ok || compareBytes(previous, position.value) >= 0) continue;
    keys.push(key.value);
    previous = position.value;
  }
  return keys;
}

/** The cluster reports a bound with a sort key as hexadecimal bytes, and any other as its partition key. */
function partsOfBound(bound: unknown): readonly unknown[] {
  if (typeof bound !== "string" || !/^0x([0-9a-f]{2})+$/.test(bound)) return [bound];
  const key = decodeKey(Buffer.from(bound.slice(2), "hex"));
  return key.ok && key.value.length === 2 ? key.value : [bound];
}
