// Restarts all hosts and nats-servers one at a time, waiting for the cluster to be healthy after each.
// - Only one rolling restart runs at a time.
// - A router's replacement is serving before the old router stops.
// - Healthy means that all replicas are ready and every fragment serves.
// - Leaders are the last hosts to restart, so that leadership changes only once.
// - If the cluster does not recover after a step, the restart aborts with the reason and leaves the rest untouched.
// - A restart never begins after the caller's deadline. If the cluster is not healthy in time, the request is rejected.
// - A single nats-server is not restarted, because requests would fail meanwhile.

import * as z from "zod";
import { fail, ok, type Result } from "../../../src/kernel/fault.js";
import { until } from "../../nats-server/until.js";
import type { Log } from "../../platform/log.js";
import { askCluster, missingNode, nodesAnswer } from "../../runtime/ask-cluster.js";
import type { Inbox } from "../../runtime/inbox.js";
import { supervisorTuning } from "../tuning.js";
import type { SupervisorAnswer } from "./service.js";

export interface RollingPorts {
  readonly inbox: Inbox;
  hosts(): readonly { readonly id: string; readonly role: string; readonly incarnation: string }[];
  restartHost(id: string): Promise<Result<void>>;
  /** Number of managed nats-servers. */
  servers(): number;
  restartServer(index: number): Promise<Result<void>>;
  readonly log: Log;
  notice(text: string): void;
}

export interface Rolling {
  /** `grantedMs` is the caller's timeout. */
  begin(grantedMs: number): Promise<SupervisorAnswer>;
  state(): Promise<SupervisorAnswer>;
}

const underWay = fail("NOT_POSSIBLE", "a rolling restart is in progress; see foreshard restart --watch");

interface Step {
  readonly name: string;
  run(): Promise<Result<void>>;
}

/** Fraction of the caller's timeout spent waiting; the rest is reserved for the reply. */
const decidedWithin = 0.7;
const lateFrom = 0.9;
const requestTimeoutMs = 2_000;
const roleOrder = ["router", "forecaster", "node", "control"];

export function createRolling(ports: RollingPorts): Rolling {
  let running = false;
  let done: string[] = [];
  let left: string[] = [];
  let now: string | null = null;
  let failed: string | null = null;
  let waitsFor: string | null = null;

  /** Waits until the cluster is healthy. Returns "", or what is missing after the timeout; `state` shows progress. */
  async function whole(limitMs: number): Promise<string> {
    let missing = "no router answers";
    await until(
      async () => {
        missing = await missingIn(ports);
        waitsFor = missing === "" ? null : missing;
        return missing === "";
      },
      limitMs,
      100,
    );
    waitsFor = null;
    return missing;
  }

  async function steps(): Promise<Step[]> {
    const leaders = await leadersIn(ports.inbox);
    const rank = ({ id, role }: { readonly id: string; readonly role: string }): number =>
      roleOrder.indexOf(role) * 2 + (leaders.has(id) ? 1 : 0);
    const hosts = [...ports.hosts()].sort((a, b) => rank(a) - rank(b));
    const count = ports.servers();
    return [
      ...hosts.map(({ id }): Step => ({ name: id, run: () => ports.restartHost(id) })),
      ...Array.from(
        { length: count >= 3 ? count : 0 },
        (_, index): Step => ({
          name: `nats-${index}`,
          run: () => ports.restartServer(index),
        }),
      ),
    ];
  }

  async function roll(list: readonly Step[]): Promise<void> {
    for (const { name, run } of list) {
      now = name;
      left = left.filter((other) => other !== name);
      const outcome = await run();
      const missing = outcome.ok ? await whole(supervisorTuning.restartRecoveryMs) : outcome.fault.message;
      if (missing !== "") {
        failed = `${name}: ${missing}`;
        ports.log("error", "rollingRestartFailed", { at: name, why: missing });
        ports.notice(`the rolling restart was aborted at ${name}: ${missing}`);
        return;
      }
      done.push(name);
    }
    ports.notice(`the rolling restart is done: ${done.join(" ")}`);
  }

  return {
    async begin(grantedMs) {
      if (running) return underWay;
      const askedMs = performance.now();
      const missing = await whole(grantedMs * decidedWithin);
      const isLate = performance.now() - askedMs > grantedMs * lateFrom;
      if (missing !== "" || isLate)
        return fail(
          "NOT_POSSIBLE",
          `the cluster is degraded (${missing || "the health check timed out"}): a restart now could stop the last replica of a fragment. Nothing was restarted`,
          { missing },
        );
      if (running) return underWay;
      running = true;
      const list = await steps();
      done = [];
      left = list.map(({ name }) => name);
      failed = null;
      void roll(list)
        .catch((error: unknown) => {
          failed = `${now}: ${error instanceof Error ? error.message : String(error)}`;
        })
        .finally(() => {
          running = false;
          now = null;
        });
      return ok({ begun: true, steps: left });
    },
    state: async () => ok({ running, done, left, now, failed, waitsFor }),
  };
}

const fragmentsAnswer = z.object({
  fragments: z.array(
    z.object({ serving: z.boolean(), replicas: z.array(z.object({ node: z.string(), state: z.string() })) }),
  ),
  next: z.number().nullable(),
});

/** Returns "" if all local nodes are up, every fragment serves and all replicas are ready. */
async function missingIn({ inbox, hosts }: RollingPorts): Promise<string> {
  const answer = nodesAnswer.safeParse(await askCluster(inbox, "nodes", {}, requestTimeoutMs));
  if (!answer.success) return "no router answers";
  const { nodes, partitions } = answer.data;
  if (partitions.some(({ term }) => term === 0)) return "a control partition has no leader";
  const own = hosts().filter(({ role }) => role === "node");
  const late = missingNode(
    nodes,
    own.map(({ id, incarnation }) => [id, incarnation]),
  );
  return late === undefined ? missingFragments(inbox) : `node ${late} is not up`;
}

async function missingFragments(inbox: Inbox): Promise<string> {
  let closed = 0;
  let unready = 0;
  for (let skip: number | null = 0; skip !== null; ) {
    const page: z.output<typeof fragmentsAnswer> | undefined = fragmentsAnswer.safeParse(
      await askCluster(inbox, "fragments", { skip }, requestTimeoutMs),
    ).data;
    if (page === undefined) return "no router answers";
    for (const { serving, replicas } of page.fragments) {
      if (!serving) closed++;
      unready += replicas.filter(({ state }) => state !== "ready").length;
    }
    skip = page.next;
  }
  if (closed > 0) return `${closed} fragments are not serving`;
  return unready > 0 ? `${unready} copies are not ready` : "";
}

async function leadersIn(inbox: Inbox): Promise<ReadonlySet<string>> {
  const answer = nodesAnswer.safeParse(await askCluster(inbox, "nodes", {}, requestTimeoutMs));
  return new Set(answer.success ? answer.data.partitions.map(({ leader }) => leader) : []);
}
