// Compares a tenant's rows in a backup with those in the live tables, and checks that the difference can be written.
// It changes nothing. Memory holds the keys of this one tenant.

import { fault } from "../../../src/base/kernel/fault.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import { withRetries } from "../../bulk/retry.js";
import { type CheckedRow, createRowCheck } from "../../bulk/row-check.js";
import { identifyTable, type TableIdentity } from "../../bulk/table-identity.js";
import { createTableRule } from "../../bulk/table-rules.js";
import { uniqueValuesOf } from "../../bulk/unique-values.js";
import { type Client, FaultError, type Row } from "../../client/index.js";
import { loadHash } from "../../platform/hash.js";
import { clusterTimeMs } from "../cluster-time.js";
import { keyId } from "../contents.js";
import { refusal } from "../faults.js";
import { onlyTenant, type SavedTable } from "../saved-table.js";
import { readIndexes, readQuotas } from "../settings.js";
import { openSnapshot, type SnapshotOptions, tenantNotFound } from "../snapshot.js";
import { QuotaTally } from "../survey.js";
import { quotaError } from "./quota-check.js";
import { hasTenants, type TenantTable, tenantRows } from "./rows.js";

export interface TenantSelection extends SnapshotOptions {
  readonly tenant: string;
  /** Only adds the rows that are missing, and leaves all live rows as they are. */
  readonly missingOnly?: boolean | undefined;
}

export interface TableDifference {
  readonly table: TenantTable;
  readonly identity: TableIdentity;
  /** The tenant's rows in the backup. */
  readonly saved: SavedTable;
  /** By `keyId`: rows that only the backup has, rows that differ, and rows that only the live table has. */
  readonly added: Set<string>;
  readonly replaced: Set<string>;
  readonly deleted: Set<string>;
  /** Rows of the backup that need no write, and those that have expired. */
  kept: number;
  expired: number;
}

export interface TenantPlan {
  readonly atMs: number | undefined;
  readonly hash: Hash;
  readonly tables: readonly TableDifference[];
  /** Whether a quota is charged for any of the rows. */
  readonly isCharged: boolean;
  readonly notes: readonly string[];
}

interface Planning extends TenantSelection {
  readonly client: Client;
  readonly hash: Hash;
  /** What the tenant's rows are charged now, and afterwards. */
  readonly before: QuotaTally;
  readonly after: QuotaTally;
}

export async function planTenantRestore(client: Client, selection: TenantSelection): Promise<TenantPlan> {
  const hash = await loadHash();
  const { atMs, tables: saved } = await openSnapshot(selection, hash);
  const quotas = (await readQuotas(client)) ?? [];
  const planning = { ...selection, client, hash, before: new QuotaTally(quotas), after: new QuotaTally(quotas) };
  const notes: string[] = [];
  const tables: TableDifference[] = [];
  for (const pair of await pairTables(planning, saved, notes)) {
    const difference = await compare(planning, pair);
    await checkRules(planning, difference);
    await checkUniqueIndexes(planning, difference);
    tables.push(difference);
  }
  if (tables.every(({ added, replaced, kept, expired }) => added.size + replaced.size + kept + expired === 0))
    throw tenantNotFound(selection.folder, selection.tenant, atMs);
  const overQuota = quotaError(quotas, planning, "the restore");
  if (overQuota !== undefined) throw overQuota;
  return { atMs, hash, tables, isCharged: planning.after.usage.size > 0, notes };
}

type Pair = Pick<TableDifference, "table" | "saved">;

/** The live table's tenant key decides which rows are the tenant's, so that no other tenant can be touched. */
async function pairTables(planning: Planning, all: readonly SavedTable[], notes: string[]): Promise<Pair[]> {
  const { client, tenant, tables: chosen } = planning;
  const live = (await withRetries(() => client.cluster.tables())).filter(hasTenants);
  const pairs: Pair[] = [];
  for (const whole of all) {
    const { name, tenantKey } = whole.entry;
    const table = live.find((one) => one.name === name);
    if (table !== undefined) {
      if (tenantKey !== table.tenantKey) notes.push(`the current tenant key of ${name}, ${table.tenantKey}, applies`);
      pairs.push({ table, saved: onlyTenant(whole, table.tenantKey, tenant) });
    } else if (chosen !== undefined || (tenantKey && (await hasRows(onlyTenant(whole, tenantKey, tenant)))))
      throw refusal(
        `the cluster has no table ${name} with a tenant key: create or restore it, or name the other tables with --tables`,
      );
  }
  for (const { name } of chosen === undefined ? live : [])
    if (!all.some(({ entry }) => entry.name === name)) notes.push(`${name} is not in the backup, and stays as it is`);
  return pairs;
}

async function hasRows(table: SavedTable): Promise<boolean> {
  for await (const block of table.contents()) if (block.length > 0) return true;
  return false;
}

