// Decides whether a ledger record is in force on the nodes. It keeps no state, so a router asks until the answer is yes,
// and any leader can give it.
// - A node that is down has no lease, and gets none before it has read the record.
// - Writes need no lease. A fragment's writes obey the record once its primary has read it, and has fenced out its
//   predecessors (I3). Later primaries are appointed by later records.

import type { AdminRequest } from "../../src/api/protocol/admin-codec.js";
import { type Fault, fault } from "../../src/base/kernel/fault.js";
import { tableNamed } from "../../src/control/ledger/lookup.js";
import type { LeaderState } from "./state.js";

/** Returns a retryable error that names what is still missing, if anything is. */
export function pendingPropagation(
  { tail: { view }, sessions }: LeaderState,
  { seq, writesOf }: Extract<AdminRequest, { kind: "awaitNodes" }>,
): Fault | undefined {
  const hasRead = (node: string): boolean => (sessions.get(node)?.viewSeq ?? 0) >= seq;
  for (const { id, state } of view.nodes.values())
    if (state === "up" && !hasRead(id)) return pending(`node ${id} has not applied it yet`);
  const table = writesOf === undefined ? undefined : tableNamed(view, writesOf);
  for (const id of table === undefined ? [] : (view.order.get(table.id) ?? [])) {
    const fragment = view.fragments.get(id);
    if (fragment !== undefined && (fragment.activatedEpoch !== fragment.epoch || !hasRead(fragment.primary)))
      return pending(`${fragment.primary}, the primary of fragment ${id}, has not confirmed it yet`);
  }
  return undefined;
}

function pending(why: string): Fault {
  return fault("UNAVAILABLE", `the change is recorded, but ${why}`);
}
