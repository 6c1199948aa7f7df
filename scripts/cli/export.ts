// Implements `foreshard export`, which writes a table or key range as NDJSON or CSV. Both round-trip through `import`.

import type { Command } from "commander";
import type { Client, ScanOptions, TableInfo } from "../../cluster/client/index.js";
import { readPages } from "../rows/row-reader.js";
import { listArgument } from "./arguments.js";
import { csvLines, type Lines } from "./export-csv.js";
import { arrayLines, ndjsonLines } from "./export-json.js";
import { fileSink, type Sink, standardOutput } from "./export-sink.js";
import { UsageError } from "./failure.js";
import { formatOf } from "./import-source.js";
import { note } from "./output.js";
import { startProgress } from "./progress.js";
import { type RangeFlags, rangeOptions, ranging } from "./rows.js";
import { acting, withClient, withCommon } from "./session.js";

interface ExportFlags extends RangeFlags {
  readonly format?: string;
  readonly columns?: string;
}

const pageRows = 2000;
/** How long to wait for an unresponsive cluster; the same as for an import. */
const timeoutMs = 180_000;
const chunkChars = 64 * 1024;
const maxNamesShown = 5;

export function addExportCommand(program: Command): void {
  ranging(withCommon(program.command("export").argument("<table>").argument("[file]", "- for standard output", "-")))
    .description("write rows of a table to a CSV or NDJSON file")
    .option("--format <format>", "csv or ndjson (default: by the file's name, ndjson on standard output)")
    .option("--columns <fields>", "fields of a CSV file, comma-separated (default: all)")
    .action(acting(exportRows));
}

async function exportRows(name: string, file: string, flags: ExportFlags): Promise<void> {
  const form = formOf(file, flags.format);
  const fields = flags.columns === undefined ? undefined : listArgument(flags.columns);
  const options = { ...rangeOptions(flags), limit: pageRows };
  const isShown = flags.json !== true && file !== "-";
  const { rows, left } = await withClient(flags, async (client) => {
    const { table } = await client.cluster.table(name);
    const written = (lines: Lines): Promise<Written> => writeRows(client, { table, options, lines, file, isShown });
    if (form === "ndjson") return written(ndjsonLines(table));
    if (form === "json") return written(arrayLines(table));
    const separator = form === "tsv" ? "\t" : ",";
    const lines = csvLines(table, fields === undefined ? { separator } : { fields, separator });
    const first = await written(lines);
    // If later rows needed more columns, export the file again with those columns.
    if (first.left.length === 0 || file === "-") return first;
    if (fields === undefined) return written(csvLines(table, lines.wider()));
    return lines.lacksExpiry() ? written(csvLines(table, { fields, hasEnds: true, separator })) : first;
  });
  if (left.length > 0) note(leftOut(left));
  note(flags.json === true ? JSON.stringify({ table: name, rows }) : `${rows} rows written`);
}

/** Takes the output format from `--format`, or else from the file name. */
function formOf(file: string, named: string | undefined): "csv" | "tsv" | "json" | "ndjson" {
  const format = formatOf(named, file) ?? (file === "-" ? "ndjson" : undefined);
  if (format === undefined) throw new UsageError("cannot infer the format; pass --format csv or --format ndjson");
  const name = named ?? file.replace(/\.gz$/i, "");
  if (format === "csv") return /(tsv|tab)$/i.test(name) ? "tsv" : "csv";
  return /\bjson$/i.test(name) ? "json" : "ndjson";
}

function leftOut(left: readonly string[]): string {
  // Always show the last entry, because that is where omitted expiry times are reported.
  const named = left.length > maxNamesShown ? [...left.slice(0, maxNamesShown - 1), ...left.slice(-1)] : left;
  const more = left.length > maxNamesShown ? ` and ${left.length - maxNamesShown} more` : "";
  const names = named.join(", ");
  return `omitted for lack of a column: ${names}${more}; name fields with --columns, or use NDJSON`;
}

interface Writing {
  readonly table: TableInfo;
  readonly options: ScanOptions;
  readonly lines: Lines;
  /** `-` is standard output. */
  readonly file: string;
  readonly isShown: boolean;
}

interface Written {
  readonly rows: number;
  readonly left: readonly string[];
}

async function writeRows(client: Client, { table, options, lines, file, isShown }: Writing): Promise<Written> {
  const progress = startProgress(isShown, undefined);
  const sink: Sink = file === "-" ? standardOutput() : fileSink(file);
  let rows = 0;
  let text = "";
  try {
    for await (const page of readPages(client.table<object>(table.name), options, options.deadlineMs ?? timeoutMs)) {
      for (const row of page) {
        text += lines.next(row);
        if (text.length < chunkChars) continue;
        await sink.write(text);
        text = "";
      }
      rows += page.length;
      progress.update(0, rows);
    }
    await sink.write(text + lines.end());
    await sink.finish();
    return { rows, left: lines.leftOut() };
  } catch (error) {
    await sink.discard();
    throw error;
  } finally {
    progress.end();
  }
}
