// Restores one table: creates it, loads its large fragments as files, and writes the other rows and reads them back.
// - Indexes are created before the first row if possible, so even a killed restore leaves no rows without them. Unique
//   ones follow files, which cannot claim their values.
// - A table that cannot be filled is dropped, unless the restore has a checkpoint.

import { fault } from "../../src/base/kernel/fault.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import { versionAfterBackup } from "../../src/control/ledger/first-lsn.js";
import type { PositionRange } from "../../src/data/table/table.js";
import { type FileWorkers, withWorkers } from "../bulk/files/workers.js";
import { loadFragmentMap } from "../bulk/fragment-map.js";
import { withRetries } from "../bulk/retry.js";
import { type CheckedRow, createRowCheck } from "../bulk/row-check.js";
import { bulkPageRows, readPages } from "../bulk/row-reader.js";
import { RowSorter } from "../bulk/row-sorter.js";
import { createRowWriter } from "../bulk/row-writer.js";
import { compareRows } from "../bulk/sorted-runs.js";
import { FaultError, type Row } from "../client/index.js";
import { decodedRow } from "./checkpoints/rows.js";
import { Digest } from "./contents.js";
import { scanSkipping } from "./copy-rows.js";
import type { SavedIndex } from "./manifest.js";
import { loadTable, mayLoad } from "./restore-files.js";
import { hiddenTables, needsSplittable, type TablePlan } from "./restore-plan.js";
import type { RestoreRun } from "./restore-run.js";
import { updateWriter } from "./saved-updates.js";

const maxRowsInFlight = 4000;
/** With a unique index across fragments each batch is a large transaction; several at once are slower than one. */
const maxUniqueRowsInFlight = 500;
const deadlineMs = 30_000;
const stallTimeoutMs = 120_000;
const createDeadlineMs = 60_000;
const adminAttempts = 5;
const saveEveryMs = 2000;
const hourMs = 3_600_000;

/** Returns the number of rows that were skipped because they had expired. */
export async function restoreTable(run: RestoreRun, plan: TablePlan): Promise<number> {
  const { name } = plan.options;
  if (run.checkpoint?.tables.get(name)?.isVerified === true) return plan.expired;
  const written = new DigestsByExpiry(run.hash);
  const { expired, loaded } = await withWorkers(run.signal, (workers) => createAndFill(run, plan, written, workers));
  const found = new DigestsByExpiry(run.hash);
  const options = { limit: bulkPageRows, deadlineMs };
  run.phase(`rows of ${name} verified`, loaded.length === 0 ? plan.rows - expired : written.rows);
  try {
    const scan = await scanSkipping(run.client, name, loaded);
    const table = run.client.table<object>(name);
    for await (const rows of readPages(scan?.over(table) ?? table, options, stallTimeoutMs, run.signal)) {
      run.progress(rows.length);
      const bytes = rows.reduce((sum, row) => sum + found.add(row), 0);
      await run.pace?.spend(bytes);
    }
  } catch (error) {
    await discard(run, name);
    throw error;
  }
  // The margin allows for a difference between this machine's clock and the cluster's.
  const afterMs = Date.now() + hourMs;
  if (found.after(afterMs) === written.after(afterMs)) {
    await run.checkpoint?.update(name, { isVerified: true });
    return expired;
  }
  // The table is kept: it may hold writes that were acknowledged to another client.
  const why = `${name} differs from the backup after it was restored: another client wrote to it, or the restore is faulty; drop it and restore again`;
  throw new FaultError(fault("INTERNAL", why));
}

interface Filled {
  readonly expired: number;
  readonly loaded: readonly PositionRange[];
}

