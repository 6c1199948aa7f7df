// Applies the ledger events for indexes, quotas, backup reports, revocations, leases and the target node count.

import type { IndexDef } from "../../data/table/table.js";
import type { LedgerEvent } from "./event.js";
import { addRevocation } from "./revocations.js";
import { applySizes } from "./sizes.js";
import type { ClusterView } from "./view.js";

type Of<K extends LedgerEvent["kind"]> = Extract<LedgerEvent, { kind: K }>;
type IndexEvent = Of<"indexCreated" | "indexValidated" | "indexDropped">;

export interface TableIndexes {
  readonly nextIndex: number;
  readonly indexes: readonly IndexDef[];
}

export const settingsAppliers = {
  indexCreated: applyIndexEvent,
  indexValidated: applyIndexEvent,
  indexDropped: applyIndexEvent,
  quotaSet(view: ClusterView, { quota }: Of<"quotaSet">): void {
    view.quotas.set(quota.group, quota);
  },
  sizesSampled: applySizes,
  loadHistoryImported(): void {},
  leaseChanged(view: ClusterView, { leaseMs }: Of<"leaseChanged">): void {
    view.leaseMs = leaseMs;
  },
  quotaRemoved(view: ClusterView, { group }: Of<"quotaRemoved">): void {
    view.quotas.delete(group);
  },
  backupReported(view: ClusterView, { report }: Of<"backupReported">): void {
    view.backups.set(report.name, report);
  },
  backupRemoved(view: ClusterView, { name }: Of<"backupRemoved">): void {
    view.backups.delete(name);
  },
  credentialsRevoked(view: ClusterView, event: Of<"credentialsRevoked">): void {
    addRevocation(view.revocations, event.key, event);
  },
  nodeTargetChanged(view: ClusterView, { target }: Of<"nodeTargetChanged">): void {
    if (view.policy?.policy.scaling !== undefined) view.scaling = target;
  },
};

function applyIndexEvent(view: ClusterView, event: IndexEvent): void {
  setIndexes(view, event.table, indexesAfter(view, event));
}

export function indexesAfter(view: ClusterView, event: IndexEvent): TableIndexes {
  const indexes = view.tables.get(event.table)?.indexes ?? [];
  const nextIndex = view.nextIndex.get(event.table) ?? 1;
  switch (event.kind) {
    case "indexCreated":
      if (event.index.id < nextIndex) return { nextIndex, indexes };
      return { nextIndex: event.index.id + 1, indexes: [...indexes, event.index] };
    case "indexValidated":
      return { nextIndex, indexes: indexes.map((one) => (one.id === event.index ? validated(one, event) : one)) };
    case "indexDropped":
      return { nextIndex, indexes: indexes.filter(({ id }) => id !== event.index) };
  }
}

function validated(index: IndexDef, { duplicate, rebuilt }: Of<"indexValidated">): IndexDef {
  if (rebuilt) return { ...index, unicode: true };
  const { values: _, ...withoutValues } = index;
  return duplicate === undefined ? { ...index, enforced: true } : { ...withoutValues, refused: duplicate };
}

export function setIndexes(view: ClusterView, id: number, { nextIndex, indexes }: TableIndexes): void {
  const table = view.tables.get(id);
  if (table === undefined) return;
  const { indexes: _, ...plain } = table;
  view.tables.set(id, indexes.length === 0 ? plain : { ...plain, indexes });
  if (nextIndex > 1) view.nextIndex.set(id, nextIndex);
  else view.nextIndex.delete(id);
}

/** Equal for views with equal quotas, and empty if there are none. */
export function quotasFingerprint({ quotas }: ClusterView): string {
  return [...quotas.values()]
    .map(({ group, perSecond, rows, bytes, keys }) => JSON.stringify([group, perSecond, rows, bytes, keys]))
    .sort()
    .join();
}
