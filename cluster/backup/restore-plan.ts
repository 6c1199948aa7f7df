// Checks and plans a restore without changing anything. `restore --check` stops after this step, and `restore` carries
// out the plan, so both refuse the same things.

import { createTableRequest } from "../../actors/router/create-table.js";
import { decodeBody } from "../../src/api/protocol/operations.js";
import { limits } from "../../src/base/config/limits.js";
import { supports } from "../../src/base/config/versions.js";
import { fault } from "../../src/base/kernel/fault.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import { partitionOfTable } from "../../src/base/names/subjects.js";
import { withRetries } from "../bulk/retry.js";
import { type Client, FaultError } from "../client/index.js";
import { loadHash } from "../platform/hash.js";
import { refusal } from "./faults.js";
import type { Manifest, SavedIndex } from "./manifest.js";
import type { QuotaInputs, Usage } from "./quota-plan.js";
import { onlyTenant, type SavedTable } from "./saved-table.js";
import { readQuotas } from "./settings.js";
import { locationNotes, openSnapshot, type SnapshotOptions, tenantNotFound } from "./snapshot.js";
import { QuotaTally, type Survey, surveyTable } from "./survey.js";
import { type TableOptions, tableOptionsOf } from "./table-options.js";

export interface Selection extends SnapshotOptions {
  /** Restores only this tenant's rows, and only the tables that have a tenant key. */
  readonly tenant?: string | undefined;
  /** Maps old table names to new ones. */
  readonly names: ReadonlyMap<string, string>;
  /** Makes the restore fail with the signal's reason. */
  readonly signal?: AbortSignal;
  /** Begins a phase, whose rows are then reported to `onProgress`. */
  onPhase?(what: string, totalRows?: number): void;
  onProgress?(rows: number): void;
}

interface Target extends SavedTable {
  readonly options: TableOptions;
}

export interface TablePlan extends Target, Survey {}

export interface RestorePlan {
  /** Set for a continuous backup. */
  readonly atMs: number | undefined;
  readonly hash: Hash;
  readonly tables: readonly TablePlan[];
  readonly quotas: QuotaInputs;
  /** Usage that the restored rows add to each current quota. */
  readonly charged: ReadonlyMap<string, Usage>;
  readonly publications: NonNullable<Manifest["publications"]>;
  readonly notes: readonly string[];
}

/**
 * Without a client, plans for an empty cluster. `continued` names the tables that an earlier run has created. Throws the
 * fault that the restore would meet.
 */
export async function planRestore(
  client: Client | undefined,
  selection: Selection,
  continued: readonly string[] = [],
): Promise<RestorePlan> {
  const hash = await loadHash();
  const snapshot = await openSnapshot(selection, hash);
  const targets = targetsOf(ofTenant(snapshot.tables, selection), selection, hash);
  for (const target of targets) target.check?.();
  const notes = (["quotas", "publications"] as const)
    .filter((what) => snapshot[what] === undefined)
    .map((what) => `this backup does not record ${what}; set them up again if there were any`);
  notes.push(...(await locationNotes(selection.folder)));
  const created = targets.filter(({ options }) => !continued.includes(options.name));
  const existing = client === undefined ? new Set<string>() : await checkCluster(client, created, hash, notes);
  for (const { options } of targets) existing.delete(options.name);
  const saved = snapshot.quotas ?? [];
  const inForce = client === undefined ? [] : await readQuotas(client);
  if (inForce === undefined && saved.length > 0)
    throw refusal("the backup has quotas, which cannot be set here: upgrade the cluster, and restore as an operator");
  const [ofSaved, ofInForce] = [new QuotaTally(saved), new QuotaTally(inForce ?? [])];
  const tables: TablePlan[] = [];
  for (const target of targets) {
    const { entry, options } = target;
    const tallies = [
      [ofSaved, entry.name],
      [ofInForce, options.name],
    ] as const;
    selection.onPhase?.(`rows of ${entry.name} checked`, target.expected?.rows);
    const survey = await surveyTable(target, { ...selection, hash, tallies });
    tables.push({ ...target, ...survey });
  }
  if (selection.tenant !== undefined && tables.every(({ rows }) => rows === 0))
    throw tenantNotFound(selection.folder, selection.tenant, snapshot.atMs);
  if (client !== undefined) await checkUpdates(client, tables);
  const names = new Map(targets.map(({ entry, options }) => [entry.name, options.name]));
  const isWholeBackup = selection.tables === undefined && selection.tenant === undefined;
  const quotas = { saved, inForce: inForce ?? [], names, existing, usage: ofSaved.usage, isWholeBackup };
  const { atMs, publications = [] } = snapshot;
  return { atMs, hash, tables, quotas, charged: ofInForce.usage, publications, notes };
}

