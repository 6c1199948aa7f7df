// Implements `foreshard import`, a resumable bulk load of CSV or JSON. A file is validated in full before anything is
// written, so errors in it leave the table untouched.

import type { Command } from "commander";
import { readIndexes, readQuotas } from "../../cluster/backup/settings.js";
import { PutCharges } from "../../cluster/backup/tenants/quota-check.js";
import type { TableLoader } from "../../cluster/bulk/files/loader.js";
import { type FileWorkers, withWorkers } from "../../cluster/bulk/files/workers.js";
import { loadFragmentMap } from "../../cluster/bulk/fragment-map.js";
import { atRow, type CheckedRow, createRowCheck, type RowCheck } from "../../cluster/bulk/row-check.js";
import { RowSorter } from "../../cluster/bulk/row-sorter.js";
import { createRowWriter, type RowWriter } from "../../cluster/bulk/row-writer.js";
import { createSeenKeys, type SeenKeys } from "../../cluster/bulk/seen-keys.js";
import { confirmTable, identifyTable, type TableIdentity } from "../../cluster/bulk/table-identity.js";
import { createTableRule, hasExpired } from "../../cluster/bulk/table-rules.js";
import type { IndexShape } from "../../cluster/bulk/unique-values.js";
import { uniqueValuesOf } from "../../cluster/bulk/unique-values.js";
import { WriteOrder } from "../../cluster/bulk/write-order.js";
import { type Client, FaultError, type TableInfo } from "../../cluster/client/index.js";
import { loadHash } from "../../cluster/platform/hash.js";
import { limits } from "../../src/base/config/limits.js";
import { byteText } from "../../src/base/kernel/bytes.js";
import { fault } from "../../src/base/kernel/fault.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import { listArgument } from "./arguments.js";
import { counted } from "./counted.js";
import { openCsvRows } from "./csv-rows.js";
import { typesArgument } from "./csv-typing.js";
import { UsageError } from "./failure.js";
import { FileImport, openLoader } from "./import-files.js";
import { UnreachableNames, withNestedFields } from "./import-names.js";
import { formatOf, openSource, sniffed } from "./import-source.js";
import { openJsonRows } from "./json-rows.js";
import { type LongCommand, runLongCommand } from "./long-command.js";
import { note, write, writeJson } from "./output.js";
import {
  forget,
  type ImportMark,
  type ImportProgress,
  markOf,
  otherImport,
  readProgress,
  resumePath,
  saveRows,
} from "./resume-file.js";
import { acting, type CommonOptions, positive, withClient, withCommon } from "./session.js";
import type { Source, SourceRows, SourceShape } from "./source-rows.js";

interface ImportFlags extends CommonOptions {
  readonly format?: string;
  readonly key?: string;
  readonly types?: string;
  readonly dropKey?: boolean;
  readonly nest?: boolean;
  readonly resume?: boolean;
  readonly sort?: boolean;
  readonly inFlight?: number;
}

const defaultInFlightRows = 8000;
const defaultDeadlineMs = 30_000;
/** Long enough for a failover (seconds) or a cluster restart (a minute or two). */
const defaultTimeoutMs = 180_000;
const saveEveryMs = 500;
/** The rows of a stream that are checked before any is written. */
const checkedStreamRows = 1000;

export function addImportCommand(program: Command): void {
  withCommon(program.command("import").argument("<table>").argument("<file>", "- for standard input"))
    .description("put the rows of a CSV or JSON file, also from mongoexport or DynamoDB, into a table")
    .option("--format <format>", "csv or ndjson (default: detected from the file name or content)")
    .option("--key <columns>", "key columns: one, or two for partition and sort key")
    .option(
      "--types <types>",
      "types of columns, as in value:number,when:date (string, number, boolean, date, utc, json; default: columns of numbers are recognised)",
    )
    .option("--drop-key", "leave the key's columns out of the documents")
    .option("--nest", "store a column or field such as address.city as a nested object")
    .option("--resume", "resume an interrupted import of this file")
    .option("--sort", "write in key order, using temporary space in TMPDIR")
    .option("--no-sort", "write in the order of the file (default)")
    .option("--in-flight <rows>", `maximum rows in flight (default: ${defaultInFlightRows})`, positive("--in-flight"))
    .action(acting(importRows));
}

