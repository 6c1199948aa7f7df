// Finds nodes that are still compiling their code. Under a small CPU quota that takes a minute or more, during which a
// node has a fraction of its capacity. Scaling must not take that for the capacity of every node.

import type { NodeId } from "../../../src/base/names/subjects.js";
import type { NodeCapacity } from "../../../src/prediction/load/capacity-report.js";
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

/** The capacity that a warming node is expected to reach: its own cores at the mean speed of the `warm` nodes. */
export function whenWarm(report: NodeCapacity, warm: readonly NodeCapacity[]): NodeCapacity {
  if (report.isDiskBound === true) return report;
  const speeds = warm.flatMap(({ workPerCore }) => workPerCore ?? []);
  const { capacityWork, workPerCore } = report;
  if (capacityWork === undefined || workPerCore === undefined || speeds.length === 0) return report;
  const meanSpeed = speeds.reduce((sum, speed) => sum + speed, 0) / speeds.length;
  return { ...report, capacityWork: (capacityWork * meanSpeed) / workPerCore };
}
