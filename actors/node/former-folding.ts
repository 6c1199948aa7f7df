// Keeps a library of release 0.3 from releasing a valid claim of a case-insensitive index. While its view predates the
// upgrade, it compares accents differently, and may conclude that the claim's owner no longer has the value.

import { tenantKeyChanged } from "../../src/api/tenant/planned-key.js";
import type { Fault } from "../../src/base/kernel/fault.js";
import type { ExecRequest, Op } from "../../src/data/query/exec.js";
import type { TableDef } from "../../src/data/table/table.js";
import type { NodeState } from "./state.js";

/** Call for requests of clients. The fault makes the library refresh its view and start again. */
export function formerFoldingFault({ shards }: NodeState, { point, parts }: ExecRequest): Fault | undefined {
  if (point !== undefined) return undefined;
  const isAffected = parts.some(({ fragment, ops }) => {
    const slot = shards.get(fragment);
    return slot !== undefined && ops.some((op) => releasesClaim(slot.table, op));
  });
  return isAffected ? tenantKeyChanged : undefined;
}

/** Such a transaction writes only the claim, which is therefore its home, and checks the owner's version. */
function releasesClaim({ indexes = [] }: TableDef, op: Op): boolean {
  if (op.op !== "write" || op.phase?.kind !== "prepare") return false;
  const { table } = op.phase.home;
  return indexes.some(({ caseInsensitive, values }) => caseInsensitive && values === table);
}
