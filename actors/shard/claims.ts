// A primary's part in unique indexes that span fragments: it detects writes that change indexed values, backfills
// existing rows and releases the values of expired rows. Routers make the changes in transactions; see
// `router/transactions/claims.ts`.
// - A primary has read the ledger up to its appointment, so once it has seen an index, it and all successors maintain
//   the index. The backfill waits for earlier writes and transactions, then scans the rows once.
// - A successor restarts the backfill, and existing index entries cost only a read.
// - Once the cluster version is raised, the same scan rebuilds the claims of an earlier release, and looks for
//   duplicates in its local unique indexes too. A rebuild resumes from the cursor that this replica has stored.
// - The fragments of a node share a few permits, each valid for one batch of rows.

import { supports } from "../../src/base/config/versions.js";
import { type Bytes, compareBytes } from "../../src/base/kernel/bytes.js";
import { type AskOutcome, type Effects, none } from "../../src/base/kernel/effect.js";
import { isFields } from "../../src/base/kernel/fields.js";
import { subjects } from "../../src/base/names/subjects.js";
import type { ClaimRule } from "../../src/data/fragment/claim-rule.js";
import { expiryOf } from "../../src/data/fragment/expiry.js";
import { isCovered } from "../../src/data/fragment/index-coverage.js";
import { rowKey } from "../../src/data/fragment/layout.js";
import { isSparse } from "../../src/data/fragment/replica.js";
import type { ReadPlan } from "../../src/data/fragment/store.js";
import type { Indexes } from "../../src/data/indexes/entries.js";
import { claimChangesOf, isGlobalUnique } from "../../src/data/query/claims.js";
import type { IndexDef, Position } from "../../src/data/table/table.js";
import { type AskedSlice, type ClaimRun, type ClaimTurns, currentRun } from "./claim-runs.js";
import { claimSlicePlan, maxRows, maxValues, nextSlice, saveRebuild } from "./claim-slices.js";
import { indexesOf } from "./shared-state.js";
import type { ShardState } from "./state.js";
import { publishStatus } from "./status.js";
import { timeMs } from "./time.js";
import { wake } from "./timers.js";
import { shardTuning } from "./tuning.js";
import { describeDuplicates, maxDuplicateTextLength, storedAt, unvalidatedDefs } from "./unique.js";

const { fragmentsAtOnce, requestTimeoutMs, nextSliceMs, pauseMs, turnTimeoutMs } = shardTuning.uniqueBackfills;

function crossFragmentDefs(indexes: Indexes | undefined): readonly IndexDef[] {
  return indexes?.defs.filter(isGlobalUnique) ?? [];
}

/** The indexes whose rows this primary has to scan, for a backfill or a rebuild. */
function unscannedDefs(state: ShardState): readonly IndexDef[] {
  const isDue = (def: IndexDef): boolean => {
    if (def.enforced === undefined) return isGlobalUnique(def);
    return !def.unicode && supports(state.assignment, "unicodeFolding") && isCovered(state.replica.indexes, def.id);
  };
  return indexesOf(state)?.defs.filter(isDue) ?? [];
}

/** Computes the unique values that a write claims and releases. Undefined if no unique index spans fragments. */
export function exchangeRule(state: ShardState): ClaimRule | undefined {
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
      !supports(state.assignment, "nullsNotUnique"),
    );
}

/**
 * Returns the expired rows without unique index entries. The others are queued for a router to delete with their
 * entries.
 */
export function withoutClaims(state: ShardState, positions: readonly Position[]): readonly Position[] {
  const rule = positions.length === 0 ? undefined : exchangeRule(state);
  if (rule === undefined) return positions;
  const { expired } = state.claims;
  return positions.filter((position) => {
    const before = storedAt(state, position);
    const gives = rule([{ position, before, after: undefined }]);
    if (gives.ok && gives.value.length === 0) return true;
    expired.push(position);
    return false;
  });
}

