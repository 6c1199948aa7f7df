// A primary's part in unique indexes that span fragments: it detects writes that change indexed values, backfills
// existing rows and releases the values of expired rows. Routers make the changes in transactions; see
// `router/transactions/claims.ts`.
// - A primary has read the ledger up to its appointment, so once it has seen an index, it and all successors maintain
//   the index. The backfill waits for earlier writes and transactions, then scans the rows once.
// - A successor restarts the backfill, and existing index entries cost only a read.
// - The same scan rebuilds the claims of an earlier release, and looks for
//   duplicates in its local unique indexes too. A rebuild resumes from the cursor that this replica has stored.
// - The fragments of a node share a few permits, each valid for one batch of rows.

import { limits } from "../../../src/base/config/limits.js";
import { afterBytes, type Bytes, compareBytes } from "../../../src/base/kernel/bytes.js";
import { type AskOutcome, type Effect, type Effects, none } from "../../../src/base/kernel/effect.js";
import { isFields } from "../../../src/base/kernel/fields.js";
import { subjects } from "../../../src/base/names/subjects.js";
import type { ClaimRule } from "../../../src/data/fragment/claim-rule.js";
import { expiryOf } from "../../../src/data/fragment/expiry.js";
import { isCovered } from "../../../src/data/fragment/index-coverage.js";
import { documentStart, positionOfRowKey, rowKey } from "../../../src/data/fragment/layout.js";
import { isSparse, metadataWrite } from "../../../src/data/fragment/replica.js";
import { type ReadPlan, walk } from "../../../src/data/fragment/store.js";
import type { Indexes } from "../../../src/data/indexes/entries.js";
import { heldKeys, storedKeys } from "../../../src/data/query/claim-keys.js";
import { claimChangesOf, isGlobalUnique } from "../../../src/data/query/claims.js";
import { needsRecheck } from "../../../src/data/query/former-spellings.js";
import { boundText } from "../../../src/data/table/key.js";
import type { IndexDef, Position } from "../../../src/data/table/table.js";
import { sliceFrom, storedAt } from "../core/rows.js";
import { type BackgroundJob, reschedule } from "../core/scheduler.js";
import { indexesOf, publishStatus } from "../core/shard.js";
import { timeMs } from "../core/time.js";
import { lockEntries } from "../locks/index.js";
import { inFlight } from "../log/index.js";
import { shardTuning } from "../tuning.js";
import { $claims, $indexing, type AskedSlice, type ClaimRun, currentRun, type WithIndexes } from "./state.js";
import { describeDuplicates, maxDuplicateTextLength, uniquePlan, unvalidatedDefs } from "./unique.js";

const { requestTimeoutMs, nextSliceMs, pauseMs, turnTimeoutMs } = shardTuning.uniqueBackfills;

function crossFragmentDefs(indexes: Indexes | undefined): readonly IndexDef[] {
  return indexes?.defs.filter(isGlobalUnique) ?? [];
}

/** The indexes whose rows this primary has to scan, for a backfill or a rebuild. */
function unscannedDefs(state: WithIndexes): readonly IndexDef[] {
  const isDue = (def: IndexDef): boolean => {
    if (def.enforced === undefined) return isGlobalUnique(def);
    return !def.unicode && isCovered(state.replica.indexes, def.id);
  };
  return indexesOf(state)?.defs.filter(isDue) ?? [];
}

/** Computes the unique values that a write claims and releases. Undefined if no unique index spans fragments. */
export function exchangeRule(state: WithIndexes): ClaimRule | undefined {
  const indexes = indexesOf(state);
  const defs = crossFragmentDefs(indexes);
  if (indexes === undefined || defs.length === 0) return undefined;
  const read = (stored: Bytes | undefined) => (stored === undefined ? undefined : indexes.extract.from(stored));
  const nowMs = timeMs(state, state.stepAtMs);
  return (rows) =>
    claimChangesOf(
      defs,
      rows.map(({ position, before, after }) => ({
        position,
        before: read(before),
        after: read(after),
        documentBytes: after?.length ?? 0,
        isExpired: before !== undefined && expiryOf(before) <= nowMs,
      })),
    );
}

