// Groups the operations of one message to a node into parts. The operations of a part have the same fragment, epoch,
// client group, tenant credential and planned tenant key.

import { usesTenantKey } from "../../src/api/tenant/planned-key.js";
import type { FragmentView } from "../../src/control/ledger/view.js";
import type { FragmentOps, Op } from "../../src/data/query/exec.js";
import type { TenantKey } from "../../src/data/table/table.js";
import type { Call } from "./call.js";

export interface BatchPart {
  readonly fragment: FragmentView;
  readonly epoch: number;
  readonly group: number;
  readonly credential: string | undefined;
  readonly tenantKey: TenantKey | undefined;
  readonly number: number;
  readonly calls: Call[];
  readonly ops: Op[];
}

export class BatchParts {
  readonly all: BatchPart[] = [];
  /** The names of the client groups, which parts refer to by index. */
  readonly groups: string[] = [];
  private readonly byFragment = new Map<FragmentView, BatchPart[]>();

  /** Returns the part that the call's operation was appended to. */
  add(call: Call, fragment: FragmentView): BatchPart {
    const { operation, credential } = call;
    const epoch = operation.anyReplica && !call.toPrimary ? 0 : call.epochTried;
    let group = this.groups.indexOf(operation.group);
    if (group < 0) group = this.groups.push(operation.group) - 1;
    const op = operation.opFor(fragment);
    const tenantKey = call.tenant !== undefined && usesTenantKey(op) ? operation.table.def.tenantKey : undefined;
    let same = this.byFragment.get(fragment);
    if (same === undefined) {
      same = [];
      this.byFragment.set(fragment, same);
    }
    let part = same.find(
      (one) =>
        one.epoch === epoch && one.group === group && one.credential === credential && one.tenantKey === tenantKey,
    );
    if (part === undefined) {
      part = { fragment, epoch, group, credential, tenantKey, number: this.all.length, calls: [], ops: [] };
      same.push(part);
      this.all.push(part);
    }
    part.calls.push(call);
    part.ops.push(op);
    return part;
  }
}

/** The part as a node receives it. */
export function sentPart(
  { fragment, epoch, ops, group, credential, tenantKey }: BatchPart,
  withGroup: boolean,
): FragmentOps {
  const sent = withGroup ? { fragment: fragment.id, epoch, ops, group } : { fragment: fragment.id, epoch, ops };
  return credential === undefined && tenantKey === undefined ? sent : { ...sent, credential, tenantKey };
}
