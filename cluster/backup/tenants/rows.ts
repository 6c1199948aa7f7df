// Finds the tables that have tenants, and reads and measures their rows. Memory grows only with the number of tenants.

import { unknownTable } from "../../../actors/router/errors.js";
import type { TenantKey } from "../../../src/data/table/table.js";
import { tenantOfKey } from "../../../src/data/table/tenant.js";
import { withRetries } from "../../bulk/retry.js";
import { createRowCheck } from "../../bulk/row-check.js";
import { readPages } from "../../bulk/row-reader.js";
import { type Client, FaultError, type Row, type ScanOptions, type TableInfo } from "../../client/index.js";
import { loadHash } from "../../platform/hash.js";
import { refusal } from "../faults.js";
import type { Usage } from "../quota-plan.js";

export interface TenantTable extends TableInfo {
  readonly tenantKey: TenantKey;
}

export interface TenantUsage extends Usage {
  readonly tenant: string;
  readonly tables: (Usage & { readonly table: string })[];
}

const pageRows = 2000;
const timeoutMs = 180_000;

export function hasTenants(table: TableInfo): table is TenantTable {
  return table.tenantKey !== undefined;
}

/** The named tables, or all that have a tenant key. */
export async function tenantTables(client: Client, names?: readonly string[]): Promise<readonly TenantTable[]> {
  const all = await withRetries(() => client.cluster.tables());
  for (const name of names ?? []) {
    const table = all.find((one) => one.name === name);
    if (table === undefined) throw new FaultError(unknownTable(name));
    if (!hasTenants(table)) throw refusal(`${name} has no tenant key; set one with foreshard table alter`);
  }
  return all.filter(hasTenants).filter(({ name }) => names?.includes(name) ?? true);
}

/** Reads the rows of one tenant, or of all. */
export function tenantRows(
  client: Client,
  table: string,
  tenant: string | undefined,
  options: ScanOptions = {},
): AsyncIterable<readonly Row<object>[]> {
  const filter = tenant === undefined ? {} : { filter: { $tenant: tenant } };
  return readPages(client.table<object>(table), { limit: pageRows, ...filter, ...options }, timeoutMs);
}

/** The rows and bytes (keys and documents) of each tenant that has rows, by name. Without `withBytes`, those are 0. */
export async function measureTenants(
  client: Client,
  tables: readonly TenantTable[],
  { tenant: only, withBytes }: { readonly tenant?: string | undefined; readonly withBytes: boolean },
): Promise<TenantUsage[]> {
  const hash = await loadHash();
  const found = new Map<string, TenantUsage>();
  for (const table of tables) {
    const encode = createRowCheck(table, hash, table.name);
    // No document is expected to have this field, so only keys are sent.
    for await (const rows of tenantRows(client, table.name, only, withBytes ? {} : { fields: ["_"] }))
      for (const row of rows) {
        const tenant = tenantOfKey(table.tenantKey, row.key);
        if (tenant === undefined) continue;
        const stored = withBytes ? encode({ ...row, number: 0 }) : undefined;
        const total = found.get(tenant) ?? { tenant, rows: 0, bytes: 0, tables: [] };
        found.set(tenant, total);
        if (total.tables.at(-1)?.table !== table.name) total.tables.push({ table: table.name, rows: 0, bytes: 0 });
        for (const usage of [total, ...total.tables.slice(-1)]) {
          usage.rows++;
          usage.bytes += stored === undefined ? 0 : stored.position.length + stored.doc.length;
        }
      }
  }
  return [...found.values()].sort((a, b) => (a.tenant < b.tenant ? -1 : 1));
}
