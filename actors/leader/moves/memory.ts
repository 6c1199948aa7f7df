// Soft state of moves and planned handovers, which the next leader does not need.

import type { Effect, Ticket } from "../../../src/kernel/effect.js";
import type { FragmentId, NodeId } from "../../../src/names/subjects.js";

interface Warming {
  readonly to: NodeId;
  /** The epoch that the handover will end. */
  readonly epoch: number;
  readonly ticket: Ticket;
  readonly untilMs: number;
  isDone: boolean;
}

export class MovesMemory {
  /** The phase and time of the last request to compare replicas, by move. */
  readonly asked = new Map<number, { readonly name: string; readonly atMs: number }>();
  /** What each move is waiting for, for display. */
  readonly waiting = new Map<number, string>();
  planAtMs = 0;
  /** Wall-clock time at which a lost replica was last being rebuilt. */
  rebuiltMs = Number.NEGATIVE_INFINITY;
  /** The fragments that each node gave up, with their destinations, up to move `lastEndedMove`. */
  readonly formerlyOn = new Map<NodeId, Map<FragmentId, NodeId>>();
  lastEndedMove = 0;
  readonly warming = new Map<FragmentId, Warming>();
  /** Warming requests that are sent at the end of the step. */
  readonly requests: Effect[] = [];
}
