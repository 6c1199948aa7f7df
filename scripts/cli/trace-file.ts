// Reads load traces from files in common formats. Errors name the line; repairable defects are fixed and reported.

import { stat } from "node:fs/promises";
import { basename } from "node:path";
import { FaultError } from "../../cluster/client/index.js";
import { textOfFile, textOr } from "../../cluster/platform/text-file.js";
import { fault } from "../../src/base/kernel/fault.js";
import type { CellFormat } from "../../src/prediction/recorded/cell-format.js";
import type { Repeats } from "../../src/prediction/recorded/recording.js";
import {
  TraceBuilder,
  type TraceBuilderOptions,
  type TraceSeries,
} from "../../src/prediction/recorded/trace-builder.js";
import { UsageError } from "./failure.js";
import { note } from "./output.js";
import { startShare } from "./progress.js";
import { fillBook } from "./trace-rows.js";

export interface RecordedSeries extends TraceSeries {
  readonly path: string;
  readonly name: string;
}

export type TraceOptions = Pick<TraceBuilderOptions, "series" | "repeats">;

/** Each row takes 16 bytes. */
export const maxRows = 50_000_000;
/** Minimum file size for showing progress. */
const longBytes = 16 * 1024 * 1024;

export const repeatsOption = "--repeats <kind>";
export const repeatsHelp =
  "how to treat duplicate timestamps in a series: sum or first (default: first if there are few)";

export function repeatsOf(text: string | undefined): { repeats?: Repeats } {
  if (text === undefined) return {};
  if (text === "first" || text === "sum") return { repeats: text };
  throw new UsageError(`--repeats must be first or sum, not ${JSON.stringify(text)}`);
}

/** Splits names at commas, except within braces or quotes: `up{job="a", zone="b"}`. */
export function seriesArgument(text: string): readonly string[] {
  const names = text.match(/(?:[^,{"]|\{[^}]*\}|"[^"]*")+/g) ?? [];
  return names.map((name) => name.trim()).filter((name) => name !== "");
}

/** Reads all series of the files, or only the named ones. Throws if a named series is in none of the files. */
export async function readTraces(
  paths: readonly string[],
  options: TraceOptions = {},
): Promise<readonly RecordedSeries[]> {
  const found: RecordedSeries[] = [];
  const names: string[] = [];
  for (const path of paths) {
    const book = await bookOf(path, options);
    names.push(...book.names());
    const { series, notes } = textOr(book.finish(), path);
    for (const text of notes) note(`${basename(path)}: ${text}`);
    for (const [name, one] of series) found.push({ path, name, ...one });
  }
  const unknown = options.series?.find((name) => !names.includes(name));
  if (unknown === undefined) return found;
  throw bad(paths.join(", "), `there is no series ${JSON.stringify(unknown)}; the file has ${listed(names)}`);
}

/** All series of one file by their names. */
export async function readTrace(path: string): Promise<ReadonlyMap<string, RecordedSeries>> {
  return new Map((await readTraces([path])).map((series) => [series.name, series]));
}

async function bookOf(path: string, options: TraceOptions): Promise<TraceBuilder> {
  for (let spelling: CellFormat = {}; ;) {
    const book = new TraceBuilder({ ...options, maxRows });
    const corrected = await fillBook(book, await watched(path), path, spelling);
    if (corrected === undefined && book.names().length === 0) throw bad(path, "it has no rows below its header");
    if (corrected === undefined) return book;
    spelling = corrected;
  }
}

function listed(names: readonly string[]): string {
  const shown = names.slice(0, 8).map((name) => JSON.stringify(name));
  return names.length > shown.length ? `${shown.join(", ")} and ${names.length - shown.length} more` : shown.join(", ");
}

/** Streams the file's text, showing progress for large files. */
async function watched(path: string): Promise<AsyncGenerator<string>> {
  const size = await stat(path).then(
    (found) => found.size,
    () => 0,
  );
  return size < longBytes ? textOfFile(path) : withBar(textOfFile(path), basename(path), size);
}

async function* withBar(texts: AsyncGenerator<string>, name: string, size: number): AsyncGenerator<string> {
  const progress = startShare(true, `reading ${name}`);
  let chars = 0;
  try {
    for await (const text of texts) {
      yield text;
      chars += text.length;
      progress.update(chars / size);
    }
  } finally {
    progress.end();
  }
}

function bad(path: string, why: string): FaultError {
  return new FaultError(fault("BAD_DOCUMENT", `${path}: ${why}`));
}
