// Enforces unique indexes whose rows share a fragment (for the others see `claims.ts`), and finds duplicates while such
// an index is built.
// - A build stops at a duplicate. Its cursor is stored, so a restart, failover or merge finds the duplicate again.
// - Only the primary reports a duplicate: a follower may still have rows that were changed before the index was
//   created.

import { type Bytes, compareBytes } from "../../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import type { RowRule } from "../../../src/data/fragment/batch.js";
import { hasAllEntries, rewindCoverage } from "../../../src/data/fragment/index-coverage.js";
import { documentStart, isRowKey, positionOfRowKey, rowKey } from "../../../src/data/fragment/layout.js";
import type { RowChange } from "../../../src/data/fragment/record.js";
import { isSparse } from "../../../src/data/fragment/replica.js";
import type { ReadPlan } from "../../../src/data/fragment/store.js";
import type { Indexes } from "../../../src/data/indexes/entries.js";
import { createUniqueCheck, type UniqueCheck, type UniqueViolation } from "../../../src/data/indexes/unique.js";
import { partBytes } from "../../../src/data/indexes/value-key.js";
import { Budget, costlyRequest } from "../../../src/data/query/budget.js";
import { duplicateRows, uniqueViolation } from "../../../src/data/query/claims.js";
import { pathText } from "../../../src/data/query/path.js";
import { boundText } from "../../../src/data/table/key.js";
import type { IndexDef, Position } from "../../../src/data/table/table.js";
import { storedAt } from "../core/rows.js";
import { indexesOf } from "../core/shard.js";
import { timeMs } from "../core/time.js";
import { $indexing, type WithIndexes } from "./state.js";

/** Maximum length of a duplicate's description in a heartbeat. */
export const maxDuplicateTextLength = 1000;

/** Local unique indexes that have not been validated yet. */
export function unvalidatedDefs({ defs }: Indexes): readonly IndexDef[] {
  return defs.filter((def) => isLocalUnique(def) && def.enforced === undefined);
}

export function isLocalUnique({ unique, values }: IndexDef): boolean {
  return unique !== undefined && values === undefined;
}

/** Whether a table-wide unique index is enforced locally, which requires all rows to be in one fragment. */
export function requiresSingleFragment(state: WithIndexes): boolean {
  return indexesOf(state)?.defs.some((def) => isLocalUnique(def) && def.unique === "table") === true;
}

/** The uniqueness check for a write batch, or undefined if the table has no local unique index. */
export function uniqueRule(state: WithIndexes, nowMs: number, budget?: Budget): RowRule | undefined {
  const indexes = indexesOf(state);
  const defs = indexes?.defs.filter(isLocalUnique) ?? [];
  if (indexes === undefined || defs.length === 0) return undefined;
  const check = checkFor(state, indexes, defs, nowMs);
  const { replica } = state;
  const lost = defs.find(
    ({ id, enforced }) => enforced === true && (isSparse(replica) || !hasAllEntries(replica.indexes, id)),
  );
  const rule: RowRule = (changes, rowAt) => {
    for (const { position, document } of changes) {
      if (document === undefined || rowAt(position) !== document) continue;
      if (lost !== undefined) return beingBuilt(lost);
      if (budget?.isExhausted && changes.length > 1) return costlyRequest;
      const clash = check.findViolation(position, document, rowAt, budget);
      if (clash !== undefined) return duplicateFault(state, clash);
      // Safe even if the write is rejected later, because candidates are checked against the current rows.
      check.note(position, document);
    }
    return undefined;
  };
  rule.commit = (changes) => {
    for (const { position, document } of changes) if (document !== undefined) check.note(position, document);
  };
  return rule;
}

/** The reads of checking some rows against `defs`. `rows` is called only if there is anything to check. */
export function uniquePlan(state: WithIndexes, defs: readonly IndexDef[], rows: () => readonly RowChange[]): ReadPlan {
  const indexes = indexesOf(state);
  if (indexes === undefined || defs.length === 0) return [];
  return checkFor(state, indexes, defs, timeMs(state, state.stepAtMs)).plan(rows());
}

function checkFor(state: WithIndexes, indexes: Indexes, defs: readonly IndexDef[], nowMs: number): UniqueCheck {
  return createUniqueCheck(indexes, defs, state.wiring.store, state.replica.prefix, state.config.table, nowMs);
}

/** Looks for duplicates among rows that are written during a build. If that is too costly, the build does it later. */
export function findDuplicates(
  state: WithIndexes,
  indexes: Indexes,
  writes: readonly StoreWrite[],
  rowOf: (key: Bytes) => Bytes | undefined,
): void {
  if (unvalidatedDefs(indexes).length === 0) return;
  // A record may write a row several times; only its result counts.
  const rowAt = (position: Position): Bytes | undefined =>
    rowOf(rowKey(state.replica.prefix, position))?.subarray(documentStart);
  const search = new DuplicateSearch(state, indexes, rowAt, new Budget());
  for (const { key } of writes) if (isRowKey(key)) search.check(positionOfRowKey(key));
  search.stopBuilds({ failsIfCostly: false });
}

