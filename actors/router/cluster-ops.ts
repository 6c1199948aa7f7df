// Handlers for the `foreshard.query._cluster.<op>` operations that a router serves itself, mostly from its view.

import { encodeLocations } from "../../src/api/protocol/location-codec.js";
import type { BodyOf, OperationsAt } from "../../src/api/protocol/operations.js";
import type { HotKeys } from "../../src/api/protocol/peer.js";
import { linesThatFit, replyBytesOf, tablesPage } from "../../src/api/protocol/reply-page.js";
import { limits } from "../../src/base/config/limits.js";
import { toHex } from "../../src/base/kernel/bytes.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import { fail, fault, ok, type Result } from "../../src/base/kernel/fault.js";
import { isName, partitionOfFragment, streams } from "../../src/base/names/subjects.js";
import type { Incident, Loss } from "../../src/control/ledger/event.js";
import { profileSchema } from "../../src/control/ledger/event.js";
import { relationOf } from "../../src/control/ledger/history.js";
import { incidentsKept, isOpen } from "../../src/control/ledger/incidents.js";
import { versionOf } from "../../src/control/ledger/node-versions.js";
import { revocationKey, revokedAtMs } from "../../src/control/ledger/revocations.js";
import type { ClusterView, FragmentView, NodeView } from "../../src/control/ledger/view.js";
import { mainWriters } from "../../src/control/placement/log-streams.js";
import { ownedKeys } from "../../src/control/quota/quota.js";
import { pathText } from "../../src/data/query/path.js";
import { keyOfPosition } from "../../src/data/table/key.js";
import type { IndexDef, KeyValue, RowKey, TableDef } from "../../src/data/table/table.js";
import { calendarOf, daysOf } from "../../src/prediction/calendar/days.js";
import type { SpecialCalendar } from "../../src/prediction/forecast/calendar.js";
import { scheduleError } from "../../src/prediction/forecast/profile.js";
import { decodeProfile } from "../../src/prediction/forecast/profile-form.js";
import { unknownTable } from "./errors.js";
import { announceEvent, showOutlook } from "./expect.js";
import type { Leaders } from "./leaders.js";
import type { Locations } from "./locations.js";
import { listLocks } from "./locks.js";
import type { NodeSurvey } from "./node-survey.js";
import { profileLines } from "./profile-lines.js";
import { listJournalTables, readJournal } from "./queries/journal.js";
import { exportUpdates, importUpdates } from "./queries/saved-updates.js";
import { listQueries } from "./query-statistics.js";
import { askReplica } from "./replica-files.js";
import type { PendingRequest } from "./request-tracker.js";
import type { Services } from "./services.js";
import type { StartSubrequest } from "./subrequests.js";
import type { TableChanges } from "./table-changes.js";
import type { Transactions } from "./transactions/coordinator.js";
import type { Drains, Drop } from "./transactions/drain.js";

// Reports revocations of tenant credentials, from a view that includes all that were completed before the request.

const revocationsPerPage = 10_000;
const notLoaded = fault("UNAVAILABLE", "the router has not read the ledger yet; try again");

function reportRevocation(
  { barrier, locations, tracker }: Services,
  pending: PendingRequest,
  { tenant, id }: BodyOf<"tenantRevocation">,
): Effects {
  return barrier.wait(pending, 0, () => {
    const [view] = locations.views();
    if (view === undefined) return tracker.reject(pending, notLoaded);
    const isIdRevoked = id !== undefined && view.revocations.has(revocationKey(tenant, id));
    return tracker.reply(pending, { revokedAtMs: revokedAtMs(view, tenant), isIdRevoked });
  });
}

