// Continuously moves replicas and primaries during a test. Fragment, destination and strategy are drawn from the seed.
// Moves may be rejected or aborted under faults; these outcomes are only counted.

import { setTimeout as sleep } from "node:timers/promises";
import * as z from "zod";
import type { Random } from "../../../src/base/kernel/random.js";
import { type Strategy, strategies } from "../../../src/control/ledger/move.js";
import type { ClusterView, FragmentView } from "../../../src/control/ledger/view.js";
import { readViews } from "./locations.js";
import type { QueryClient } from "./query-client.js";

export interface MoveCount {
  /** Counts by strategy and outcome, such as `log-shipping done`. */
  readonly ended: ReadonlyMap<string, number>;
  /** Counts of rejected requests by fault code. */
  readonly refused: ReadonlyMap<string, number>;
}

const concurrency = 2;
const pauseMs = 300;
const timeoutMs = 60_000;

const begun = z.object({ move: z.number().nullable() });
const past = z.object({ moves: z.array(z.object({ move: z.number(), outcome: z.string().optional() })) });

interface Order {
  readonly table: string;
  readonly fragment: number;
  readonly from: string;
  readonly to: string;
  readonly strategy: Strategy;
}

export class Mover {
  private readonly ended = new Map<string, number>();
  private readonly refused = new Map<string, number>();
  private stopped = false;
  private loops: Promise<void>[] = [];

  constructor(
    private readonly queryClient: QueryClient,
    private readonly random: Random,
  ) {}

  start(): void {
    this.loops = Array.from({ length: concurrency }, (_, lane) => this.loop(this.random.fork(`lane ${lane}`)));
  }

  async stop(): Promise<void> {
    this.stopped = true;
    await Promise.all(this.loops);
  }

  count(): MoveCount {
    return { ended: this.ended, refused: this.refused };
  }

  private async loop(random: Random): Promise<void> {
    while (!this.stopped) {
      const order = await this.draw(random).catch(() => undefined);
      if (order !== undefined) await this.carryOut(order);
      await sleep(pauseMs);
    }
  }

  private async draw(random: Random): Promise<Order | undefined> {
    const view = pick(await readViews(this.queryClient), random);
    const fragment = view === undefined ? undefined : pick([...view.fragments.values()], random);
    const strategy = pick(strategies, random);
    if (view === undefined || fragment === undefined || strategy === undefined) return undefined;
    const table = view.tables.get(fragment.table)?.name;
    const from = strategy === "leader-only" ? fragment.primary : pick(fragment.replicas, random)?.node;
    const to = pick(destinations(view, fragment, strategy), random);
    if (table === undefined || from === undefined || to === undefined) return undefined;
    return { table, fragment: fragment.id, from, to, strategy };
  }

  private async carryOut(order: Order): Promise<void> {
    try {
      const { move } = await this.queryClient.cluster("move", { ...order, why: "chaos" }, begun, 0);
      add(this.ended, `${order.strategy} ${move === null ? "not started" : await this.endOf(move)}`);
    } catch (error) {
      add(this.refused, /failed: (\w+)/.exec(String(error))?.[1] ?? "unknown");
    }
  }

  private async endOf(move: number): Promise<string> {
    const endMs = performance.now() + timeoutMs;
    while (performance.now() < endMs && !this.stopped) {
      const { moves } = await this.queryClient.cluster("moves", { history: true }, past).catch(() => ({ moves: [] }));
      const found = moves.find((one) => one.move === move);
      if (found?.outcome !== undefined) return found.outcome;
      await sleep(pauseMs);
    }
    return "in progress";
  }
}

function destinations(view: ClusterView, fragment: FragmentView, strategy: Strategy): readonly string[] {
  const holders = fragment.replicas.map(({ node }) => node);
  if (strategy === "leader-only") return holders.filter((node) => node !== fragment.primary);
  return [...view.nodes.values()]
    .filter(({ id, state }) => state === "up" && !holders.includes(id))
    .map(({ id }) => id);
}

function pick<T>(list: readonly T[], random: Random): T | undefined {
  return list[random.below(Math.max(1, list.length))];
}

function add(counts: Map<string, number>, name: string): void {
  counts.set(name, (counts.get(name) ?? 0) + 1);
}
