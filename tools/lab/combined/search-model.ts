// Presents the reference model to the search for a serial order.

import type * as search from "../consistency/order-search.js";
import { type Operation, type Row, type Rules, type State, successors } from "./model.js";

export type Configuration = search.Configuration<Operation, State>;
export type DeadEnd = search.DeadEnd<Operation, State>;
export type Lookahead = search.Lookahead<Operation, State>;
export type Problem = search.Problem<Operation, State>;

export function writes({ steps, outcome }: Operation): boolean {
  return steps.length > 0 && (outcome === "ok" || outcome === "unknown");
}

export function searchModel(rules: Rules): Problem["model"] {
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