/** Pages are ordered by key, so a revocation that is added meanwhile cannot hide another. */
function exportRevocations(
  { barrier, locations, tracker }: Services,
  pending: PendingRequest,
  { after = "", unless }: BodyOf<"exportRevocations">,
): Effects {
  return barrier.wait(pending, 0, () => {
    const all = [...(locations.views()[0]?.revocations ?? [])].map(([key, { atMs }]) => [key, atMs] as const);
    // Every change moves an entry to the end.
    const revision = [all.length, ...(all.at(-1) ?? [])].join(":");
    if (revision === unless) return tracker.reply(pending, { revision });
    const rest = all.filter(([key]) => key > after).sort(([a], [b]) => (a < b ? -1 : 1));
    const next = rest.length > revocationsPerPage ? rest[revocationsPerPage - 1]?.[0] : null;
    return tracker.reply(pending, { revision, revocations: rest.slice(0, revocationsPerPage), next });
  });
}

export interface ClusterServices extends Services {
  readonly leaders: Leaders;
  readonly tableChanges: TableChanges;
  readonly survey: NodeSurvey;
  readonly drains: Drains;
  readonly startSubrequest: StartSubrequest;
  readonly transactions: Transactions;
}

export type ClusterOps = {
  readonly [O in OperationsAt<"router">]: (
    services: ClusterServices,
    pending: PendingRequest,
    body: BodyOf<O>,
    context: Context,
  ) => Effects;
};

export const clusterOps: ClusterOps = {
  ping: ({ tracker, config }, pending) => tracker.reply(pending, { pong: true, router: config.id }),
  tables({ tracker, locations }, pending, { after }) {
    const tables = locations.views().flatMap(tablesOf);
    tables.sort((a, b) => (a.name < b.name ? -1 : 1));
    return tracker.reply(pending, tablesPage(tables, after));
  },
  table: onTable,
  nodes: ({ tracker, locations }, pending) => tracker.reply(pending, nodesOf(locations.views())),
  fragments: onFragments,
  ring: ({ tracker, locations }, pending) => tracker.reply(pending, { ring: ringOf(locations.views()) }),
  view: serveView,
  incidents: ({ tracker, locations }, pending) => tracker.reply(pending, { incidents: incidentsOf(locations.views()) }),
  hot: (services, pending, { table }) => listHotKeys(services, pending, table ?? undefined),
  queries: listQueries,
  transactions: listLocks,
  pauseTransactions: requestPause,
  journalTables: (services, pending, { after }) => listJournalTables(services, pending, tableLine, after),
  journal: readJournal,
  exportUpdates,
  importUpdates,
  describeFragment: (services, pending, body) =>
    askReplica(services, pending, body, (fragment) => ({ kind: "describe", fragment })),
  offerFiles: (services, pending, body) =>
    askReplica(services, pending, body, (fragment) => ({ ...body, kind: "checkpoint", fragment })),
  acceptFiles: (services, pending, body) =>
    askReplica(services, pending, body, (fragment) => ({ ...body, kind: "upload", fragment })),
  loadFiles: (services, pending, body) =>
    askReplica(services, pending, body, (fragment) => ({ ...body, kind: "load", fragment })),
  createTable: ({ tableChanges }, pending, body, context) => tableChanges.createTable(pending, body, context),
  alterTable: ({ tableChanges }, pending, body, context) => tableChanges.alterTable(pending, body, context),
  dropTable({ tableChanges, drains }, pending, body, context) {
    const drop: Drop = (later, drained) => tableChanges.dropTable(pending, body.name, later, drained);
    return body.force === true ? drop(context) : drains.start(pending, body.name, drop, context);
  },
  split: ({ tableChanges }, pending, body, context) => tableChanges.split(pending, body, context),
  merge: ({ tableChanges }, pending, body, context) => tableChanges.merge(pending, body, context),
  profiles: ({ tracker, locations }, pending, _body, { wallMs }) =>
    tracker.reply(pending, { profiles: profileLines(locations.views(), wallMs) }),
  calendar: ({ tracker, locations }, pending) => tracker.reply(pending, calendarReply(locations.views()[0])),
  setCalendar({ tracker, leaders }, pending, body, context) {
    const decoded = decodeCalendar(body);
    if (!decoded.ok) return tracker.reject(pending, decoded.fault);
    const calendar = decoded.value;
    const done = (): Effects => tracker.reply(pending, { timeZone: calendar.timeZone, days: calendar.periods.length });
    const request = { kind: "setCalendar", calendar } as const;
    return leaders.submit({ pending, partition: 0, request, changes: true, done }, context);
  },
  putProfile: onPutProfile,
  expect: announceEvent,
  outlook: showOutlook,
  exportPlanning,
  importProfile,
  setQuota: onSetQuota,
  tenantRevocation: reportRevocation,
  exportRevocations,
};

