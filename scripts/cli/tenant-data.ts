// Implements `foreshard tenant list`, `usage`, `export` and `delete`.

import { mkdir, readdir } from "node:fs/promises";
import { join } from "node:path";
import { refusal } from "../../cluster/backup/faults.js";
import { measureTenants, type TenantTable, tenantRows, tenantTables } from "../../cluster/backup/tenants/rows.js";
import { withRetries } from "../../cluster/bulk/retry.js";
import { type Client, FaultError } from "../../cluster/client/index.js";
import { afterPartialWork } from "../../cluster/platform/fault-error.js";
import { fault } from "../../src/base/kernel/fault.js";
import { listArgument } from "./arguments.js";
import { ndjsonLines } from "./export-json.js";
import { fileSink, type Sink, standardOutput } from "./export-sink.js";
import { UsageError } from "./failure.js";
import { countRows } from "./long-operation.js";
import { cellText, note, write, writeJson, writeTable } from "./output.js";
import { type CommonOptions, deadlineOf, withClient } from "./session.js";

interface TenantFlags extends CommonOptions {
  readonly tables?: string;
}

const noTables = "no table has a tenant key; set one with --tenant-key of foreshard table create or table alter";

function withTables<T>(flags: TenantFlags, work: (client: Client, tables: readonly TenantTable[]) => Promise<T>) {
  const names = flags.tables === undefined ? undefined : listArgument(flags.tables);
  return withClient(flags, async (client) => work(client, await tenantTables(client, names)));
}

export async function listTenants(flags: TenantFlags): Promise<void> {
  const [found, tableCount] = await withTables(
    flags,
    async (client, tables) => [await measureTenants(client, tables, { withBytes: false }), tables.length] as const,
  );
  const tenants = found.map(({ tenant, rows, tables }) => ({ tenant, rows, tables: tables.map(({ table }) => table) }));
  if (flags.json === true) return writeJson({ tenants });
  if (tenants.length === 0) return note(tableCount === 0 ? noTables : "no tenant has rows");
  await writeColumns([
    ["TENANT", "ROWS", "TABLES"],
    ...tenants.map((one) => [one.tenant, one.rows, one.tables.join(", ")]),
  ]);
}

export async function showUsage(tenant: string | undefined, flags: TenantFlags): Promise<void> {
  const tenants = await withTables(flags, (client, tables) => {
    if (tables.length === 0) throw refusal(noTables);
    return measureTenants(client, tables, { tenant, withBytes: true });
  });
  if (tenant === undefined) {
    if (flags.json === true) return writeJson({ tenants });
    return writeColumns([["TENANT", "ROWS", "BYTES"], ...tenants.map((one) => [one.tenant, one.rows, one.bytes])]);
  }
  const [usage = { tenant, rows: 0, bytes: 0, tables: [] }] = tenants;
  if (flags.json === true) return writeJson(usage);
  await writeTable(
    ["TABLE", "ROWS", "BYTES"],
    [...usage.tables.map(Object.values), ["(total)", usage.rows, usage.bytes]],
  );
}

/** Unlike `writeTable`, this takes linear time, which matters with thousands of tenants. */
async function writeColumns(rows: readonly (readonly unknown[])[]): Promise<void> {
  const cells = rows.map((row) => row.map(cellText));
  const widths = cells.reduce((most, row) => row.map(({ length }, at) => Math.max(length, most[at] ?? 0)), [0]);
  const lines = cells.map((row) => row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join("  "));
  await write(`${lines.map((line) => line.trimEnd()).join("\n")}\n`);
}

export async function exportTenant(tenant: string, file: string, flags: TenantFlags & { readonly out?: string }) {
  const { out } = flags;
  if (out !== undefined && file !== "-") throw new UsageError("name either a file or a folder with --out, not both");
  const tables = await withTables(flags, async (client, all) => {
    if (all.length === 0) throw refusal(noTables);
    if (!(await hasRows(client, all, tenant)))
      throw new FaultError(fault("NOT_FOUND", `tenant ${tenant} has no rows; see foreshard tenant list`));
    return out === undefined ? exportToFile(client, all, tenant, file) : exportToFolder(client, all, tenant, out);
  });
  const rows = sumOf(tables);
  if (flags.json !== true) note(`${rows} rows written`);
  else if (out === undefined && file === "-") note(JSON.stringify({ tenant, rows, tables }));
  else await writeJson({ tenant, rows, tables });
}

