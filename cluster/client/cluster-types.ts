// Options and results of cluster and administrative operations.

import type { CheckSchemaOptions, RowCheck } from "./row-checks.js";
import type { Deadline, Key, SuggestedIndex } from "./table-types.js";

export type KeyTypeName = "string" | "number" | "date" | "bytes" | "tuple" | "any";
export interface TableInfo {
  readonly name: string;
  readonly partitioning: "hash" | "range";
  readonly key: { readonly partition: KeyTypeName; readonly sort?: KeyTypeName };
  readonly replicas: number;
  readonly fragments: number;
  /** Number of fragments whose primary is serving. */
  readonly serving: number;
  /** Default TTL of new rows, if any. */
  readonly ttlMs?: number;
  /** The part of the partition key that names the tenant, if any. */
  readonly tenantKey?: "partition" | `prefix:${string}`;
  /** Present if this hash table may be split inside a partition. */
  readonly partitionSplits?: boolean;
  /** The JSON Schema of the documents, if any. */
  readonly schema?: Readonly<Record<string, unknown>>;
  /** Absent if there are none. `Cluster.indexes` reports build progress. */
  readonly indexes?: readonly Pick<IndexInfo, "name" | "fields" | "unique" | "caseInsensitive">[];
}
export interface FragmentInfo {
  readonly id: number;
  readonly table: string;
  readonly from: Key | null;
  readonly to: Key | null;
  readonly epoch: number;
  readonly primary: string;
  readonly serving: boolean;
  readonly replicas: readonly { readonly node: string; readonly state: "joining" | "ready" }[];
  /** Desired number of replicas. Not reported by older versions. */
  readonly wanted?: number;
}
export interface NodeInfo {
  readonly id: string;
  readonly zone: string;
  readonly weight: number;
  readonly state: "up" | "down";
  /** 3 for release 0.3. Not reported by older routers. */
  readonly protocolVersion?: number;
  readonly draining: boolean;
  readonly primaries: number;
  readonly replicas: number;
}
export interface PartitionInfo {
  readonly partition: number;
  readonly term: number;
  readonly leader: string;
  /** Not reported by older routers. */
  readonly clusterVersion?: number;
  readonly seq: number;
}
export interface RingShare extends NodeInfo {
  /** Target share of all replicas, by weight; `share` is the actual one. */
  readonly wantedShare: number;
  readonly share: number;
}
export interface VerifyInfo {
  readonly fragment: number;
  readonly primary: string;
  readonly copies: number;
  readonly lsn: number;
  /** The size of the rows. Not reported by older versions. */
  readonly bytes?: number;
  readonly verified: {
    readonly lsn: number;
    readonly agree: readonly string[];
    /** Diverging replicas, each with the affected key range. */
    readonly differ: readonly { readonly node: string; readonly from: string; readonly to: string }[];
  } | null;
}
export interface IncidentInfo {
  readonly atMs: number;
  readonly node: string;
  readonly what: string;
  readonly outcome: "healed" | "refused" | "noticed";
  readonly fragments: readonly number[];
  readonly note: string;
  /** Identifies the copy, index build or backup that stalled. */
  readonly task?: string | undefined;
  /** When a stall or a `refused` incident ended. Absent while it lasts. */
  readonly endedMs?: number | undefined;
}
export type MoveStrategy = "log-shipping" | "copy-on-write" | "leader-only";
export interface MoveInfo {
  readonly move: number;
  readonly table: string;
  readonly fragment: number;
  readonly strategy: MoveStrategy;
  readonly from: string;
  readonly to: string;
  /** Whether the primary role moves too. */
  readonly role: boolean;
  readonly cause: string;
  readonly by: string;
  readonly why: string;
  readonly phase: string;
  readonly phases: readonly { readonly phase: string; readonly atMs: number; readonly note: string }[];
  readonly startedMs: number;
  /** Time by which the copy should finish; 0 if there is no deadline. */
  readonly deadlineMs: number;
  readonly waitsFor: string;
  readonly progress?: {
    readonly rows: number;
    readonly bytes: number;
    readonly totalRows: number;
    readonly totalBytes: number;
    readonly lagLsn: number;
    readonly bytesPerSecond: number;
  };
  /** Estimated time until the copy is complete, once its rate is known. */
  readonly remainingMs?: number;
  /** What remains of the join or drain that the move is part of, including the moves that have not started. */
  readonly resize?: {
    /** The node that is being filled or drained. */
    readonly node: string;
    readonly replicas: number;
    /** The size of these replicas. Parked rows count here and in the rate, although they are not sent. */
    readonly bytes: number;
    readonly bytesPerSecond: number;
    readonly remainingMs?: number;
  };
  /** Set once the move has ended. */
  readonly outcome?: "done" | "cancelled" | "rolledBack" | "failed";
  readonly endedMs?: number;
  readonly end?: string;
  /** For moves started by the planner: what would have happened without the move. */
  readonly verdict?: string;
}
export interface MoveOptions extends Deadline {
  readonly table: string;
  readonly fragment: number;
  readonly to: string;
  /** Source node. Default: the primary. */
  readonly from?: string;
  /** Default: leader-only where `to` holds a replica, else log-shipping. */
  readonly strategy?: MoveStrategy;
  /** Make `to` the primary even if `from` is not. */
  readonly makePrimary?: boolean;
  /** @deprecated Use `makePrimary`. */
  readonly role?: boolean;
  /** Time within which the copy should finish. */
  readonly withinMs?: number;
  readonly reason?: string;
  /** @deprecated Use `reason`. */
  readonly why?: string;
}