function onSetQuota(
  { tracker, locations, leaders }: ClusterServices,
  pending: PendingRequest,
  { group, perSecond, rows, bytes, keys }: BodyOf<"setQuota">,
  context: Context,
): Effects {
  // A quota outlives its tables, so the keys that it already has are always valid.
  const held = locations.views()[0]?.quotas.get(group)?.keys ?? [];
  for (const key of [keys].flat()) {
    const table = typeof key === "string" && !held.includes(key) ? ownedKeys(key).table : undefined;
    if (table !== undefined && isName(table) && locations.table(table) === undefined)
      return tracker.reject(pending, unknownTable(table));
  }
  const request = { kind: "setQuota", group, perSecond, rows, bytes, keys } as const;
  const done = (): Effects => tracker.reply(pending, { group });
  return leaders.submit({ pending, partition: 0, request, changes: true, done }, context);
}

function onPutProfile(
  { tracker, locations, leaders, hash }: ClusterServices,
  pending: PendingRequest,
  body: BodyOf<"putProfile">,
  context: Context,
): Effects {
  const profile = decodeProfile(body, (name) => locations.table(name)?.def, hash, context.wallMs);
  if (!profile.ok) return tracker.reject(pending, profile.fault);
  const request = { kind: "putProfile", profile: profile.value } as const;
  const done = (): Effects => tracker.reply(pending, { profile: profile.value.name });
  return leaders.submit({ pending, partition: 0, request, changes: true, done }, context);
}

const fragmentsPerPage = 2000;

function tablesOf(view: ClusterView) {
  // The internal tables of unique indexes are not listed.
  const tables = [...view.tables.values()].filter(({ valuesOf }) => valuesOf === undefined);
  return tables.map((table) => tableLine(view, table));
}

function tableLine(view: ClusterView, table: TableDef) {
  const fragments = fragmentsOf(view, table.id);
  return {
    name: table.name,
    partitioning: table.partitioning,
    key: table.key,
    replicas: table.replicas,
    fragments: fragments.length,
    serving: fragments.filter((fragment) => fragment.activatedEpoch === fragment.epoch).length,
    ...(table.ttlMs === undefined ? {} : { ttlMs: table.ttlMs }),
    ...(table.tenantKey === undefined ? {} : { tenantKey: table.tenantKey }),
    ...(table.partitionSplits && { partitionSplits: true }),
    ...(table.schema === undefined ? {} : { schema: JSON.parse(table.schema) }),
    ...(table.indexes === undefined ? {} : { indexes: table.indexes.map(indexLine) }),
  };
}

function indexLine({ name, fields, unique, caseInsensitive }: IndexDef): object {
  return { name, fields: fields.map(pathText), unique: unique ?? null, ...(caseInsensitive && { caseInsensitive }) };
}

function fragmentsOf(view: ClusterView, table: number): FragmentView[] {
  return (view.order.get(table) ?? []).flatMap((id) => view.fragments.get(id) ?? []);
}

function onTable(services: Services, pending: PendingRequest, { name }: BodyOf<"table">): Effects {
  const located = services.locations.table(name);
  const view = services.locations.views().find(({ partition }) => partition === located?.partition);
  if (located === undefined || view === undefined || located.def.valuesOf !== undefined)
    return services.tracker.reject(pending, unknownTable(name));
  const fragments = fragmentsOf(view, located.def.id).slice(0, fragmentsPerPage);
  const table = { ...tableLine(view, located.def), partition: view.partition };
  return services.tracker.reply(pending, {
    table,
    fragments: linesThatFit(
      fragments,
      (one) => fragmentLine(located.def, one),
      limits.replyBytes - replyBytesOf(table),
    ),
    // Tells an incremental backup whether its cursor comes from this cluster.
    clusterCreatedMs: view.createdMs,
  });
}

