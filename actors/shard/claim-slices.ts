// Selects the rows for the next step of a backfill or rebuild (`claims.ts`), and stores the progress of a rebuild.

import { limits } from "../../src/base/config/limits.js";
import { supports } from "../../src/base/config/versions.js";
import { afterBytes, compareBytes } from "../../src/base/kernel/bytes.js";
import type { Effect, Effects } from "../../src/base/kernel/effect.js";
import { expiryOf } from "../../src/data/fragment/expiry.js";
import { documentStart, positionOfRowKey } from "../../src/data/fragment/layout.js";
import { metadataWrite } from "../../src/data/fragment/replica.js";
import { type ReadPlan, walk } from "../../src/data/fragment/store.js";
import { heldKeys, storedKeys } from "../../src/data/query/claim-keys.js";
import { isGlobalUnique } from "../../src/data/query/claims.js";
import { needsRecheck } from "../../src/data/query/former-spellings.js";
import { boundText } from "../../src/data/table/key.js";
import type { IndexDef, Position } from "../../src/data/table/table.js";
import type { ClaimRun } from "./claim-runs.js";
import { sliceFrom } from "./row-slices.js";
import { indexesOf } from "./shared-state.js";
import type { ShardState } from "./state.js";
import { timeMs } from "./time.js";
import { shardTuning } from "./tuning.js";
import { storedAt, uniquePlan } from "./unique.js";

const { rowsPerSlice, reportedDuplicates, reportedLength } = shardTuning.uniqueBackfills;
export const { maxRows } = shardTuning.uniqueBackfills;

/** A background transaction has one row, or at most this many values, which keeps it within the limits. */
export function maxValues(): number {
  return Math.min(maxRows, Math.ceil(limits.batchOps / 16));
}

interface Slice {
  readonly rows: readonly Position[];
  /** Where the next batch of rows starts; undefined after the last. */
  readonly next: Position | undefined;
  /** The rows before `next`, including those without a value. */
  readonly passed: number;
  readonly problem?: string;
}

/** A backfill takes most rows, so it fills its transaction early. A rebuild takes few. */
function rowsToScan(isRebuild: boolean): number {
  return isRebuild ? rowsPerSlice : 2 * maxRows;
}

/** The reads of `nextSlice`, and of the search for duplicates among its rows. */
export function* claimSlicePlan(state: ShardState, def: IndexDef, run: ClaimRun): ReadPlan {
  yield [sliceFrom(state, run.cursor, rowsToScan(run.isRebuild))];
  if (isGlobalUnique(def)) return;
  yield* uniquePlan(state, [def], () =>
    nextSlice(state, def, run).rows.map((position) => ({ position, document: storedAt(state, position) })),
  );
}

export function nextSlice(state: ShardState, def: IndexDef, { cursor, batchSize, isRebuild }: ClaimRun): Slice {
  const { wiring, config } = state;
  const indexes = indexesOf(state);
  if (indexes === undefined) return { rows: [], next: cursor, passed: 0 };
  const { from, to, maxEntries, maxBytes } = sliceFrom(state, cursor, rowsToScan(isRebuild));
  const rows: Position[] = [];
  if (compareBytes(from, to) >= 0) return { rows, next: undefined, passed: 0 };
  let next: Position | undefined;
  let problem: string | undefined;
  let scanned = 0;
  let bytes = 0;
  let passed = 0;
  let values = 0;
  const nowMs = timeMs(state, state.stepAtMs);
  const countValues = (position: Position, entry: Uint8Array, start: number): number => {
    const document = indexes.extract.from(entry, start);
    if (isRebuild) return needsRecheck(def, document) ? Math.max(1, heldKeys(def, document).length) : 0;
    const held = storedKeys(def, document, !supports(state.assignment, "nullsNotUnique"), position);
    if (held.ok) return held.value.length;
    if (expiryOf(entry, start) > nowMs) problem = `row ${boundText(config.table, position)}: ${held.fault.message}`;
    return 1;
  };
  // Pending writes to locked rows have already been checked against this index; see `isSettled`.
  walk(wiring.store, from, to, (entry, keyLength) => {
    const position = positionOfRowKey(entry.subarray(0, keyLength)).slice();
    const count = countValues(position, entry, keyLength + documentStart);
    values += count;
    if (rows.length > 0 && values > maxValues()) next = position;
    else if (count > 0) rows.push(position);
    if (next === undefined) passed++;
    bytes += entry.length - keyLength;
    const hasRoom = ++scanned < maxEntries && bytes < maxBytes;
    if (hasRoom && values < Math.min(batchSize, maxValues()) && problem === undefined) return true;
    next ??= afterBytes(position);
    return false;
  });
  return problem === undefined ? { rows, next, passed } : { rows, next, passed, problem };
}

/** Logs the duplicates that a rebuild has found, and stores its cursor so that it resumes there after a restart. */
export function saveRebuild(state: ShardState, run: ClaimRun, found: readonly string[]): Effects {
  const { replica, config } = state;
  const all = new Set([...run.duplicates, ...found.map((text) => text.slice(0, reportedLength))]);
  run.duplicates = [...all].slice(0, reportedDuplicates);
  const rechecked = { cursor: run.cursor, duplicates: run.duplicates };
  replica.indexes = replica.indexes.map((one) => (one.index === run.index.id ? { ...one, rechecked } : one));
  const logs = [...new Set(found)].map((rows): Effect => {
    const fields = { table: config.table.name, index: run.index.name, rows };
    return { kind: "log", level: "warn", event: "indexDuplicate", fields };
  });
  return [...logs, { kind: "commit", writes: [metadataWrite(replica)] }];
}
