// Encodes the paged, compact cluster view that client libraries use as their location cache.
// Data not needed to find a replica (logs, incidents, terms) is omitted.

import { limits } from "../../base/config/limits.js";
import { baseClusterVersion } from "../../base/config/versions.js";
import { type Bytes, emptyBytes } from "../../base/kernel/bytes.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import { pack } from "../../base/kernel/msgpack.js";
import { isName } from "../../base/names/subjects.js";
import { emptyView } from "../../control/ledger/fold.js";
import { pointOf } from "../../control/ledger/history.js";
import type { AbsorbedFragment, Base } from "../../control/ledger/reshape.js";
import type { ClusterView, FragmentView, NodeView, ReplicaView } from "../../control/ledger/view.js";
import { isClaimedByPartition } from "../../data/query/claim-keys.js";
import type { IndexDef, KeySchema, KeyType, TableDef } from "../../data/table/table.js";
import { isTenantKey } from "../../data/table/tenant.js";
import { linesThatFit } from "./reply-page.js";

export const locationPageFragments = 1500;
/** The size of a page's fragments and tables. The rest of a message is left for the nodes and merges. */
const pageBytes = limits.replyBytes;

/** One page of the routing table of a control partition. */
export interface LocationPage {
  readonly partition: number;
  readonly partitions: number;
  readonly seq: number;
  /** Absent from an older router at cluster version 2. */
  readonly clusterVersion?: number;
  /** With `seq`, these identify the view (`ledger/history.ts`). Routers before release 0.4 send neither. */
  readonly createdMs?: number;
  readonly history?: string;
  readonly nodes: readonly NodeView[];
  readonly tables: readonly TableDef[];
  readonly fragments: readonly FragmentView[];
  /** Recent merges, which watchers of absorbed fragments need. */
  readonly taken: readonly AbsorbedFragment[];
  /** Fragments to skip to get the next page; 0 when this was the last. */
  readonly next: number;
}

export function encodeLocations(view: ClusterView, skip: number): unknown {
  const all: FragmentView[] = [];
  for (const ids of view.order.values()) {
    for (const id of ids) {
      const fragment = view.fragments.get(id);
      if (fragment !== undefined) all.push(fragment);
    }
  }
  const { tables, page } = cutPage(view, all.slice(skip, skip + locationPageFragments), skip === 0);
  const next = skip + page.length < all.length ? skip + page.length : 0;
  return [
    view.partition,
    view.partitions,
    view.seq,
    [...view.nodes.values()].map((node) => [
      node.id,
      node.zone,
      node.weight,
      node.state === "up",
      node.draining,
      // Libraries of 0.2 read this as support for transactions.
      true,
      ...(node.protocolVersion === undefined ? [] : [node.protocolVersion]),
    ]),
    tables.map(tableOut),
    page,
    next,
    view.taken.map(({ right, left, lsn, rightLsn, changedLsn, base }) => [
      right,
      left,
      lsn,
      rightLsn,
      changedLsn,
      ...(base === undefined ? [] : [[base.parent, base.lsn]]),
    ]),
    view.clusterVersion,
    identityOut(view, tables),
  ];
}

/**
 * Libraries before release 0.4 take the tables from the first page. Only if they do not fit there does each table
 * accompany its first fragment.
 */
function cutPage(
  view: ClusterView,
  fragments: readonly FragmentView[],
  isFirst: boolean,
): { readonly tables: readonly TableDef[]; readonly page: readonly unknown[] } {
  const all = [...view.tables.values()];
  const tablesBytes = pack(all.map(tableOut)).length;
  if (tablesBytes <= pageBytes)
    return {
      tables: isFirst ? all : [],
      page: linesThatFit(fragments, fragmentOut, pageBytes - (isFirst ? tablesBytes : 0)),
    };
  const begunBy = ({ id, table }: FragmentView): TableDef[] => {
    const def = view.tables.get(table);
    return def !== undefined && view.order.get(table)?.[0] === id ? [def] : [];
  };
  const lines = linesThatFit(
    fragments,
    (fragment) => [fragmentOut(fragment), begunBy(fragment).map(tableOut)],
    pageBytes,
  );
  return { tables: fragments.slice(0, lines.length).flatMap(begunBy), page: lines.map(([fragment]) => fragment) };
}

function identityOut(view: ClusterView, tables: readonly TableDef[]): readonly unknown[] {
  return [view.createdMs, pointOf(view).history, tables.map(({ history }) => history ?? null)];
}

function tableOut(table: TableDef): readonly unknown[] {
  const { id, name, partitioning, key, replicas } = table;
  return [id, name, partitioning, key.partition, key.sort ?? null, replicas, ...settingsOut(table)];
}

function fragmentOut(fragment: FragmentView): readonly unknown[] {
  return [
    fragment.id,
    fragment.table,
    fragment.from,
    fragment.to ?? null,
    fragment.group,
    fragment.epoch,
    fragment.primary,
    fragment.activatedEpoch,
    fragment.replicas.map((replica) => [replica.node, replica.state === "ready"]),
    fragment.base === undefined ? null : [fragment.base.parent, fragment.base.lsn],
  ];
}