function fragmentLine(table: TableDef, fragment: FragmentView) {
  return {
    id: fragment.id,
    table: table.name,
    from: fragment.from.length === 0 ? null : boundText(table, fragment.from),
    to: fragment.to === undefined ? null : boundText(table, fragment.to),
    epoch: fragment.epoch,
    primary: fragment.primary,
    serving: fragment.activatedEpoch === fragment.epoch,
    replicas: fragment.replicas.map(({ node, state }) => ({ node, state })),
    /** The desired number of replicas. */
    wanted: fragment.replicasWanted > 0 ? fragment.replicasWanted : table.replicas,
  };
}

/** Formats a fragment bound as a key if possible, otherwise as hexadecimal bytes. */
export function boundText(table: TableDef, position: Uint8Array): KeyValue | RowKey | string {
  const key =
    table.partitioning === "range" ? keyOfPosition({ ...table, key: { partition: "any" } }, position) : undefined;
  return key?.ok === true && key.value.length === 1 ? key.value[0] : `0x${toHex(position)}`;
}

function onFragments(services: Services, pending: PendingRequest, { table: name, skip }: BodyOf<"fragments">): Effects {
  if (typeof name === "string" && services.locations.table(name) === undefined)
    return services.tracker.reject(pending, unknownTable(name));
  const all = services.locations
    .views()
    .flatMap((view) =>
      [...view.tables.values()]
        .filter((table) => name == null || table.name === name)
        .flatMap((table) => fragmentsOf(view, table.id).map((fragment) => ({ table, fragment }))),
    );
  const page = linesThatFit(all.slice(skip, skip + fragmentsPerPage), ({ table, fragment }) =>
    fragmentLine(table, fragment),
  );
  return services.tracker.reply(pending, {
    fragments: page,
    next: skip + page.length < all.length ? skip + page.length : null,
  });
}

interface NodeLine {
  readonly id: string;
  readonly zone: string;
  readonly weight: number;
  readonly state: string;
  /** Identifies the node's current or most recent process. */
  readonly incarnation: string;
  readonly protocolVersion: number;
  readonly draining: boolean;
  primaries: number;
  replicas: number;
}

