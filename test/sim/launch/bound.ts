// Decides, without any of the planner's code, whether a launch can be served and whether its notice suffices.
// Both answers are conservative: the first constructs a placement, and the second copies the whole table.

import type { Scenario } from "./scenario.js";

export interface Bound {
  /** Utilization of the busiest node in a placement of single rows. */
  readonly utilization: number;
  readonly fits: boolean;
  readonly neededNoticeMs: number;
  readonly isNoticeEnough: boolean;
}

const maxUtilization = 0.7;
/** A capacity in queries per second charges a write only on the node that serves it. */
const configuredFollowerPrice = 0;
/** Sample intervals for the announcement to reach the planner, and for it to split and then place the pieces. */
const reactionSamples = 6;
/** The fixed time of one move, for attaching, verifying and handing over. */
const moveMs = 2500;
/** A copied row's key and overhead. */
const rowOverheadBytes = 100;

export function boundOf(scenario: Scenario): Bound {
  const { rows, rowBytes, copyBytesPerS, sampleMs, zones } = scenario;
  const utilization = peakUtilization(scenario, configuredFollowerPrice);
  const copyMs = (1000 * rows.length * (rowBytes + rowOverheadBytes)) / copyBytesPerS;
  const neededNoticeMs = reactionSamples * sampleMs + zones.length * moveMs + copyMs;
  const isNoticeEnough = scenario.eventAtMs - scenario.announceAtMs >= neededNoticeMs;
  return { utilization, fits: utilization <= maxUtilization, neededNoticeMs, isNoticeEnough };
}

/**
 * Places the rows in descending order of load, each replica on the idlest node of a zone that has the fewest of them.
 * A follower pays `followerPrice` for a write.
 */
export function peakUtilization(
  {
    rows,
    zones,
    replicas,
    writeShare,
    capacity,
  }: Pick<Scenario, "rows" | "zones" | "replicas" | "writeShare" | "capacity">,
  followerPrice: number,
): number {
  const nodes = zones.map((zone) => ({ zone, load: 0 }));
  for (const rate of rows.map(({ baseRate, eventRate }) => baseRate + eventRate).sort((a, b) => b - a)) {
    const holders: typeof nodes = [];
    const inZone = (zone: string): number => holders.filter((holder) => holder.zone === zone).length;
    for (let replica = 0; replica < replicas; replica++) {
      const [node] = nodes
        .filter((candidate) => !holders.includes(candidate))
        .sort((a, b) => inZone(a.zone) - inZone(b.zone) || a.load - b.load);
      if (node === undefined) break;
      node.load += replica === 0 ? rate : rate * writeShare * followerPrice;
      holders.push(node);
    }
  }
  return Math.max(...nodes.map(({ load }) => load)) / capacity;
}
