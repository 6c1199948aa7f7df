// Defines all subject, stream and queue group names.
// The NATS client does not validate subjects, so tokens come only from numbers and from names checked by `token`.

import { limits } from "../config/limits.js";

export type NodeId = string;
export type MemberId = string;
/** `n * controlPartitions + partition`: see `partitionOfFragment`. */
export type FragmentId = number;

const namePattern = /^[A-Za-z][A-Za-z0-9_-]*$/;

/** True for a table, node, member or zone name: a letter, then letters, digits, `_` and `-`, at most 64. */
export function isName(text: unknown): text is string {
  return typeof text === "string" && text.length <= limits.nameLength && namePattern.test(text);
}

function token(name: string): string {
  if (!isName(name)) throw new Error("a subject token must be a valid name");
  return name;
}

function index(value: number): string {
  if (!Number.isSafeInteger(value) || value < 0) throw new Error("a subject index must be a whole number");
  return String(value);
}

/** A log subject has one token after its group. No name contains `~`. */
function suffix(value: number): string {
  return value === 0 ? "" : `~${index(value)}`;
}

export function isLogStream(stream: string): boolean {
  return stream.startsWith("FORESHARD_LOG_");
}

export function isNeededByRequests(stream: string): boolean {
  return isLogStream(stream) || stream === streams.lease || stream.startsWith("FORESHARD_LEDGER_");
}

export const streams = {
  ledger: (partition: number) => `FORESHARD_LEDGER_${index(partition)}`,
  snapshot: (partition: number) => `FORESHARD_SNAPSHOT_${index(partition)}`,
  lease: "FORESHARD_LEASE",
  log: (group: number) => `FORESHARD_LOG_${index(group)}`,
  load: "FORESHARD_LOAD",
  history: "FORESHARD_HISTORY",
  audit: "FORESHARD_AUDIT",
  logins: "FORESHARD_LOGINS",
} as const;

export const subjects = {
  ledger: (partition: number) => `foreshard.ledger.${index(partition)}`,
  snapshot: (partition: number) => `foreshard.snapshot.${index(partition)}`,
  lease: (partition: number) => `foreshard.lease.${index(partition)}`,
  clusterVersion: "foreshard.lease.version",
  leases: "foreshard.lease.*",
  logins: "foreshard.logins",
  log: (group: number, fragment: FragmentId, segment = 0) =>
    `foreshard.log.${index(group)}.${index(fragment)}${suffix(segment)}`,
  /**
   * Combined records of a node's primaries that have the same replicas. Node names start with a letter, so they cannot
   * clash with fragment ids.
   */
  sharedLog: (group: number, node: NodeId, replicaSet = 0) =>
    `foreshard.log.${index(group)}.${token(node)}${suffix(replicaSet)}`,
  logs: (group: number) => `foreshard.log.${index(group)}.*`,
  /** Node → load stream: the load of one interval. */
  load: (node: NodeId) => `foreshard.load.${token(node)}`,
  loads: "foreshard.load.*",
  /** Forecasters → history stream: the roll-up of an hour's load. */
  history: "foreshard.history",
  /** Heartbeats between forecasters. */
  forecasterAlive: "foreshard.forecaster.alive",
  /** Forecasters → subscribers: forecasts after each slot. */
  forecasts: "foreshard.forecaster.said",
  /** Routers → any forecaster: forecast queries. */
  forecasterAsk: "foreshard.forecaster.ask",
  /** Node → all candidates of a partition, while the leader is unknown. Only the leader replies. */
  heartbeat: (partition: number) => `foreshard.control.${index(partition)}.heartbeat`,
  /** Node → the leader that replied last, which spares the standbys the traffic. */
  heartbeatTo: (partition: number, member: MemberId) =>
    `foreshard.control.${index(partition)}.heartbeat.${token(member)}`,
  /** Wildcards for observers of both kinds of heartbeat. */
  heartbeats: "foreshard.control.*.heartbeat",
  heartbeatsTo: "foreshard.control.*.heartbeat.*",
  /** Routers and operators → leader of a partition: administration. Only the leader answers. */
  admin: (partition: number) => `foreshard.control.${index(partition)}.admin`,
  /** Routers → supervisor: users and processes. */
  keeperAsk: "foreshard.keeper.ask",
  /** Routers and supervisor → audit stream: administrative requests and their results. */
  audit: "foreshard.audit",
  /** Supervisor → leaders of all partitions: a host process has exited. */
  hostDied: "foreshard.control.hostDied",
  /** Leaders → subscribers: start, progress and end of moves. */
  moveEvents: "foreshard.event.move",
  /** Router → node: a batch of operations. */
  exec: (node: NodeId) => `foreshard.node.${token(node)}.exec`,
  /** Node → node: positions, copies. */
  peer: (node: NodeId) => `foreshard.node.${token(node)}.peer`,
  /** The files of replicas, which a node serves on a connection of its own. */
  files: (node: NodeId) => `foreshard.node.${token(node)}.files`,
  /** The same for clients. It has the form of `direct`, so that the permissions of nodes and operators cover it. */
  clientFiles: (node: NodeId) => `foreshard.query._files.write.${token(node)}~files`,
  /** The public service: `foreshard.query.<table>.<op>`. */
  query: (table: string, op: string) => `foreshard.query.${token(table)}.${token(op)}`,
  queries: "foreshard.query.*.*",
  /** The public administration service: `foreshard.query._cluster.<op>`. */
  cluster: (op: string) => `foreshard.query._cluster.${token(op)}`,
  everyCluster: "foreshard.query._cluster.*",
  /** Node → any router: resolve an in-doubt transaction that still holds locks. */
  settle: "foreshard.query._transactions.settle",
  /** Client library → node, one hop: `foreshard.query.<table>.<read|write|check>.<node>`. */
  direct: (table: string, access: DirectAccess, node: NodeId) =>
    `foreshard.query.${token(table)}.${access}.${token(node)}`,
  directs: (access: DirectAccess, node: NodeId) => `foreshard.query.*.${access}.${token(node)}`,
  everyQuery: "foreshard.query.>",
} as const;

/** `check`: lock rows that a transaction only reads, which needs no permission to write them. */
export type DirectAccess = "read" | "write" | "check";

export const queues = { routers: "foreshard-routers", forecasters: "foreshard-forecasters" } as const;

/** Tables belong wholly to one control partition, decided by name (`hash` is XXH32 of the name). */
export function partitionOfTable(nameHash: number, partitions: number): number {
  return nameHash % partitions;
}

export function partitionOfFragment(fragment: FragmentId): number {
  return fragment % limits.controlPartitions;
}

export function fragmentOfSubject(subject: string): FragmentId {
  return Number.parseInt(subject.slice(subject.lastIndexOf(".") + 1), 10);
}

/** `subject` must be a fragment's own. */
export function segmentOfSubject(subject: string): number {
  const at = subject.lastIndexOf("~");
  return at < 0 ? 0 : Number(subject.slice(at + 1));
}

/** `subject` must belong to a log stream. */
export function isSharedLog(subject: string): boolean {
  return subject.charAt(subject.lastIndexOf(".") + 1) > "9";
}
