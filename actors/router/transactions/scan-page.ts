// Reads one page of a strong scan on behalf of another request.

import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import { ok, type Result } from "../../../src/base/kernel/fault.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { each, positionAt } from "../../../src/data/query/decode-parts.js";
import { checkRangeOp } from "../../../src/data/query/range-check.js";
import type { Position } from "../../../src/data/table/table.js";
import { tableGone } from "../errors.js";
import { faultIn } from "../faults.js";
import type { Located, Locations } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import type { Row } from "../rows.js";
import type { Services } from "../services.js";
import type { StartSubrequest, Subrequest } from "../subrequests.js";
import { narrowToTenant } from "../tenant-requests.js";
import type { Callback } from "./read-rows.js";

/** A projection that leaves the documents out. */
export const keysOnly = ["_"];

export interface Scanner {
  readonly services: Services;
  readonly startSubrequest: StartSubrequest;
}

export interface PageRequest extends Pick<Subrequest, "isOnly" | "chargedScans"> {
  readonly pending: PendingRequest;
  readonly table: Located;
  readonly body: Fields;
  /** Default: until the request's deadline. */
  readonly timeoutMs?: number;
  /** A slow search may end the page early, even without rows. */
  readonly mayBeShort?: boolean;
}

export interface ScannedRow {
  readonly position: Position;
  readonly row: Row;
}

export interface ScannedPage {
  readonly rows: readonly ScannedRow[];
  readonly cursor: string | null;
}

/** `then` is not called once the request has finished. */
export function scanPage(
  { services, startSubrequest }: Scanner,
  { pending, table: { def }, body, isOnly, chargedScans, timeoutMs = Infinity, mayBeShort = false }: PageRequest,
  context: Context,
  then: Callback<Result<ScannedPage>>,
): Effects {
  const pageIn = (reply: Fields): Result<ScannedPage> => {
    const why = services.locations.table(def.name)?.def.id === def.id ? faultIn(reply) : tableGone;
    if (why !== undefined) return { ok: false, fault: why };
    const rows = each(reply.rows as readonly Row[], "rows", (row) => {
      const position = positionAt({ table: def, hash: services.hash }, row.key);
      return position.ok ? ok({ position: position.value, row }) : position;
    });
    return rows.ok ? ok({ rows: rows.value, cursor: reply.cursor as string | null }) : rows;
  };
  const deadlineMs = Math.max(1, Math.floor(Math.min(timeoutMs, pending.deadlineMs - context.nowMs)));
  const done = (reply: Fields, later: Context): Effects => (pending.finished ? none : then(pageIn(reply), later));
  // Transactions infer the range that a page covers from its last row.
  const scan = { ...body, deadlineMs, partial: mayBeShort };
  const subrequest = { parent: pending, table: def.name, op: "scan", body: scan, isOnly, chargedScans, done };
  return startSubrequest(subrequest, context);
}

/** Restricts a scan inside a tenant's request like its ordinary scans, so that both use the same cursors. */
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
