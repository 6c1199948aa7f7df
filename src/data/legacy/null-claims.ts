// In version 0.2, null is a value of a unique index like any other, and a router answers a scan for null by reading its
// claim (the row that reserves a unique value). Those claims are obsolete:
// nodes ignore conflicts on them and refuse to read them.

import { type Fault, fault } from "../../base/kernel/fault.js";
import { keyOfPosition } from "../table/key.js";
import type { Position, TableDef } from "../table/table.js";

export type ClaimTable = Pick<TableDef, "partitioning" | "key" | "valuesOf">;

/** Whether the row at `position` reserves a unique value that has null in a field, or as a list member. */
export function isNullClaim(table: ClaimTable, position: Position): boolean {
  if (table.valuesOf === undefined) return false;
  const key = keyOfPosition(table, position);
  const fields = key.ok ? key.value[0] : undefined;
  return Array.isArray(fields) && fields.some(isNull);
}

function isNull(field: unknown): boolean {
  return Array.isArray(field) && (field[0] === "null" || (field[0] === "member" && isNull(field[1])));
}

/** Only a client that still has the view of a 0.2 router gets this. The reply makes it refresh that view. */
export const obsoleteNullClaim: Fault = fault(
  "NOT_POSSIBLE",
  "the cluster has been upgraded, and unique indexes no longer contain nulls; retry the request",
  { nullClaim: true },
);