/**
 * Returns the expired rows without unique index entries. The others are queued for a router to delete with their
 * entries.
 */
export function withoutClaims(state: WithIndexes, positions: readonly Position[]): readonly Position[] {
  const rule = positions.length === 0 ? undefined : exchangeRule(state);
  if (rule === undefined) return positions;
  const { expired } = state[$claims];
  return positions.filter((position) => {
    const before = storedAt(state, position);
    const gives = rule([{ position, before, after: undefined }]);
    if (gives.ok && gives.value.length === 0) return true;
    expired.push(position);
    return false;
  });
}

/** Backfills unique indexes, and releases the values of expired rows. */
export const claimsJob: BackgroundJob<WithIndexes> = {
  name: "claims",
  update(state) {
    const { mode, replica } = state;
    if (replica.indexes.length === 0 && state[$claims].expired.length === 0) return;
    if (mode.kind !== "serving") return;
    for (const def of unscannedDefs(state)) runFor(state, def, mode.epoch);
    finishLocalBuilds(state, mode.epoch);
  },
  delayMs(state) {
    const { [$claims]: claims, mode, replica, stepAtMs } = state;
    if (mode.kind !== "serving" || claims.ticket !== 0 || isSparse(replica)) return undefined;
    if (claims.expired.length === 0 && (replica.indexes.length === 0 || !hasWork(state))) return undefined;
    return takeTurn(state) ? Math.max(nextSliceMs, claims.notBeforeMs - stepAtMs) : turnTimeoutMs;
  },
  plan: claimsPlan,
  run: runClaims,
};

/** A new scan for expired rows will find them again. */
export function forgetExpiredClaims(state: WithIndexes): void {
  state[$claims].expired = [];
}

/**
 * A unique index that is enforced within the fragment is ready once all writes accepted during its build are applied.
 */
function finishLocalBuilds(state: WithIndexes, epoch: number): void {
  const { replica, [$claims]: claims } = state;
  const indexes = indexesOf(state);
  for (const def of indexes === undefined ? [] : unvalidatedDefs(indexes)) {
    const { id } = def;
    const run = isCovered(replica.indexes, id) && !isSparse(replica) ? runFor(state, def, epoch) : undefined;
    if (run === undefined) claims.runs.delete(id);
    else if (!run.isDone && isSettled(state, run)) {
      run.isDone = true;
      publishStatus(state);
    }
  }
}

/** Returns the index's backfill, restarting it after a change of primary or a merge. */
function runFor(state: WithIndexes, index: IndexDef, epoch: number): ClaimRun {
  const { [$claims]: claims, replica } = state;
  const known = currentRun(claims, index, epoch, replica.range);
  if (known !== undefined) {
    known.range = replica.range;
    return known;
  }
  const { from } = replica.range;
  const { cursor = from, duplicates = [] } = replica.indexes.find((one) => one.index === index.id)?.rechecked ?? {};
  const run: ClaimRun = {
    ...{ index, isRebuild: index.enforced === true, duplicates, slices: 0, rows: 0, problem: undefined },
    ...{ epoch, range: replica.range, cursor: compareBytes(cursor, from) < 0 ? from : cursor, isDone: false },
    ...{ fromLsn: replica.lsn + (inFlight(state) === undefined ? 0 : 1), earlierLocks: undefined, batchSize: maxRows },
  };
  claims.runs.set(index.id, run);
  return run;
}

function takeTurn({ wiring, config, stepAtMs }: WithIndexes): boolean {
  return wiring.indexes.permits.take(config.fragment, config.self, stepAtMs);
}

function passTurn({ wiring, config, stepAtMs }: WithIndexes): Effects {
  return wiring.indexes.permits.pass(config.fragment, stepAtMs);
}

