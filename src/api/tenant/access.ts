// Decides what a tenant credential may do. Nodes apply this to every operation that a router sends for one.
// - An operation on single rows is rejected if any of them belongs to another tenant, or to none.
// - An operation on a range is restricted to the tenant's rows.
// - An error depends only on the request and the credential, never on stored rows.

import { type Fault, fault, ok, type Result } from "../../base/kernel/fault.js";
import { quoted } from "../../base/kernel/quoted.js";
import { isRevoked } from "../../control/ledger/revocations.js";
import type { ClusterView } from "../../control/ledger/view.js";
import type { Op } from "../../data/query/exec.js";
import type { Filter } from "../../data/query/query.js";
import { tenantOfFilter, withTenant } from "../../data/query/tenant-filter.js";
import type { Position, TableDef } from "../../data/table/table.js";
import { tenantAt } from "../../data/table/tenant.js";
import type { TenantCredential } from "./credential.js";

export const malformedCredential = fault("FORBIDDEN", "this is not a valid tenant credential; request a new one");

export function expiredFault({ expiresAtMs }: TenantCredential, wallMs: number): Fault | undefined {
  if (wallMs < expiresAtMs) return undefined;
  return fault("FORBIDDEN", "this tenant credential has expired; request a new one", { credential: "expired" });
}

/** `view` is that of the first control partition, which stores the revocations. */
export function validityFault(credential: TenantCredential, view: ClusterView, wallMs: number): Fault | undefined {
  if (isRevoked(view, credential))
    return fault("FORBIDDEN", "this tenant credential was revoked; request a new one", { credential: "revoked" });
  return expiredFault(credential, wallMs);
}

export function uncoveredFault({ tables }: TenantCredential, table: string): Fault | undefined {
  if (tables.length === 0 || tables.includes(table)) return undefined;
  return fault("FORBIDDEN", `this tenant credential is not valid for the table ${quoted(table)}`);
}

export function tableFault(credential: TenantCredential, table: TableDef): Fault | undefined {
  const uncovered = uncoveredFault(credential, table.name);
  if (uncovered !== undefined || table.tenantKey !== undefined) return uncovered;
  return fault("FORBIDDEN", `table ${table.name} has no tenant key, so tenant credentials cannot use it`);
}

export const readOnlyFault = fault("FORBIDDEN", "this tenant credential has the role reader, so it cannot write");

export const explainDenied = fault("FORBIDDEN", "explain counts the rows of all tenants; use an operator's login");

export function otherTenantFault({ tenant }: TenantCredential): Fault {
  return fault("FORBIDDEN", `this credential is limited to the rows of tenant ${quoted(tenant)}; check the key`);
}

/** Returns the operation that the node executes instead. */
export function restrictOp(credential: TenantCredential, table: TableDef, op: Op): Result<Op> {
  const denied = tableFault(credential, table);
  if (denied !== undefined) return { ok: false, fault: denied };
  const isOwn = (position: Position): boolean => tenantAt(table, position) === credential.tenant;
  const foreign = (): Result<never> => ({ ok: false, fault: otherTenantFault(credential) });
  switch (op.op) {
    case "get":
      return isOwn(op.position) ? ok(op) : foreign();
    case "write":
      if (op.phase?.kind === "reserve") {
        if (credential.role === "reader") return { ok: false, fault: readOnlyFault };
        const ranges = op.phase.ranges.map((range) => ({ ...range, filter: restrictFilter(credential, range.filter) }));
        return ranges.some(({ filter }) => filter === undefined)
          ? foreign()
          : ok({ ...op, phase: { ...op.phase, ranges } });
      }
      if (credential.role === "reader" && op.steps.some(({ act }) => act !== "check"))
        return { ok: false, fault: readOnlyFault };
      return op.steps.every(({ position }) => isOwn(position)) ? ok(op) : foreign();
    case "scan":
    case "aggregate":
    case "changes": {
      if (op.op === "changes" && op.journal !== undefined) return foreign();
      if (op.op === "scan" && op.explain) return { ok: false, fault: explainDenied };
      const filter = restrictFilter(credential, op.filter);
      return filter === undefined ? foreign() : ok({ ...op, filter });
    }
  }
}

/** Returns undefined if the filter selects another tenant. */
function restrictFilter({ tenant }: TenantCredential, filter: Filter | undefined): Filter | undefined {
  const named = tenantOfFilter(filter);
  if (named === undefined) return withTenant(filter, tenant);
  return named === tenant ? filter : undefined;
}