function ofTenant(saved: readonly SavedTable[], { tenant, tables, folder }: Selection): readonly SavedTable[] {
  if (tenant === undefined) return saved;
  const kept = saved.flatMap((table) => {
    const { name, tenantKey } = table.entry;
    if (tenantKey === undefined && tables !== undefined) throw refusal(`${name} has no tenant key in ${folder}`);
    return tenantKey === undefined ? [] : onlyTenant(table, tenantKey, tenant);
  });
  if (kept.length === 0) throw refusal(`no table in ${folder} has a tenant key`);
  return kept;
}

function targetsOf(saved: readonly SavedTable[], { names }: Selection, hash: Hash): readonly Target[] {
  const entries = saved.map(({ entry }) => entry);
  const unknown = [...names.keys()].find((old) => !entries.some(({ name }) => name === old));
  if (unknown !== undefined) throw refusal(`--as ${unknown}=…: no table ${unknown} is restored`);
  const wanted = entries.map(({ name }) => names.get(name) ?? name);
  const twice = wanted.find((name, at) => wanted.indexOf(name) < at);
  if (twice !== undefined) throw refusal(`two tables would be restored as ${twice}: give them different names`);
  return saved.map((table) => {
    const { entry } = table;
    const options = tableOptionsOf(entry, names.get(entry.name) ?? entry.name, hash);
    const body = decodeBody("createTable", { ...options });
    const request = body.ok ? createTableRequest(body.value, hash) : body;
    if (request.ok) return { ...table, options };
    throw new FaultError({ ...request.fault, message: `table ${options.name}: ${request.fault.message}` });
  });
}

/** Returns the names of the cluster's tables, including the hidden tables of unique indexes. */
async function checkCluster(
  client: Client,
  targets: readonly Target[],
  hash: Hash,
  notes: string[],
): Promise<Set<string>> {
  const existing = new Set((await withRetries(() => client.cluster.fragments())).map(({ table }) => table));
  const { nodes, partitions } = await withRetries(() => client.cluster.nodes());
  const up = nodes.filter(({ state }) => state === "up");
  const usable = up.filter(({ draining }) => !draining).length;
  for (const target of targets) {
    const { name } = target.options;
    const { name: old, replicas } = target.entry;
    const taken = `table ${name} already exists: restore under another name (--as ${old}=NEW), or drop it`;
    if (existing.has(name)) throw new FaultError(fault("TABLE_EXISTS", taken));
    if (usable === 0) throw new FaultError(fault("UNAVAILABLE", `no node can hold ${name}: start or undrain one`));
    if (replicas > usable) notes.push(`${name} has ${usable} of its ${replicas} replicas until more nodes join`);
  }
  checkTableLimit(existing, targets, (name) => partitionOfTable(hash.h32(Buffer.from(name)), partitions.length));
  return existing;
}

/** Without the progress, a repeated update would change rows twice. */
async function checkUpdates({ admin }: Client, tables: readonly TablePlan[]): Promise<void> {
  const updated = tables.find(({ hasUpdates }) => hasUpdates);
  if (updated === undefined || supports(await withRetries(() => admin.journalTables()), "restoredUpdates")) return;
  throw refusal(
    `the progress of the range updates of ${updated.entry.name} needs cluster version 5: finish the upgrade first (see: foreshard upgrade status)`,
  );
}

/** Whether the index had a hidden table, and would not get one in the restored table by default. */
export function needsSplittable(target: Pick<Target, "entry" | "options">, index: SavedIndex): boolean {
  return index.splittable === true && !spansByDefault(target, index);
}

function checkTableLimit(
  existing: ReadonlySet<string>,
  targets: readonly Target[],
  partitionOf: (table: string) => number,
): void {
  const counts: number[] = [];
  for (const partition of [...existing].map(partitionOf)) counts[partition] = (counts[partition] ?? 0) + 1;
  for (const target of targets) {
    const partition = partitionOf(target.options.name);
    const count = counts[partition] ?? 0;
    if (count >= limits.tables)
      throw refusal(`${target.options.name} would exceed the limit of ${limits.tables} tables: drop some first`);
    counts[partition] = count + 1 + hiddenTables(target);
  }
}

/** How many of the table's unique indexes span fragments, and so have a hidden table. */
export function hiddenTables(target: Pick<Target, "entry" | "options">): number {
  return (target.entry.indexes ?? []).filter((index) => index.splittable === true || spansByDefault(target, index))
    .length;
}

function spansByDefault({ entry, options }: Pick<Target, "entry" | "options">, { unique }: SavedIndex): boolean {
  return unique !== null && { table: options.fragments > 1, partition: entry.partitionSplits === true }[unique];
}
