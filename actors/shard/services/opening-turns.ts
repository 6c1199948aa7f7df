// Limits how many of a node's replicas look for the end of their logs at once, as after a start or a failover.
// Thousands together would delay each other's replies beyond the timeouts, and all would keep retrying.
// - Primaries go first.
// - A turn ends when the replica's state changes, or after a time limit, so that stuck replicas block no others.

import type { ReplicaStatus } from "../../../src/api/protocol/control.js";
import type { FragmentId } from "../../../src/base/names/subjects.js";

export const maxTurns = 128;
const maxTurnMs = 2000;

/** The timers whose handlers continue a promotion and a follower's search. */
const timers = ["open", "follow"] as const;
type Timer = (typeof timers)[number];
type Statuses = ReadonlyMap<FragmentId, Pick<ReplicaStatus, "state">>;

export class OpeningTurns {
  private readonly startedAtMs = new Map<FragmentId, number>();
  private readonly waiting = { open: new Set<FragmentId>(), follow: new Set<FragmentId>() };

  get hasQueue(): boolean {
    return this.waiting.open.size + this.waiting.follow.size > 0;
  }

  /** Returns false if the replica must wait until its node fires `timer`. */
  take(fragment: FragmentId, timer: Timer, nowMs: number): boolean {
    if (this.startedAtMs.has(fragment)) return true;
    const isFree = !this.hasQueue && this.startedAtMs.size < maxTurns;
    if (isFree) this.startedAtMs.set(fragment, nowMs);
    else this.waiting[timer].add(fragment);
    return isFree;
  }

  /** Ends finished turns, and returns those that begin now. */
  advance(statuses: Statuses, nowMs: number): { readonly fragment: FragmentId; readonly timer: Timer }[] {
    for (const [fragment, atMs] of this.startedAtMs)
      if (!isOpening(statuses, fragment) || nowMs - atMs >= maxTurnMs) this.startedAtMs.delete(fragment);
    const begun = [];
    for (const timer of timers)
      for (const fragment of this.waiting[timer]) {
        if (this.startedAtMs.size >= maxTurns) return begun;
        this.waiting[timer].delete(fragment);
        if (isOpening(statuses, fragment)) this.startedAtMs.set(fragment, nowMs);
        begun.push({ fragment, timer });
      }
    return begun;
  }
}

function isOpening(statuses: Statuses, fragment: FragmentId): boolean {
  const state = statuses.get(fragment)?.state;
  return state === "opening" || state === "behind";
}
