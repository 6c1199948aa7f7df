// Writes the rows of an export. A file gets a checkpoint beside it after each step, from which it can be continued.
// Invariant: the first `bytes` of the partial file are durable, and hold exactly the rows before `cursor`.

import { rm, stat } from "node:fs/promises";
import * as z from "zod";
import { readChecked, writeChecked } from "../../cluster/backup/manifest.js";
import { bulkPageRows, readPagesWithCursors } from "../../cluster/bulk/row-reader.js";
import type { Client, ScanOptions, TableInfo } from "../../cluster/client/index.js";
import { csvLines, type Lines } from "./export-csv.js";
import { arrayLines, ndjsonLines } from "./export-json.js";
import { draftOf, FileSink, standardOutput } from "./export-sink.js";
import { UsageError } from "./failure.js";
import type { LongCommand } from "./long-command.js";

export interface ExportJob extends LongCommand {
  readonly table: TableInfo;
  /** Identifies the cluster. A cursor names its table by a number, which repeats in another one. */
  readonly clusterCreatedMs?: unknown;
  readonly options: ScanOptions;
  /** `-` is standard output. */
  readonly file: string;
  readonly form: "csv" | "tsv" | "json" | "ndjson";
  readonly fields: readonly string[] | undefined;
  readonly resumes: boolean;
  /** How much text is written between two checkpoints. */
  readonly stepChars?: number;
  onWarning(text: string): void;
}

export interface Exported {
  readonly rows: number;
  /** Describes what was omitted for lack of a column. */
  readonly left: readonly string[];
}

const defaultStepChars = 64 * 1024 * 1024;
/** How long to wait for an unresponsive cluster; the same as for an import. */
const timeoutMs = 180_000;
const startAgain = "export again without --resume";

const checkpointSchema = z.object({
  format: z.literal(1),
  /** The cluster checks that the cursor belongs to the table and the range. */
  cursor: z.string(),
  layout: z.string(),
  rows: z.number(),
  bytes: z.number(),
  csv: z
    .object({
      fields: z.array(z.string()),
      hasEnds: z.boolean(),
      endsLeft: z.number(),
      left: z.array(z.tuple([z.string(), z.number()])),
    })
    .optional(),
});
type Checkpoint = z.output<typeof checkpointSchema>;

export async function runExport(client: Client, job: ExportJob): Promise<Exported> {
  const { table, form, fields, file } = job;
  const saved = job.resumes ? await readCheckpoint(job) : undefined;
  if (form === "ndjson") return writeRows(client, job, ndjsonLines(table), saved);
  if (form === "json") return writeRows(client, job, arrayLines(table, saved !== undefined), saved);
  const separator = form === "tsv" ? "\t" : ",";
  const lines = csvLines(table, fields === undefined ? { separator } : { fields, separator }, saved?.csv);
  // If later rows needed more columns, export the file again with those columns.
  const isFinal = (): boolean =>
    file === "-" || (fields === undefined ? lines.leftOut().length === 0 : !lines.lacksExpiry());
  const first = await writeRows(client, job, lines, saved, isFinal);
  if (isFinal()) return first;
  return writeRows(
    client,
    job,
    csvLines(table, fields === undefined ? lines.wider() : { fields, hasEnds: true, separator }),
  );
}

/** The file gets its name only if `isFinal` holds after the last row. */
async function writeRows(
  client: Client,
  job: ExportJob,
  lines: Lines,
  saved?: Checkpoint,
  isFinal = (): boolean => true,
): Promise<Exported> {
  const { table, options, signal, stepChars = defaultStepChars } = job;
  const file = job.file === "-" ? undefined : new FileSink(job.file, saved?.bytes ?? 0);
  const sink = file ?? standardOutput();
  const scan = { ...options, limit: bulkPageRows, ...(saved && { cursor: saved.cursor }) };
  let canResume = saved !== undefined;
  let rows = saved?.rows ?? 0;
  let unsavedChars = 0;
  if (!canResume) await removeCheckpoint(job);
  job.onPhase("rows");
  try {
    const pages = readPagesWithCursors(client.table<object>(table.name), scan, options.deadlineMs ?? timeoutMs, signal);
    for await (const { rows: page, cursor } of pages) {
      const text = page.map((row) => lines.next(row)).join("");
      await sink.write(text);
      rows += page.length;
      unsavedChars += text.length;
      job.onProgress(page.length);
      if (file === undefined || cursor === null || unsavedChars < stepChars) continue;
      const position = { cursor, rows, bytes: await file.sync(), csv: lines.state?.() };
      await writeChecked(checkpointOf(job), { format: 1, layout: layoutOf(job), ...position });
      canResume = true;
      unsavedChars = 0;
    }
    await sink.write(lines.end());
    await (isFinal() ? sink.finish() : sink.discard());
  } catch (error) {
    await (canResume ? file?.close() : sink.discard());
    if (canResume) job.onWarning(`continue with --resume (progress is saved in ${checkpointOf(job)})`);
    throw error;
  }
  await removeCheckpoint(job);
  return { rows, left: lines.leftOut() };
}

async function readCheckpoint(job: ExportJob): Promise<Checkpoint | undefined> {
  if (job.file === "-") throw new UsageError("standard output cannot be resumed; export to a file");
  const saved = await readChecked(checkpointOf(job), checkpointSchema, [1], startAgain);
  if (saved === undefined) return undefined;
  if (saved.layout !== layoutOf(job))
    throw new UsageError(
      `the export began with another cluster, table, format or columns; use the same ones, or ${startAgain}`,
    );
  const { size } = await stat(draftOf(job.file)).catch(() => ({ size: 0 }));
  if (size < saved.bytes) throw new UsageError(`${draftOf(job.file)} is missing or truncated; ${startAgain}`);
  return saved;
}

async function removeCheckpoint(job: ExportJob): Promise<void> {
  if (job.file !== "-") await rm(checkpointOf(job), { force: true });
}

function checkpointOf({ file }: ExportJob): string {
  return `${file}.foreshard-export`;
}

function layoutOf({ clusterCreatedMs, table, form, fields }: ExportJob): string {
  return JSON.stringify([clusterCreatedMs, table.name, form, fields]);
}
