// Linearizability checker. Searches for an order of operations that respects real time and the register model.
// Operations with an unknown outcome may be omitted. Keys are checked separately, since linearizability is local.
// Exhausting the search budget counts as a violation.

import { type DeadEnd, type Model, OrderSearch } from "../order-search.js";
import type { CheckResult } from "../verdict.js";
import type { Entry, Key } from "./history.js";
import {
  emptyRegister,
  observationsOf,
  type RegisterOp,
  type RegisterState,
  registerOps,
  registerText,
  type Seen,
  seenBy,
  stepRegister,
} from "./register.js";

/** Known versions fix the relative order of their writes. `rank` is the place in that order. */
type RankedOp = RegisterOp & { readonly startMs: number; readonly endMs: number; readonly rank: number | undefined };

interface RankedState {
  readonly row: RegisterState;
  readonly nextRank: number;
}

const model: Model<RankedOp, RankedState> = {
  isSatisfied: ({ row }, op) => op.kind !== "write" && stepRegister(row, op) === row,
  // Writes with an unknown outcome never end. Trying the oldest first keeps them from accumulating.
  candidates: (pending) => pending.toSorted((a, b) => a.startMs - b.startMs),
  successors({ row, nextRank }, op) {
    const next = (op.rank ?? nextRank) === nextRank ? stepRegister(row, op) : undefined;
    return next === undefined ? [] : [{ row: next, nextRank: op.rank === undefined ? nextRank : nextRank + 1 }];
  },
  keyOf: ({ row }) => registerText(row),
};

export interface LinearizableOptions {
  /** Steps of the search allowed per key. */
  readonly budget: number;
  /** Minimum number of strong operations required to pass. */
  readonly needed: number;
  /** Allows for delayed duplicate requests, so a rejected write may still take effect later. */
  readonly lateTries: boolean;
}

const defaults: LinearizableOptions = { budget: 200_000, needed: 1, lateTries: false };

export function checkLinearizable(history: readonly Entry[], options: Partial<LinearizableOptions> = {}): CheckResult {
  const { budget, needed, lateTries } = { ...defaults, ...options };
  const { seen } = observationsOf(history);
  const violations: string[] = [];
  let judged = 0;
  for (const [key, ops] of registerOps(history, seen, lateTries)) {
    const useful = withoutIdle(ops, seen);
    judged += useful.length;
    const short = findDeadEnd(useful, budget);
    // An unobserved write may still explain an update or a condition, so fall back to the full list.
    const deadEnd = short === undefined || useful.length === ops.length ? short : findDeadEnd(ops, budget);
    if (deadEnd !== undefined) violations.push(explain(key, useful.length, deadEnd));
  }
  return { checker: "linearizable", unit: "operations", judged, needed, violations };
}

/**
 * Drops unobserved writes with unknown outcomes, unless a rejection may depend on them. Deletes are kept because they
 * may explain an empty read.
 */
function withoutIdle(ops: readonly RegisterOp[], seen: Seen): RegisterOp[] {
  const refusals = ops.some((op) => op.kind === "refusal");
  if (refusals) return [...ops];
  return ops.filter(
    (op) =>
      !(op.optional && op.kind === "write" && op.step.act !== "delete" && !Number.isFinite(seenBy(op.step, seen))),
  );
}

/** Undefined if the operations on one key are linearizable. */
function findDeadEnd(
  ops: readonly RegisterOp[],
  maxConfigurations: number,
): DeadEnd<RankedOp, RankedState> | undefined {
  const sorted = ops.toSorted((a, b) => a.invokeNs - b.invokeNs || a.id - b.id);
  const versioned = sorted.flatMap((op) =>
    op.kind === "write" && op.version !== undefined ? { op, version: op.version } : [],
  );
  const ranks = new Map<RegisterOp, number>(
    versioned.sort((a, b) => a.version - b.version).map(({ op }, rank) => [op, rank]),
  );
  const operations = sorted.map(
    (op): RankedOp => ({ ...op, startMs: op.invokeNs / 1e6, endMs: op.returnNs / 1e6, rank: ranks.get(op) }),
  );
  const optional = new Set(operations.filter((op) => op.optional));
  const search = new OrderSearch({ operations, optional, model, maxConfigurations });
  return search.deadEndFrom({ state: { row: emptyRegister, nextRank: 0 }, started: 0, pending: [] });
}

function explain(key: Key, count: number, { isProven, operation, state }: DeadEnd<RankedOp, RankedState>): string {
  if (!isProven) return `${key}: ${count} operations could not be decided within the budget`;
  return `${key}: ${count} operations are not linearizable; ${opText(operation)} cannot follow ${registerText(state.row)}`;
}

function opText(op: RegisterOp): string {
  const when = `[${seconds(op.invokeNs)}..${Number.isFinite(op.returnNs) ? seconds(op.returnNs) : "?"}]`;
  const who = `op ${op.id} client ${op.client} ${when}`;
  if (op.kind === "read") {
    const saw = op.row === undefined ? "nothing" : `v${op.row.version} ${JSON.stringify(op.row.fields)}`;
    return `${who} read ${saw}`;
  }
  const condition = op.step.ifVersion === undefined ? "" : ` if v${op.step.ifVersion}`;
  const act = `${op.step.act}${condition} ${JSON.stringify(op.step.fields)}`;
  return op.kind === "refusal" ? `${who} ${act} rejected with ${op.code}` : `${who} ${act} → v${op.version ?? "?"}`;
}

function seconds(ns: number): string {
  return (ns / 1e9).toFixed(4);
}
