// Restricts the scans inside a tenant's request as its ordinary scans are restricted, so that both use the same cursors
// and skip the fragments of other tenants.

import { ok, type Result } from "../../../src/kernel/fault.js";
import { fieldsOf } from "../../../src/kernel/fields.js";
import { each } from "../../../src/query/decode-parts.js";
import { checkRangeOp } from "../../../src/query/range-check.js";
import type { Located, Locations } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import { narrowToTenant } from "../tenant-requests.js";

export function ownScan({ isTenant, user }: PendingRequest, { def }: Located, scan: unknown): Result<unknown> {
  return isTenant ? narrowToTenant(user, def, "scan", scan) : ok(scan);
}

/** Applies `ownScan` to the range conditions in the body of a transaction. */
export function withOwnRanges(locations: Locations, pending: PendingRequest, body: unknown): Result<unknown> {
  const fields = fieldsOf(body);
  if (!pending.isTenant || !Array.isArray(fields.ops)) return ok(body);
  const ops = each<unknown, unknown>(fields.ops, "ops", (given) => {
    const { op, table: name } = fieldsOf(given);
    const table = op === checkRangeOp && typeof name === "string" ? locations.table(name) : undefined;
    return table === undefined ? ok(given) : ownScan(pending, table, given);
  });
  return ops.ok ? ok({ ...fields, ops: ops.value }) : ops;
}
