// Encodes, hashes and copies cluster views, and divides snapshots into records.
// The encoding is canonical: maps are sorted by key unless the ledger defines their order, so equal views have equal bytes.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import { storedPolicySchema } from "../../base/config/policy.js";
import { type ChosenChange, chosenSchema } from "../../base/config/policy-change.js";
import { baseClusterVersion } from "../../base/config/versions.js";
import { type Bytes, joinBytes } from "../../base/kernel/bytes.js";
import { unpackerOf } from "../../base/kernel/decoder.js";
import { ok, type Result } from "../../base/kernel/fault.js";
import type { Hash } from "../../base/kernel/hash.js";
import { inOrder, listed, maybe } from "../../base/kernel/listed.js";
import { pack } from "../../base/kernel/msgpack.js";
import { orderSchema } from "../../prediction/scaling/order.js";
import { backupReportSchema } from "./backup-reports.js";
import { calendarSchema } from "./calendar.js";
import { applyStreamEntry } from "./conversion.js";
import {
  bytesSchema,
  incidentSchema,
  indexSchema,
  type Loss,
  moveSchema,
  profileSchema,
  quotaSchema,
  splitCauses,
  tableSchema,
} from "./event.js";
import { emptyView, hold } from "./fold.js";
import { historySchema, ledgerPointSchema } from "./history.js";
import { logHistorySchema } from "./log-history.js";
import { type MoveView, moveOutcomes, movePhases } from "./move.js";
import { profileWire, tableWire } from "./record.js";
import { type Base, merges, pastReshape, splits, taken } from "./reshape.js";
import { revocationsSchema, revocationsWire } from "./revocations.js";
import { setIndexes } from "./settings.js";
import { sizeHistoriesSchema } from "./sizes.js";
import type { ClusterView, FragmentView, PolicyView, ReplicaView } from "./view.js";

const count = z.int().min(0);

const fragmentSchema = listed({
  id: count,
  table: count,
  from: bytesSchema,
  to: maybe(bytesSchema),
  group: count,
  epoch: count,
  primary: z.string(),
  activatedEpoch: count,
  activatedLsn: count,
  replicas: z.array(
    z.tuple([z.string(), z.boolean()]).transform(([node, ready]): ReplicaView => {
      return { node, state: ready ? "ready" : "joining" };
    }),
  ),
  // Not in snapshots of earlier versions.
  replicasWanted: count.default(0),
  base: maybe(z.tuple([count, count, bytesSchema]).transform(([parent, lsn, hash]): Base => ({ parent, lsn, hash }))),
  reshaped: z.boolean().default(false),
  // Omitted if zero.
  replicasSpare: count.default(0),
});

const phase = listed({ phase: z.enum(movePhases), atMs: z.number(), lsn: count, seq: count, note: z.string() });
const phasesSchema = z.array(phase.schema).min(1);
const movingSchema = moveSchema.extend({ phases: phasesSchema });
const moving = movingSchema.transform((move): MoveView => ({ ...move, phase: move.phases.at(-1)?.phase ?? "copying" }));
const pastMoveSchema = movingSchema.extend({
  outcome: z.enum(moveOutcomes),
  endedMs: z.number(),
  end: z.string(),
  // Not in snapshots of earlier versions.
  verdict: z.string().default(""),
});

const nodeSchema = z.object({
  id: z.string(),
  zone: z.string(),
  weight: z.number(),
  storeId: z.string(),
  bootCount: count,
  incarnation: z.string(),
  protocolVersion: count.optional(),
  state: z.enum(["up", "down"]),
  draining: z.boolean(),
  drainedBy: z.string().default(""),
  downSinceMs: z.number(),
});
const lossSchema = z.object({ node: z.string(), atMs: z.number(), isBack: z.boolean() }) satisfies z.ZodType<Loss>;
/** Decoding puts the policy's fields in schema order, so their encoding is canonical. */
const policySchema = z.object({
  policy: storedPolicySchema,
  by: z.string(),
  atMs: z.number(),
  isFree: z.boolean().optional(),
  chosen: chosenSchema.optional(),
});

