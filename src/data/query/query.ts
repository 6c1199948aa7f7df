// The types of validated, normalised queries.
// Decoders are in `decode.ts`; evaluation is in `filter.ts`, `projection.ts`, `patch.ts` and `aggregate.ts`.

import type { Bytes } from "../../base/kernel/bytes.js";
import type { TimeZone } from "../../base/text/time-zone.js";
import type { Position, PositionRange, RowKey, TenantKey } from "../table/table.js";

/** A value inside a document. Numbers are finite; int64 outside ±2^53 is refused. */
export type Value =
  null | boolean | number | string | Date | Uint8Array | readonly Value[] | { readonly [field: string]: Value };
export type Document = { readonly [field: string]: Value };

/** `strong`: linearizable. `bounded`: at most `maxStaleMs` old. `any`: whatever the replica has. */
export type ReadLevel =
  { readonly level: "strong" } | { readonly level: "any" } | { readonly level: "bounded"; readonly maxStaleMs: number };

export type Comparator = "eq" | "ne" | "lt" | "le" | "gt" | "ge";
/** The segments of a dotted path such as `address.city`. Relative to an element of a list, [] is the element itself. */
export type FieldPath = readonly string[];

export type Filter =
  | { readonly op: Comparator; readonly field: FieldPath; readonly value: Value }
  | { readonly op: "in"; readonly field: FieldPath; readonly values: readonly Value[] }
  | { readonly op: "prefix"; readonly field: FieldPath; readonly value: string }
  | { readonly op: "ieq"; readonly field: FieldPath; readonly value: string }
  | { readonly op: "iprefix"; readonly field: FieldPath; readonly value: string }
  | { readonly op: "icontains"; readonly field: FieldPath; readonly value: string }
  | { readonly op: "exists"; readonly field: FieldPath; readonly value: boolean }
  | { readonly op: "contains"; readonly field: FieldPath; readonly value: Value }
  /** The paths in `of` are relative to an element of the list. */
  | { readonly op: "some"; readonly field: FieldPath; readonly of: Filter }
  | { readonly op: "every"; readonly field: FieldPath; readonly of: Filter }
  | { readonly op: "and" | "or"; readonly all: readonly Filter[] }
  | { readonly op: "not"; readonly of: Filter }
  /** See `tenant-filter.ts`. */
  | { readonly op: "tenant"; readonly tenant: string };

/** A field operator that the primary evaluates: see `change.ts`. */
export type Operation =
  | { readonly op: "set" | "setIfAbsent" | "least" | "greatest"; readonly value: Value }
  | { readonly op: "unset" }
  | { readonly op: "add"; readonly by: number; readonly min: number | undefined; readonly max: number | undefined }
  | {
      readonly op: "append";
      readonly values: readonly Value[];
      readonly distinct: boolean;
      readonly last: number | undefined;
    }
  | { readonly op: "rename"; readonly to: FieldPath }
  | { readonly op: "remove"; readonly values: readonly Value[] }
  /** The paths in `changes` and `where` are relative to an element of the list. */
  | { readonly op: "each"; readonly changes: readonly FieldChange[]; readonly where: Filter | undefined }
  | { readonly op: "removeWhere"; readonly where: Filter };

export interface FieldChange {
  readonly field: FieldPath;
  readonly operation: Operation;
}

export type AggregateFn = "count" | "sum" | "min" | "max" | "avg";
export interface Aggregate {
  readonly fn: AggregateFn;
  /** Absent only for `count`, which then counts rows. */
  readonly field?: FieldPath;
  /** The field name in the result. */
  readonly as: string;
}

export type GroupSource =
  | { readonly field: FieldPath; readonly each?: true }
  | { readonly key: "partition" | "sort" }
  | { readonly key: "tenant"; readonly tenantKey: TenantKey };
export type TimeUnit = "minute" | "hour" | "day" | "week" | "month" | "year";
/** An element of `groupBy`; see `grouping.ts`. */
export type GroupTerm =
  | FieldPath
  | {
      readonly source: GroupSource;
      readonly bucket?: { readonly unit: TimeUnit; readonly zone: TimeZone };
      readonly as: string;
    };

/** A point in the order of a scan; see `order.ts`. */
export interface Place {
  readonly sortKey: Bytes;
  readonly position: Position;
}

export interface OrderField {
  readonly path: FieldPath;
  readonly caseInsensitive: boolean;
  /** Its direction is the opposite of the scan's. */
  readonly isInverted: boolean;
}

/** A decoded `orderBy`. The scan's `reverse` is the direction of the last field. */
export interface Order {
  readonly fields: readonly OrderField[];
  /** The last row of the previous page. */
  readonly after?: Place | undefined;
}

/** `check` writes nothing, but its conditions must hold for the other steps to be applied. */
export type WriteAct = "put" | "insert" | "update" | "delete" | "change" | "check";

