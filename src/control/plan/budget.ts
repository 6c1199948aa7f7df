// Queues a plan's steps within the policy's budget: copies at a time in the cluster and on each node, and bytes and
// handovers per round. Times are relative to now.
// - A round starts moving at most `dataShare` of all bytes, or `freeBytes` if there is very little data. The exception
//   is a single move off a saturated node.
// - Moves in progress count against the limits.

import type { LoadModel, Part } from "./load-model.js";
import { priceOf } from "./price.js";

const cluster = -1;

export class Budget {
  /** The bytes that one round may start to move. */
  readonly maxBytes: number;
  /** For the cluster and each node, the times at which its queued copies end. */
  private readonly endsMs = new Map<number, number[]>();
  private bytes: number;
  private handOvers = 0;

  constructor(private readonly model: LoadModel) {
    const { input, policy } = model;
    const total = model.bytes.reduce((sum, bytes) => sum + bytes, 0);
    this.maxBytes = Math.max(policy.budget.dataShare * total, Math.min(policy.budget.freeBytes, total));
    this.bytes = input.startedBytes ?? 0;
    for (const { fragment, from, to, copies } of input.moves) {
      if (!copies) continue;
      const { lastsMs } = priceOf("log-shipping", model.partOf(fragment)?.bytes ?? 0, policy);
      this.occupy(model.indexesOf([from, to]), Math.max(1, lastsMs));
    }
  }

  /** Why no round could start a copy of the part that relieves `node`, if that is so. */
  obstacleTo({ bytes }: Part, node: number): string | undefined {
    const { nodes, policy } = this.model;
    if (policy.budget.concurrentMoves === 0) return "budget.concurrentMoves is 0";
    if (bytes <= this.maxBytes || (this.maxBytes > 0 && nodes[node]?.isSaturated === true)) return undefined;
    return `only ${Math.floor(this.maxBytes)} bytes may be moved in a round`;
  }

  /** The copies on the node, or in the cluster, that are running or queued. */
  copiesAt(node: number = cluster): number {
    return this.endsMs.get(node)?.length ?? 0;
  }

  /** Queues a copy between `ends` at or after `readyMs`, and returns its start. */
  queueCopy(bytes: number, ends: readonly number[], readyMs: number, lastsMs: number): number {
    const { budget, roundMs } = this.model.policy;
    const freeMs = (node: number, limit: number): number => this.endsMs.get(node)?.[limit - 1] ?? 0;
    const isAlone = this.bytes === 0 && this.copiesAt() === 0;
    this.bytes += bytes;
    const startMs = Math.max(
      readyMs,
      isAlone || bytes === 0 ? 0 : (Math.ceil(this.bytes / this.maxBytes) - 1) * roundMs,
      freeMs(cluster, budget.concurrentMoves),
      ...ends.map((node) => freeMs(node, budget.concurrentMovesPerNode)),
    );
    // The next copy starts only with a round.
    this.occupy(ends, startMs + Math.max(lastsMs, roundMs));
    return startMs;
  }

  queueHandOver(readyMs: number): number {
    const { budget, roundMs } = this.model.policy;
    return Math.max(readyMs, Math.floor(this.handOvers++ / Math.max(1, budget.handOversPerRound)) * roundMs);
  }

  private occupy(ends: readonly number[], endMs: number): void {
    for (const node of [cluster, ...ends])
      this.endsMs.set(
        node,
        [...(this.endsMs.get(node) ?? []), endMs].sort((a, b) => b - a),
      );
  }
}
