// Finds operations that nodes of the previous release cannot decode. They must not be sent until the cluster version is
// raised, because such a node would reject the whole message, including the other operations in it.

import type { Feature } from "../../base/config/versions.js";
import { pathsOfChange } from "./change.js";
import type { Op } from "./exec.js";
import { termFields } from "./grouping.js";
import { needsExactForm } from "./path.js";
import type { FieldChange, FieldPath, Filter } from "./query.js";

/** The newest feature that the operation needs, and its description for an error message. */
export function requirementOf(op: Op): readonly [Feature, string] | undefined {
  if (op.op === "get") return undefined;
  const changes = op.op === "write" ? op.steps.flatMap(({ change = [] }) => withNested(change)) : [];
  if (changes.some(({ operation }) => operation.op === "rename")) return ["renameChange", "a change with rename"];
  const inElements = changes.map(({ operation }) => ("where" in operation ? operation.where : undefined));
  if (
    [...pathsOfRead(op), ...changes.flatMap(pathsOfChange)].some(needsExactForm) ||
    filtersOf(op).some((filter) => hasExactPath(filter, true)) ||
    inElements.some((filter) => hasExactPath(filter, false))
  )
    return ["exactPaths", "a path with a quoted name"];
  return undefined;
}

function filtersOf(op: Exclude<Op, { op: "get" }>): readonly (Filter | undefined)[] {
  if (op.op !== "write") return [op.filter];
  const reserved = op.phase?.kind === "reserve" ? op.phase.ranges.map(({ filter }) => filter) : [];
  return [...op.steps.map(({ condition }) => condition), ...reserved];
}

function withNested(changes: readonly FieldChange[]): readonly FieldChange[] {
  return changes.flatMap((one) => (one.operation.op === "each" ? [one, ...withNested(one.operation.changes)] : one));
}

function pathsOfRead(op: Op): readonly FieldPath[] {
  if (op.op === "scan") return [...(op.fields ?? []), ...(op.order?.fields.map(({ path }) => path) ?? [])];
  if (op.op !== "aggregate") return [];
  return [...op.groupBy.flatMap(termFields), ...op.aggregates.map(({ field = [] }) => field)];
}

/** Outside the elements of a list, a plain name that begins with $ would be an operator. */
function hasExactPath(filter: Filter | undefined, isTop: boolean): boolean {
  if (filter === undefined || filter.op === "tenant") return false;
  if ("all" in filter) return filter.all.some((part) => hasExactPath(part, isTop));
  if (filter.op === "not") return hasExactPath(filter.of, isTop);
  if (needsExactForm(filter.field) || (isTop && filter.field[0]?.startsWith("$"))) return true;
  return "of" in filter && hasExactPath(filter.of, false);
}