/** Schedules remaining work. Called after each step. */
export function armClaims(state: ShardState): Effects {
  const { claims, mode, replica, stepAtMs, wiring, config } = state;
  if (replica.indexes.length === 0 && claims.expired.length === 0) return none;
  if (mode.kind !== "serving") return none;
  const open = unscannedDefs(state);
  for (const def of open) runFor(state, def, mode.epoch);
  finishLocalBuilds(state, mode.epoch);
  if (claims.ticket !== 0 || claims.isArmed || isSparse(replica)) return none;
  if (claims.expired.length === 0 && open.every(({ id }) => claims.runs.get(id)?.isDone === true)) return none;
  claims.isArmed = true;
  const hasTurn = takeTurn(wiring.shared.claimTurns, config, stepAtMs);
  return [wake("claims", hasTurn ? Math.max(nextSliceMs, claims.notBeforeMs - stepAtMs) : turnTimeoutMs)];
}

/**
 * A unique index that is enforced within the fragment is ready once all writes accepted during its build are applied.
 */
function finishLocalBuilds(state: ShardState, epoch: number): void {
  const { replica, claims } = state;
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
function runFor({ claims, replica, appends }: ShardState, index: IndexDef, epoch: number): ClaimRun {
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
    ...{ fromLsn: replica.lsn + (appends.flight === undefined ? 0 : 1), earlierLocks: undefined, batchSize: maxRows },
  };
  claims.runs.set(index.id, run);
  return run;
}

/** Acquires a permit to process one batch of rows. If none is free, queues this fragment and returns false. */
function takeTurn(turns: ClaimTurns, { fragment, self }: ShardState["config"], nowMs: number): boolean {
  for (const [other, untilMs] of turns.active) if (untilMs < nowMs) turns.active.delete(other);
  if (turns.active.has(fragment) || turns.active.size < fragmentsAtOnce) {
    turns.active.set(fragment, nowMs + requestTimeoutMs + turnTimeoutMs);
    turns.waiting.delete(fragment);
    return true;
  }
  turns.waiting.set(fragment, self);
  return false;
}

/** Releases this fragment's permit and passes it to the next waiting fragment. */
function passTurn({ wiring, config, stepAtMs }: ShardState): Effects {
  const { active, waiting } = wiring.shared.claimTurns;
  active.delete(config.fragment);
  const [next] = waiting;
  if (next === undefined) return none;
  const [fragment, actor] = next;
  waiting.delete(fragment);
  active.set(fragment, stepAtMs + turnTimeoutMs);
  return [{ kind: "tell", to: actor, message: { kind: "claimsTurn" } }];
}

/**
 * Releases the permit of a replica that stops serving, so that it does not block other fragments. If a request is
 * outstanding, the permit is kept until it ends.
 */
export function leaveTurn(state: ShardState): Effects {
  const { active, waiting } = state.wiring.shared.claimTurns;
  waiting.delete(state.config.fragment);
  return state.claims.ticket === 0 && active.has(state.config.fragment) ? passTurn(state) : none;
}

/** Handles a permit for background index work that another fragment has passed on. */
export function onClaimsTurn(state: ShardState): Effects {
  if (state.claims.ticket !== 0) return none;
  // `armClaims` schedules the work after this step.
  state.claims.isArmed = false;
  return hasWork(state) ? none : passTurn(state);
}

function hasWork(state: ShardState): boolean {
  const { expired, runs } = state.claims;
  return expired.length > 0 || unscannedDefs(state).some(({ id }) => runs.get(id)?.isDone === false);
}

export function* claimsPlan(state: ShardState): ReadPlan {
  const { claims, replica } = state;
  // The rows of the last transaction are still at the head of the queue.
  yield claims.expired.slice(0, 2 * maxRows + 1).map((position) => rowKey(replica.prefix, position));
  for (const def of unscannedDefs(state)) {
    const run = claims.runs.get(def.id);
    if (run?.isDone === false) return yield* claimSlicePlan(state, def, run);
  }
}

