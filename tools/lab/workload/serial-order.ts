// Checks that a history is strictly serializable under the reference model.

import {
  type Operation,
  type Read,
  type Row,
  type Rules,
  rowId,
  type State,
  type Step,
  stampOf,
  successors,
} from "./model.js";
import type * as search from "./order-search.js";
import { OrderSearch } from "./order-search.js";

/** Undefined if a serial order exists. The limit applies to the whole search, and to that of each row. */
export function findDeadEnd(
  history: readonly Operation[],
  rules: Rules,
  maxConfigurations = 300_000,
): DeadEnd | undefined {
  const operations = history.toSorted((a, b) => a.startMs - b.startMs);
  const problem = { operations, optional: optionalWrites(history), model: searchModel(rules), maxConfigurations };
  return new OrderSearch(problem, rowLookahead(problem, rules)).deadEndFrom({
    state: new Map(),
    started: 0,
    pending: [],
  });
}

/** A write with an unknown outcome may have had no effect, unless another operation saw it. */
function optionalWrites(history: readonly Operation[]): ReadonlySet<Operation> {
  const observed = new Set(
    history
      .flatMap(({ reads }) => reads)
      .flatMap((read) => (read.row === null || read.afterSteps ? [] : `${rowId(read)} ${read.row.doc.stamp}`)),
  );
  const isObserved = ({ steps }: Operation): boolean =>
    steps.some((step) => observed.has(`${rowId(step)} ${stampOf(step)}`));
  return new Set(history.filter((operation) => operation.outcome === "unknown" && !isObserved(operation)));
}

type Configuration = search.Configuration<Operation, State>;
export type DeadEnd = search.DeadEnd<Operation, State>;
type Lookahead = search.Lookahead<Operation, State>;
type Problem = search.Problem<Operation, State>;

export function writes({ steps, outcome }: Operation): boolean {
  return steps.length > 0 && (outcome === "ok" || outcome === "unknown");
}

export /** Presents the reference model to the search. */
function searchModel(rules: Rules): Problem["model"] {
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
  return {
    isSatisfied: (state, operation) => !writes(operation) && successors(state, operation, rules).length > 0,
    candidates: (pending) => pending.filter(writes),
    successors: (state, operation) => successors(state, operation, rules),
    keyOf: (state) => String(Uint32Array.from(state, numberOf).sort()),
  };
}

/** Errors that only the rows of the request can cause, unlike those of unique indexes and quotas. */
const ownErrors: readonly string[] = ["CONFLICT", "NOT_FOUND"];

/**
 * Rejects a partial order as soon as the remaining history of one row cannot follow it. Otherwise a wrong guess about a
 * row would be noticed only at a later read, after all combinations of the guesses about other rows have been tried.
 * Invariant: a row's history has fewer constraints than the whole, so no order that could be completed is rejected.
 */
function rowLookahead(problem: Problem, rules: Rules): Lookahead {
  const model = searchModel({ ...rules, unique: [], quotas: [] });
  const rows = new Map<string, RowHistory>();
  for (const [position, operation] of problem.operations.entries())
    for (const [id, part] of partsOf(operation)) {
      const row = rows.get(id) ?? new RowHistory(id, { ...problem, model });
      rows.set(id, row);
      row.add(operation, position, part);
    }
  return (configuration, lastMove) => {
    for (const id of lastMove?.operation.steps.map(rowId) ?? rows.keys()) {
      const obstacle = rows.get(id)?.obstacleAfter(configuration);
      if (obstacle !== undefined) return obstacle;
    }
    return undefined;
  };
}

class RowHistory {
  /** For each operation of the whole history, the part that concerns this row. */
  private readonly parts = new Map<Operation, Operation>();
  private readonly positions: number[] = [];
  private readonly optional = new Set<Operation>();
  private search: OrderSearch<Operation, State> | undefined;

  constructor(
    private readonly id: string,
    private readonly whole: Problem,
  ) {}

  add(operation: Operation, position: number, part: Operation): void {
    const isOptional = this.whole.optional.has(operation);
    if (part.steps.length === 0 && (isOptional || part.reads.length === 0)) return;
    this.parts.set(operation, part);
    this.positions.push(position);
    if (isOptional) this.optional.add(part);
  }

  obstacleAfter({ state, started, pending }: Configuration): DeadEnd | undefined {
    this.search ??= this.createSearch();
    const row = state.get(this.id);
    const deadEnd = this.search.deadEndFrom({
      state: new Map(row && [[this.id, row]]),
      started: this.positions.findLastIndex((position) => position < started) + 1,
      pending: pending.flatMap((operation) => this.parts.get(operation) ?? []),
    });
    return deadEnd?.isProven ? deadEnd : undefined;
  }

  private createSearch(): OrderSearch<Operation, State> {
    const operations = [...this.parts.values()];
    return new OrderSearch({ ...this.whole, operations, optional: this.optional }, outdatedReads(operations));
  }
}

/** Splits an operation by row. */
function partsOf(operation: Operation): ReadonlyMap<string, Operation> {
  const { reads, steps, outcome } = operation;
  const parts = new Map(
    [...reads, ...steps].map((one) => [rowId(one), { ...operation, reads: [] as Read[], steps: [] as Step[] }]),
  );
  const keepsSteps = writes(operation) || (ownErrors.includes(outcome) && new Set(steps.map(rowId)).size === 1);
  for (const step of keepsSteps ? steps : []) parts.get(rowId(step))?.steps.push(step);
  for (const read of reads) {
    const id = rowId(read);
    const afterSteps = steps.slice(0, read.afterSteps ?? 0).filter((step) => rowId(step) === id).length;
    if (keepsSteps || afterSteps === 0) parts.get(id)?.reads.push(read.afterSteps ? { ...read, afterSteps } : read);
  }
  return parts;
}

/**
 * Finds an unordered operation that has read a version of the row which is gone for good. Otherwise a slow or late read
 * would reveal a wrong order only when it ends, after all orders of the writes in between have been tried.
 */
function outdatedReads(operations: readonly Operation[]): Lookahead {
  const writers = new Map<unknown, number[]>();
  const lastReaders = new Map<unknown, number>();
  for (const [at, { outcome, reads, steps }] of operations.entries()) {
    for (const stamp of steps.map(stampOf)) writers.set(stamp, [...(writers.get(stamp) ?? []), at]);
    for (const { row, afterSteps } of outcome === "unknown" ? [] : reads)
      if (row !== null && !afterSteps) lastReaders.set(row.doc.stamp, at);
  }
  return ({ state, started, pending }, lastMove) => {
    const [current] = state.values();
    const [replaced] = lastMove?.before.values() ?? [];
    const isAhead = (at: number): boolean => at >= started || pending.includes(operations[at] as Operation);
    const isOutdated = ({ row, afterSteps }: Read): boolean => {
      const stamp = row?.doc.stamp;
      return stamp !== undefined && !afterSteps && stamp !== current?.doc.stamp && !writers.get(stamp)?.some(isAhead);
    };
    const lastReader = lastReaders.get(replaced?.doc.stamp) ?? -1;
    const unordered = lastReader >= started ? [...pending, operations[lastReader] as Operation] : pending;
    const operation = unordered.find(({ outcome, reads }) => outcome !== "unknown" && reads.some(isOutdated));
    return operation && { operation, state };
  };
}
