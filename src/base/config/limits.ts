// System limits. User-facing limits are quoted in their faults and in docs/reference/limits.md. The sizes of internal messages
// follow from them: see `src/data/fragment/message-sizes.ts`.

export const limits = {
  /** Encoded key of one row (partition key and sort key together). LMDB keys end at 1,978 bytes; the rest is prefix. */
  keyBytes: 1024,
  /** Maximum nesting depth of tuples in a key. */
  keyDepth: 8,
  /** Maximum encoded size of a document. */
  documentBytes: 256 * 1024,
  documentDepth: 32,
  /** Maximum fields and elements in a document, including nested ones. */
  documentNodes: 16_384,
  fieldNameBytes: 256,
  /** Maximum TTL (100 years) and latest expiry time (in the year 9999). */
  ttlMs: 3_155_760_000_000,
  latestExpiryMs: 253_402_300_799_999,
  nameLength: 64,
  requestIdLength: 64,
  /** Maximum operations in one atomic batch. The next two limits are its encoded size and the keys in one getMany. */
  batchOps: 1000,
  batchBytes: 384 * 1024,
  getManyKeys: 1000,
  /** Maximum encoded size of a client request. */
  requestBytes: 512 * 1024,
  /** Maximum encoded size of a reply. Beyond it, a scan returns a cursor and getMany fails. */
  replyBytes: 768 * 1024,
  /** Size of a NATS message, including its headers. Servers must allow this much. */
  messageBytes: 1024 * 1024,
  /** Payload of one log record: a group-committed batch. */
  recordBytes: 512 * 1024,
  /** Maximum writes in one log record. Row versions are `lsn * recordWrites + index`. */
  recordWrites: 4096,
  scanLimit: 10_000,
  scanDefaultLimit: 1000,
  filterDepth: 16,
  filterNodes: 256,
  projectionFields: 256,
  aggregates: 64,
  groupByFields: 8,
  orderByFields: 8,
  groups: 10_000,
  /** Maximum encoded size of an aggregate's groups, which must fit in one reply. */
  groupsBytes: 640 * 1024,
  /** Rows examined per step of a scan or aggregate, so that it does not block the event loop. */
  sliceRows: 256,
  /** Maximum number of expired rows that one log record deletes. */
  expiredRowsPerRecord: 128,
  /** Minimum pause between two scans of a fragment for expired rows. */
  expiryScanIntervalMs: 10_000,
  sliceBytes: 512 * 1024,
  /** Maximum rows that the destination of a copy-on-write move fetches by key in one request. */
  pullPositions: 512,
  deadlineMs: 60_000,
  defaultDeadlineMs: 5_000,
  /** Stored in the ledger of a new cluster. */
  defaultLatencyObjectiveMs: 100,
  watchWaitMs: 30_000,
  /** Default wait of a change feed request. It is shorter than the default timeout of NATS request tools. */
  watchDefaultWaitMs: 3_000,
  watchChanges: 1000,
  fragmentsPerTable: 4096,
  replicas: 9,
  tables: 1000,
  /** Maximum indexes per table, and fields per index. */
  indexes: 16,
  indexFields: 4,
  /** The JSON text of one schema, and of all schemas in a control partition. */
  schemaBytes: 32 * 1024,
  partitionSchemaBytes: 2 * 1024 * 1024,
  /** The subschemas of a schema and their nesting, once its references are inlined. */
  subschemas: 512,
  schemaDepth: 64,
  /** The instructions of a schema's compiled patterns. */
  patternStates: 10_000,
  /** How long the id of a finished range update is remembered. */
  finishedUpdateMs: 30 * 86_400_000,
  /** Maximum number of tables that one user's grants may name. */
  grantedTables: 256,
  /** The user name of a tenant credential appears twice in a NATS protocol line, which has at most 4,096 bytes. */
  tenantUserLength: 700,
  /** The number of recent writes that a fragment remembers, so that a retried request is applied only once (I5). */
  requestWindow: 65_536,
  requestWindowMs: 120_000,
  /** Maximum request ids, receipts and transaction outcomes of a fragment, including those of merged fragments. */
  requestWindowItems: 8 * 65_536,
  /** The documents that a fragment keeps for retries of the writes that returned them. */
  requestResultBytes: 16 * 1024 * 1024,
  /**
   * Maximum outstanding operations and bytes per node. Further requests fail with OVERLOADED. A host with little memory
   * passes a lower `bufferBytes` instead of `nodeBytes`, `routerBytes` and `storeBufferBytes`.
   */
  nodeOps: 20_000,
  nodeBytes: 64 * 1024 * 1024,
  /** Maximum queued operations, over all client groups, at a node with a configured capacity. */
  nodeOpsWaiting: 2_000,
  routerRequests: 4096,
  /** Maximum number of operations in one message that carry a trace context. */
  tracesPerMessage: 64,
  routerBytes: 64 * 1024 * 1024,
  /** Writes that a node's store buffers before it applies backpressure. */
  storeBufferBytes: 64 * 1024 * 1024,
  /** Maximum share of a router's requests or a node's operations per user, so that others are not starved. */
  userShare: 0.75,
  mailbox: 16_384,
  /** Maximum concurrent moves per control partition, including manual ones. */
  movesUnderWay: 256,
  /** Free disk space that a move must leave. */
  diskFloorBytes: 256 * 1024 * 1024,
  /** A copy is aborted below this much free space, so that the node can still delete it and keep running. */
  copyFloorBytes: 64 * 1024 * 1024,
  logGroups: 16,
  controlPartitions: 16,
  /** Client groups listed separately in a fragment's load samples; the rest are pooled. */
  loadGroupsNamed: 16,
  /** Client groups that a node counts separately per fragment, to find the busiest. */
  loadGroupsCounted: 64,
  /**
   * Maximum entries per load sample message, and messages per sample. An entry describes one fragment and client group
   * in 20 to 130 bytes.
   */
  sampleCells: 1000,
  sampleParts: 4096,
  /** Maximum pairs of table and operation kind in one sample. */
  sampleTallies: 4096,
  sampleIntervalMs: 60_000,
  /** Maximum load samples buffered for delivery while their stream is unreachable. */
  samplesWaiting: 64,
  /** Maximum load samples that a forecaster has received but not yet processed. */
  samplesQueued: 4096,
  /** Maximum series owned by one forecaster, and forecasts cached from all forecasters. */
  forecastSeries: 50_000,
  forecastsKnown: 400_000,
  /** Observations buffered per series while it is rebuilt from history. */
  forecastSlotsWaiting: 720,
  /** Concurrent requests per forecaster; series per reply; series whose paths are added into one sum. */
  forecastAnswers: 32,
  forecastPage: 100,
  forecastSumSeries: 2000,
  /** Maximum number of load profiles, and of tables and keys in each. */
  profiles: 256,
  profileTables: 16,
  profileKeys: 64,
  /** Maximum number of quotas, and of key patterns in each. */
  quotas: 1000,
  quotaKeys: 16,
  quotaKeyLength: 128,
} as const;