async function importRows(table: string, file: string, flags: ImportFlags): Promise<void> {
  const key = flags.key === undefined ? undefined : listArgument(flags.key);
  const named = formatOf(flags.format, file);
  const opened = await openSource(file);
  const fileMark = opened.isFile ? await markOf(file, table, key ?? []) : undefined;
  if (flags.resume === true && fileMark === undefined)
    throw new UsageError("standard input cannot be resumed; import from a file");
  const { source, format } = named === undefined ? await sniffed(opened) : { source: opened, format: named };
  const shape: SourceShape = {
    key,
    types: flags.types === undefined ? new Map() : typesArgument(flags.types),
    dropKey: flags.dropKey === true,
  };
  const startedMs = performance.now();
  const importInto = async (client: Client, workers: FileWorkers, command: LongCommand): Promise<Done> => {
    const loader = flags.sort === true ? undefined : await openLoader(client, workers, table, fileMark);
    const { table: info, identity } = await identifyTable(client, table);
    const options = JSON.stringify([format, [...shape.types].sort(), shape.dropKey, flags.nest === true]);
    const mark = fileMark && { ...fileMark, identity, options };
    const earlier = flags.resume === true && mark !== undefined ? await readProgress(file, mark) : { rows: 0 };
    const rows = format === "csv" ? await openCsvRows(source, shape, info) : openJsonRows(source, shape, info);
    const sorter = new RowSorter(command.signal);
    const job = { info, identity, source, rows, mark, earlier, flags, command, workers, loader };
    return load(client, job, sorter).finally(() => sorter.close());
  };
  const done = await withClient(flags, (client) =>
    runLongCommand("import", flags.json !== true, (command) =>
      withWorkers(command.signal, (workers) => importInto(client, workers, command)),
    ),
  );
  const seconds = (performance.now() - startedMs) / 1000;
  await printSummary(table, done, seconds, flags);
}

interface Done {
  readonly rows: number;
  readonly expired: number;
  /** The rows of an earlier import. */
  readonly skip: number;
  readonly notes: readonly string[];
}

async function printSummary(table: string, { rows, expired, skip, notes }: Done, seconds: number, flags: ImportFlags) {
  const written = rows - skip - expired;
  const perSecond = Math.round(written / Math.max(seconds, 0.001));
  if (flags.json === true)
    return writeJson({
      table,
      rows: written,
      resumedAt: skip,
      seconds: Math.round(seconds * 1000) / 1000,
      rowsPerSecond: perSecond,
      notes,
    });
  for (const line of notes) note(line);
  const resumed = skip === 0 ? "" : ` after ${skip} of an earlier import`;
  await write(`${written} rows${resumed} acknowledged in ${seconds.toFixed(1)} s (${perSecond} rows/s)\n`);
}

interface ImportJob {
  readonly info: TableInfo;
  readonly identity: TableIdentity;
  readonly source: Source;
  readonly rows: SourceRows;
  readonly mark: ImportMark | undefined;
  readonly earlier: ImportProgress;
  readonly flags: ImportFlags;
  readonly command: LongCommand;
  readonly workers: FileWorkers;
  readonly loader: TableLoader | undefined;
}

type Blocks = AsyncIterable<readonly CheckedRow[]>;
type Visitor = (row: CheckedRow) => void;

async function load(client: Client, job: ImportJob, sorter: RowSorter): Promise<Done> {
  const { info, source, rows, mark, earlier, flags, command } = job;
  const hash = await loadHash();
  const keys = countedKeys(hash);
  const names = new UnreachableNames();
  const encode = createRowCheck(info, hash, source.name);
  const check: RowCheck = (row) => encode(flags.nest === true ? withNestedFields(row, source.name) : row);
  const checkAndCount: RowCheck = (given) => {
    const row = flags.nest === true ? withNestedFields(given, source.name) : given;
    const encoded = encode(row);
    keys.add(encoded.position);
    names.add(row.doc);
    return encoded;
  };
  const unique = (await readIndexes(client, info)).filter((index) => index.unique !== null);
  const isOrdered = unique.length > 0;
  const order = shouldSort(job, isOrdered) ? new WriteOrder(sorter) : undefined;
  const quotas = (await readQuotas(client)) ?? [];
  const charges = new PutCharges(info, quotas);
  const { loader } = job;
  const files =
    loader && mark && !isOrdered
      ? await FileImport.open({ ...job, client, loader, sorter, quotas }, mark.sizeBytes)
      : undefined;
  const inAdvance = advanceCheck(job, unique, charges);
  const firstPass = checked(rows, checkAndCount);
  const total = source.isFile ? await checkAll(firstPass, inAdvance, order ?? files, command) : undefined;
  const inFileOrder = source.isFile ? checked(rows, check) : await checkStart(firstPass, inAdvance);
  await charges.verify(client, encode, "the import");
  if (earlier.rows > 0 && earlier.order !== order?.fingerprint) throw otherImport(source.name);
  const newWriter = async (): Promise<RowWriter> =>
    createRowWriter(client.table<object>(info.name), await loadFragmentMap(client, info, hash), {
      inFlightRows: flags.inFlight ?? defaultInFlightRows,
      ...importTimeouts(flags.deadline),
      skipped: earlier.rows,
      isOrdered,
    });
  const loads = await files?.isWorthwhile();
  command.onPhase("rows", total && total - earlier.rows);
  const { acknowledged, expired } =
    files && loads
      ? { acknowledged: total ?? 0, expired: await loadFiles(job, files, newWriter) }
      : await writeInOrder(job, order, inFileOrder, await newWriter(), isOrdered);
  if (mark !== undefined) await forget(source.name);
  await confirmTable(client, info.name, job.identity);
  const empty = acknowledged === 0 ? [`${source.name} has no rows`] : [];
  const skipped = expired === 0 ? [] : [`skipped ${counted(expired, "row")} that had expired`];
  const notes = [...rows.notes, ...names.notes, ...keys.notes(), ...(files?.notes ?? []), ...skipped, ...empty];
  return { rows: acknowledged, expired, skip: earlier.rows, notes };
}