const viewSchema = z.object({
  partition: count,
  seq: count,
  term: count,
  leader: z.string(),
  leaderVersion: count.optional(),
  clusterVersion: count.default(baseClusterVersion),
  logGroups: count,
  partitions: count,
  createdMs: z.number(),
  histories: z.array(historySchema).default([]),
  lastLayout: ledgerPointSchema.optional(),
  lastUse: ledgerPointSchema.optional(),
  recoveredSeq: count.optional(),
  leaseMs: count.optional(),
  latencyObjectiveMs: count.optional(),
  nextTableId: count,
  dropped: z.object({ seq: count, recent: z.array(z.tuple([z.string(), count])), olderLsn: count }).optional(),
  nextFragment: count,
  nodes: z.array(nodeSchema),
  tables: z.array(tableSchema),
  indexes: z.array(z.object({ table: count, nextIndex: count, indexes: z.array(indexSchema) })).default([]),
  quotas: z.array(quotaSchema).default([]),
  fragments: z.array(fragmentSchema.schema),
  order: z.array(z.tuple([count, z.array(count)])),
  logStreams: z.array(z.tuple([count, z.string()])),
  logHistories: z.array(logHistorySchema).default([]),
  incidents: z.array(incidentSchema),
  losses: z.array(lossSchema).default([]),
  // Snapshots of an earlier version have none.
  profiles: z.array(profileSchema).default([]),
  policy: maybe(policySchema),
  // The target node count; present only with autoscaling.
  scaling: orderSchema.optional().transform((given) => given),
  calendar: calendarSchema.optional(),
  backups: z.array(backupReportSchema).default([]),
  revocations: revocationsSchema,
  sizes: sizeHistoriesSchema.optional(),
  nextMove: count.default(1),
  moves: z.array(moving).default([]),
  pastMoves: z.array(pastMoveSchema).default([]),
  splits: z.array(splits.schema).default([]),
  merges: z.array(merges.schema).default([]),
  taken: z.array(taken.schema).default([]),
  // The split origin of each merged fragment, as [fragment, parent, LSN]. It is separate from `taken`, because release
  // 0.2 rejects longer entries there.
  takenBases: z.array(z.tuple([count, count, count])).default([]),
  splitCauses: z.array(z.tuple([count, z.enum(splitCauses)])).default([]),
  mergedBytes: z.array(z.tuple([count, count])).default([]),
  pastReshapes: z.array(pastReshape).default([]),
});

const nodeWire = inOrder(nodeSchema);
const incidentWire = inOrder(incidentSchema);
const policyFields = inOrder(policySchema);
const moveWire = inOrder(movingSchema);
const pastMoveWire = inOrder(pastMoveSchema);
const pastReshapeWire = inOrder(pastReshape);
const indexWire = inOrder(indexSchema);
const quotaWire = inOrder(quotaSchema);
const logHistoryWire = inOrder(logHistorySchema);
const lossWire = inOrder(lossSchema);
const orderWire = inOrder(orderSchema);

const decodeView = unpackerOf(viewSchema, "a snapshot of a view");

