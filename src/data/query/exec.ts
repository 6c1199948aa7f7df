// Messages between routers and nodes: batches of operations by fragment, and their results.
// They are encoded as nested msgpack arrays (see `encodeExec`). Documents and positions stay opaque bytes in transit.

import type { Bytes } from "../../base/kernel/bytes.js";
import type { Fault } from "../../base/kernel/fault.js";
import type { FragmentId } from "../../base/names/subjects.js";
import type { Position, TenantKey } from "../table/table.js";
import type { ExecOptions } from "./exec-options.js";
import type { Phase, PhaseReply } from "./phase.js";
import type { Aggregate, FieldPath, Filter, GroupTerm, Order, Place, ReadLevel, WriteStep } from "./query.js";

export type Op =
  | { readonly op: "get"; readonly position: Position; readonly read: ReadLevel }
  /** An atomic write in one log record. Retries with the same `requestId` are applied once (I5). */
  | {
      readonly op: "write";
      readonly requestId: string;
      readonly steps: readonly WriteStep[];
      /** Return the resulting documents. */
      readonly returnDoc?: true;
      /** Set for a phase of a transaction across fragments. `requestId` is then the transaction's id. */
      readonly phase?: Phase;
    }
  | {
      readonly op: "scan";
      readonly from: Position;
      readonly to: Position | undefined;
      readonly reverse: boolean;
      readonly limit: number;
      /** Stops early once the rows found reach this size. */
      readonly maxBytes: number;
      readonly filter: Filter | undefined;
      readonly fields: readonly FieldPath[] | undefined;
      readonly read: ReadLevel;
      /** Absent: key order. */
      readonly order?: Order;
      /** With `order` and an index: read at most this many entries, and do not search for rows without a value. */
      readonly maxEntries?: number;
      /** With `order`: read one slice of an index, and reply without waiting, if need be with no rows. */
      readonly isProbe?: true;
      readonly explain?: true | undefined;
      /** With `order`: a slow search may reply with the rows found so far and `next`. In key order, it always may. */
      readonly isResumable?: true;
      /** Belongs to an operation that is charged to the rates elsewhere. */
      readonly isPart?: true | undefined;
    }
  | {
      readonly op: "aggregate";
      readonly from: Position;
      readonly to: Position | undefined;
      readonly filter: Filter | undefined;
      readonly groupBy: readonly GroupTerm[];
      readonly aggregates: readonly Aggregate[];
      readonly read: ReadLevel;
      /** A slow aggregate may reply with the groups of the rows before `next`. */
      readonly isResumable?: true;
    }
  /** Changes after `afterLsn`; waits up to `waitMs` for the first. `afterLsn` -1 = from now on. */
  | {
      readonly op: "changes";
      readonly afterLsn: number;
      readonly afterSeq: number;
      readonly waitMs: number;
      readonly limit: number;
      readonly filter: Filter | undefined;
      /** Merged fragments that the reader has read to the end, which is required to read past their merge. */
      readonly ended?: readonly FragmentId[];
      /** Read the log of this fragment instead, which was merged into the addressed one. */
      readonly merged?: FragmentId;
      /** Return a page of the journal (`src/data/fragment/journal.ts`) instead of changes. */
      readonly journal?: "rows" | "locks";
      /** Ends the page of the journal once it has this size. */
      readonly pageBytes?: number;
      /** The expected `shortHash` at `afterLsn`, and then at the end of each log in `ended`; null if unknown. */
      readonly hashes?: readonly (number | null)[];
    };

export type ScanOp = Extract<Op, { op: "scan" }>;
export type ScanResult = Extract<OpResult, { op: "scan" }>;

export interface FragmentOps {
  readonly fragment: FragmentId;
  /** The epoch in the sender's view, or 0. Only a hint for logging: the fence and the lease decide who may serve. */
  readonly epoch: number;
  readonly ops: readonly Op[];
  /** The requesting client group, if known, as an index into the request's `groups`. */
  readonly group?: number;
  /** The user name of the tenant credential that the operations are sent for. The node restricts them to its rows. */
  readonly credential?: string | undefined;
  /** The tenant key with which the sender planned the operations, if they depend on it. */
  readonly tenantKey?: TenantKey | undefined;
}

export interface ExecRequest extends ExecOptions {
  /** Milliseconds left until the client's deadline when this was sent. */
  readonly timeLeftMs: number;
  readonly parts: readonly FragmentOps[];
  /** Client group names. Nodes accept them only from routers, and ignore them from clients. */
  readonly groups?: readonly string[] | undefined;
}

export interface ScanRow {
  readonly position: Position;
  readonly version: number;
  readonly document: Bytes;
  /** Only in ordered scans. */
  readonly sortKey?: Bytes;
}
export type OrderedRow = ScanRow & Place;

/** The work of a scan with `explain`: rows read, entries read in index order, and the names of the indexes used. */
export interface Examined {
  readonly rows: number;
  readonly entries: number;
  readonly indexes: readonly string[];
}

/** The size of a row for page limits, including encoding overhead. */
export function scanRowBytes({ position, document, sortKey }: ScanRow): number {
  return document.length + position.length + (sortKey?.length ?? 0) + 16;
}

export interface Change {
  readonly lsn: number;
  readonly position: Position;
  readonly version: number;
  /** Undefined for a deletion. */
  readonly document: Bytes | undefined;
}

/** One fragment's partial result of an aggregate, as encoded by `src/data/query/aggregate.ts`. */
export type PartialGroups = Bytes;

export type OpResult =
  | { readonly op: "get"; readonly row: { readonly version: number; readonly document: Bytes } | undefined }
  /** The new version of each step's row. Deletions have versions too. */
  | {
      readonly op: "write";
      readonly versions: readonly number[];
      /** With `returnDoc`: each step's document, or null if there is no row. */
      readonly documents?: readonly (Bytes | null)[];
      /** The state of a transaction participant. */
      readonly vote?: PhaseReply;
      /**
       * The retried batch may have run as a transaction that recorded no row versions, so the router must check them.
       */
      readonly isUnverified?: true;
    }
  | {
      readonly op: "scan";
      readonly rows: readonly ScanRow[];
      /** Where to resume in key order (the exclusive end if reversed); undefined when this fragment is done. */
      readonly next: Position | undefined;
      /** With `order`: `rows` are complete up to this place. Absent if there are no further rows. */
      readonly frontier?: Place;
      /** With `order` and `next`: an index has shown that the unread range has no other rows up to this place. */
      readonly walked?: Place;
      readonly examined?: Examined;
    }
  | { readonly op: "aggregate"; readonly groups: PartialGroups; readonly rowsSeen: number; readonly next?: Position }
  | {
      readonly op: "changes";
      readonly changes: readonly Change[];
      readonly lastLsn: number;
      readonly lastSeq: number;
      /** The `shortHash` of the record at `lastLsn`, if known. */
      readonly lastHash?: number;
      /** The read stopped before the end of the log. */
      readonly more?: true;
      /** The fragment that was last split off this one. A router that does not know it has an outdated view. */
      readonly child?: FragmentId;
      /** The page of the journal, if it was requested. */
      readonly page?: Bytes;
    }
  | { readonly op: "fault"; readonly fault: Fault };

/** Results in the order of the request's parts and ops. */
export interface ExecReply {
  /** The ledger sequence that the node has applied, by partition. A router with an older view refreshes it. */
  readonly viewSeq: readonly number[];
  readonly results: readonly (readonly OpResult[])[];
  /** The node's cluster time, by control partition. Version 0.1 omits it. */
  readonly timesMs?: readonly number[];
}
