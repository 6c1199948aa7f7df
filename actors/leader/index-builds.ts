// Follows index builds in the replicas' heartbeats, and records their results.
// - A unique index becomes enforced once each primary, and each follower that is up, has validated its rows. A follower
//   that returns builds the index then, and accepts no write that depends on it before. A duplicate fails the build.
// - An index of an earlier release counts as rebuilt once each primary has rechecked its rows. A duplicate is reported,
//   and the index stays enforced.

import type { IndexStatus, ReplicaStatus } from "../../src/api/protocol/control.js";
import { isReshaping } from "../../src/control/ledger/fold.js";
import { maxNoteLength, type Task } from "../../src/control/ledger/incidents.js";
import type { ClusterView, FragmentView } from "../../src/control/ledger/view.js";
import type { IndexDef, TableDef } from "../../src/data/table/table.js";
import type { Draft } from "./draft.js";
import type { LeaderState } from "./state.js";

/** What one replica reports of an index. */
export interface Report {
  readonly node: string;
  readonly fragment: FragmentView;
  readonly status: IndexStatus | undefined;
}

type Sessions = Pick<LeaderState, "sessions">;

/** The reports of the replicas that the index's build or rebuild waits for. */
export function reportsOn({ sessions }: Sessions, view: ClusterView, table: TableDef, index: IndexDef): Report[] {
  return fragmentsOf(view, table).flatMap((fragment) =>
    fragment.replicas.flatMap(({ node }) => {
      const isPrimary = node === fragment.primary;
      if (!isPrimary && !(awaitsValidation(index) && isUp(view, node))) return [];
      const replica = sessions.status(node, fragment.id);
      // An earlier primary may not have known of the index.
      const counts = !isPrimary || isCurrent(view, replica, fragment);
      return { node, fragment, status: counts ? replica?.indexes?.find((one) => one.index === index.id) : undefined };
    }),
  );
}

/** Whether a primary's status covers all rows that the ledger assigns to its fragment. */
function isCurrent(view: ClusterView, status: ReplicaStatus | undefined, { id, epoch }: FragmentView): boolean {
  if (status?.state !== "serving" || status.epoch !== epoch || isReshaping(view, id)) return false;
  return view.taken.every(({ left, lsn }) => left !== id || status.lsn >= lsn);
}

export function fragmentsOf(view: ClusterView, { id }: TableDef): readonly FragmentView[] {
  return (view.order.get(id) ?? []).flatMap((number) => view.fragments.get(number) ?? []);
}

export function isUp(view: ClusterView, node: string): boolean {
  return view.nodes.get(node)?.state === "up";
}

export function awaitsValidation({ unique, enforced, refused }: IndexDef): boolean {
  return unique !== undefined && enforced === undefined && refused === undefined;
}

export function awaitsRebuild(index: IndexDef): boolean {
  return !index.unicode && index.refused === undefined && !awaitsValidation(index);
}

/** Each replica rebuilds its own entries, so only a unique index has to wait for the primaries. */
export function recordRebuild(state: Sessions, draft: Draft, table: TableDef, index: IndexDef, atMs: number): void {
  const reports = index.unique === undefined ? [] : reportsOn(state, draft.view, table, index);
  if (reports.some(({ status }) => status?.duplicates === undefined)) return;
  draft.emit({ kind: "indexValidated", table: table.id, index: index.id, rebuilt: true });
  const affected = reports.filter(({ status }) => status?.duplicates?.length !== 0);
  const [first] = affected;
  if (first === undefined) return;
  const pairs = new Set(affected.flatMap(({ status }) => status?.duplicates ?? []));
  const note =
    `the rebuild of unique index ${index.name} of table ${table.name} found duplicates; change or delete one row of ` +
    `each pair (the nodes log all pairs as indexDuplicate): ${[...pairs].join("; ")}`;
  const place = { node: first.node, fragments: affected.map(({ fragment }) => fragment.id) };
  const kind = { what: "indexDuplicates", outcome: "noticed" } as const;
  const incident = { atMs, ...place, ...kind, note: note.slice(0, maxNoteLength) };
  draft.emit({ kind: "incidentReported", incident });
}

/** Unfinished builds and rebuilds. */
export function indexBuilds(state: LeaderState): Task[] {
  const { view } = state.tail;
  return [...view.tables.values()].flatMap((table) =>
    (table.indexes ?? []).flatMap((index): Task | [] => {
      const waiting = unfinished(state, view, table, index);
      const cause = causeOf(view, waiting);
      if (cause === undefined) return [];
      return {
        ...{ what: "indexStalled", id: `${table.id}/${index.id}`, node: cause.node },
        fragments: [...new Set(waiting.map(({ fragment }) => fragment.id))],
        progress: progressOf(fragmentsOf(view, table), waiting),
        note: `index ${index.name} of table ${table.name} waits for ${describe(view, cause)}`,
      };
    }),
  );
}

/** A replica's counter disappears when it finishes, and restarts with a new primary, so these events outweigh it. */
function progressOf(fragments: readonly FragmentView[], waiting: readonly Report[]): number {
  const events = fragments.reduce((sum, { epoch, replicas }) => sum + 2 * epoch + replicas.length, 0) - waiting.length;
  return waiting.reduce((sum, { status }) => sum + (status?.progress ?? 0), events * 2 ** 28);
}

/** What an index is waiting for, if that is more than the time to build it. */
export function buildNote(state: Sessions, view: ClusterView, table: TableDef, index: IndexDef): string | undefined {
  const waiting = unfinished(state, view, table, index);
  const blocked = waiting.find((report) => isBlocked(view, report));
  if (blocked !== undefined) return `waiting for ${describe(view, blocked)}`;
  const isLocalRebuild = !awaitsValidation(index) && waiting.some(({ status }) => status?.isWhole);
  return awaitsRebuild(index) || isLocalRebuild ? "being rebuilt after an upgrade" : undefined;
}

function unfinished(state: Sessions, view: ClusterView, table: TableDef, index: IndexDef): readonly Report[] {
  if (index.refused !== undefined) return [];
  return reportsOn(state, view, table, index).filter(({ status }) => {
    if (awaitsValidation(index)) return status?.isWhole !== true;
    if (awaitsRebuild(index)) return status?.duplicates === undefined;
    return status?.progress !== undefined;
  });
}

function isBlocked(view: ClusterView, { node, status }: Report): boolean {
  return !isUp(view, node) || status?.problem !== undefined;
}

function causeOf(view: ClusterView, waiting: readonly Report[]): Report | undefined {
  return waiting.find((report) => isBlocked(view, report)) ?? waiting[0];
}

function describe(view: ClusterView, { node, fragment, status }: Report): string {
  const replica = `fragment ${fragment.id} on ${node}`;
  if (!isUp(view, node)) return `${replica}, which is down`;
  if (status?.problem !== undefined) return `${replica}, which cannot claim its values: ${status.problem}`;
  if (isReshaping(view, fragment.id)) return `${replica}, which is being split or merged`;
  if (status?.progress === undefined) return `${replica}, which is not open or is still being copied`;
  return `${replica}, which has indexed ${status.rows} rows; check its disk and load`;
}
