// Soft state of moves and planned handovers, which the next leader does not need.

import type { Effect, Ticket } from "../../../src/base/kernel/effect.js";
import type { FragmentId, NodeId } from "../../../src/base/names/subjects.js";
import { CopyWatch } from "../copy-watch.js";
import { Arrivals } from "./arrivals.js";

export interface Warming {
  readonly to: NodeId;
  /** The epoch that the handover will end. */
  readonly epoch: number;
  /** The request that is outstanding, if any. */
  ticket: Ticket | undefined;
  /** The cursor for the next request, while the node's hit rate is too low. */
  coldUntil?: number | undefined;
  /** Another node was warmed for this handover before. */
  readonly isSecond: boolean;
  isDone: boolean;
  /** The times of the first request and of the latest, set by the sweep after each. */
  sinceMs?: number;
  askedMs?: number;
}

export class MovesMemory {
  /** The phase and time of the last request to compare replicas, by move. */
  readonly asked = new Map<number, { readonly name: string; readonly atMs: number }>();
  /** What each move is waiting for, for display. */
  readonly waiting = new Map<number, string>();
  /** The moves that were expected to copy little; see `budget.ts`. */
  readonly light = new Set<number>();
  /** The leader-only moves whose handover waits for the destination's cache. */
  readonly deferred = new Set<number>();
  /** The handovers for balance that wait for the same. `epoch` is the one that they end. */
  shifts: readonly { readonly id: FragmentId; readonly epoch: number; readonly to: NodeId }[] = [];
  readonly copies = new CopyWatch();
  readonly arrivals = new Arrivals();
  planAtMs = 0;
  /** Wall-clock time at which a lost replica was last being rebuilt. */
  rebuiltMs = Number.NEGATIVE_INFINITY;
  /** The fragments that each node gave up, with their destinations, up to move `lastEndedMove`. */
  readonly formerlyOn = new Map<NodeId, Map<FragmentId, NodeId>>();
  /** When a join last moved a replica to each node, on the wall clock. */
  readonly filledMs = new Map<NodeId, number>();
  readonly returnedMs = new Map<NodeId, number>();
  /** When a node that was down came back without a restart, on the monotonic clock. */
  readonly reconnectedMs = new Map<NodeId, number>();
  lastEndedMove = 0;
  readonly warming = new Map<FragmentId, Warming>();
  /** Warming requests that are sent at the end of the step. */
  readonly requests: Effect[] = [];
}
