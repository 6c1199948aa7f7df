// Keeps the Raft terms of the streams ahead of those of an absent NATS server, by transferring their leaders.
// nats-server has no pre-vote. A server that is cut off raises its terms every 4 to 9 s, and on its return deposes each
// leader with a lower term, which stops that stream for an election of the same length. A transfer raises the term too,
// but takes only a few round trips.

import { isNeededByRequests } from "../../base/names/subjects.js";
import type { StreamPlacement } from "./load.js";
import type { LeaderTransfer } from "./plan.js";

/** Well below the mean election timeout. */
const termMs = 5000;
/** Earlier transfers would prolong the failover that follows the first elections. */
const minAbsenceMs = 11_000;
/** Bounds the delays that transfers cause for a server that never returns. */
const maxAbsenceMs = 300_000;
/** A transfer must have ended before the next one begins. */
const minIntervalMs = 1000;

interface Terms {
  /** When the stream's leader last heard from all its servers. */
  readonly completeAtMs: number;
  leader: string;
  /** Elections and transfers since then, and the time of the last one. */
  changes: number;
  changedAtMs: number;
}

export class AbsenceWatch {
  /** Whether transfers may become due, in which case observations should be frequent. */
  isActive = false;
  private readonly terms = new Map<string, Terms>();

  /** Returns the transfers that are due. */
  observe(streams: readonly StreamPlacement[], nowMs: number): LeaderTransfer[] {
    const needed = streams.filter(({ name, leader }) => isNeededByRequests(name) && leader !== "");
    for (const stream of needed) this.count(stream, nowMs);
    const isWatched = ({ completeAtMs }: Terms): boolean => completeAtMs < nowMs && nowMs < completeAtMs + maxAbsenceMs;
    this.isActive = [...this.terms.values()].some(isWatched);
    return needed.flatMap(({ name: stream, leader: from, copies, movingTo }) => {
      const terms = this.terms.get(stream);
      const to = copies.find(({ server, isUp, isCurrent }) => server !== from && isUp && isCurrent)?.server;
      if (terms === undefined || !isWatched(terms) || to === undefined || movingTo !== undefined) return [];
      const absenceMs = nowMs - terms.completeAtMs;
      const isBehind = absenceMs >= minAbsenceMs && terms.changes * termMs < absenceMs;
      return isBehind && nowMs >= terms.changedAtMs + minIntervalMs ? { kind: "transfer", stream, from, to } : [];
    });
  }

  private count({ name, leader, copies }: StreamPlacement, nowMs: number): void {
    const terms = this.terms.get(name);
    if (copies.every(({ isUp }) => isUp))
      this.terms.set(name, { completeAtMs: nowMs, leader, changes: 0, changedAtMs: nowMs });
    else if (terms !== undefined && terms.leader !== leader)
      Object.assign(terms, { leader, changes: terms.changes + 1, changedAtMs: nowMs });
  }
}
