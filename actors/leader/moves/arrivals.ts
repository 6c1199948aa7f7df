// The nodes of one resize arrive, or are drained, some seconds apart. In between, fair shares are too large, and
// reaching them would take full copies that the next node makes unnecessary. Those copies therefore wait briefly.
// They do not wait if no node has parked rows, if the cluster is as large as it ever was, or for a node that is new.
// They also wait for moves onto parked rows. Each parks rows on its source, which may allow another such move.

import type { NodeId } from "../../../src/base/names/subjects.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import type { Ring } from "../../../src/control/placement/ring.js";
import type { Sessions } from "../sessions.js";
import { moveTuning } from "../tuning.js";

/** How long further nodes are expected after the last change. Shorter than `moveTuning.settlingMs`. */
const arrivalMs = 15_000;
/** Time for the sources of moves to report what they have parked. */
const reportMs = 2000;
/** How long the next node of a scale-out may take to start on the same machine. */
const startMs = 3000;

export class Arrivals {
  private ring: Ring | undefined;
  private maxNodes = 0;
  private changedMs = Number.NEGATIVE_INFINITY;
  private hadParkedRows = false;
  private readonly newNodes = new Set<NodeId>();
  /** The running moves onto parked rows, and when there last was one. */
  readonly catchUps = new Set<number>();
  private caughtUpMs = Number.NEGATIVE_INFINITY;
  /** The nodes whose last sizeable replica of this resize landed on parked rows. */
  readonly restored = new Set<NodeId>();

  observe(ring: Ring, view: ClusterView, sessions: Sessions, nowMs: number): void {
    if (ring !== this.ring) [this.ring, this.changedMs, this.hadParkedRows] = [ring, nowMs, false];
    this.maxNodes = Math.max(this.maxNodes, view.nodes.size, view.scaling?.nodes ?? 0);
    if (this.catchUps.size > 0) this.caughtUpMs = nowMs;
    if (nowMs - this.caughtUpMs > 2 * moveTuning.settlingMs) this.restored.clear();
    for (const move of this.catchUps) if (!view.moves.has(move)) this.catchUps.delete(move);
    for (const node of this.newNodes) if (!view.nodes.has(node)) this.newNodes.delete(node);
    for (const { id } of ring.nodes) {
      const hasParked = (sessions.get(id)?.parked?.length ?? 0) > 0;
      this.hadParkedRows ||= hasParked;
      if (hasParked) this.newNodes.delete(id);
      else if (!view.held.get(id)?.size) this.newNodes.add(id);
    }
  }

  /** Whether the node joined empty, and has parked nothing since. */
  isNew(node: NodeId): boolean {
    return this.newNodes.has(node);
  }

  areCatchingUp(nowMs: number): boolean {
    return this.catchUps.size > 0 || nowMs - this.caughtUpMs < reportMs;
  }

  /** Whether a scale-out has delivered some of its nodes, and the next is about to follow. */
  isNextStarting({ scaling, nodes }: ClusterView, nowMs: number): boolean {
    return nodes.size < (scaling?.nodes ?? 0) && nowMs - this.changedMs < startMs;
  }

  areExpected(nowMs: number): boolean {
    return this.hadParkedRows && (this.ring?.nodes.length ?? 0) < this.maxNodes && nowMs - this.changedMs < arrivalMs;
  }
}
