// Searches for an order of operations that respects real time and that the reference model accepts. This is the search
// of Wing and Gong, with Lowe's cache of visited configurations.

import { type Operation, type Row, type Rules, type State, successors } from "./model.js";

/** The furthest point that any order reached. */
export interface DeadEnd {
  readonly operation: Operation;
  readonly state: State;
  /** False if the search stopped at its limit, so that an order may still exist. */
  readonly isProven: boolean;
}

export interface Configuration {
  readonly state: State;
  /** Number of operations that have started. */
  readonly started: number;
  /** Started operations that have not been ordered yet, sorted by end time. */
  readonly pending: readonly Operation[];
}

export interface Problem {
  /** Sorted by start time. */
  readonly operations: readonly Operation[];
  /** Writes that may have had no effect. */
  readonly optional: ReadonlySet<Operation>;
  readonly rules: Rules;
  readonly maxConfigurations: number;
}

export type Obstacle = Omit<DeadEnd, "isProven">;

/** `operation` was ordered or skipped in the state `before`. */
export interface Move {
  readonly operation: Operation;
  readonly before: State;
}

/** Returns an obstacle only if no continuation of `configuration` can succeed. */
export type Lookahead = (configuration: Configuration, lastMove: Move | undefined) => Obstacle | undefined;

interface Failure extends Obstacle {
  readonly reachedMs: number;
}

interface Visit {
  readonly parent: Visit | undefined;
  isSolved: boolean;
  /** The furthest failure among its continuations. */
  failure?: Failure;
}

interface Candidate extends Configuration {
  readonly parent?: Visit;
  readonly move?: Move;
}

export const emptyOrder: Configuration = { state: new Map(), started: 0, pending: [] };

export class OrderSearch {
  /** Invariant: below the limit, a visit is solved, has failed, or is an ancestor of the current candidate. */
  private readonly visits = new Map<string, Visit>();
  private readonly keyOf: (configuration: Configuration) => string;

  constructor(
    private readonly problem: Problem,
    private readonly lookahead: Lookahead,
  ) {
    this.keyOf = configurationKeys(problem.operations);
  }

  /** Undefined if `start` can be completed. Later calls reuse the results of earlier ones. */
  deadEndFrom(start: Configuration): DeadEnd | undefined {
    const root: Visit = { parent: undefined, isSolved: false };
    const stack: Candidate[] = [{ ...start, parent: root }];
    for (let top = stack.pop(); top !== undefined; top = stack.pop()) {
      const configuration = this.advance(top);
      const { state, pending } = configuration;
      const [due] = pending;
      if (due === undefined) return markSolved(top.parent);
      if (this.visits.size >= this.problem.maxConfigurations)
        return { ...(root.failure ?? { operation: due, state }), isProven: false };
      const key = this.keyOf(configuration);
      const known = this.visits.get(key);
      if (known?.isSolved) return markSolved(top.parent);
      if (known !== undefined) {
        recordFailure(top.parent, known.failure);
        continue;
      }
      const obstacle = this.lookahead(configuration, top.move);
      if (obstacle !== undefined) {
        recordFailure(top.parent, { ...obstacle, reachedMs: due.endMs });
        continue;
      }
      const visit: Visit = { parent: top.parent, isSolved: false };
      this.visits.set(key, visit);
      const choices = this.choices(configuration, due, visit);
      if (choices.length === 0) recordFailure(visit, { operation: due, state, reachedMs: due.endMs });
      stack.push(...choices.reverse());
    }
    if (root.failure === undefined) throw new Error("the search found neither an order nor a dead end");
    return { ...root.failure, isProven: true };
  }

  private choices({ state, started, pending }: Configuration, due: Operation, parent: Visit): Candidate[] {
    const after = (operation: Operation, next: State): Candidate => ({
      state: next,
      started,
      pending: pending.filter((other) => other !== operation),
      parent,
      move: { operation, before: state },
    });
    const applied = pending
      .filter(writes)
      .flatMap((operation) => successors(state, operation, this.problem.rules).map((next) => after(operation, next)));
    return this.problem.optional.has(due) ? [after(due, state), ...applied] : applied;
  }

  /**
   * Adds all operations that may be ordered next to `pending`. An operation that writes nothing is ordered as soon as
   * its result matches the current state.
   */
  private advance(from: Configuration): Configuration {
    const { operations, rules } = this.problem;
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
}

export function writes({ steps, outcome }: Operation): boolean {
  return steps.length > 0 && (outcome === "ok" || outcome === "unknown");
}

function markSolved(last: Visit | undefined): undefined {
  for (let visit = last; visit !== undefined; visit = visit.parent) visit.isSolved = true;
}

function recordFailure(last: Visit | undefined, failure: Failure | undefined): void {
  for (let visit = last; visit !== undefined && failure !== undefined; visit = visit.parent) {
    if (visit.failure !== undefined && visit.failure.reachedMs >= failure.reachedMs) return;
    visit.failure = failure;
  }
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
