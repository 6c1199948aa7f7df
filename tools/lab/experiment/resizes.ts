// Records the node processes, their capacity estimates and the moves of a running cluster.

import type { MoveInfo } from "../../../cluster/client/index.js";
import { capacityUncertainty } from "../../../src/control/plan/capacities.js";
import { printProgress } from "../live/figures.js";
import { sum } from "../load/statistics.js";
import type { LimitedCluster } from "./limited-cluster.js";
import type { Calibration } from "./score.js";

export class ResizeLog {
  /** Node processes in each second. */
  readonly nodes: number[] = [];
  private readonly copies = new Map<number, MoveInfo>();
  private readonly starts: { readonly node: string; readonly atMs: number }[] = [];
  private readonly estimates: { readonly qps: number; readonly uncertainty: number }[] = [];
  private running: readonly string[] | undefined;

  constructor(private readonly limited: LimitedCluster) {}

  /** Returns false if the current second has been recorded already. */
  async poll(beganAtMs: number): Promise<boolean> {
    const { client, heartbeats } = this.limited;
    const isDue = (): boolean => this.nodes.length <= (Date.now() - beganAtMs) / 1000;
    if (!isDue()) return false;
    const running = await this.limited.running();
    for (const node of running)
      if (this.running?.includes(node) === false) this.starts.push({ node, atMs: Date.now() });
    if (running.length !== this.running?.length) {
      const [plan] = await client.cluster.plan().catch(() => []);
      printProgress(`  ${this.nodes.length} s: ${running.length} nodes; ${plan?.scaling?.why ?? ""}`);
    }
    this.running = running;
    while (isDue()) this.nodes.push(running.length);
    const reports = running.flatMap((node) => heartbeats.reports.get(node) ?? []);
    const qps = meanOf(reports.map(({ capacityQps }) => capacityQps));
    if (qps !== undefined) this.estimates.push({ qps, uncertainty: capacityUncertainty(reports) });
    // A poll that fails under overload is made up for by the next, because finished moves remain listed.
    for (const move of await client.cluster.moves(true).catch(() => []))
      if (move.strategy !== "leader-only") this.copies.set(move.move, move);
    return true;
  }

  copiesSince(sinceMs: number): number {
    return [...this.copies.values()].filter(({ startedMs }) => startedMs >= sinceMs).length;
  }

  calibration(): Calibration {
    const moves = [...this.copies.values()].flatMap(({ cause, endedMs, ...move }) =>
      (cause === "join" || cause === "drain") && endedMs !== undefined ? { ...move, endedMs } : [],
    );
    const waits = this.starts.flatMap(({ node, atMs }) => {
      const first = moves.find(({ to, startedMs }) => to === node && startedMs > atMs);
      return first === undefined ? [] : first.startedMs - atMs;
    });
    return {
      estimatedQps: meanOf(this.estimates.map(({ qps }) => qps)) ?? 0,
      uncertainty: meanOf(this.estimates.map(({ uncertainty }) => uncertainty)) ?? 1,
      startMs: meanOf(waits),
      copyMs: meanOf(moves.map(({ startedMs, endedMs }) => endedMs - startedMs)),
    };
  }
}

function meanOf(values: readonly number[]): number | undefined {
  return values.length === 0 ? undefined : sum(values) / values.length;
}
