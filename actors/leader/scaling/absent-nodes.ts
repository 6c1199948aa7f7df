// Releases a node that was started but has not joined, so that its process can be stopped safely.
// Invariant: the node is recorded as drained before it is reported as released, and the record outlasts the last such
// report by `stopMs`. If the node joins meanwhile, it receives no replicas.

import { fail, ok, type Result } from "../../../src/base/kernel/fault.js";
import type { NodeId } from "../../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import type { ClusterView, NodeView } from "../../../src/control/ledger/view.js";
import { policyOf } from "../planner.js";

/** The requester recorded for automatic drains. */
export const scalerName = "scaling";

/** How long the node is reported as released. */
const reportMs = 15_000;
/** Time for an autoscaler to stop the process after it has read such a report. */
const stopMs = 45_000;
/** No process has this incarnation. */
const incarnation = "";

export function releaseAbsent(view: ClusterView, node: NodeId, wallMs: number): Result<readonly LedgerEvent[]> {
  if (policyOf(view).scaling === undefined) return fail("NOT_POSSIBLE", "autoscaling is off; see: foreshard policy");
  const known = view.nodes.get(node);
  if (known !== undefined)
    return isAbsent(known) ? ok([]) : fail("CONFLICT", `${node} has joined; it is released once it has been drained`);
  return ok([
    { kind: "nodeJoined", node, zone: "", weight: 1, storeId: "", bootCount: 0 },
    // Only a change from up to down records a time.
    { kind: "nodeUp", node, incarnation, bootCount: 0 },
    { kind: "nodeDown", node, incarnation, atMs: wallMs },
    { kind: "nodeDraining", node, draining: true, by: scalerName },
  ]);
}

export function isAbsent(node: NodeView | undefined): boolean {
  return node?.incarnation === incarnation;
}

/** The absent nodes that may be stopped now. */
export function releasedAbsent({ nodes }: ClusterView, wallMs: number): NodeId[] {
  return [...nodes.values()].flatMap((node) =>
    isAbsent(node) && node.drainedBy === scalerName && wallMs - node.downSinceMs < reportMs ? node.id : [],
  );
}

/** The absent nodes whose records are no longer needed. */
export function expiredAbsent({ nodes }: ClusterView, wallMs: number): NodeId[] {
  return [...nodes.values()].flatMap((node) =>
    isAbsent(node) && wallMs - node.downSinceMs >= reportMs + stopMs ? node.id : [],
  );
}
