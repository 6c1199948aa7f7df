// Reads forecast origins from a CSV file with the columns trace,series,origin_index,timestamp_iso. Series and time are
// required. The index defaults to the row number, and a file without `trace` applies to every trace.

import { parse } from "node:path";
import { textOfFile, textOr } from "../../cluster/platform/text-file.js";
import type { CsvRecord } from "../../src/base/text/csv.js";
import { parseError } from "../../src/base/text/parsed.js";
import { isTimeName } from "../../src/prediction/recorded/columns.js";
import { createTimestampReader, type TimestampReader } from "../../src/prediction/recorded/timestamps.js";
import { openCsv } from "./csv-file.js";

export interface Origin {
  readonly trace: string;
  readonly series: string;
  readonly index: string;
  readonly atMs: number;
}

const maxRecordChars = 64 * 1024;

/** Returns the origins that name this trace, or all origins if the file covers a single trace. */
export async function readOrigins(path: string, tracePath: string): Promise<readonly Origin[]> {
  const name = parse(tracePath).name.normalize();
  const origins = await originsIn(path, name);
  const own = origins.filter(({ trace }) => trace === name);
  if (own.length > 0) return own;
  if (new Set(origins.map(({ trace }) => trace)).size > 1)
    return textOr(parseError(`it has origins of several traces, and none of ${JSON.stringify(name)}`), path);
  return origins.length === 0 ? textOr(parseError("it has no origins"), path) : origins;
}

async function originsIn(path: string, tracePath: string): Promise<readonly Origin[]> {
  const isHead = (cells: readonly string[]): boolean => placeOf(cells, "series") >= 0 && cells.some(isTimeName);
  const { head, records } = await openCsv(textOfFile(path), { name: path, isHead, maxRecordChars });
  if (!isHead(head))
    return textOr(
      parseError(
        `its header is ${JSON.stringify(head.join(","))}; it must name series and timestamp_iso, and may name trace and origin_index`,
      ),
      path,
    );
  const rows: CsvRecord[] = [];
  for await (const batch of records) rows.push(...batch);
  const moments = createTimestampReader();
  const origins = rows.map((row, at) => originOf(row, at, head, moments, tracePath, path));
  const doubtful = moments.doubtful() ?? (moments.corrected() === undefined ? undefined : "a date");
  if (doubtful === undefined) return origins;
  return textOr(
    parseError(`${doubtful} is ambiguous: the day or the month could come first; use the form 2026-01-31T08:00:00Z`),
    path,
  );
}

function originOf(
  { line, cells }: CsvRecord,
  row: number,
  head: readonly string[],
  moments: TimestampReader,
  trace: string,
  path: string,
): Origin {
  const cell = (place: number): string | undefined => cells[place]?.trim().normalize();
  const time = cell(head.findIndex(isTimeName)) ?? "";
  const atMs = moments.read(time);
  if (Number.isNaN(atMs))
    return textOr(
      parseError(`line ${line}: ${JSON.stringify(time)} is not a timestamp; use the form 2026-01-31T08:00:00Z`),
      path,
    );
  return {
    trace: cell(placeOf(head, "trace")) ?? trace,
    series: cell(placeOf(head, "series")) ?? "",
    index: cell(placeOf(head, "origin_index")) ?? String(row),
    atMs,
  };
}

function placeOf(head: readonly string[], name: string): number {
  return head.findIndex((cell) => cell.toLowerCase() === name);
}
