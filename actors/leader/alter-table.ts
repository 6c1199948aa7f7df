// Turns a request to alter a table into ledger events. Repairs then add or remove replicas.

import type { AdminRequest } from "../../src/api/protocol/admin-codec.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { quoted } from "../../src/base/kernel/quoted.js";
import { schemaFault } from "../../src/control/ledger/capacity.js";
import type { LedgerEvent } from "../../src/control/ledger/event.js";
import { userTableNamed } from "../../src/control/ledger/lookup.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import { tenantKeyProblem } from "../../src/data/table/tenant.js";
import { alteredPartitionSplits } from "./partition-splits.js";

export function alterTable(
  view: ClusterView,
  request: Extract<AdminRequest, { kind: "alterTable" }>,
): Result<readonly LedgerEvent[]> {
  const table = userTableNamed(view, request.name);
  if (table === undefined) return fail("UNKNOWN_TABLE", `there is no table ${quoted(request.name)}`);
  const problem = request.tenantKey == null ? undefined : tenantKeyProblem(request.tenantKey, table.key);
  if (problem !== undefined) return fail("BAD_REQUEST", problem);
  const why = schemaFault(view, table.name, request.schema);
  if (why !== undefined) return { ok: false, fault: why };
  const splits = alteredPartitionSplits(view, table, request.partitionSplits);
  if (!splits.ok) return splits;
  const schema = changed(table.schema, request.schema);
  const replicas = request.replicas ?? table.replicas;
  const ttlMs = changed(table.ttlMs, request.ttlMs);
  const tenantKey = changed(table.tenantKey, request.tenantKey);
  const keepsRules = ttlMs === table.ttlMs && tenantKey === table.tenantKey && schema === table.schema;
  if (keepsRules && replicas === table.replicas && splits.value === table.partitionSplits) return ok([]);
  const settings = {
    ...(ttlMs !== undefined && { ttlMs }),
    ...(tenantKey !== undefined && { tenantKey }),
    ...(schema !== undefined && { schema }),
    ...(splits.value && { partitionSplits: splits.value }),
  };
  const hidden = [...view.tables.values()].filter((one) => one.valuesOf === table.name && one.replicas !== replicas);
  return ok([
    { kind: "tableAltered", table: table.id, replicas, ...settings },
    ...hidden.map(({ id }) => ({ kind: "tableAltered", table: id, replicas }) as const),
  ]);
}

/** An omitted setting is unchanged, and null removes it. */
function changed<T>(current: T | undefined, given: T | null | undefined): T | undefined {
  return given === undefined ? current : (given ?? undefined);
}