/** How much a document can grow when it is encoded again: a 32-bit float from a client becomes a 64-bit one. */
export function maxReencodingBytes(): number {
  return 4 * limits.documentNodes;
}

/** Heartbeat and lease timing, in milliseconds. Lease safety (I7) depends on the relations checked below. */
export interface Timing {
  /** Leader lease: a candidate takes over when it saw no renewal for this long. */
  readonly leaderLeaseMs: number;
  readonly leaderRenewMs: number;
  readonly heartbeatMs: number;
  /** Default and minimum node lease. The node measures it from its request, the leader from its reply. */
  readonly nodeLeaseMs: number;
  /** Extra time that the leader waits for clock drift. It grows in proportion for longer leases. */
  readonly leaseMarginMs: number;
  /** A node down for longer has its replicas rebuilt elsewhere. */
  readonly rebuildAfterMs: number;
  readonly askTimeoutMs: number;
  readonly appendTimeoutMs: number;
}

export const defaultTiming: Timing = {
  leaderLeaseMs: 1500,
  leaderRenewMs: 400,
  heartbeatMs: 400,
  nodeLeaseMs: 1500,
  leaseMarginMs: 100,
  rebuildAfterMs: 10_000,
  askTimeoutMs: 1000,
  appendTimeoutMs: 2000,
};

/** Returns an error message if `timing` is invalid. */
export function timingError(timing: Timing): string | undefined {
  if (timing.leaderRenewMs * 3 > timing.leaderLeaseMs)
    return "leaderLeaseMs must be at least three renewals: one lost renewal must not cause an election";
  if (timing.heartbeatMs * 3 > timing.nodeLeaseMs)
    return "nodeLeaseMs must be at least three heartbeats: one lost heartbeat must not stop strong reads";
  if (timing.leaseMarginMs * 100 < timing.nodeLeaseMs)
    return "leaseMarginMs must be at least 1 % of nodeLeaseMs: clocks drift";
  return undefined;
}
