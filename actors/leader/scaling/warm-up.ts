// Finds nodes that are still compiling their code. Under a small CPU quota that takes a minute or more, during which a
// node has a fraction of its capacity. Scaling must not take that for the capacity of every node.

import type { NodeId } from "../../../src/names/subjects.js";
import type { LeaderState } from "../state.js";

/** The CPU time after which a loaded node has compiled most of its code. */
const warmUpCpuMs = 10_000;

/** Returns none if all nodes are new to this leader, because it then has nothing to compare them with. */
export function warmingNodes({ sessions }: LeaderState, nodes: readonly NodeId[], nowMs: number): ReadonlySet<NodeId> {
  const warming = nodes.filter((id) => {
    const session = sessions.get(id);
    const cores = session?.power?.pressure?.cpuAvailable;
    return session !== undefined && cores !== undefined && (nowMs - session.sinceMs) * cores < warmUpCpuMs;
  });
  return new Set(warming.length < nodes.length ? warming : []);
}
