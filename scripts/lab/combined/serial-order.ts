// Checks strict serializability: searches for an order of all operations that respects real time and that the reference
// model accepts. This is the search of Wing and Gong, with Lowe's cache of visited configurations.

import { impossibleExpiries, type PartialOrder } from "./expiry-lookahead.js";
import { type Operation, type Read, type Row, type Rules, rowId, type State, stampOf, successors } from "./model.js";

/** The furthest point that any order reached. */
export interface DeadEnd {
  readonly operation: Operation;
  readonly state: State;
  /** False if the search stopped at its limit, so that an order may still exist. */
  readonly isProven: boolean;
}

interface Configuration extends PartialOrder {
  /** The rows that the last ordered operation has written. */
  readonly written?: readonly string[];
  /** The versions that the last ordered operation has overwritten or deleted. */
  readonly replaced?: readonly string[];
}

/** Undefined if an order exists. */
export function findDeadEnd(
  history: readonly Operation[],
  rules: Rules,
  maxConfigurations = 300_000,
): DeadEnd | undefined {
  // Rows written while a default TTL changed are first assumed to expire. Reads may suggest otherwise.
  const reads = history.flatMap((operation) => operation.reads);
  const lasting = reads.filter(({ row }) => row !== null && row.expiresAtMs === undefined);
  const informed = { ...rules, likelyLasting: new Set(lasting.map(rowId)) };
  const guesses = [
    [rules, isGone],
    [informed, isGone],
    [informed, isGoneOrNew],
  ] as const;
  let deadEnd: DeadEnd | undefined;
  for (const [guessedRules, showsDelete] of guesses) {
    deadEnd = search(history, guessedRules, showsDelete, maxConfigurations);
    if (deadEnd === undefined || deadEnd.isProven) break;
  }
  return deadEnd;
}

/** Judges from a row's last earlier sighting, and the first later read of it, whether it was deleted in between. */
type ShowsDelete = (before: Read | undefined, after: Read) => boolean;

const isGone: ShowsDelete = (_, after) => after.row === null;
/** An upsert hides a delete, except that it keeps the expiry time only of a row that exists. */
const isGoneOrNew: ShowsDelete = (before, { row }) => row === null || row.expiresAtMs !== before?.row?.expiresAtMs;

function search(
  history: readonly Operation[],
  rules: Rules,
  showsDelete: ShowsDelete,
  maxConfigurations: number,
): DeadEnd | undefined {
  const operations = history.toSorted((a, b) => a.startMs - b.startMs);
  const keyOf = configurationKeys(operations);
  // A write with an unknown outcome was applied if another operation saw it.
  const observed = new Set(
    history
      .flatMap(({ reads }) => reads)
      .flatMap((read) => (read.row === null || read.afterSteps ? [] : `${rowId(read)} ${read.row.doc.stamp}`)),
  );
  const likelyApplied = new Set(operations.filter((operation) => isLikelyDelete(operation, operations, showsDelete)));
  const visited = new Set<string>();
  const stack: Configuration[] = [{ state: new Map(), started: 0, pending: [] }];
  let tried = 0;
  const findOutdated = outdatedReads(operations);
  const findImpossibleExpiry = impossibleExpiries(operations, rules);
  let furthest: Omit<DeadEnd, "isProven"> | undefined;
  let furthestMs = Number.NEGATIVE_INFINITY;
  for (let top = stack.pop(); top !== undefined && ++tried < maxConfigurations; top = stack.pop()) {
    const configuration = advance(top, operations, rules);
    const { state, started, pending } = configuration;
    const [due] = pending;
    if (due === undefined) return undefined;
    const key = keyOf(configuration);
    if (visited.has(key)) continue;
    visited.add(key);
    const outdated =
      findOutdated({ ...configuration, replaced: top.replaced ?? [] }) ??
      findImpossibleExpiry(configuration, top.written ?? []);
    if (due.endMs > furthestMs || (due.endMs === furthestMs && outdated !== undefined))
      [furthest, furthestMs] = [{ operation: outdated ?? due, state }, due.endMs];
    if (outdated !== undefined) continue;
    const choices = pending.filter(writes).flatMap((operation) => {
      const others = pending.filter((other) => other !== operation);
      return successors(state, operation, rules).map(
        (next): Configuration => ({
          state: next,
          started,
          pending: others,
          written: operation.steps.map(rowId),
          replaced: replacedBy(operation, state, next),
        }),
      );
    });
    if (due.outcome === "unknown" && !due.steps.some((step) => observed.has(`${rowId(step)} ${stampOf(step)}`))) {
      const position = likelyApplied.has(due) ? successors(state, due, rules).length : 0;
      choices.splice(position, 0, { state, started, pending: pending.slice(1) });
    }
    stack.push(...choices.reverse());
  }
  return furthest && { ...furthest, isProven: tried < maxConfigurations };
}