export function encodeSnapshot(view: ClusterView): Bytes {
  const takenBases = view.taken.flatMap(({ right, base }) =>
    base === undefined ? [] : [[right, base.parent, base.lsn]],
  );
  return pack({
    partition: view.partition,
    seq: view.seq,
    term: view.term,
    leader: view.leader,
    ...(view.leaderVersion !== undefined && { leaderVersion: view.leaderVersion }),
    ...(view.clusterVersion > baseClusterVersion && { clusterVersion: view.clusterVersion }),
    logGroups: view.logGroups,
    partitions: view.partitions,
    createdMs: view.createdMs,
    ...(view.histories.length > 0 && { histories: view.histories }),
    ...(view.lastLayout !== undefined && { lastLayout: view.lastLayout }),
    ...(view.lastUse !== undefined && { lastUse: view.lastUse }),
    ...(view.recoveredSeq !== undefined && { recoveredSeq: view.recoveredSeq }),
    ...(view.leaseMs !== undefined && { leaseMs: view.leaseMs }),
    ...(view.latencyObjectiveMs !== undefined && { latencyObjectiveMs: view.latencyObjectiveMs }),
    nextTableId: view.nextTableId,
    ...(view.dropped !== undefined && { dropped: view.dropped }),
    nextFragment: view.nextFragment,
    nodes: sorted(view.nodes).map(([, node]) => nodeWire(node)),
    tables: sorted(view.tables).map(([, table]) => tableWire(table)),
    fragments: sorted(view.fragments).map(([, fragment]) => fragmentWire(fragment)),
    order: sorted(view.order),
    logStreams: [...sorted(view.logStreams), ...sorted(view.legacyTexts)],
    ...(view.clusterVersion > baseClusterVersion && settingsWire(view)),
    profiles: sorted(view.profiles).map(([, profile]) => profileWire(profile)),
    incidents: view.incidents.map(incidentWire),
    policy: view.policy === undefined ? null : policyWire(view.policy),
    nextMove: view.nextMove,
    moves: sorted(view.moves).map(([, move]) => moveWire({ ...move, phases: move.phases.map(phase.cells) })),
    pastMoves: view.pastMoves.map((move) => pastMoveWire({ ...move, phases: move.phases.map(phase.cells) })),
    splits: sorted(view.splits).map(([, value]) => splits.cells(value)),
    merges: sorted(view.merges).map(([, value]) => merges.cells(value)),
    taken: view.taken.map(taken.cells),
    pastReshapes: view.pastReshapes.map(pastReshapeWire),
    ...optionalField(view, "splitCause", "splitCauses"),
    ...optionalField(view, "mergedBytes", "mergedBytes"),
    ...(takenBases.length === 0 ? {} : { takenBases }),
    ...(view.logHistories.size > 0 && {
      logHistories: sorted(view.logHistories).map(([, log]) => logHistoryWire(log)),
    }),
    ...(view.losses.length === 0 ? {} : { losses: view.losses.map(lossWire) }),
    ...(view.scaling === undefined ? {} : { scaling: orderWire(view.scaling) }),
    ...(view.calendar === undefined ? {} : { calendar: calendarSchema.parse(view.calendar) }),
    ...(view.backups.size > 0 && { backups: sorted(view.backups).map(([, one]) => backupReportSchema.parse(one)) }),
    ...(view.revocations.size > 0 && { revocations: revocationsWire(view.revocations) }),
    ...(view.sizes !== undefined && { sizes: view.sizes }),
  });
}

/** Lists a field by the fragments that have it. */
function optionalField(view: ClusterView, field: keyof FragmentView, name: string): object {
  const entries = sorted(view.fragments).flatMap(([id, one]) => (one[field] === undefined ? [] : [[id, one[field]]]));
  return entries.length === 0 ? {} : { [name]: entries };
}

function settingsWire(view: ClusterView): object {
  return {
    indexes: sorted(view.nextIndex).map(([table, nextIndex]) => {
      return { table, nextIndex, indexes: view.tables.get(table)?.indexes?.map(indexWire) ?? [] };
    }),
    quotas: sorted(view.quotas).map(([, quota]) => quotaWire(quota)),
  };
}

export function decodeSnapshot(bytes: Bytes): Result<ClusterView> {
  const checked = decodeView(bytes);
  if (!checked.ok) return checked;
  const {
    nodes,
    tables,
    fragments,
    order,
    logStreams,
    profiles,
    moves,
    splits,
    merges,
    takenBases,
    splitCauses: causes,
    mergedBytes: merged,
    indexes,
    ...plain
  } = checked.value;
  const bases = new Map(takenBases.map(([right, parent, lsn]) => [right, { base: { parent, lsn } }]));
  const view: ClusterView = {
    ...emptyView(plain.partition),
    ...plain,
    nodes: new Map(nodes.map((node) => [node.id, node])),
    tables: new Map(tables.map((table) => [table.id, table])),
    fragments: new Map(fragments.map((fragment) => [fragment.id, fragment])),
    order: new Map(order),
    logHistories: new Map(plain.logHistories.map((history) => [history.fragment, history])),
    quotas: new Map(plain.quotas.map((quota) => [quota.group, quota])),
    profiles: new Map(profiles.map((profile) => [profile.name, profile])),
    backups: new Map(plain.backups.map((report) => [report.name, report])),
    moves: new Map(moves.map((move) => [move.id, move])),
    splits: new Map(splits.map((split) => [split.fragment, split])),
    merges: new Map(merges.map((merge) => [merge.left, merge])),
    taken: plain.taken.map((merge) => ({ ...merge, ...bases.get(merge.right) })),
  };
  for (const [id, splitCause] of causes) Object.assign(view.fragments.get(id) ?? {}, { splitCause });
  for (const [id, mergedBytes] of merged) Object.assign(view.fragments.get(id) ?? {}, { mergedBytes });
  for (const stored of indexes) setIndexes(view, stored.table, stored);
  for (const [number, text] of logStreams) applyStreamEntry(view, number, text);
  index(view);
  return ok(view);
}