async function writeInOrder(
  job: ImportJob,
  order: WriteOrder | undefined,
  inFileOrder: Blocks,
  writer: RowWriter,
  isOrdered: boolean,
): Promise<RowWriter> {
  const ordered = { ...job, mark: job.mark && { ...job.mark, order: order?.fingerprint } };
  await writeRows(ordered, order?.rows(inFileOrder) ?? inFileOrder, writer).catch((error: unknown) => {
    // After a sort, the stored rows are not the start of the file.
    throw withStoredRows(error, order?.fingerprint === undefined ? writer.acknowledged : 0, isOrdered);
  });
  return writer;
}

/** Returns the number of rows that had expired. Progress is saved for each fragment that is loaded. */
async function loadFiles(job: ImportJob, files: FileImport, newWriter: () => Promise<RowWriter>): Promise<number> {
  const { source, mark, earlier, flags } = job;
  let isSaved = earlier.loaded !== undefined;
  try {
    const { expired, rest } = await files.load(async (loaded) => {
      if (mark !== undefined)
        isSaved = await saveRows(source.name, mark, 0, loaded).then(
          () => true,
          () => isSaved,
        );
    });
    const writer = await newWriter();
    await writeRows({ ...job, mark: undefined }, rest, writer);
    return expired + writer.expired;
  } catch (error) {
    if (isSaved && flags.json !== true)
      note(`continue with --resume (progress is saved in ${resumePath(source.name)})`);
    throw withStoredRows(error, 0, false);
  }
}

/** `--deadline` is the time without progress, which may exceed the longest deadline of a request. */
export function importTimeouts(deadlineMs: number | undefined): { deadlineMs: number; stallTimeoutMs: number } {
  return {
    deadlineMs: Math.min(deadlineMs ?? defaultDeadlineMs, limits.deadlineMs),
    stallTimeoutMs: deadlineMs ?? defaultTimeoutMs,
  };
}

function advanceCheck({ info, source }: ImportJob, unique: readonly IndexShape[], charges: PutCharges): Visitor {
  const rule = createTableRule(info, unique);
  const duplicateChecks = unique.map((index) => createDuplicateCheck(index, info, source.name));
  return (row) => {
    if (hasExpired(row)) return;
    const why = rule(row);
    if (why !== undefined) throw atRow(source.name, row.number, why);
    for (const check of duplicateChecks) check(row);
    charges.add(row);
  };
}

/** With a unique index, a row may need a value that an earlier row of the file releases. */
function shouldSort({ mark, earlier, flags }: ImportJob, hasUniqueIndex: boolean): boolean {
  if (mark !== undefined && !hasUniqueIndex)
    return earlier.rows > 0 ? earlier.order !== undefined : flags.sort === true;
  if (flags.sort !== true) return false;
  throw new UsageError(
    "--sort needs a regular file and a table without unique indexes; omit it, or create them afterwards",
  );
}

async function* checked(rows: SourceRows, check: RowCheck): AsyncGenerator<readonly CheckedRow[]> {
  for await (const some of rows.rows()) yield some.map(check);
}

/** Validates the first rows of a stream, and returns all its rows. */
async function checkStart(blocks: AsyncGenerator<readonly CheckedRow[]>, visit: Visitor): Promise<Blocks> {
  let start: readonly CheckedRow[] = [];
  while (start.length < checkedStreamRows) {
    const next = await blocks.next();
    if (next.done === true) break;
    next.value.forEach(visit);
    start = start.concat(next.value);
  }
  return (async function* () {
    yield start;
    yield* blocks;
  })();
}

