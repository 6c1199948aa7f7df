// Type definitions for tables, indexes, keys and positions.

import type { Bytes } from "../../base/kernel/bytes.js";

export type Partitioning = "hash" | "range";
/** `any` takes every key value. `tuple` is an array of the others. */
export type KeyType = "string" | "number" | "date" | "bytes" | "tuple" | "any";

export interface KeySchema {
  readonly partition: KeyType;
  /** Absent: rows have no sort key. */
  readonly sort?: KeyType;
}

/**
 * The part of the partition key that names the tenant: all of it, or with `prefix:/` the text before the first `/`. Of
 * an array, only the first element counts.
 */
export type TenantKey = "partition" | `prefix:${string}`;

/** `partition`: among the rows of one partition key. `table`: among all rows. */
export type UniqueScope = "partition" | "table";

export interface IndexDef {
  /** Unique within the table and never reused. */
  readonly id: number;
  readonly name: string;
  /** Field paths, most significant first. */
  readonly fields: readonly (readonly string[])[];
  /** Scope of the uniqueness constraint, if any. */
  readonly unique?: UniqueScope | undefined;
  /** Strings that differ only in case are the same value to this index. */
  readonly caseInsensitive?: true | undefined;
  /**
   * For a unique index across fragments, the hidden table with one row per value. Absent if a single fragment's primary
   * can check all the rows concerned.
   */
  readonly values?: string | undefined;
  /** Existing rows have been validated, and writes must now satisfy `unique`. */
  readonly enforced?: true | undefined;
  /** The index was created or rebuilt at cluster version 4 or later. For the others, see `query/former-spellings.ts`. */
  readonly unicode?: true | undefined;
  /** Its paths continue into the objects of lists. Never set on a unique index, or below cluster version 4. */
  readonly entersLists?: true | undefined;
  /** Describes the duplicate that made validation fail. The index is no longer maintained and should be dropped. */
  readonly refused?: string | undefined;
}

export interface TableDef {
  /** Unique within the control partition and never reused. */
  readonly id: number;
  readonly name: string;
  readonly partitioning: Partitioning;
  readonly key: KeySchema;
  /** Replication factor. Fragments have fewer replicas while too few nodes are up. */
  readonly replicas: number;
  /** Default TTL of new rows, in milliseconds. If absent, rows do not expire by default. */
  readonly ttlMs?: number | undefined;
  readonly tenantKey?: TenantKey | undefined;
  /** A hash table may be split between the sort keys of one partition key. See `split-key.ts`. */
  readonly partitionSplits?: true | undefined;
  /** The JSON Schema that written documents must satisfy, as JSON text. Clients' views omit it. */
  readonly schema?: string | undefined;
  /** The LSN at which the logs of the table's fragments begin; 1 if absent. See `ledger/first-lsn.ts`. */
  readonly firstLsn?: number | undefined;
  /** The ledger history in which the table was created; absent below cluster version 4. See `tableIdentity`. */
  readonly history?: string | undefined;
  readonly indexes?: readonly IndexDef[] | undefined;
  /**
   * Set on a hidden table, and names its owner. It holds the values of a unique index, or the progress of range updates
   * (`progressTableOf`). Users cannot see or write hidden tables.
   */
  readonly valuesOf?: string | undefined;
}

/** A decoded key value. Dates sort by time, numbers by value, strings by UTF-8 bytes, and arrays element-wise. */
export type KeyValue = string | number | Date | Uint8Array | readonly KeyValue[];
/** `[partition key]` or `[partition key, sort key]`. */
export type RowKey = readonly [KeyValue] | readonly [KeyValue, KeyValue];

/**
 * A row's order-preserving storage key: the encoded key, prefixed in `hash` tables with the partition key's 32-bit
 * big-endian hash. A fragment covers the positions [`from`, `to`); an undefined `to` is unbounded.
 */
export type Position = Bytes;
export interface PositionRange {
  readonly from: Position;
  readonly to: Position | undefined;
}
