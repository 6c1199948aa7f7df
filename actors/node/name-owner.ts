// Detects that this node's name belongs to another process: a second machine was started under the same name, or this
// one was replaced while it was cut off. Assignments and subjects name only the node, so both processes would otherwise
// append as the primary of one epoch, and answer the same requests.

import type { ClusterView } from "../../src/control/ledger/view.js";
import type { NodeConfig, NodeState } from "./state.js";

/** Whether the view's assignments are meant for a process that is neither this one nor an earlier run on its store. */
export function isAssignedToOther(config: NodeConfig, view: ClusterView): boolean {
  const owner = view.nodes.get(config.id);
  if (owner === undefined || owner.incarnation === config.incarnation) return false;
  return owner.storeId !== config.storeId || owner.bootCount >= config.bootCount;
}

/** While the other process is up, this one must not reply: its refusal could overtake the real answer. */
export function isNameInUse({ config, partitions }: NodeState): boolean {
  return partitions.some(({ tail }) => isHeldByOther(config, tail.view));
}

/**
 * Whether this process may register under the node's name. The first control partition decides, so that two processes
 * do not each keep the name in some of the partitions.
 */
export function mayClaimName({ config, partitions: [first] }: NodeState, partition: number): boolean {
  return partition === 0 || first === undefined || !isHeldByOther(config, first.tail.view);
}

function isHeldByOther(config: NodeConfig, view: ClusterView): boolean {
  return isAssignedToOther(config, view) && view.nodes.get(config.id)?.state === "up";
}