export interface CreateTableOptions extends Deadline {
  readonly name: string;
  /** `hash` (default) spreads rows evenly; `range` keeps them in key order. */
  readonly partitioning?: "hash" | "range";
  readonly key?: KeyTypeName | { readonly partition: KeyTypeName; readonly sort?: KeyTypeName };
  /** Initial number of fragments of a hash table. */
  readonly fragments?: number;
  /** Initial split keys of a range table. */
  readonly splitAt?: readonly Key[];
  /** Replicas per fragment. 0 (default) means one per node, up to 3. */
  readonly replicas?: number;
  /** Default TTL of new rows, in milliseconds. A write can override it. */
  readonly ttlMs?: number;
  /**
   * The part of the partition key that names the tenant: `partition` for all of it, or `prefix:/` for the text before
   * the first `/`. Of an array, only the first element counts. Load is then queued, limited and forecast by tenant.
   */
  readonly tenantKey?: "partition" | `prefix:${string}`;
  /**
   * Lets a hash table be split between the sort keys of one partition key, so that a partition can outgrow a node. The
   * default is true if the table has a sort key and a tenant key.
   */
  readonly partitionSplits?: boolean;
  /** A JSON Schema that every written document must satisfy. */
  readonly schema?: object;
  /** Accepts an existing table with the same settings and any schema. `replicas` and `partitionSplits` count only if given. */
  readonly ifAbsent?: boolean;
  /** All row versions will be at least this large: for a table that replaces one of another cluster. */
  readonly minVersion?: number;
}

/** Omitted settings are unchanged. */
export interface AlterTableOptions extends Deadline, Pick<CheckSchemaOptions, "signal" | "onProgress"> {
  readonly name: string;
  /** Default TTL of rows written from now on; null for none. Existing rows keep their expiry time. */
  readonly ttlMs?: number | null;
  /** Replicas per fragment, also for the table's unique indexes. They are added or removed in the background. */
  readonly replicas?: number;
  /** Null for none. It applies to existing rows too, and so changes which rows a tenant's credentials can access. */
  readonly tenantKey?: "partition" | `prefix:${string}` | null;
  /** Lets a hash table be split inside a partition. It can be turned off while no partition is split. */
  readonly partitionSplits?: boolean;
  /** A JSON Schema for documents written from now on; null for none. Existing rows are checked, and kept. */
  readonly schema?: object | null;
  /** False sets the schema without reading the existing rows. */
  readonly checkRows?: boolean;
}

/** The settings of a table after `alterTable`, and the result of checking its rows if a schema was set. */
export interface AlterTableResult
  extends Pick<TableInfo, "replicas" | "ttlMs" | "tenantKey" | "schema" | "partitionSplits">,
    Partial<RowCheck> {
  readonly table: string;
  /** The fewest complete replicas that any fragment has now. */
  readonly copies: number;
  /** Fragments that keep their own replica count. `setReplicas` with 0 removes such an override. */
  readonly overridden: readonly number[];
}

export interface CreateIndexOptions extends Deadline {
  readonly table: string;
  readonly name: string;
  /** A path such as `address.city`, or several, the most significant first. */
  readonly fields: string | readonly string[];
  /** `true`: unique in the table; `"partition"`: unique within each partition key. */
  readonly unique?: boolean | "partition";
  /** Strings that differ only in case count as equal, for example in a unique index of e-mail addresses. */
  readonly caseInsensitive?: boolean;
  /** A unique index on a table with one fragment prevents splits, unless this is set. Its writes are then slower. */
  readonly splittable?: boolean;
  /** Cancels the build by dropping the index, unless it existed before the call. The call throws the signal's reason. */
  readonly signal?: AbortSignal;
}

export interface IndexInfo {
  readonly table: string;
  readonly name: string;
  readonly fields: readonly string[];
  readonly unique: "table" | "partition" | null;
  /** Present if the index ignores case. */
  readonly caseInsensitive?: true;
  /** `refused`: a unique index found duplicates; see `why`. */
  readonly state: "building" | "ready" | "refused";
  /** Rows indexed so far, out of `totalRows`. */
  readonly rows: number;
  readonly totalRows: number;
  readonly why?: string;
}

