// Describes an operation without its keys and values, so that statistics can group the runs of one query.

import type { Op } from "./exec.js";
import { eachPath, isFieldPath, termFields } from "./grouping.js";
import { pathText } from "./path.js";
import type { Aggregate, Filter, GroupTerm, Order, Value } from "./query.js";
import { withoutPairs } from "./text-dates.js";

export const maxShapeLength = 400;

/** `filter` and `order` contain no values, but use the same indexes as those of the operation. */
export interface QueryShape {
  readonly text: string;
  readonly filter?: Filter | undefined;
  readonly order?: Order | undefined;
}

export type ShapedOp = Exclude<Op, { op: "changes" }>;

const byKey = {
  get: { text: "get" },
  put: { text: "put" },
  insert: { text: "insert" },
  update: { text: "update" },
  delete: { text: "delete" },
  change: { text: "change" },
  check: { text: "check" },
  batch: { text: "batch" },
  transaction: { text: "transaction" },
} as const satisfies Record<string, QueryShape>;

const symbols: Readonly<Record<string, string>> = { eq: "=", ne: "!=", lt: "<", le: "<=", gt: ">", ge: ">=" };

export function shapeOf(op: ShapedOp): QueryShape {
  if (op.op === "get") return byKey.get;
  if (op.op === "write") {
    if (op.phase !== undefined) return byKey.transaction;
    return byKey[(op.steps.length === 1 ? op.steps[0]?.act : undefined) ?? "batch"];
  }
  const filter = op.filter && withoutValues(withoutPairs(op.filter));
  const where = filter === undefined ? "" : ` where ${filterText(filter)}`;
  if (op.op === "aggregate") {
    const groups = op.groupBy.length === 0 ? "" : ` group by ${op.groupBy.map(termText).join(", ")}`;
    return { text: clipped(`aggregate ${op.aggregates.map(aggregateText).join(", ")}${where}${groups}`), filter };
  }
  const order = op.order && { fields: op.order.fields };
  return { text: clipped(`scan${where}${orderText(order, op.reverse)}`), filter, order };
}

/** Also leaves out the tenant, and conditions that differ only in their values. */
function withoutValues(filter: Filter): Filter | undefined {
  switch (filter.op) {
    case "tenant":
      return undefined;
    case "and":
    case "or": {
      const parts = filter.all.flatMap((part) => withoutValues(part) ?? []);
      const flat = parts.flatMap((part) => (part.op === filter.op ? part.all : [part]));
      const byText = [...new Map(flat.map((part) => [filterText(part), part]))].sort(([a], [b]) => (a < b ? -1 : 1));
      return byText.length > 1 ? { op: filter.op, all: byText.map(([, part]) => part) } : flat[0];
    }
    case "not": {
      const of = withoutValues(filter.of);
      return of && { op: "not", of };
    }
    case "some":
    case "every":
      return { ...filter, of: withoutValues(filter.of) ?? { op: "and", all: [] } };
    case "exists":
      return filter;
    case "in":
      return { ...filter, values: [0, 1] };
    case "prefix":
    case "iprefix":
    case "ieq":
    case "icontains":
      return { ...filter, value: "" };
    default:
      return { ...filter, value: placeholderFor(filter.value) };
  }
}

function placeholderFor(value: Value): Value {
  if (typeof value === "string") return "";
  const isScalar = typeof value !== "object" || value instanceof Date || value instanceof Uint8Array;
  return isScalar ? 0 : [];
}

function filterText(filter: Filter): string {
  const nested = (part: Filter): string => ("all" in part ? `(${filterText(part)})` : filterText(part));
  if ("all" in filter) return filter.all.map(nested).join(` ${filter.op} `);
  if (filter.op === "not") return `not ${nested(filter.of)}`;
  if (filter.op === "tenant") return "$tenant = ?";
  const field = pathText(filter.field) || "$";
  if ("of" in filter) return `${field} ${filter.op} (${filterText(filter.of)})`;
  if (filter.op === "exists") return `${field} ${filter.value ? "exists" : "is missing"}`;
  return `${field} ${symbols[filter.op] ?? filter.op} ?`;
}

function orderText(order: Order | undefined, reverse: boolean): string {
  if (order === undefined) return reverse ? " order by key desc" : "";
  const fields = order.fields.map(
    ({ path, caseInsensitive, isInverted }) =>
      `${pathText(path)}${caseInsensitive ? " ignoring case" : ""}${reverse === isInverted ? "" : " desc"}`,
  );
  return ` order by ${fields.join(", ")}`;
}

function aggregateText({ fn, field }: Aggregate): string {
  return `${fn}(${field === undefined ? "*" : pathText(field)})`;
}

function termText(term: GroupTerm): string {
  const source = !isFieldPath(term) && "key" in term.source ? term.source.key : termFields(term).map(pathText).join();
  const value = eachPath([term]) === undefined ? source : `each(${source})`;
  return isFieldPath(term) || term.bucket === undefined ? value : `${term.bucket.unit}(${value})`;
}

function clipped(text: string): string {
  return text.length <= maxShapeLength ? text : `${text.slice(0, maxShapeLength - 1).replace(/\p{Cs}$/u, "")}…`;
}
