// Checks that a history is strictly serializable under the reference model.

import { OrderSearch } from "../consistency/order-search.js";
import { type Operation, type Rules, rowId, stampOf } from "./model.js";
import { rowLookahead } from "./row-lookahead.js";
import { type DeadEnd, searchModel } from "./search-model.js";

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
