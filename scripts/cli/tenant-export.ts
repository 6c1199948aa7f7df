// Implements `foreshard tenant export`.

import { mkdir, readdir } from "node:fs/promises";
import { join } from "node:path";
import { refusal } from "../../cluster/backup/faults.js";
import { type TenantTable, tenantRows } from "../../cluster/backup/tenants/rows.js";
import type { Client } from "../../cluster/client/index.js";
import { ndjsonLines } from "./export-json.js";
import { fileSink, type Sink, standardOutput } from "./export-sink.js";

export interface TableRows {
  readonly table: string;
  readonly rows: number;
}

/** Writes one NDJSON file, or standard output for `-`. Each line names its table. */
export function exportToFile(client: Client, tables: readonly TenantTable[], tenant: string, file: string) {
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
export async function exportToFolder(client: Client, tables: readonly TenantTable[], tenant: string, folder: string) {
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
