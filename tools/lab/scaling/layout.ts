// Waits until placement has settled, and describes how a table is spread over the nodes.

import type { Client } from "../../../cluster/client/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import { tableName } from "../capacity/testbed.js";

export interface Layout {
  /** Counts per node. */
  readonly replicas: readonly number[];
  readonly primaries: readonly number[];
  /** Distinct sets of nodes that hold a fragment. */
  readonly sets: number;
  /** For each node, the number of sets in which it is a primary. */
  readonly setsLed: readonly number[];
}

/** Longer than the leader waits before it fills a node that has just started. */
const quietMs = 4000;
const settleLimitMs = 120_000;

/** Returns the time until the last change of placement. */
export async function settle(client: Client): Promise<number> {
  const startMs = performance.now();
  let last = { placement: "", atMs: startMs };
  const isQuiet = async (): Promise<boolean> => {
    const [fragments, moves] = await Promise.all([client.cluster.fragments(tableName), client.cluster.moves()]);
    const placement = JSON.stringify(fragments);
    if (moves.length > 0 || placement !== last.placement) last = { placement, atMs: performance.now() };
    return performance.now() - last.atMs >= quietMs;
  };
  if (!(await until(isQuiet, settleLimitMs, 250)))
    throw new Error(`fragments were still moving after ${settleLimitMs / 1000} s`);
  return last.atMs - startMs;
}

export async function readLayout(client: Client): Promise<Layout> {
  const [{ nodes }, fragments] = await Promise.all([client.cluster.nodes(), client.cluster.fragments(tableName)]);
  const setsOf = (some: typeof fragments): number =>
    new Set(some.map(({ replicas }) => String(replicas.map(({ node }) => node).sort()))).size;
  return {
    replicas: nodes.map(({ replicas }) => replicas),
    primaries: nodes.map(({ primaries }) => primaries),
    sets: setsOf(fragments),
    setsLed: nodes.map(({ id }) => setsOf(fragments.filter(({ primary }) => primary === id))),
  };
}