function replacedBy({ steps }: Operation, before: State, after: State): string[] {
  return steps.map(rowId).flatMap((id) => {
    const stamp = before.get(id)?.doc.stamp;
    return stamp === undefined || stamp === after.get(id)?.doc.stamp ? [] : `${id} ${stamp}`;
  });
}

/**
 * Returns a function that finds an unordered operation which has read a version that is gone for good. Otherwise a slow
 * or late read would reveal a wrong order only when it ends, after all orders of the writes in between have been tried.
 */
function outdatedReads(operations: readonly Operation[]): (configuration: Configuration) => Operation | undefined {
  const writers = new Map<string, number[]>();
  for (const [at, { steps }] of operations.entries())
    for (const step of steps) {
      const version = `${rowId(step)} ${stampOf(step)}`;
      writers.set(version, [...(writers.get(version) ?? []), at]);
    }
  const lastReaders = new Map<string, number>();
  for (const [at, { outcome, reads }] of operations.entries())
    for (const read of outcome === "unknown" ? [] : reads)
      if (read.row !== null && !read.afterSteps) lastReaders.set(`${rowId(read)} ${read.row.doc.stamp}`, at);
  return ({ state, started, pending, replaced = [] }) => {
    const isAhead = (at: number): boolean => at >= started || pending.includes(operations[at] as Operation);
    const isOutdated = (read: Read): boolean => {
      const stamp = read.row?.doc.stamp;
      if (stamp === undefined || read.afterSteps || state.get(rowId(read))?.doc.stamp === stamp) return false;
      return writers.get(`${rowId(read)} ${stamp}`)?.some(isAhead) !== true;
    };
    const readers = replaced.map((version) => lastReaders.get(version) ?? -1).filter((at) => at >= started);
    const unordered = [...pending, ...readers.flatMap((at) => operations[at] ?? [])];
    return unordered.find(({ outcome, reads }) => outcome !== "unknown" && reads.some(isOutdated));
  };
}

/**
 * Whether a delete with an unknown outcome seems to have been applied. That only decides which outcome is
 * tried first; with the wrong one, the search takes time exponential in the rows of a range delete.
 */
function isLikelyDelete(
  { outcome, steps: [step], startMs, endMs }: Operation,
  operations: readonly Operation[],
  showsDelete: ShowsDelete,
): boolean {
  if (outcome !== "unknown" || step?.op !== "delete") return false;
  const readsOf = (some: readonly Operation[]): Read[] =>
    some.flatMap(({ reads }) => reads).filter(({ table, key }) => table === step.table && key === step.key);
  const before = readsOf(operations.filter((other) => other.endMs < startMs)).findLast(({ row }) => row !== null);
  const [after] = readsOf(operations.filter((other) => other.startMs > endMs));
  return after !== undefined && showsDelete(before, after);
}

function writes({ steps, outcome }: Operation): boolean {
  return steps.length > 0 && (outcome === "ok" || outcome === "unknown");
}

/**
 * Adds all operations that may be ordered next to `pending`. An operation that writes nothing is ordered as soon as its
 * result matches the current state.
 */
function advance(from: Configuration, operations: readonly Operation[], rules: Rules): Configuration {
  const { state } = from;
  const waits = (operation: Operation): boolean =>
    writes(operation) || successors(state, operation, rules).length === 0;
  const pending = from.pending.filter(waits);
  let dueMs = pending[0]?.endMs ?? Number.POSITIVE_INFINITY;
  let { started } = from;
  for (let next = operations[started]; next !== undefined && next.startMs <= dueMs; next = operations[++started]) {
    if (!waits(next)) continue;
    pending.push(next);
    dueMs = Math.min(dueMs, next.endMs);
  }
  return { state, started, pending: pending.sort((a, b) => a.endMs - b.endMs) };
}

function configurationKeys(operations: readonly Operation[]): (configuration: Configuration) => string {
  const positions = new Map(operations.map((operation, at) => [operation, at]));
  const byContent = new Map<string, number>();
  const byIdentity = new WeakMap<Row, number>();
  const numberOf = ([id, row]: readonly [string, Row]): number => {
    const known = byIdentity.get(row);
    if (known !== undefined) return known;
    const content = id + JSON.stringify(row);
    const number = byContent.get(content) ?? byContent.size;
    byContent.set(content, number);
    byIdentity.set(row, number);
    return number;
  };
  return ({ state, started, pending }) =>
    `${started} ${pending.map((operation) => positions.get(operation))} ${Uint32Array.from(state, numberOf).sort()}`;
}
