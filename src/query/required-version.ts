// Finds operations that nodes of release 0.2 cannot decode. They must not be sent until the cluster version is raised,
// because such a node would reject the whole message, including the other operations in it.

import type { Feature } from "../config/versions.js";
import type { Op } from "./exec.js";
import { isFieldPath } from "./grouping.js";
import type { Filter } from "./query.js";

/** The feature that the operation needs, and its description for an error message. */
export function requirementOf(op: Op): readonly [Feature, string] | undefined {
  if (op.op === "get") return undefined;
  if (op.op === "scan" && op.order !== undefined) return ["orderedQueries", "orderBy"];
  if (op.op === "scan" && op.explain) return ["orderedQueries", "explaining a scan"];
  if (op.op === "aggregate" && !op.groupBy.every(isFieldPath))
    return ["orderedQueries", "grouping by key or time bucket"];
  const filters = op.op === "write" ? op.steps.map(({ condition }) => condition) : [op.filter];
  return filters.some(ignoresCase) ? ["caseInsensitiveIndexes", "a filter with ieq or iprefix"] : undefined;
}

function ignoresCase(filter: Filter | undefined): boolean {
  if (filter === undefined) return false;
  if ("all" in filter) return filter.all.some(ignoresCase);
  return filter.op === "not" ? ignoresCase(filter.of) : filter.op === "ieq" || filter.op === "iprefix";
}