async function createAndFill(
  run: RestoreRun,
  plan: TablePlan,
  written: DigestsByExpiry,
  workers: FileWorkers,
): Promise<Filled> {
  const { options, entry, violations } = plan;
  const { indexes = [] } = entry;
  const isNew = run.checkpoint?.tables.has(options.name) !== true;
  try {
    if (isNew) await withRetries((attempt) => createTable(run, plan, attempt > 1), adminAttempts);
  } catch (error) {
    // After a definite rejection, any table of this name was not created by this restore.
    if (error instanceof FaultError && error.retry !== "no") await discard(run, options.name);
    throw error;
  }
  try {
    if (isNew) await run.checkpoint?.created(options.name, plan.digest);
    // An interrupted run may have set the schema already, and older rows may violate it.
    if (entry.schema && !isNew) await setSchema(run, options.name, null);
    const valid = indexes.filter(({ name }) => !violations.has(name));
    const loads = await mayLoad(run, plan, workers);
    const isDeferred = ({ unique }: SavedIndex): boolean => (loads ? unique !== null : plan.defersIndexes);
    for (const index of valid) if (!isDeferred(index)) await createIndex(run, plan, index);
    const filled = loads
      ? await loadTable(run, plan, workers, (rows) =>
          writeRows(run, plan, noted(rows, written), { isResumable: false }),
        )
      : { loaded: [], expired: await writeAll(run, plan, written) };
    for (const index of valid) if (isDeferred(index)) await createIndex(run, plan, index);
    for (const index of indexes) if (violations.has(index.name)) await tryViolatedIndex(run, plan, index);
    if (entry.schema) await setSchema(run, options.name, entry.schema);
    return filled;
  } catch (error) {
    await discard(run, options.name);
    throw error;
  }
}

async function createTable({ client }: RestoreRun, plan: TablePlan, isRetry: boolean): Promise<void> {
  const options = { ...plan.options, deadlineMs: createDeadlineMs, ...(isRetry && { ifAbsent: true }) };
  // A version that a client read from the original must not match a restored row, in any cluster.
  const minVersion = versionAfterBackup([{ lsn: plan.lastLsn }], Date.now() - plan.lastLsnMs);
  // Routers of release 0.4 refuse `partitionSplits`, and those of 0.2 also `minVersion`.
  const { partitionSplits, ...older } = options;
  const fallbacks = partitionSplits === true ? [] : [{ ...older, minVersion }, older];
  const requests = [{ ...options, minVersion }, ...fallbacks];
  for (const request of requests)
    try {
      await client.admin.createTable(request);
      return;
    } catch (error) {
      if (!(error instanceof FaultError) || error.code !== "BAD_REQUEST" || request === requests.at(-1)) throw error;
    }
}

async function setSchema({ client }: RestoreRun, name: string, schema: object | null): Promise<void> {
  await withRetries(() => client.admin.alterTable({ name, schema, checkRows: false }), adminAttempts);
}

async function createIndex({ client }: RestoreRun, plan: TablePlan, saved: SavedIndex): Promise<void> {
  const { unique, splittable: _, ...index } = saved;
  const form = { table: plan.options.name, ...(needsSplittable(plan, saved) && { splittable: true }) };
  const scope = unique === null ? {} : { unique: unique === "table" ? true : unique };
  await withRetries(() => client.admin.createIndex({ ...index, ...form, ...scope }), adminAttempts);
}

/** Tries to create a unique index that the backup's rows violated, since the duplicate may have expired by now. */
async function tryViolatedIndex(run: RestoreRun, plan: TablePlan, index: SavedIndex): Promise<void> {
  try {
    await createIndex(run, plan, index);
  } catch (error) {
    if (!(error instanceof FaultError) || error.code !== "NOT_POSSIBLE") throw error;
    run.note(violationNote(plan, index.name));
  }
}

export function violationNote({ options, violations }: TablePlan, index: string): string {
  return `unique index ${index} of ${options.name} is left out (${violations.get(index)}); correct the rows and create it again`;
}

function writeAll(run: RestoreRun, plan: TablePlan, digests: DigestsByExpiry): Promise<number> {
  const { name } = plan.options;
  run.phase(`rows of ${name} written`, plan.rows - (run.checkpoint?.tables.get(name)?.written ?? 0));
  return writeRows(run, plan, inRestoreOrder(checkedRows(run, plan, digests), run.signal), { isResumable: true });
}

async function* noted(blocks: Blocks, digests: DigestsByExpiry): Blocks {
  for await (const block of blocks) {
    for (const row of block) digests.add(decodedRow(row));
    yield block;
  }
}