/** Empty for a table without TTL, indexes or tenant key. */
function settingsOut({ ttlMs, indexes, valuesOf, tenantKey }: TableDef): readonly unknown[] {
  if (indexes === undefined && valuesOf === undefined && tenantKey === undefined)
    return ttlMs === undefined ? [] : [ttlMs];
  // Hidden from libraries of 0.2, which would compute other claims, take the real ones for stale and release them.
  const isLater = (index: IndexDef): boolean => index.caseInsensitive === true || isClaimedByPartition(index);
  const kept = (indexes ?? []).filter((index) => !isLater(index)).map(indexOut);
  const later = (indexes ?? []).filter(isLater).map(indexOut);
  if (later.length > 0) return [ttlMs ?? null, kept, valuesOf ?? null, tenantKey ?? null, later];
  if (tenantKey !== undefined) return [ttlMs ?? null, kept, valuesOf ?? null, tenantKey];
  return valuesOf === undefined ? [ttlMs ?? null, kept] : [ttlMs ?? null, kept, valuesOf];
}

/**
 * The fifth element is always false: libraries of 0.2 read it as `enforced`, and would then look up nulls, which unique
 * indexes no longer contain.
 */
function indexOut(index: IndexDef): readonly unknown[] {
  const { id, name, fields, values, enforced, caseInsensitive, unicode, entersLists } = index;
  // Libraries before 0.5 would look a value up without its partition key. The primaries tell them what to claim.
  if (isClaimedByPartition(index))
    return [id, name, fields, null, false, enforced === true, caseInsensitive === true, true, null, false, values];
  if (entersLists) return [id, name, fields, null, false, false, caseInsensitive === true, true, null, true];
  // Libraries of 0.3 fold case differently. If they knew the hidden table, they would miss rows and release valid claims.
  if (caseInsensitive === true)
    return [id, name, fields, null, false, enforced === true, true, unicode === true, values ?? null];
  if (values === undefined) return [id, name, fields];
  return [id, name, fields, values, false, enforced === true, ...(unicode ? [false, true] : [])];
}

export function decodeLocations(body: unknown): Result<LocationPage> {
  if (!Array.isArray(body)) return notLocations;
  const [
    partition,
    partitions,
    seq,
    nodes,
    tables,
    fragments,
    next,
    taken = [],
    clusterVersion,
    identity,
  ]: readonly unknown[] = body;
  if (!isCount(partition) || !isCount(partitions) || !isCount(seq) || !isCount(next)) return notLocations;
  const nodeList = listOf(nodes, nodeFrom);
  const tableList = listOf(tables, tableFrom);
  const fragmentList = listOf(fragments, fragmentFrom);
  const takenList = listOf(taken, takenFrom);
  if (nodeList === undefined || tableList === undefined || fragmentList === undefined || takenList === undefined)
    return notLocations;
  const lists = { nodes: nodeList, ...identityFrom(identity, tableList), fragments: fragmentList, taken: takenList };
  return ok({ partition, partitions, seq, ...lists, next, ...(isCount(clusterVersion) && { clusterVersion }) });
}

function identityFrom(
  given: unknown,
  tables: readonly TableDef[],
): Pick<LocationPage, "createdMs" | "history" | "tables"> {
  const [createdMs, history, ofTables]: readonly unknown[] = Array.isArray(given) ? given : [];
  if (typeof createdMs !== "number" || typeof history !== "string" || !Array.isArray(ofTables)) return { tables };
  const identified = tables.map((table, at) =>
    typeof ofTables[at] === "string" ? { ...table, history: ofTables[at] } : table,
  );
  return { createdMs, history, tables: identified };
}

export function isSameView(a: LocationPage, b: LocationPage): boolean {
  return a.seq === b.seq && (a.history ?? "") === (b.history ?? "");
}

/** Builds a partial view from all pages of one view. */
export function viewOfPages(pages: readonly LocationPage[]): ClusterView {
  const first = pages[0];
  const view = emptyView(first?.partition ?? 0);
  view.seq = first?.seq ?? 0;
  view.clusterVersion = first?.clusterVersion ?? baseClusterVersion;
  view.partitions = first?.partitions ?? 0;
  view.createdMs = first?.createdMs ?? 0;
  if (first?.history) view.histories = [{ id: first.history, after: 0 }];
  for (const node of first?.nodes ?? []) view.nodes.set(node.id, node);
  for (const table of pages.flatMap((page) => page.tables)) {
    view.tables.set(table.id, table);
    view.tableIds.set(table.name, table.id);
    view.order.set(table.id, []);
  }
  view.taken.push(...(first?.taken ?? []));
  for (const fragment of pages.flatMap((page) => page.fragments)) {
    view.fragments.set(fragment.id, fragment);
    view.order.get(fragment.table)?.push(fragment.id);
  }
  return view;
}

const notLocations = fail(
  "UNDECODABLE",
  "the fragment locations cannot be decoded; the router may run an incompatible version",
);
const keyTypes: readonly string[] = ["string", "number", "date", "bytes", "tuple", "any"] satisfies KeyType[];