/**
 * Releases the permit of a replica that stops serving, so that it does not block other fragments. If a request is
 * outstanding, the permit is kept until it ends.
 */
export function leaveTurn(state: WithIndexes): Effects {
  const { permits } = state.wiring.indexes;
  permits.stopWaiting(state.config.fragment);
  return state[$claims].ticket === 0 && permits.isHeldBy(state.config.fragment) ? passTurn(state) : none;
}

/** Handles a permit for background index work that another fragment has passed on. */
export function onClaimsTurn(state: WithIndexes): Effects {
  if (state[$claims].ticket !== 0) return none;
  reschedule(state, "claims");
  return hasWork(state) ? none : passTurn(state);
}

function hasWork(state: WithIndexes): boolean {
  const { expired, runs } = state[$claims];
  return expired.length > 0 || unscannedDefs(state).some(({ id }) => runs.get(id)?.isDone === false);
}

function* claimsPlan(state: WithIndexes): ReadPlan {
  const { [$claims]: claims, replica } = state;
  // The rows of the last transaction are still at the head of the queue.
  yield claims.expired.slice(0, 2 * maxRows + 1).map((position) => rowKey(replica.prefix, position));
  for (const def of unscannedDefs(state)) {
    const run = claims.runs.get(def.id);
    if (run?.isDone === false) return yield* claimSlicePlan(state, def, run);
  }
}

function runClaims(state: WithIndexes): Effects {
  const { [$claims]: claims, mode, stepAtMs, wiring, config } = state;
  if (mode.kind !== "serving" || claims.ticket !== 0 || claims.notBeforeMs > stepAtMs) return none;
  if (!takeTurn(state)) return none;
  const ended = expiredRows(state);
  if (ended.length > 0) return ask(state, { ended: true }, ended, undefined);
  for (const def of unscannedDefs(state)) {
    const run = runFor(state, def, mode.epoch);
    if (run.isDone) continue;
    if (!isSettled(state, run)) return retryLater(state, run, "an earlier write or transaction has not ended");
    const restMs = isGlobalUnique(def) ? 0 : wiring.turns.pacers.builds.pauseMs(config.table.name, stepAtMs);
    if (restMs > 0) return rest(state, restMs);
    const { rows, next, passed, problem } = nextSlice(state, def, run);
    if (problem !== undefined) return reportViolation(state, def.id, problem);
    if (rows.length > 0 && isGlobalUnique(def))
      return ask(state, { index: def.name, indexId: def.id, isRebuild: run.isRebuild }, rows, { run, next, passed });
    const { found, checked } = describeDuplicates(state, def, rows);
    const slice = checked < rows.length ? { run, next: rows[checked], passed: checked } : { run, next, passed };
    return [...advance(state, slice, found), ...rest(state, 0)];
  }
  return passTurn(state);
}

function retryLater(state: WithIndexes, run: ClaimRun, problem: string): Effects {
  run.problem = problem.slice(0, maxDuplicateTextLength);
  publishStatus(state);
  return rest(state, pauseMs);
}

function rest(state: WithIndexes, ms: number): Effects {
  state[$claims].notBeforeMs = state.stepAtMs + ms;
  return passTurn(state);
}

/** The next expired rows to delete, as many as fit one transaction. Drops deleted and revived rows from the queue. */
function expiredRows(state: WithIndexes): readonly Position[] {
  const { expired } = state[$claims];
  const nowMs = timeMs(state, state.stepAtMs);
  const rule = exchangeRule(state);
  const rows: Position[] = [];
  let scanned = 0;
  let values = 0;
  for (const position of expired) {
    const before = storedAt(state, position);
    if (before !== undefined && expiryOf(before) <= nowMs) {
      const exchanges = rule?.([{ position, before, after: undefined }]);
      values += Math.max(1, exchanges?.ok === true ? exchanges.value.flatMap(({ released }) => released).length : 0);
      if (rows.length > 0 && values > maxValues()) break;
      rows.push(position);
    }
    scanned++;
  }
  expired.splice(0, scanned, ...rows);
  return rows;
}

