// Searches for an order of operations that respects real time and that a sequential model accepts. This is the search
// of Wing and Gong, with Lowe's cache of visited configurations.

interface Timed {
  readonly startMs: number;
  readonly endMs: number;
}

export interface Model<Op, State> {
  /** Whether the operation writes nothing, and has its result in this state. */
  isSatisfied(state: State, operation: Op): boolean;
  /** The pending operations that can change a state, in the order in which to try them. */
  candidates(pending: readonly Op[]): readonly Op[];
  /** The possible states after the operation; none if it cannot follow `state`. */
  successors(state: State, operation: Op): readonly State[];
  /** Equal only for equal states. */
  keyOf(state: State): string;
}

/** The furthest point that any order reached. */
export interface DeadEnd<Op, State> {
  readonly operation: Op;
  readonly state: State;
  /** False if the search stopped at its limit, so that an order may still exist. */
  readonly isProven: boolean;
}

export interface Configuration<Op, State> {
  readonly state: State;
  /** Number of operations that have started. */
  readonly started: number;
  /** Started operations that have not been ordered yet, sorted by end time. */
  readonly pending: readonly Op[];
}

export interface Problem<Op, State> {
  /** Sorted by start time. */
  readonly operations: readonly Op[];
  /** Writes that may have had no effect. */
  readonly optional: ReadonlySet<Op>;
  readonly model: Model<Op, State>;
  readonly maxConfigurations: number;
}

export type Obstacle<Op, State> = Omit<DeadEnd<Op, State>, "isProven">;

/** `operation` was ordered or skipped in the state `before`. */
export interface Move<Op, State> {
  readonly operation: Op;
  readonly before: State;
}

/** Returns an obstacle only if no continuation of `configuration` can succeed. */
export type Lookahead<Op, State> = (
  configuration: Configuration<Op, State>,
  lastMove: Move<Op, State> | undefined,
) => Obstacle<Op, State> | undefined;

interface Failure<Op, State> extends Obstacle<Op, State> {
  readonly reachedMs: number;
}

interface Visit<Op, State> {
  readonly parent: Visit<Op, State> | undefined;
  isSolved: boolean;
  /** The furthest failure among its continuations. */
  failure?: Failure<Op, State>;
}

interface Candidate<Op, State> extends Configuration<Op, State> {
  readonly parent?: Visit<Op, State>;
  readonly move?: Move<Op, State>;
}

export class OrderSearch<Op extends Timed, State> {
  /** Invariant: below the limit, a visit is solved, has failed, or is an ancestor of the current candidate. */
  private readonly visits = new Map<string, Visit<Op, State>>();
  private readonly positions: ReadonlyMap<Op, number>;

  constructor(
    private readonly problem: Problem<Op, State>,
    private readonly lookahead?: Lookahead<Op, State>,
  ) {
    this.positions = new Map(problem.operations.map((operation, at) => [operation, at]));
  }

  /** Undefined if `start` can be completed. Later calls reuse the results of earlier ones. */
  deadEndFrom(start: Configuration<Op, State>): DeadEnd<Op, State> | undefined {
    const root: Visit<Op, State> = { parent: undefined, isSolved: false };
    const stack: Candidate<Op, State>[] = [{ ...start, parent: root }];
    for (let top = stack.pop(); top !== undefined; top = stack.pop()) {
      const configuration = this.advance(top);
      const { state, pending } = configuration;
      const [due] = pending;
      if (due === undefined) return markSolved(top.parent);
      if (this.visits.size >= this.problem.maxConfigurations)
        return { ...(root.failure ?? { operation: due, state }), isProven: false };
      const waiting = pending.map((operation) => this.positions.get(operation));
      const key = `${configuration.started} ${waiting} ${this.problem.model.keyOf(state)}`;
      const known = this.visits.get(key);
      if (known?.isSolved) return markSolved(top.parent);
      if (known !== undefined) {
        recordFailure(top.parent, known.failure);
        continue;
      }
      const obstacle = this.lookahead?.(configuration, top.move);
      if (obstacle !== undefined) {
        recordFailure(top.parent, { ...obstacle, reachedMs: due.endMs });
        continue;
      }
      const visit: Visit<Op, State> = { parent: top.parent, isSolved: false };
      this.visits.set(key, visit);
      const choices = this.choices(configuration, due, visit);
      if (choices.length === 0) recordFailure(visit, { operation: due, state, reachedMs: due.endMs });
      stack.push(...choices.reverse());
    }
    if (root.failure === undefined) throw new Error("the search found neither an order nor a dead end");
    return { ...root.failure, isProven: true };
  }

  private choices(
    { state, started, pending }: Configuration<Op, State>,
    due: Op,
    parent: Visit<Op, State>,
  ): Candidate<Op, State>[] {
    const after = (operation: Op, next: State): Candidate<Op, State> => ({
      state: next,
      started,
      pending: pending.filter((other) => other !== operation),
      parent,
      move: { operation, before: state },
    });
    const { candidates, successors } = this.problem.model;
    const applied = candidates(pending).flatMap((operation) =>
      successors(state, operation).map((next) => after(operation, next)),
    );
    return this.problem.optional.has(due) ? [after(due, state), ...applied] : applied;
  }

  /**
   * Adds all operations that may be ordered next to `pending`. An operation that writes nothing is ordered as soon as
   * its result matches the current state.
   */
  private advance(from: Configuration<Op, State>): Configuration<Op, State> {
    const { operations, model } = this.problem;
    const { state } = from;
    const waits = (operation: Op): boolean => !model.isSatisfied(state, operation);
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

function markSolved<Op, State>(last: Visit<Op, State> | undefined): undefined {
  for (let visit = last; visit !== undefined; visit = visit.parent) visit.isSolved = true;
}

function recordFailure<Op, State>(last: Visit<Op, State> | undefined, failure: Failure<Op, State> | undefined): void {
  for (let visit = last; visit !== undefined && failure !== undefined; visit = visit.parent) {
    if (visit.failure !== undefined && visit.failure.reachedMs >= failure.reachedMs) return;
    visit.failure = failure;
  }
}
