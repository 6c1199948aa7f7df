// The checkpoint of an import, stored next to the input file and removed on completion.
// - Only acknowledged rows are counted.
// - The checkpoint is written atomically.
// - It is valid only for the same file, options and order of writing, and while the table has the earlier rows.

import { readFile, rm, stat } from "node:fs/promises";
import * as z from "zod";
import type { RangeText } from "../../cluster/bulk/files/fragments.js";
import { lossSince, type TableIdentity, tableIdentitySchema } from "../../cluster/bulk/table-identity.js";
import { replaceFile } from "../../cluster/platform/durable-file.js";
import { valueOfJson } from "../../src/base/kernel/json-text.js";
import { UsageError } from "./failure.js";

const schema = z.object({
  /** 2 if the rows are sorted, so that earlier releases do not take their count for a position in the file. */
  format: z.literal([1, 2]),
  order: z.number().optional(),
  table: z.string(),
  key: z.array(z.string()),
  sizeBytes: z.number(),
  modifiedMs: z.number(),
  /** Releases before 0.5 omit these two. */
  identity: tableIdentitySchema.optional(),
  options: z.string().optional(),
  rows: z.number().int().min(0),
  /** The ranges that were loaded as files. `rows` is then 0. */
  loaded: z.array(z.object({ from: z.string(), to: z.string().nullable() })).optional(),
});

export interface ImportMark {
  readonly table: string;
  readonly key: readonly string[];
  readonly sizeBytes: number;
  readonly modifiedMs: number;
  readonly identity?: TableIdentity | undefined;
  /** The options that shape the documents. */
  readonly options?: string | undefined;
  /** Identifies the order of writing, unless it is that of the file. */
  readonly order?: number | undefined;
}

export function resumePath(file: string): string {
  return `${file}.foreshard-import`;
}

export async function markOf(file: string, table: string, key: readonly string[]): Promise<ImportMark> {
  const facts = await stat(file).catch(() => undefined);
  if (facts === undefined || !facts.isFile()) throw new UsageError(`there is no file ${file}`);
  return { table, key, sizeBytes: facts.size, modifiedMs: Math.floor(facts.mtimeMs) };
}

export interface ImportProgress extends Pick<ImportMark, "order"> {
  readonly rows: number;
  readonly loaded?: readonly RangeText[] | undefined;
}

/** How many rows of this file are already imported; 0 without a checkpoint. */
export async function readProgress(file: string, mark: ImportMark): Promise<ImportProgress> {
  const text = await readFile(resumePath(file), "utf8").catch(() => undefined);
  if (text === undefined) return { rows: 0 };
  const found = schema.safeParse(valueOfJson(text));
  if (!found.success) throw new UsageError(`${resumePath(file)} is damaged; delete it and import from the start`);
  const { table, key, sizeBytes, modifiedMs, rows, order, loaded, identity, options = mark.options } = found.data;
  const same =
    table === mark.table &&
    options === mark.options &&
    sizeBytes === mark.sizeBytes &&
    modifiedMs === mark.modifiedMs &&
    key.join("\n") === mark.key.join("\n");
  if (!same) throw otherImport(file);
  const loss = identity && mark.identity && lossSince(identity, mark.identity);
  if (loss !== undefined)
    throw new UsageError(`table ${table} ${loss}, so the rows of the earlier import may be missing; omit --resume`);
  return { rows, order, loaded };
}

export function otherImport(file: string): UsageError {
  return new UsageError(
    `${resumePath(file)} belongs to an import of another file, table or key, or with other options; delete it, or import without --resume`,
  );
}

export async function saveRows(
  file: string,
  mark: ImportMark,
  rows: number,
  loaded?: readonly RangeText[],
): Promise<void> {
  await replaceFile(
    resumePath(file),
    `${JSON.stringify({ format: mark.order === undefined ? 1 : 2, ...mark, rows, loaded })}\n`,
  );
}

export async function forget(file: string): Promise<void> {
  await rm(resumePath(file), { force: true });
}
