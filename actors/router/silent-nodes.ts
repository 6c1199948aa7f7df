// Chooses the replica for a weak read, avoiding nodes that have stopped replying. The ledger marks such a node as down
// too, but not while JetStream elects a leader.

import type { Context } from "../../src/base/kernel/context.js";
import type { AskOutcome } from "../../src/base/kernel/effect.js";
import type { NodeId } from "../../src/base/names/subjects.js";
import type { FragmentView } from "../../src/control/ledger/view.js";
import type { Located, Locations } from "./locations.js";

/** Longer than an election. Any reply ends it sooner. */
const avoidForMs = 10_000;

export class SilentNodes {
  /** When each node last failed to reply, oldest first. */
  private readonly sinceMs = new Map<NodeId, number>();

  constructor(private readonly locations: Locations) {}

  note(node: NodeId, { kind }: AskOutcome, nowMs: number): void {
    this.sinceMs.delete(node);
    if (kind !== "answer") this.sinceMs.set(node, nowMs);
  }

  readerOf(table: Located, fragment: FragmentView, { nowMs, random }: Context): NodeId {
    const { sinceMs, locations } = this;
    for (const [node, atMs] of sinceMs) if (nowMs - atMs > avoidForMs) sinceMs.delete(node);
    const node = locations.readerOf(table, fragment, random, sinceMs);
    // If all replicas are silent, the connection was probably at fault.
    return sinceMs.has(node) ? locations.readerOf(table, fragment, random) : node;
  }
}
