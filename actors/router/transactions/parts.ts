// Divides the steps of a transaction into parts, each of which one fragment prepares. Also chooses the home row, whose
// lock is the primary lock: it records the transaction's outcome.

import { limits } from "../../../src/base/config/limits.js";
import { byteText, compareBytes } from "../../../src/base/kernel/bytes.js";
import { invariant } from "../../../src/base/kernel/invariant.js";
import type { FragmentId } from "../../../src/base/names/subjects.js";
import type { TableStep } from "../../../src/data/query/decode-transaction.js";
import { mayBeIndex, type RowRef, type TransactionId } from "../../../src/data/query/phase.js";
import type { WriteStep } from "../../../src/data/query/query.js";
import type { Located, Locations } from "../locations.js";
import type { LockModes } from "./row-queues.js";

export interface Participants {
  readonly id: TransactionId;
  readonly home: RowRef;
  readonly others: readonly RowRef[];
  /** Locking all rows does not commit the transaction; only the coordinator's proposal does. */
  readonly needsDecision?: boolean;
}

export interface Part {
  readonly table: Located;
  readonly fragment: FragmentId;
  readonly steps: readonly WriteStep[];
  /** The index of each step among all steps, ascending. */
  readonly indexes: readonly number[];
}

/** One part per fragment, or several if its steps exceed one operation. Undefined if a fragment is unknown. */
export function partsOf(locations: Locations, steps: readonly TableStep<Located>[]): readonly Part[] | undefined {
  const parts = new Map<FragmentId, Part & { readonly steps: WriteStep[]; readonly indexes: number[] }>();
  for (const [index, { table, step }] of steps.entries()) {
    const fragment = locations.fragmentAt(table, step.position)?.id;
    if (fragment === undefined) return undefined;
    const part = parts.get(fragment) ?? { table, fragment, steps: [], indexes: [] };
    part.steps.push(step);
    part.indexes.push(index);
    parts.set(fragment, part);
  }
  return [...parts.values()].flatMap(divide);
}

/** The steps of one row stay together, and so do rows that their fragment compares for a unique index. */
function divide(part: Part): readonly Part[] {
  // A request's own steps are limited in size, but not those on its unique values.
  const fits = part.table.def.valuesOf === undefined || bytesOf(part.steps) <= limits.recordBytes / 2;
  if (fits && part.steps.length <= limits.batchOps) return [part];
  const names = part.steps.map(({ position }) => byteText(position));
  const rows = [...new Set(names)];
  const comparesRows = part.table.def.indexes?.some(
    ({ unique, values }) => unique !== undefined && values === undefined,
  );
  if (rows.length === 1 || comparesRows === true) return [part];
  const firstHalf = new Set(rows.slice(0, rows.length >> 1));
  const isFirst = names.map((name) => firstHalf.has(name));
  return [true, false].flatMap((half) => {
    const inHalf = (_: unknown, at: number): boolean => isFirst[at] === half;
    return divide({ ...part, steps: part.steps.filter(inHalf), indexes: part.indexes.filter(inHalf) });
  });
}

export function bytesOf(steps: readonly WriteStep[]): number {
  return steps.reduce((sum, { document, position }) => sum + document.length + position.length + 32, 64);
}

export function rowName({ table, position }: Pick<RowRef, "table" | "position">): string {
  return `${table} ${byteText(position)}`;
}

/**
 * Chooses the first written row for the primary lock (`home`). This exclusive lock serializes retries of the same
 * request. With `inKeyOrder`, the other rows are committed in key order, which keeps the record of their versions
 * compact. `anchor` is the index of a step whose row takes the primary lock instead.
 */
export function participantsOf(
  id: TransactionId,
  steps: readonly TableStep<Located>[],
  inKeyOrder: boolean,
  anchor?: number,
): { readonly participants: Participants; readonly wanted: LockModes } {
  const places = new Map<string, RowRef>();
  const wanted = new Map<string, boolean>();
  for (const { table, step } of steps) {
    const place = { table: table.def.name, tableId: table.def.id, position: step.position };
    const name = rowName(place);
    places.set(name, table.def.valuesOf === undefined && mayBeIndex(place) ? { ...place, isUserTable: true } : place);
    wanted.set(name, step.act !== "check" || wanted.get(name) === true);
  }
  const all = [...places.values()];
  const anchored = anchor === undefined ? undefined : steps[anchor];
  const home = anchored
    ? places.get(rowName({ table: anchored.table.def.name, position: anchored.step.position }))
    : all[Math.max(0, [...wanted.values()].indexOf(true))];
  invariant(home !== undefined, "a transaction has at least one row");
  const others = all.filter((place) => place !== home);
  if (inKeyOrder) others.sort((a, b) => compareBytes(a.position, b.position));
  return { participants: { id, home, others }, wanted };
}