export function onClaimsTimer(state: ShardState): Effects {
  const { claims, mode, stepAtMs, wiring, config } = state;
  claims.isArmed = false;
  if (mode.kind !== "serving" || claims.ticket !== 0 || claims.notBeforeMs > stepAtMs) return none;
  if (!takeTurn(wiring.shared.claimTurns, config, stepAtMs)) return none;
  const ended = expiredRows(state);
  if (ended.length > 0) return ask(state, { ended: true }, ended, undefined);
  for (const def of unscannedDefs(state)) {
    const run = runFor(state, def, mode.epoch);
    if (run.isDone) continue;
    if (!isSettled(state, run)) return retryLater(state, run, "an earlier write or transaction has not ended");
    const restMs = isGlobalUnique(def) ? 0 : wiring.shared.pacers.builds.pauseMs(config.table.name, stepAtMs);
    if (restMs > 0) return rest(state, restMs);
    const { rows, next, passed, problem } = nextSlice(state, def, run);
    if (problem !== undefined) return refuse(state, def.id, problem);
    if (rows.length > 0 && isGlobalUnique(def))
      return ask(state, { index: def.name, indexId: def.id, isRebuild: run.isRebuild }, rows, { run, next, passed });
    const { found, checked } = describeDuplicates(state, def, rows);
    const slice = checked < rows.length ? { run, next: rows[checked], passed: checked } : { run, next, passed };
    return [...advance(state, slice, found), ...rest(state, 0)];
  }
  return passTurn(state);
}

function retryLater(state: ShardState, run: ClaimRun, problem: string): Effects {
  run.problem = problem.slice(0, maxDuplicateTextLength);
  publishStatus(state);
  return rest(state, pauseMs);
}

function rest(state: ShardState, ms: number): Effects {
  state.claims.notBeforeMs = state.stepAtMs + ms;
  return passTurn(state);
}

/** The next expired rows to delete, as many as fit one transaction. Drops deleted and revived rows from the queue. */
function expiredRows(state: ShardState): readonly Position[] {
  const { expired } = state.claims;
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
function isSettled({ replica, locks }: ShardState, run: ClaimRun): boolean {
  if (replica.lsn < run.fromLsn) return false;
  run.earlierLocks ??= new Set(locks.entries.keys());
  for (const name of run.earlierLocks) if (!locks.entries.has(name)) run.earlierLocks.delete(name);
  return run.earlierLocks.size === 0;
}

function advance(state: ShardState, { run, next, passed }: AskedSlice, duplicates: readonly string[]): Effects {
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
  state: ShardState,
  what: { readonly index: string; readonly indexId: number; readonly isRebuild: boolean } | { readonly ended: true },
  rows: readonly Position[],
  asked: AskedSlice | undefined,
): Effects {
  const { claims, tickets, config } = state;
  claims.ticket = tickets.asks.issue("claims");
  claims.asked = asked;
  const { name: table, id: tableId } = config.table;
  const body = { ...what, table, tableId, rows, deadlineMs: requestTimeoutMs };
  return [{ kind: "ask", subject: subjects.settle, body, timeoutMs: requestTimeoutMs, ticket: claims.ticket }];
}

export function onClaimsAnswer(state: ShardState, outcome: AskOutcome): Effects {
  const { claims } = state;
  claims.ticket = 0;
  const { asked } = claims;
  const body = outcome.kind === "answer" && isFields(outcome.body) ? outcome.body : {};
  if (asked === undefined) return body.committed === true ? passTurn(state) : rest(state, pauseMs);
  const { run } = asked;
  if (claims.runs.get(run.index.id) !== run || state.mode.kind !== "serving") return passTurn(state);
  if (typeof body.clash === "string") return refuse(state, run.index.id, body.clash);
  if (body.committed !== true) {
    run.batchSize = Math.max(1, Math.floor(run.batchSize / 4));
    return retryLater(state, run, isFields(body.fault) ? String(body.fault.message) : "no router answers");
  }
  run.batchSize = Math.min(maxRows, run.batchSize * 2);
  const duplicates = Array.isArray(body.duplicates) ? body.duplicates.map(String) : [];
  return [...advance(state, asked, duplicates), ...passTurn(state)];
}

/** Reports a violation, which makes the leader abort the index build. */
function refuse(state: ShardState, index: number, why: string): Effects {
  state.indexing.duplicates.set(index, why.slice(0, maxDuplicateTextLength));
  publishStatus(state);
  return rest(state, turnTimeoutMs);
}