function isCount(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
}

function isBytes(value: unknown): value is Bytes {
  return value instanceof Uint8Array;
}

function isKeyType(value: unknown): value is KeyType {
  return typeof value === "string" && keyTypes.includes(value);
}

function listOf<T>(value: unknown, decode: (item: readonly unknown[]) => T | undefined): T[] | undefined {
  if (!Array.isArray(value)) return undefined;
  const list: T[] = [];
  for (const item of value) {
    const decoded = Array.isArray(item) ? decode(item) : undefined;
    if (decoded === undefined) return undefined;
    list.push(decoded);
  }
  return list;
}

function nodeFrom([id, zone, weight, up, draining, _hasTransactions, version]: readonly unknown[]):
  | NodeView
  | undefined {
  if (!isName(id) || typeof zone !== "string" || typeof weight !== "number") return undefined;
  return {
    id,
    zone,
    weight,
    storeId: "",
    bootCount: 0,
    incarnation: "",
    ...(isCount(version) && { protocolVersion: version }),
    state: up === true ? "up" : "down",
    draining: draining === true,
    drainedBy: "",
    downSinceMs: 0,
  };
}

/** Decodes only the index fields that routers need. */
function indexFrom(item: readonly unknown[]): IndexDef | undefined {
  const [
    id,
    name,
    fields,
    plain,
    wasEnforced,
    isEnforced = wasEnforced,
    caseInsensitive,
    unicode,
    values = plain,
    entersLists,
    partitionValues,
  ] = item;
  const paths = listOf(fields, (path) => (path.every((part) => typeof part === "string") ? path : undefined));
  if (!isCount(id) || typeof name !== "string" || paths === undefined) return undefined;
  const index: IndexDef = { id, name, fields: paths, ...(caseInsensitive === true && { caseInsensitive }) };
  const hidden = partitionValues ?? values;
  if (typeof hidden !== "string") return entersLists === true ? { ...index, entersLists } : index;
  return {
    ...index,
    unique: partitionValues === hidden ? "partition" : "table",
    values: hidden,
    ...(isEnforced === true ? { enforced: isEnforced } : {}),
    ...(unicode === true && { unicode }),
  };
}

function tableFrom(item: readonly unknown[]): TableDef | undefined {
  const [id, name, partitioning, partition, sort, replicas, ttlMs, kept, valuesOf, tenantKey, later] = item;
  if (!isCount(id) || !isName(name) || !isCount(replicas) || !isKeyType(partition)) return undefined;
  if (partitioning !== "hash" && partitioning !== "range") return undefined;
  const key: KeySchema = isKeyType(sort) ? { partition, sort } : { partition };
  const indexes = listOf(kept, indexFrom)
    ?.concat(listOf(later, indexFrom) ?? [])
    .sort((a, b) => a.id - b.id);
  return {
    ...{ id, name, partitioning, key, replicas },
    ...(isCount(ttlMs) ? { ttlMs } : {}),
    ...(indexes === undefined || indexes.length === 0 ? {} : { indexes }),
    ...(typeof valuesOf === "string" ? { valuesOf } : {}),
    ...(isTenantKey(tenantKey) ? { tenantKey } : {}),
  };
}

function fragmentFrom(item: readonly unknown[]): FragmentView | undefined {
  const [id, table, from, to, group, epoch, primary, activatedEpoch, replicas, base] = item;
  if (!isCount(id) || !isCount(table) || !isCount(group) || !isCount(epoch) || !isCount(activatedEpoch))
    return undefined;
  if (!isBytes(from) || !isName(primary)) return undefined;
  const copies = listOf(replicas, replicaFrom);
  if (copies === undefined) return undefined;
  return {
    id,
    table,
    from: from.length === 0 ? emptyBytes : from,
    to: isBytes(to) ? to : undefined,
    group,
    epoch,
    primary,
    activatedEpoch,
    activatedLsn: 0,
    replicas: copies,
    replicasWanted: 0,
    replicasSpare: 0,
    base: baseFrom(base),
    reshaped: false,
  };
}

/** The record hash is omitted, because only replicas need it. */
function baseFrom(value: unknown): Base | undefined {
  if (!Array.isArray(value)) return undefined;
  const [parent, lsn] = value as readonly unknown[];
  return isCount(parent) && isCount(lsn) ? { parent, lsn, hash: emptyBytes } : undefined;
}

function takenFrom([right, left, lsn, rightLsn, changedLsn, origin]: readonly unknown[]): AbsorbedFragment | undefined {
  if (!isCount(right) || !isCount(left) || !isCount(lsn) || !isCount(rightLsn) || !isCount(changedLsn))
    return undefined;
  const base = baseFrom(origin);
  return { right, left, group: 0, lsn, rightLsn, changedLsn, ...(base === undefined ? {} : { base }) };
}

function replicaFrom([node, ready]: readonly unknown[]): ReplicaView | undefined {
  return isName(node) ? { node, state: ready === true ? "ready" : "joining" } : undefined;
}