/** Whether all writes accepted before this primary knew of the index have finished. */
function isSettled(state: WithIndexes, run: ClaimRun): boolean {
  if (state.replica.lsn < run.fromLsn) return false;
  const locks = lockEntries(state);
  run.earlierLocks ??= new Set(locks.keys());
  for (const name of run.earlierLocks) if (!locks.has(name)) run.earlierLocks.delete(name);
  return run.earlierLocks.size === 0;
}

function advance(state: WithIndexes, { run, next, passed }: AskedSlice, duplicates: readonly string[]): Effects {
  run.cursor = next ?? run.cursor;
  run.isDone = next === undefined;
  run.slices++;
  run.rows += passed;
  run.problem = undefined;
  const effects = run.isRebuild ? saveRebuild(state, run, duplicates) : none;
  publishStatus(state);
  return effects;
}

function ask(
  state: WithIndexes,
  what: { readonly index: string; readonly indexId: number; readonly isRebuild: boolean } | { readonly ended: true },
  rows: readonly Position[],
  asked: AskedSlice | undefined,
): Effects {
  const { [$claims]: claims, tickets, config } = state;
  claims.ticket = tickets.asks.issue("claims");
  claims.asked = asked;
  const { name: table, id: tableId } = config.table;
  const body = { ...what, table, tableId, rows, deadlineMs: requestTimeoutMs };
  return [{ kind: "ask", subject: subjects.settle, body, timeoutMs: requestTimeoutMs, ticket: claims.ticket }];
}

export function onClaimsAnswer(state: WithIndexes, outcome: AskOutcome): Effects {
  const { [$claims]: claims } = state;
  claims.ticket = 0;
  const { asked } = claims;
  const body = outcome.kind === "answer" && isFields(outcome.body) ? outcome.body : {};
  if (asked === undefined) return body.committed === true ? passTurn(state) : rest(state, pauseMs);
  const { run } = asked;
  if (claims.runs.get(run.index.id) !== run || state.mode.kind !== "serving") return passTurn(state);
  if (typeof body.clash === "string") return reportViolation(state, run.index.id, body.clash);
  if (body.committed !== true) {
    run.batchSize = Math.max(1, Math.floor(run.batchSize / 4));
    return retryLater(state, run, isFields(body.fault) ? String(body.fault.message) : "no router answers");
  }
  run.batchSize = Math.min(maxRows, run.batchSize * 2);
  const duplicates = Array.isArray(body.duplicates) ? body.duplicates.map(String) : [];
  return [...advance(state, asked, duplicates), ...passTurn(state)];
}

/** Reports a violation, which makes the leader abort the index build. */
function reportViolation(state: WithIndexes, index: number, why: string): Effects {
  state[$indexing].duplicates.set(index, why.slice(0, maxDuplicateTextLength));
  publishStatus(state);
  return rest(state, turnTimeoutMs);
}

// Selecting the rows of the next batch.

const { rowsPerSlice, maxRows, reportedDuplicates, reportedLength } = shardTuning.uniqueBackfills;

/** A background transaction has one row, or at most this many values, which keeps it within the limits. */
function maxValues(): number {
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
function* claimSlicePlan(state: WithIndexes, def: IndexDef, run: ClaimRun): ReadPlan {
  yield [sliceFrom(state, run.cursor, rowsToScan(run.isRebuild))];
  if (isGlobalUnique(def)) return;
  yield* uniquePlan(state, [def], () =>
    nextSlice(state, def, run).rows.map((position) => ({ position, document: storedAt(state, position) })),
  );
}

function nextSlice(state: WithIndexes, def: IndexDef, { cursor, batchSize, isRebuild }: ClaimRun): Slice {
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
    const held = storedKeys(def, document, position);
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
function saveRebuild(state: WithIndexes, run: ClaimRun, found: readonly string[]): Effects {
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