export interface SurveyStatus {
  /** Nodes that did not reply, and whose data is therefore missing from the result. */
  readonly unresponsiveNodes: readonly string[];
}

export interface HotKeysResult {
  readonly fragments: readonly {
    readonly fragment: number;
    readonly table: string;
    readonly primary: string;
    readonly perSecond: number;
    readonly keys: readonly { readonly key: Key; readonly share: number; readonly perSecond: number }[];
  }[];
  /** @deprecated Use `unresponsiveNodes`. */
  readonly silent: readonly string[];
}

/** The operations on a table that differ only in their keys and values. */
export interface QueryShapeInfo {
  readonly table: string;
  /** Such as `scan where city = ? order by rating desc`. */
  readonly shape: string;
  /** The CPU time of the nodes, estimated from the rows and bytes that they read and wrote. */
  readonly totalMs: number;
  /** Executions on one fragment. A query makes a call to each fragment that it reads. */
  readonly calls: number;
  /** The measured time of a call on its node, including waits for the disk, locks and the log. */
  readonly p99Ms: number;
  readonly rowsExamined: number;
  /** The rows that the nodes sent, which a router may merge into fewer. */
  readonly rowsReturned: number;
  /** The tenant that caused most of `totalMs`, if that is at least a tenth, and a lower bound on its share. */
  readonly tenant?: string;
  readonly tenantShare?: number;
  /** Pass it to `createIndex` with a table and a name, or run `createIndexCommand` in a shell. */
  readonly suggestedIndex?: SuggestedIndex;
  readonly createIndexCommand?: string;
}

export interface QueriesResult extends SurveyStatus {
  readonly queries: readonly QueryShapeInfo[];
}

export interface LockInfo {
  readonly table: string;
  readonly key: Key;
  readonly fragment: number;
  readonly primary: string;
  /** Id of the transaction that holds the lock. */
  readonly transaction: string;
  /** True for a write lock, false for a read lock. */
  readonly writes: boolean;
  readonly sinceMs: number;
  readonly heldMs: number;
  /** Transactions that this one is waiting for. */
  readonly waitsFor: readonly string[];
  /** Transactions waiting for this row; `requests` counts other waiting requests. */
  readonly waiting: readonly string[];
  readonly requests: number;
}

export interface LocksResult {
  readonly rows: readonly LockInfo[];
  /** @deprecated Use `unresponsiveNodes`. */
  readonly silent: readonly string[];
}

export interface AddUserOptions {
  readonly user: string;
  readonly role: "reader" | "writer" | "operator" | "follower";
  /** Tables to which the role applies. Default: all. */
  readonly tables?: readonly string[];
  /** Additional tables that a writer may only read. */
  readonly reads?: readonly string[];
  readonly limits?: {
    readonly maxConnections?: number;
    readonly maxSubscriptions?: number;
    readonly maxPayloadBytes?: number;
  };
}

export interface UserInfo extends Required<AddUserOptions> {
  readonly sinceMs: number;
}

/** A user's credentials. The password cannot be retrieved later. */
export interface UserLogin {
  readonly user: string;
  readonly pass: string;
  readonly inboxPrefix: string;
  readonly servers: readonly string[];
}

export interface AuditEntry {
  readonly seq: number;
  readonly atMs: number;
  /** Shared by the records of a request and its outcome. */
  readonly id: string;
  readonly user: string;
  readonly op: string;
  readonly what: Readonly<Record<string, unknown>>;
  readonly phase: "asked" | "decided";
  readonly decision?: string;
}

export interface AuditPage {
  /** @deprecated Use `entries`. */
  readonly acts: readonly AuditEntry[];
  /** Pass as `before` to get older records; null if there are none. */
  readonly next: number | null;
}

export interface RestartState {
  readonly running: boolean;
  readonly done: readonly string[];
  readonly left: readonly string[];
  readonly now: string | null;
  readonly failed: string | null;
  /** What the restart is waiting for. Not reported by older versions. */
  readonly waitsFor?: string | null;
}

export interface CreateTableResult {
  readonly table: string;
  readonly fragments: number;
  /** Desired number of replicas per fragment. */
  readonly replicas: number;
  /** Current number of replicas, which is lower if there are too few nodes. Not reported by older versions. */
  readonly copies?: number;
}

export interface SplitOptions {
  readonly table: string;
  readonly fragment: number;
  /** The first key of the new fragment, or only its partition key. */
  readonly at?: Key;
  readonly deadlineMs?: number;
}

export interface MergeOptions {
  readonly table: string;
  readonly left: number;
  readonly right: number;
  readonly deadlineMs?: number;
}