async function compare(planning: Planning, { table, saved }: Pair): Promise<TableDifference> {
  const { client, hash, tenant, missingOnly = false } = planning;
  const check = createRowCheck(table, hash, `the backup of ${table.name}`);
  const [chargeBefore, chargeAfter] = [
    planning.before.counter(table.name, table),
    planning.after.counter(table.name, table),
  ];
  const { identity } = await withRetries(() => identifyTable(client, table.name));
  const digestOf = ({ doc, expiresAt }: Row<object>): bigint => hash.h64(pack([doc, expiresAt ?? null]));
  // The files are verified only at their ends, and damage must not be mistaken for an invalid row.
  for await (const _ of saved.contents());
  const live = new Map<string, bigint>();
  for await (const rows of tenantRows(client, table.name, tenant))
    for (const row of rows) {
      live.set(keyId(row.key), digestOf(row));
      const stored = check({ ...row, number: live.size });
      chargeBefore(stored);
      if (missingOnly) chargeAfter(stored);
    }
  const found = { table, identity, saved, added: new Set<string>(), replaced: new Set<string>(), kept: 0, expired: 0 };
  const nowMs = await clusterTimeMs(client, table.name);
  let number = 0;
  for await (const block of saved.contents())
    for (const row of block) {
      const stored = check({ ...row, number: ++number });
      if (row.expiresAt !== undefined && row.expiresAt.getTime() <= nowMs) {
        found.expired++;
        continue;
      }
      const id = keyId(row.key);
      const digest = live.get(id);
      live.delete(id);
      if (digest === undefined) found.added.add(id);
      else if (missingOnly || digest === digestOf(row)) found.kept++;
      else found.replaced.add(id);
      if (digest === undefined || !missingOnly) chargeAfter(stored);
    }
  return { ...found, deleted: new Set(missingOnly ? [] : live.keys()) };
}

/** Yields the rows that the restore writes, numbered from 1. */
export async function* rowsToWrite({ table, saved, added, replaced }: TableDifference, hash: Hash) {
  if (added.size + replaced.size === 0) return;
  const check = createRowCheck(table, hash, `the backup of ${table.name}`);
  let number = 0;
  for await (const block of saved.contents())
    for (const row of block) {
      const id = keyId(row.key);
      // Without an explicit null, the table's default TTL would apply.
      if (added.has(id) || replaced.has(id)) yield check({ expiresAt: null, ...row, number: ++number });
    }
}

/** The live table's schema and indexes may be newer than the rows. */
async function checkRules({ client, hash }: Planning, difference: TableDifference): Promise<void> {
  const { table } = difference;
  const rule = createTableRule(table, await readIndexes(client, table));
  for await (const row of rowsToWrite(difference, hash)) {
    const why = rule(row);
    if (why === undefined) continue;
    const remedy = `; remove the schema during the restore: foreshard table alter ${table.name} --schema none`;
    const cause = `row ${JSON.stringify(row.key)} of ${table.name} cannot be restored, because ${why.message}`;
    throw new FaultError({ ...why, message: why.code === "BAD_DOCUMENT" ? cause + remedy : cause });
  }
}

/** Another tenant may have taken a value since the backup, and an index may be newer than the backup. */
async function checkUniqueIndexes({ client, hash, tenant }: Planning, difference: TableDifference): Promise<void> {
  const { table, added, replaced, deleted } = difference;
  const indexes = (await readIndexes(client, table)).filter(({ unique }) => unique !== null);
  if (indexes.length === 0 || added.size + replaced.size === 0) return;
  const rules = indexes.map((index) => ({
    index,
    of: uniqueValuesOf(index, table.fragments),
    taken: new Set<bigint>(),
  }));
  const visit = (row: CheckedRow, isRestored: boolean): void => {
    for (const { index, of, taken } of rules) {
      const values = of(row);
      const where = `row ${JSON.stringify(row.key)} of ${table.name}`;
      const hashes = values.ok ? values.value.map((value) => hash.h64(value)) : [];
      if (hashes.some((value) => taken.has(value))) {
        const remedy = isRestored ? "choose another time" : "change or delete that row";
        const why = `${where} has the same ${index.fields.join(", ")} as a row to be restored`;
        throw new FaultError(fault("EXISTS", `${why}: ${remedy}, or drop the unique index ${index.name}`));
      }
      if (isRestored) for (const value of hashes) taken.add(value);
    }
  };
  for await (const row of rowsToWrite(difference, hash)) visit(row, true);
  const check = createRowCheck(table, hash, table.name);
  const spansTenants = indexes.some(({ unique }) => unique === "table");
  for await (const rows of tenantRows(client, table.name, spansTenants ? undefined : tenant))
    for (const row of rows) {
      const id = keyId(row.key);
      if (![added, replaced, deleted].some((ids) => ids.has(id))) visit(check({ ...row, number: 0 }), false);
    }
}