/** Lists the nodes with their replica counts across all partitions. */
function nodeLines(views: readonly ClusterView[]): NodeLine[] {
  const lines = new Map<string, NodeLine>();
  for (const view of views)
    for (const node of view.nodes.values()) if (!lines.has(node.id)) lines.set(node.id, emptyLine(node));
  for (const view of views) {
    for (const fragment of view.fragments.values()) {
      const primary = lines.get(fragment.primary);
      if (primary !== undefined) primary.primaries++;
      for (const replica of fragment.replicas) {
        const line = lines.get(replica.node);
        if (line !== undefined) line.replicas++;
      }
    }
  }
  return [...lines.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
}

function emptyLine(node: NodeView): NodeLine {
  const { id, zone, weight, state, incarnation, draining } = node;
  return {
    id,
    zone,
    weight,
    state,
    incarnation,
    protocolVersion: versionOf(node),
    draining,
    primaries: 0,
    replicas: 0,
  };
}

function nodesOf(views: readonly ClusterView[]): object {
  return {
    nodes: nodeLines(views),
    logWriters: views.flatMap(({ fragments }) =>
      mainWriters(fragments.values()).map(({ group, primary }) => ({ stream: streams.log(group), node: primary })),
    ),
    partitions: views.map(({ partition, term, leader, seq, clusterVersion }) => ({
      partition,
      term,
      leader,
      seq,
      clusterVersion,
    })),
  };
}

function ringOf(views: readonly ClusterView[]): object[] {
  const lines = nodeLines(views);
  const weights = lines.reduce((sum, line) => sum + (line.state === "up" && !line.draining ? line.weight : 0), 0);
  const replicas = lines.reduce((sum, line) => sum + line.replicas, 0);
  return lines.map((line) => ({
    ...line,
    wantedShare: line.state === "up" && !line.draining && weights > 0 ? line.weight / weights : 0,
    share: replicas === 0 ? 0 : line.replicas / replicas,
  }));
}

/** An incident as reported to clients. The ledger stores node failures separately from incidents. */
type IncidentReport = Omit<Incident, "what" | "subtype"> & { readonly what: string };
export const nodeLost = "nodeLost";

function lossReport({ node, atMs, isBack }: Loss): IncidentReport {
  const note = `${node} stopped responding (killed, crashed, stalled or disconnected); ${isBack ? "it has rejoined" : "it has not rejoined yet"}`;
  return { atMs, node, what: nodeLost, outcome: isBack ? "healed" : "noticed", fragments: [], note };
}

function incidentsOf(views: readonly ClusterView[]): IncidentReport[] {
  // Each partition's leader records the same loss.
  const [first] = views;
  const incidents = views
    .flatMap((view) => view.incidents)
    .map(({ subtype, ...incident }): IncidentReport => ({ ...incident, what: subtype ?? incident.what }));
  const listed = [...incidents, ...(first?.losses ?? []).map(lossReport)]
    .sort((a, b) => Number(isOpen(b)) - Number(isOpen(a)) || b.atMs - a.atMs)
    .slice(0, incidentsKept);
  return [...linesThatFit(listed, (one) => one)].sort((a, b) => b.atMs - a.atMs);
}

// Handles the operations that set and show the calendar of special days.

function decodeCalendar({ timeZone, days }: BodyOf<"setCalendar">): Result<SpecialCalendar> {
  const calendar = calendarOf({
    timeZone: timeZone ?? "UTC",
    days: days.map((day) => (typeof day === "string" ? { from: day } : day)),
  });
  return calendar.ok ? ok(calendar.value) : fail("BAD_REQUEST", calendar.why);
}

function calendarReply(view: ClusterView | undefined): object {
  return { calendar: view?.calendar === undefined ? null : daysOf(view.calendar) };
}

// Collects the most frequently requested keys from all nodes, for one table or all.

const maxFragments = 200;

function listHotKeys(
  { tracker, locations, survey }: Services & { readonly survey: NodeSurvey },
  pending: PendingRequest,
  name: string | undefined,
): Effects {
  const table = name === undefined ? undefined : locations.table(name);
  if (name !== undefined && table === undefined) return tracker.reject(pending, unknownTable(name));
  const which = table === undefined ? null : { partition: table.partition, id: table.def.id };
  return survey.ask(pending, { kind: "hot", table: which }, (answers, silent) => {
    const found = answers.flatMap(({ node, reply }) =>
      "hot" in reply ? reply.hot.map((hot) => ({ ...hot, primary: node })) : [],
    );
    const lines = found
      .sort((a, b) => b.perSecond - a.perSecond || a.fragment - b.fragment)
      .slice(0, maxFragments)
      .flatMap((hot) => lineOf(locations, hot) ?? []);
    return tracker.reply(pending, { fragments: linesThatFit(lines, (line) => line), silent });
  });
}

function lineOf(
  locations: Locations,
  { fragment, primary, perSecond, keys }: HotKeys & { readonly primary: string },
): object | undefined {
  const view = locations.views().find(({ partition }) => partition === partitionOfFragment(fragment));
  const table = view?.tables.get(view.fragments.get(fragment)?.table ?? -1);
  if (table === undefined) return undefined;
  const hotKeys = keys.flatMap(([position, share]) => {
    const key = keyOfPosition(table, position);
    if (!key.ok) return [];
    const [only] = key.value;
    return [{ key: key.value.length === 1 ? only : key.value, share, perSecond: share * perSecond }];
  });
  return { fragment, table: table.name, primary, perSecond, keys: hotKeys };
}

// Pauses new transactions on all nodes and reports whether all locks have been released, for a consistent snapshot.

function requestPause(
  services: Services & { readonly survey: NodeSurvey },
  pending: PendingRequest,
  { token, forMs, tables }: BodyOf<"pauseTransactions">,
): Effects {
  const { tracker, locations, survey } = services;
  return survey.ask(pending, { kind: "pause", token, forMs }, (answers, silent) => {
    const paused = answers.flatMap(({ reply }) => ("paused" in reply ? reply.paused : []));
    const free = new Set(paused.flatMap(({ quiet }) => quiet));
    // No node reports a fragment whose primary is changing, so such a fragment counts as locked.
    const quiet = locations
      .views()
      .flatMap((view) => [...view.fragments.values()].filter(({ table }) => isSelected(view.tables.get(table)?.name)))
      .every(({ id }) => free.has(id));
    const isComplete = silent.length === 0 && locations.ready();
    return tracker.reply(pending, {
      quiet: quiet && isComplete,
      kept: isComplete && paused.every(({ kept }) => kept),
    });
  });

  function isSelected(table: string | undefined): boolean {
    return tables == null || (table !== undefined && tables.includes(table));
  }
}

// Exports and imports the planner's settings in their stored form, for backups.

function exportPlanning(
  { barrier, locations, tracker }: Services,
  pending: PendingRequest,
  { skip }: BodyOf<"exportPlanning">,
): Effects {
  return barrier.wait(pending, 0, () => {
    const views = locations.views();
    const all = views.flatMap(({ profiles, pastReshapes }) => [
      ...[...profiles.values()].sort((a, b) => (a.name < b.name ? -1 : 1)).map((profile) => ({ profile })),
      ...pastReshapes.map((reshape) => ({ reshape })),
    ]);
    const items = linesThatFit(all.slice(skip), (item) => item);
    const stored = views[0]?.policy;
    return tracker.reply(pending, {
      ...(stored && { policy: { fields: stored.policy, isFree: stored.isFree === true } }),
      items,
      next: skip + items.length < all.length ? skip + items.length : null,
    });
  });
}

/** Like a stored profile, it may name tables that do not exist. */
function importProfile(
  { leaders, tracker }: Services & { readonly leaders: Leaders },
  pending: PendingRequest,
  body: BodyOf<"importProfile">,
  context: Context,
): Effects {
  const profile = profileSchema.safeParse(body.profile).data;
  const problem = profile && profile.atMs === undefined ? scheduleError(profile.schedule, profile.timeZone) : undefined;
  if (profile === undefined || problem !== undefined)
    return tracker.reject(pending, fault("BAD_PROFILE", problem ?? "this is not an exported profile; use putProfile"));
  const done = (): Effects => tracker.reply(pending, { profile: profile.name });
  const request = { kind: "putProfile", profile } as const;
  return leaders.submit({ pending, partition: 0, request, changes: true, done }, context);
}

// Serves the pages of a view to client libraries (`edge-views.ts`).
// A client's view is declared obsolete only after this router has read the ledger to its end, because routers lag.

function serveView(services: Services, pending: PendingRequest, body: BodyOf<"view">): Effects {
  return serve(services, pending, body, false);
}

function serve(services: Services, pending: PendingRequest, body: BodyOf<"view">, isCurrent: boolean): Effects {
  const { tracker, locations, barrier } = services;
  const { partition, seq, skip, latest, held } = body;
  const view = locations.views().find((candidate) => candidate.partition === partition);
  if (view === undefined || view.partitions === 0)
    return tracker.reject(
      pending,
      fault("UNAVAILABLE", `this router has no view of partition ${partition} yet; try again`),
    );
  const replaces = held !== undefined && relationOf(held, view) !== "included";
  if ((latest === true || replaces) && !isCurrent)
    return barrier.wait(pending, partition, () => serve(services, pending, body, true), body.seenSeq);
  if (seq > 0 && view.seq <= seq && !replaces) return tracker.reply(pending, { unchanged: true, seq: view.seq });
  return tracker.reply(pending, { view: encodeLocations(view, skip), ...(replaces && { replaces }) });
}