async function writeRows(
  { source, mark, earlier, flags, command }: ImportJob,
  blocks: Blocks,
  writer: RowWriter,
): Promise<void> {
  const { signal } = command;
  const save = saver(source.name, mark, writer);
  signal.addEventListener("abort", () => writer.abort(signal.reason));
  let count = 0;
  try {
    for await (const block of blocks) {
      signal.throwIfAborted();
      const remaining = block.filter(() => ++count > earlier.rows);
      for (const row of remaining) await writer.add(row);
      command.onProgress(remaining.length);
    }
    await writer.finish();
    await save.end();
  } catch (error) {
    await save.end();
    if (mark !== undefined) await printResumeHint(source.name, writer.acknowledged, flags);
    throw error;
  }
}

function withStoredRows(error: unknown, rowsDone: number, isOrdered: boolean): unknown {
  if (!(error instanceof FaultError)) return error;
  const isExact = isOrdered && error.detail.row !== undefined;
  const some = `the rows up to row ${rowsDone} are stored, and ${isExact ? "no later one" : "possibly later ones"}`;
  const none = isExact ? "nothing was written" : "some rows may be stored";
  return new FaultError(
    fault(error.code, `${error.message}; ${rowsDone === 0 ? none : some}`, { ...error.detail, rowsDone }),
  );
}

/** Validates all rows without writing, and returns their count. */
async function checkAll(
  blocks: Blocks,
  visit: Visitor,
  order: Pick<WriteOrder, "add"> | undefined,
  command: LongCommand,
): Promise<number> {
  let count = 0;
  command.onPhase("rows checked");
  for await (const block of blocks) {
    command.signal.throwIfAborted();
    block.forEach(visit);
    await order?.add(block);
    count += block.length;
    command.onProgress(block.length);
  }
  return count;
}

interface CountedKeys {
  add(position: Uint8Array): void;
  notes(): readonly string[];
}

/** Counts rows that overwrite an earlier row of the same file. */
function countedKeys(hash: Hash): CountedKeys {
  const seen: SeenKeys = createSeenKeys();
  let again = 0;
  return {
    add(position) {
      if (seen.add(hash.h64(position))) again++;
    },
    notes() {
      if (again === 0) return [];
      const qualifier = seen.isComplete ? "" : "at least ";
      return [`${qualifier}${counted(again, "row")} replaced an earlier row of the file, which had the same key`];
    },
  };
}

async function printResumeHint(file: string, rows: number, flags: ImportFlags): Promise<void> {
  if (rows === 0) return forget(file);
  if (flags.json !== true)
    note(`continue after ${counted(rows, "row")} with --resume (progress is saved in ${resumePath(file)})`);
}

/** Saves a checkpoint periodically and at the end. Saves never overlap. */
function saver(file: string, mark: ImportMark | undefined, writer: RowWriter): { end(): Promise<void> } {
  let last: Promise<void> = Promise.resolve();
  const now = (): Promise<void> => {
    if (mark !== undefined) last = last.then(() => saveRows(file, mark, writer.acknowledged)).catch(() => undefined);
    return last;
  };
  const timer = setInterval(now, saveEveryMs);
  return {
    end() {
      clearInterval(timer);
      return now();
    },
  };
}

// Finds rows of a file that would violate a unique index if the file were written from top to bottom.

/** Limit on the values tracked. Duplicates among further values are detected by the cluster during the import. */
const maxValues = 1_000_000;

/** The returned function takes the rows in order, and throws `EXISTS` with the numbers of both rows. */
export function createDuplicateCheck(index: IndexShape, table: TableInfo, file: string): (row: CheckedRow) => void {
  const valuesOf = uniqueValuesOf(index, table.fragments);
  const rowByValue = new Map<string, number>();
  const valuesByKey = new Map<string, readonly string[]>();
  return (row) => {
    const found = valuesOf(row);
    if (!found.ok) throw atRow(file, row.number, found.fault);
    const key = byteText(row.position);
    for (const value of valuesByKey.get(key) ?? []) rowByValue.delete(value);
    valuesByKey.delete(key);
    const values = found.value.map((value) => byteText(value));
    const other = values.map((value) => rowByValue.get(value)).find((number) => number !== undefined);
    if (other !== undefined) {
      const why = `row ${other} has the same ${index.fields.join(", ")}, and index ${index.name} is unique; nothing was written`;
      throw atRow(file, row.number, fault("EXISTS", why, { index: index.name, row: row.number }));
    }
    if (values.length === 0 || rowByValue.size >= maxValues) return;
    valuesByKey.set(key, values);
    for (const value of values) rowByValue.set(value, row.number);
  };
}
