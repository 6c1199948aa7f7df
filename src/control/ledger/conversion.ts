// Reads the ledger formats of release 0.2 (`legacy/ledger-texts.ts`).
// The view has the same fields at every cluster version; only their stored form differs. Raising the version is
// therefore one event, and a crash cannot leave a ledger partly converted.

import { baseClusterVersion } from "../../base/config/versions.js";
import { readQuota, readSettings, slotOf } from "../../data/legacy/ledger-texts.js";
import { setIndexes } from "./settings.js";
import type { ClusterView } from "./view.js";

/** Above any id that discarded settings can have used, so that leftover index entries are never read. */
const nextIndexAfterDiscard = 2 ** 24;

/**
 * Applies a `logStreamSeen` entry of a record or snapshot. It describes a real stream, or carries one piece of the JSON
 * in which release 0.2 stores table settings and quotas.
 */
export function applyStreamEntry(view: ClusterView, number: number, text: string): void {
  const found = slotOf(number);
  if (found === undefined) return void view.logStreams.set(number, text);
  if (view.clusterVersion > baseClusterVersion) return;
  const { kind, slot } = found;
  const replaced = kind === "quota" ? readQuota(view.legacyTexts, slot) : undefined;
  if (typeof replaced === "object") view.quotas.delete(replaced.group);
  view.legacyTexts.set(number, text);
  // The JSON is also undecodable while only some of its pieces are applied, but all of them arrive in one record.
  if (kind === "quota" ? loadQuota(view, slot) : loadSettings(view, slot)) view.unreadable[kind].delete(slot);
  else view.unreadable[kind].add(slot);
}

/** Loads a quota from its legacy JSON. Returns false if that cannot be decoded. */
function loadQuota(view: ClusterView, slot: number): boolean {
  const quota = readQuota(view.legacyTexts, slot);
  if (typeof quota === "object") view.quotas.set(quota.group, quota);
  return quota !== "unreadable";
}

/** Loads a table's settings from their legacy JSON. Returns false if that cannot be decoded. */
function loadSettings(view: ClusterView, id: number): boolean {
  const table = view.tables.get(id);
  if (table === undefined) return true;
  const settings = readSettings(view.legacyTexts, id);
  const { ttlMs, valuesOf, nextIndex = 1, indexes = [] } = typeof settings === "object" ? settings : {};
  view.tables.set(id, { ...table, ...(ttlMs !== undefined && { ttlMs }), ...(valuesOf !== undefined && { valuesOf }) });
  setIndexes(view, id, { nextIndex, indexes });
  return settings !== "unreadable";
}

/**
 * Raises the cluster version, discarding legacy settings that cannot be decoded. If there are any, the leader therefore
 * raises the version only when an operator forces it.
 */
export function raiseVersion(view: ClusterView, { version }: { readonly version: number }): void {
  if (version <= view.clusterVersion) return;
  view.clusterVersion = version;
  for (const table of view.unreadable.table) setIndexes(view, table, { nextIndex: nextIndexAfterDiscard, indexes: [] });
  view.unreadable.table.clear();
  view.unreadable.quota.clear();
  view.legacyTexts.clear();
}

/** Returns messages for operators about the legacy table settings and quotas that cannot be decoded. */
export function unreadableSettings({ unreadable, tables }: ClusterView): readonly string[] {
  const remedy = "`foreshard upgrade release --force` discards them, after which they can be created again";
  const names = [...unreadable.table].map((id) => tables.get(id)?.name);
  return [
    ...names.map((name) => `the index definitions of table ${name} cannot be decoded; ${remedy}`),
    ...(unreadable.quota.size === 0 ? [] : [`some quotas cannot be decoded; ${remedy}`]),
  ];
}