/** Returns the number of rows that had expired. */
async function writeRows(
  run: RestoreRun,
  plan: TablePlan,
  blocks: Blocks,
  { isResumable }: { readonly isResumable: boolean },
): Promise<number> {
  const { client, hash, signal } = run;
  const checkpoint = isResumable ? run.checkpoint : undefined;
  const { name } = plan.options;
  const map = await withRetries(() => loadFragmentMap(client, plan.options, hash));
  const inFlightRows = hiddenTables(plan) > 0 ? maxUniqueRowsInFlight : maxRowsInFlight;
  const skipped = checkpoint?.tables.get(name)?.written ?? 0;
  const writer = createRowWriter(client.table<object>(name), map, {
    inFlightRows,
    deadlineMs,
    stallTimeoutMs,
    skipped,
  });
  const abort = (): void => writer.abort(signal?.reason ?? new Error("the restore has ended"));
  signal?.throwIfAborted();
  signal?.addEventListener("abort", abort);
  let count = 0;
  let savedMs = performance.now();
  try {
    for await (const block of blocks) {
      const remaining = block.filter(() => ++count > skipped);
      for (const row of remaining) {
        await run.pace?.spend(row.position.length + row.doc.length);
        await writer.add(row);
      }
      run.progress(remaining.length);
      if (performance.now() - savedMs < saveEveryMs) continue;
      await checkpoint?.update(name, { written: writer.acknowledged });
      savedMs = performance.now();
    }
    await writer.finish();
    return skipped === 0 ? writer.expired : plan.expired;
  } finally {
    signal?.removeEventListener("abort", abort);
    abort();
    await checkpoint?.update(name, { written: writer.acknowledged });
  }
}

async function* checkedRows(
  { client, hash, signal }: RestoreRun,
  { entry, options, contents }: TablePlan,
  digests: DigestsByExpiry,
): AsyncGenerator<readonly CheckedRow[]> {
  const check = createRowCheck(options, hash, `the backup of ${entry.name}`);
  let number = 0;
  for await (const block of contents(updateWriter(client, options.name))) {
    signal?.throwIfAborted();
    for (const row of block) digests.add(row);
    // Without an explicit null, the table's default TTL would apply.
    yield block.map(({ key, doc, expiresAt = null }) => check({ key, doc, expiresAt, number: ++number }));
  }
}

async function discard({ client, note, checkpoint }: RestoreRun, table: string): Promise<void> {
  if (checkpoint?.tables.has(table) === true)
    return note(`${table} is unfinished; run the same command to continue from ${checkpoint.path}`);
  try {
    await withRetries(() => client.admin.dropTable(table), adminAttempts);
    note(`the unfinished table ${table} was dropped`);
  } catch (error) {
    if (error instanceof FaultError && error.code === "UNKNOWN_TABLE") return;
    note(`${table} is unfinished and could not be dropped; drop it before restoring again`);
  }
}

/** Digests of keys, documents and expiry times, by hour of expiry, so that rows may expire during the comparison. */
class DigestsByExpiry {
  rows = 0;
  private readonly hours = new Map<number, Digest>();

  constructor(private readonly hash: Hash) {}

  /** Returns the size of the row in bytes. */
  add({ key, doc, expiresAt }: Row<object>): number {
    const hour = Math.floor((expiresAt?.getTime() ?? Number.POSITIVE_INFINITY) / hourMs);
    const digest = this.hours.get(hour) ?? new Digest(this.hash);
    this.hours.set(hour, digest);
    this.rows++;
    return digest.add({ key, doc: expiresAt === undefined ? doc : [doc, expiresAt] });
  }

  /** Returns a fingerprint of the rows that expire after `timeMs`. */
  after(timeMs: number): string {
    const later = [...this.hours].filter(([hour]) => hour * hourMs > timeMs);
    return later
      .map(([hour, { rows, text }]) => `${hour} ${rows} ${text}`)
      .sort()
      .join();
  }
}

// Chooses the order in which the rows of a backup are written. A table is copied in key order, so those rows are passed
// on as they are read. Rows that changed later are in the order of time; they are sorted, and follow the others.
// The order depends only on the backup, so an interrupted restore can skip the rows that it has written.

type Blocks = AsyncIterable<readonly CheckedRow[]>;

/** A smaller block may be in order by chance. */
const minSortedBlock = { rows: 16, bytes: 32 * 1024 };

/** No two rows may have the same key. */
async function* inRestoreOrder(blocks: Blocks, signal: AbortSignal | undefined): Blocks {
  const sorter = new RowSorter(signal);
  try {
    for await (const block of blocks) {
      if (isSortedBlock(block)) yield block;
      else await sorter.add(block);
    }
    yield* sorter.sorted();
  } finally {
    await sorter.close();
  }
}

function isSortedBlock(rows: readonly CheckedRow[]): boolean {
  const isLarge =
    rows.length >= minSortedBlock.rows || rows.reduce((sum, { doc }) => sum + doc.length, 0) >= minSortedBlock.bytes;
  return isLarge && rows.every((row, at) => compareRows(rows[at - 1] ?? row, row) <= 0);
}
