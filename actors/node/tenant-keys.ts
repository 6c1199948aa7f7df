// Rejects the operations that a router planned with an outdated tenant key. It has narrowed their ranges by that key,
// so they would miss rows.

import { tenantKeyChanged, usesTenantKey } from "../../src/api/tenant/planned-key.js";
import type { Fault } from "../../src/base/kernel/fault.js";
import type { FragmentOps, Op } from "../../src/data/query/exec.js";
import type { NodeState } from "./state.js";

/** Adds the outdated operations to `denied`, which is undefined while it is empty. */
export function denyOutdated(
  { shards }: NodeState,
  parts: readonly FragmentOps[],
  denied: Map<Op, Fault> | undefined,
): Map<Op, Fault> | undefined {
  let all = denied;
  for (const { fragment, ops, tenantKey } of parts) {
    const table = tenantKey === undefined ? undefined : shards.get(fragment)?.table;
    if (table === undefined || table.tenantKey === tenantKey) continue;
    all ??= new Map();
    for (const op of ops) if (usesTenantKey(op) && !all.has(op)) all.set(op, tenantKeyChanged);
  }
  return all;
}
