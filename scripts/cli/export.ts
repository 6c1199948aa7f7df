// Implements `foreshard export`, which writes a table or key range as NDJSON or CSV. Both round-trip through `import`.

import type { Command } from "commander";
import { listArgument } from "./arguments.js";
import { type ExportJob, runExport } from "./export-run.js";
import { UsageError } from "./failure.js";
import { formatOf } from "./import-source.js";
import { runLongCommand } from "./long-command.js";
import { note } from "./output.js";
import { type RangeFlags, rangeOptions, ranging, warnOfLists } from "./rows.js";
import { acting, withClient, withCommon } from "./session.js";

interface ExportFlags extends RangeFlags {
  readonly format?: string;
  readonly columns?: string;
  readonly resume?: boolean;
}

const maxNamesShown = 5;

export function addExportCommand(program: Command): void {
  ranging(withCommon(program.command("export").argument("<table>").argument("[file]", "- for standard output", "-")))
    .description("write rows of a table to a CSV or NDJSON file")
    .option("--format <format>", "csv or ndjson (default: by the file's name, ndjson on standard output)")
    .option("--columns <fields>", "fields of a CSV file, comma-separated (default: all)")
    .option("--resume", "resume an interrupted export to this file")
    .action(acting(exportRows));
}

async function exportRows(name: string, file: string, flags: ExportFlags): Promise<void> {
  const form = formOf(file, flags.format);
  const fields = flags.columns === undefined ? undefined : listArgument(flags.columns);
  const onWarning = flags.json === true ? () => undefined : note;
  const job = { options: rangeOptions(flags), file, form, fields, resumes: flags.resume === true, onWarning };
  const isShown = flags.json !== true && file !== "-";
  const { rows, left } = await withClient(flags, async (client) => {
    const { table, clusterCreatedMs }: Pick<ExportJob, "table" | "clusterCreatedMs"> = await client.cluster.table(name);
    if (flags.json !== true) await warnOfLists(client, name, job.options);
    return runLongCommand("export", isShown, (command) =>
      runExport(client, { ...job, ...command, table, clusterCreatedMs }),
    );
  });
  if (left.length > 0) note(leftOut(left));
  note(flags.json === true ? JSON.stringify({ table: name, rows }) : `${rows} rows written`);
}

/** Takes the output format from `--format`, or else from the file name. */
function formOf(file: string, named: string | undefined): ExportJob["form"] {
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