/** Checks the rows of one commit against the unvalidated indexes. */
export class DuplicateSearch {
  private readonly checks: readonly UniqueCheck[];
  private readonly found: { readonly clash: UniqueViolation; readonly position: Position }[] = [];

  constructor(
    private readonly state: WithIndexes,
    indexes: Indexes,
    private readonly rowAt: (position: Position) => Bytes | undefined,
    private readonly budget: Budget,
  ) {
    this.checks = unvalidatedDefs(indexes).map((def) => checkFor(state, indexes, [def], timeMs(state, state.stepAtMs)));
  }

  check(position: Position): void {
    const document = this.checks.length === 0 ? undefined : this.rowAt(position);
    if (document === undefined) return;
    for (const check of this.checks) {
      const clash = check.findViolation(position, document, this.rowAt, this.budget);
      if (clash !== undefined) this.found.push({ clash, position });
      check.note(position, document);
    }
  }

  /** Moves the cursor of each index back to the first row that has a duplicate or could not be checked. */
  stopBuilds({ failsIfCostly }: { readonly failsIfCostly: boolean }): void {
    const { replica, [$indexing]: indexing, mode } = this.state;
    for (const { clash, position } of this.found) {
      const { id } = clash.index;
      if (mode.kind === "serving" && (failsIfCostly || !clash.isTooCostly) && !indexing.duplicates.has(id))
        indexing.duplicates.set(id, duplicateText(this.state, clash, position).slice(0, maxDuplicateTextLength));
      replica.indexes = replica.indexes.map((one) => {
        const isPast = one.index === id && (one.cursor === undefined || compareBytes(one.cursor, position) > 0);
        return isPast ? rewindCoverage(one, position) : one;
      });
    }
  }
}

/**
 * Describes the duplicates that these rows have in a complete, local index, and names the rows that are too costly to
 * check. `checked` counts the leading rows for which one step had room.
 */
export function describeDuplicates(
  state: WithIndexes,
  def: IndexDef,
  rows: readonly Position[],
): { readonly found: readonly string[]; readonly checked: number } {
  const { wiring, config, stepAtMs } = state;
  const indexes = indexesOf(state);
  if (indexes === undefined) return { found: [], checked: rows.length };
  // An enforced index would tolerate the rows that it already has.
  const check = checkFor(state, indexes, [{ ...def, enforced: undefined }], timeMs(state, stepAtMs));
  const budget = new Budget();
  const found: string[] = [];
  let checked = 0;
  for (const position of rows) {
    if (budget.shouldYield) break;
    budget.beginRequest();
    const document = storedAt(state, position);
    const clash = document && check.findViolation(position, document, (row) => storedAt(state, row), budget);
    if (clash?.other !== undefined) found.push(duplicateRows(def, config.table, position, clash.other));
    else if (clash?.isTooCostly) found.push(duplicateText(state, clash, position));
    checked++;
  }
  wiring.turns.pacers.builds.charge(config.table.name, budget.steps, stepAtMs);
  return { found, checked };
}

function duplicateFault(state: WithIndexes, { index, other, isTooCostly }: UniqueViolation): Fault {
  const on = index.fields.map(pathText).join(", ");
  if (isTooCostly)
    return fault(
      "TOO_LARGE",
      `checking unique index ${index.name} takes too much work, because many values of ${on} share their first ${partBytes - 1} bytes; write fewer rows in one request, or index a hash of the value`,
    );
  if (other === undefined)
    return fault(
      "TOO_LARGE",
      `unique index ${index.name} cannot index the list in ${on}, which has too many members; shorten the list`,
    );
  return uniqueViolation(index, state.config.table, other);
}

function duplicateText(state: WithIndexes, { index, other, isTooCostly }: UniqueViolation, position: Position): string {
  const on = index.fields.map(pathText).join(", ");
  const key = boundText(state.config.table, position);
  if (isTooCostly)
    return `row ${key} cannot be checked, because too many values of ${on} share their first ${partBytes - 1} bytes (index a hash of the value)`;
  return other === undefined
    ? `row ${key} has a list in ${on} with too many members`
    : `rows ${boundText(state.config.table, other)} and ${key} have the same ${on}`;
}

function beingBuilt({ name }: IndexDef): Fault {
  return fault("UNAVAILABLE", `the unique index ${name} is being rebuilt on this node; try again`, {
    retryAfterMs: 200,
  });
}