export function hasDocument(act: WriteAct): boolean {
  return act !== "delete" && act !== "change" && act !== "check";
}

/** A TTL or an absolute expiry time (milliseconds since 1970). Infinity means never. */
export type Expiry = { readonly afterMs: number } | { readonly atMs: number };
export interface WriteStep {
  readonly act: WriteAct;
  readonly position: Position;
  /** Encoded document (`put`, `insert`) or merge patch (`update`, RFC 7386); empty for `delete` and `change`. */
  readonly document: Bytes;
  /** The row must have this version; 0 requires that it does not exist. */
  readonly ifVersion?: number;
  /** The row must match this filter. A missing row is treated as an empty document. */
  readonly condition?: Filter;
  /** The field operators of a `change` step. */
  readonly change?: readonly FieldChange[];
  /** Absent: a new document gets the table's TTL, and an updated one keeps its expiry time. */
  readonly expiry?: Expiry;
  /** An `update` or `change` of a missing row creates it from an empty document. */
  readonly upsert?: true;
}

/** The range of a scan or aggregate as key values, before conversion to positions. */
export interface KeyRange {
  /** Restricts the range to one partition key. `from` and `to` then apply to the sort key. */
  readonly partition?: RowKey[0];
  readonly from?: readonly RowKey[0][];
  readonly to?: readonly RowKey[0][];
}

/** A range that a read in several steps has yet to examine. */
export interface Unread extends PositionRange {
  /** In an ordered scan: the rows up to this place were already found through an index. */
  readonly after?: Place | undefined;
}

/** What one step of a read leaves to the next. */
export interface StepState {
  /** Disjoint and in key order. */
  readonly unread: readonly Unread[];
  /** The result so far. It has passed through the client, so its reader validates it. */
  readonly found: readonly unknown[];
}

/** A decoded client request. `deadlineMs` is its timeout. */
export type Query = { readonly deadlineMs: number } & (
  | {
      readonly op: "get";
      readonly position: Position;
      readonly read: ReadLevel;
      readonly fields: readonly FieldPath[] | undefined;
    }
  | {
      readonly op: "getMany";
      readonly positions: readonly Position[];
      readonly read: ReadLevel;
      readonly fields: readonly FieldPath[] | undefined;
    }
  /** A single write or a batch. The router generates a request id if there is none. */
  | {
      readonly op: "write";
      readonly requestId: string | undefined;
      readonly steps: readonly WriteStep[];
      readonly single: boolean;
      /** Return the resulting documents. */
      readonly returnDoc: boolean;
    }
  | {
      readonly op: "scan";
      readonly from: Position;
      readonly to: Position | undefined;
      readonly reverse: boolean;
      readonly limit: number;
      readonly filter: Filter | undefined;
      readonly fields: readonly FieldPath[] | undefined;
      readonly read: ReadLevel;
      /** A hash of the original query, which binds the next cursor to it (`cursor.ts`). */
      readonly fingerprint: Bytes;
      /** Absent: key order. */
      readonly order?: Order;
      readonly explain?: true;
      /** With `explain`: see `list-warnings.ts`. */
      readonly warnings?: readonly string[];
      /** A slow search returns the rows that are certain so far, possibly none, and a cursor. */
      readonly partial?: true;
      /** In key order: the request has a cursor. */
      readonly isContinued?: true;
      /** With `order`: the unfinished search for this page. */
      readonly resumed?: StepState;
    }
  | {
      readonly op: "aggregate";
      readonly from: Position;
      readonly to: Position | undefined;
      readonly filter: Filter | undefined;
      readonly groupBy: readonly GroupTerm[];
      readonly aggregates: readonly Aggregate[];
      readonly read: ReadLevel;
      readonly fingerprint: Bytes;
      /** A slow aggregate returns a cursor instead of its groups. */
      readonly partial?: true;
      readonly resumed?: StepState;
    }
  /** Long poll of the change feed: from the cursor, or from now. */
  | {
      readonly op: "watch";
      readonly after: WatchPlace;
      /** Also report writes that do not match the filter, without their documents. */
      readonly unmatched?: true;
      readonly waitMs: number;
      readonly limit: number;
      readonly filter: Filter | undefined;
      readonly fingerprint: Bytes;
    }
);

/** A watcher's position in the change feed. Clients see it as an opaque cursor. */
export interface WatchPlace {
  /** The ledger sequence of the view that these positions refer to; 0 for a new watch. */
  readonly viewSeq: number;
  readonly marks: readonly WatchMark[];
}

/** How far a watcher has read one fragment. */
export interface WatchMark {
  readonly fragment: number;
  readonly lsn: number;
  readonly seq: number;
  /** The `shortHash` of the record at `lsn`. Absent below cluster version 4, and before the log is first read. */
  readonly hash?: number;
}
