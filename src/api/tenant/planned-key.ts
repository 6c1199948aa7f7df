// Which operations depend on the tenant key that their router knew. `alterTable` can change it at any time.

import { type Fault, fault } from "../../base/kernel/fault.js";
import type { Op } from "../../data/query/exec.js";
import { tenantOfFilter } from "../../data/query/tenant-filter.js";

export function usesTenantKey(op: Op): boolean {
  switch (op.op) {
    case "scan":
      return tenantOfFilter(op.filter) !== undefined;
    case "aggregate":
      return (
        tenantOfFilter(op.filter) !== undefined ||
        op.groupBy.some((term) => "source" in term && "tenantKey" in term.source)
      );
    case "write":
      return op.phase?.kind === "reserve" && op.phase.ranges.some(({ filter }) => tenantOfFilter(filter) !== undefined);
    default:
      return false;
  }
}

/** A router refreshes its view and starts the request again. */
export const tenantKeyChanged = fault("NOT_POSSIBLE", "the table's tenant key has just changed; try again", {
  changed: "tenantKey",
});

export function isTenantKeyChanged({ detail }: Fault): boolean {
  return detail?.changed === "tenantKey";
}