async function hasRows(client: Client, tables: readonly TenantTable[], tenant: string): Promise<boolean> {
  for (const { name } of tables)
    for await (const rows of tenantRows(client, name, tenant, { limit: 1 })) if (rows.length > 0) return true;
  return false;
}

export async function deleteTenant(tenant: string, flags: TenantFlags & { readonly yes?: boolean }): Promise<void> {
  if (flags.yes !== true)
    throw new UsageError(
      `deleting ${tenant} removes its rows from all tables with a tenant key; pass --yes to confirm`,
    );
  const tables: TableRows[] = [];
  await withTables(flags, async (client, all) => {
    if (all.length === 0) throw refusal(noTables);
    try {
      for (const { name } of all) tables.push({ table: name, rows: await deleteRows(client, name, tenant, flags) });
    } catch (error) {
      throw afterPartialWork(error, "the deletion of the tenant began");
    }
  });
  if (flags.json === true) return writeJson({ tenant, deleted: sumOf(tables), tables });
  await writeTable(["TABLE", "ROWS DELETED"], tables.map(Object.values));
}

async function deleteRows(client: Client, table: string, tenant: string, flags: CommonOptions): Promise<number> {
  let rows = 0;
  const counter = countRows(flags.json !== true, `rows of table ${table} deleted`);
  const onProgress = (step: { readonly rows: number }): void => counter.onProgress({ rows: rows + step.rows });
  await withRetries(async () => {
    try {
      const range = { filter: { $tenant: tenant }, ...deadlineOf(flags), onProgress };
      rows += (await client.table(table).deleteRange(range)).deleted;
    } catch (error) {
      if (error instanceof FaultError) rows += Number(error.detail.deleted ?? 0);
      throw error;
    }
  }).finally(counter.clear);
  return rows;
}

function sumOf(tables: readonly TableRows[]): number {
  return tables.reduce((sum, { rows }) => sum + rows, 0);
}

// Implements `foreshard tenant export`.

interface TableRows {
  readonly table: string;
  readonly rows: number;
}

/** Writes one NDJSON file, or standard output for `-`. Each line names its table. */
function exportToFile(client: Client, tables: readonly TenantTable[], tenant: string, file: string) {
  return into(file === "-" ? standardOutput() : fileSink(file), async (sink) => {
    const written: TableRows[] = [];
    for (const table of tables) {
      const start = `{"table":${JSON.stringify(table.name)},`;
      written.push(await writeRows(client, table, tenant, sink, (line) => start + line.slice(1)));
    }
    return written;
  });
}

/** Writes one file per table, in the form that `foreshard import` reads. */
async function exportToFolder(client: Client, tables: readonly TenantTable[], tenant: string, folder: string) {
  await mkdir(folder, { recursive: true });
  if ((await readdir(folder)).length > 0) throw refusal(`${folder} is not empty: choose a new folder`);
  const written: TableRows[] = [];
  for (const table of tables) {
    const file = fileSink(join(folder, `${table.name}.ndjson`));
    written.push(await into(file, (sink) => writeRows(client, table, tenant, sink, (line) => line)));
  }
  return written;
}

async function into<T>(sink: Sink, work: (sink: Sink) => Promise<T>): Promise<T> {
  try {
    const result = await work(sink);
    await sink.finish();
    return result;
  } catch (error) {
    await sink.discard();
    throw error;
  }
}

async function writeRows(
  client: Client,
  table: TenantTable,
  tenant: string,
  sink: Sink,
  format: (line: string) => string,
): Promise<TableRows> {
  const lines = ndjsonLines(table);
  let rows = 0;
  for await (const page of tenantRows(client, table.name, tenant)) {
    await sink.write(page.map((row) => format(lines.next(row))).join(""));
    rows += page.length;
  }
  return { table: table.name, rows };
}
