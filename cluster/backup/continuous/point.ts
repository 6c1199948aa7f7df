// Reconstructs the tables of a continuous backup as of a time: the latest usable copy of each table, overridden by the
// last change of each row before that time.

import { setTimeout as sleep } from "node:timers/promises";
import type { Hash } from "../../../src/base/kernel/hash.js";
import type { Row } from "../../client/index.js";
import { type History, keyedTableOf, latestRows } from "../contents.js";
import { damaged } from "../faults.js";
import { type BackupRecord, readRecords } from "../record-file.js";
import type { SavedTable, Snapshot } from "../saved-table.js";
import { withoutUpdates } from "../saved-updates.js";
import { pathIn } from "../storage/location.js";
import { type Base, type Catalog, changesAfter, readCatalog, readSettings, type Span } from "./catalog.js";
import { backupTimeOf, baseAt, inForceFrom, spansAt } from "./coverage.js";
import { clockTimeOf } from "./timeline.js";

const pollIntervalMs = 100;
/** A backup whose catalog does not change for this long is taken to have stopped. */
const stalledMs = 5000;
const maxWaitMs = 30_000;

/** `wantedMs` is a clock time, and defaults to the latest. */
export async function snapshotAt(folder: string, read: Catalog, wantedMs: number | undefined, hash: Hash) {
  const catalog = wantedMs === undefined ? read : await caughtUp(folder, read, wantedMs);
  const atMs = backupTimeOf(catalog, wantedMs);
  const tables = spansAt(catalog, atMs).map((span) => tableAt(folder, span, atMs, catalog, hash));
  const [file] = inForceFrom(catalog.settings, atMs);
  const settings = file === undefined ? {} : await readSettings(folder, file);
  return {
    atMs: clockTimeOf(catalog, atMs),
    tables: tables.sort((a, b) => (a.entry.name < b.entry.name ? -1 : 1)),
    ...settings,
  } satisfies Snapshot;
}

/** A running backup is about a second behind, so a very recent time is worth waiting for. */
async function caughtUp(folder: string, first: Catalog, atMs: number): Promise<Catalog> {
  let catalog = first;
  const endMs = (): number => clockTimeOf(catalog, catalog.coveredMs);
  if (atMs > endMs() + 2 * maxWaitMs) return catalog;
  const startMs = performance.now();
  for (let changedMs = startMs; endMs() < atMs;) {
    if (performance.now() > Math.min(changedMs + stalledMs, startMs + maxWaitMs)) break;
    await sleep(pollIntervalMs);
    const next = (await readCatalog(folder)) ?? catalog;
    if (next.coveredMs > catalog.coveredMs) changedMs = performance.now();
    catalog = next;
  }
  return catalog;
}

function tableAt(folder: string, span: Span, atMs: number, catalog: Catalog, hash: Hash): SavedTable {
  const [current] = inForceFrom(span.definitions, atMs);
  if (current === undefined) throw damaged(folder, `it lacks the definition of ${span.table}`);
  const base = span.bases.findLast(({ fromMs }) => fromMs <= atMs);
  return {
    files: base?.checkpoints && historyAt(folder, span, base, atMs),
    entry: current.definition,
    lastLsn: span.lastLsn,
    lastLsnMs: clockTimeOf(catalog, span.end?.coveredMs ?? span.lateFromMs ?? catalog.coveredMs),
    check: () => void baseAt(catalog, span, atMs),
    contents: (onUpdates) =>
      withoutUpdates(contentsAt(folder, span, baseAt(catalog, span, atMs), atMs, hash), onUpdates),
  };
}

export async function* contentsAt(
  folder: string,
  span: Span,
  base: Base,
  atMs: number,
  hash: Hash,
  perShare?: number,
): AsyncGenerator<readonly Row<object>[]> {
  yield* latestRows(historyAt(folder, span, base, atMs), hash, perShare);
}

function historyAt(folder: string, span: Span, base: Base, atMs: number): History {
  const files = changesAfter(span, base).filter(({ fromMs }) => fromMs < atMs);
  async function* changes(): AsyncGenerator<readonly BackupRecord[]> {
    for (const file of files)
      for await (const block of readRecords(folder, file, true)) yield block.filter(({ timeMs = 0 }) => timeMs < atMs);
  }
  const definition = span.definitions[0]?.definition;
  if (definition === undefined) throw damaged(folder, `it lacks the definition of ${span.table}`);
  return {
    table: keyedTableOf(definition),
    folder: pathIn(folder, base.folder ?? ""),
    checkpoints: base.checkpoints && { list: base.checkpoints, pathOf: ({ name }) => pathIn(folder, name) },
    rowFiles: base.files,
    changeCount: files.reduce((sum, { records }) => sum + records, 0),
    changes,
  };
}
