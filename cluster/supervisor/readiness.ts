// Checks readiness as a client would: through a router, as the client user.
// - The cluster is ready when every control partition has a leader and every node of this start is up.
// - Fragments that still do not serve after a timeout are only reported, so that a faulty one does not block the rest.
// - So is a lost ledger that needs an operator, because `foreshard recover` works on the running cluster.
// - So is a cluster version that is too low, because its raise may need the other machines to start, or an operator.

import * as z from "zod";
import { recoveryAnswer } from "../../src/api/protocol/recovery-status.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { until } from "../nats-server/until.js";
import { askCluster, missingNode, nodesAnswer } from "../runtime/ask-cluster.js";
import type { Inbox } from "../runtime/inbox.js";
import { supervisorTuning } from "./tuning.js";
import { whyNotRaised } from "./version-guard.js";

/** Stands for the closed tables while the cluster awaits recovery or a raise of its version. It is not a valid table name. */
export const allTables = "all tables";

const tablesAnswer = z.object({
  tables: z.array(z.object({ name: z.string(), fragments: z.number(), serving: z.number() })),
});

export interface Expected {
  readonly partitions: number;
  /** The current incarnation of each node. */
  nodes(): ReadonlyMap<string, string>;
  /** Whether the start has been cancelled. */
  isCancelled(): boolean;
  notice?(text: string): void;
}

/** Resolves once queries are served, with the names of tables that still have unavailable fragments. */
export async function waitUntilReady(
  inbox: Inbox,
  expected: Expected,
  limits: { readonly nodesMs: number; readonly fragmentsMs: number },
): Promise<Result<readonly string[]>> {
  let missing = "no router answers";
  const suspectAtMs = performance.now() + supervisorTuning.suspectAfterMs;
  let obstacle: Obstacle | undefined;
  async function needsOperator(): Promise<boolean> {
    if (performance.now() >= suspectAtMs) obstacle = await obstacleOf(inbox, expected);
    return obstacle !== undefined;
  }
  const nodesUp = await until(async () => {
    missing = await missingOf(inbox, expected);
    return missing === "" || expected.isCancelled() || (await needsOperator());
  }, limits.nodesMs);
  if (expected.isCancelled()) return fail("UNAVAILABLE", "startup was cancelled");
  if (!nodesUp)
    return fail(
      "UNAVAILABLE",
      `the cluster is not ready after ${limits.nodesMs / 1000} s: ${missing}; see the log files`,
    );
  let closed: readonly string[] = [];
  await until(async () => {
    closed = await closedTables(inbox);
    if (closed.length === 0 || expected.isCancelled()) return true;
    if ((await needsOperator()) && obstacle?.stopsAll === true) return true;
    const why = performance.now() >= suspectAtMs ? await whyNotRaised(inbox) : undefined;
    if (why !== undefined) obstacle = { text: `no queries are served, because ${why}`, stopsAll: true };
    return why !== undefined;
  }, limits.fragmentsMs);
  if (obstacle !== undefined) expected.notice?.(obstacle.text);
  return ok(obstacle?.stopsAll === true ? [allTables] : closed);
}

interface Obstacle {
  readonly text: string;
  readonly stopsAll: boolean;
}

/** Judges only once every node of this start has reported, because the last one may complete a recovery. */
async function obstacleOf(inbox: Inbox, expected: Expected): Promise<Obstacle | undefined> {
  const { partitions = [] } = recoveryAnswer.safeParse(await askCluster(inbox, "recovery")).data ?? {};
  const own = expected.nodes();
  for (const { state, cause, nodes, remedy } of partitions) {
    const running = nodes.filter(({ node, isRunning }) => isRunning && own.has(node));
    if (running.length < own.size) continue;
    if (state === "waiting" || state === "blocked") {
      const next = state === "blocked" ? `It cannot be rebuilt: ${remedy}` : "To continue, run: foreshard recover";
      return { text: `no queries are served, because ${cause}. Nothing was deleted. ${next}`, stopsAll: true };
    }
    const excluded = running.find((node) => node.state === "excluded");
    if (state !== "intact" || excluded === undefined) continue;
    const why = "its disk belongs to another cluster or history";
    return { text: `${excluded.node} cannot join, because ${why}; see: foreshard recover`, stopsAll: false };
  }
  return undefined;
}

async function missingOf(inbox: Inbox, expected: Expected): Promise<string> {
  const answer = nodesAnswer.safeParse(await askCluster(inbox, "nodes"));
  if (!answer.success) return "no router answers";
  const { nodes, partitions } = answer.data;
  if (partitions.filter(({ term }) => term > 0).length < expected.partitions) return "no leader is elected yet";
  const late = missingNode(nodes, expected.nodes());
  return late === undefined ? "" : `node ${late} is not up`;
}

async function closedTables(inbox: Inbox): Promise<readonly string[]> {
  const answer = tablesAnswer.safeParse(await askCluster(inbox, "tables"));
  if (!answer.success) return ["(unknown)"];
  return answer.data.tables.filter(({ fragments, serving }) => serving < fragments).map(({ name }) => name);
}