/** XXH64 of the snapshot, in hexadecimal. It is equal in all processes that have applied the same records (I9). */
export function viewDigest(view: ClusterView, hash: Hash): string {
  return hash.h64(encodeSnapshot(view)).toString(16).padStart(16, "0");
}

/** Returns an independent copy. Bytes and table definitions are immutable and stay shared. */
export function copyView(view: ClusterView): ClusterView {
  const copy: ClusterView = {
    ...view,
    nodes: new Map([...view.nodes].map(([id, node]) => [id, { ...node }])),
    tables: new Map(view.tables),
    nextIndex: new Map(view.nextIndex),
    quotas: new Map(view.quotas),
    legacyTexts: new Map(view.legacyTexts),
    unreadable: { table: new Set(view.unreadable.table), quota: new Set(view.unreadable.quota) },
    fragments: new Map(
      [...view.fragments].map(([id, fragment]) => [
        id,
        { ...fragment, replicas: fragment.replicas.map((replica) => ({ ...replica })) },
      ]),
    ),
    order: new Map(view.order),
    logStreams: new Map(view.logStreams),
    logHistories: new Map(view.logHistories),
    incidents: [...view.incidents],
    losses: [...view.losses],
    profiles: new Map(view.profiles),
    backups: new Map(view.backups),
    revocations: new Map(view.revocations),
    moves: new Map([...view.moves].map(([id, move]) => [id, { ...move, phases: [...move.phases] }])),
    pastMoves: [...view.pastMoves],
    splits: new Map(view.splits),
    merges: new Map(view.merges),
    taken: [...view.taken],
    pastReshapes: [...view.pastReshapes],
    tableIds: new Map(),
    held: new Map(),
    moving: new Map(),
    merging: new Map(),
  };
  index(copy);
  return copy;
}

function index(view: ClusterView): void {
  for (const { id, name } of view.tables.values()) view.tableIds.set(name, id);
  for (const { id, replicas } of view.fragments.values()) for (const { node } of replicas) hold(view, node, id);
  for (const { id, fragment } of view.moves.values()) view.moving.set(fragment, id);
  for (const { left, right } of view.merges.values()) view.merging.set(right, left);
}

type Entry<K, V> = readonly [K, V];

function sorted<K extends string | number, V>(map: ReadonlyMap<K, V>): Entry<K, V>[] {
  return [...map].sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
}

function fragmentWire(fragment: FragmentView): unknown {
  const { replicas, base, replicasSpare } = fragment;
  const cells = fragmentSchema.cells({
    ...fragment,
    replicas: replicas.map(({ node, state }) => [node, state === "ready"]),
    base: base === undefined ? null : [base.parent, base.lsn, base.hash],
  });
  return replicasSpare > 0 ? cells : cells.slice(0, -1);
}

function policyWire({ isFree, chosen, ...view }: PolicyView): object {
  const choice = chosen === undefined ? undefined : chosenWire(chosen);
  return policyFields({ ...view, isFree: isFree === true ? true : undefined, chosen: choice });
}

/** One record of the snapshot stream. The parts of one snapshot follow each other without a gap. */
const partSchema = z
  .object({
    /** Ledger sequence of the view. */
    seq: count,
    index: count,
    count: z.int().min(1).max(4096),
    bytes: bytesSchema,
  })
  .refine(({ index, count }) => index < count);
export type SnapshotPart = Readonly<z.output<typeof partSchema>>;
const partHeadBytes = 256;

export function cutSnapshot(view: ClusterView, partBytes = limits.recordBytes - partHeadBytes): Bytes[] {
  const bytes = encodeSnapshot(view);
  const parts = Math.ceil(bytes.length / partBytes);
  return Array.from({ length: parts }, (_, at) =>
    pack({ seq: view.seq, index: at, count: parts, bytes: bytes.subarray(at * partBytes, (at + 1) * partBytes) }),
  );
}

export const decodeSnapshotPart = unpackerOf(partSchema, "a part of a snapshot");

/** Decodes a snapshot from all of its parts, given in order. */
export function joinSnapshot(parts: readonly SnapshotPart[]): Result<ClusterView> {
  return decodeSnapshot(joinBytes(...parts.map(({ bytes }) => bytes)));
}

function chosenWire({ change: { mode, risk }, why, atMs }: ChosenChange): object {
  return { change: { ...(mode === undefined ? {} : { mode }), ...(risk === undefined ? {} : { risk }) }, why, atMs };
}
