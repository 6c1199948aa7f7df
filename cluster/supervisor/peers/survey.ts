// Asks all supervisors one question, and finds the machines that do not answer.
// Machines are not registered anywhere. They are known by the names of their nodes and leaders, so one that has neither
// is noticed only if it answers.

import type * as z from "zod";
import { type Inventory, inventorySchema, missingMachines } from "../../monitoring/health/machine-status.js";
import { until } from "../../nats-server/until.js";
import { askCluster, isRetired, type NodesAnswer, nodesAnswer } from "../../runtime/ask-cluster.js";
import type { Inbox } from "../../runtime/inbox.js";
import { supervisorTuning } from "../tuning.js";
import type { Peers } from "./peers.js";

export interface SurveyPorts {
  readonly peers: Peers;
  readonly inbox: Inbox;
}

export interface Question<T extends Inventory> {
  readonly topic: string;
  readonly reply: z.ZodType<T>;
  /** How long a supervisor normally takes to reply. */
  readonly takesMs: number;
}

export const inventoryQuestion: Question<Inventory> = { topic: "inventory", reply: inventorySchema, takesMs: 0 };

export interface Survey<T> {
  /** Sorted by name. `heardAtMs` is on the monotonic clock. */
  readonly machines: readonly (T & { readonly heardAtMs: number })[];
  /** Undefined if no router answered. */
  readonly members: NodesAnswer | undefined;
  readonly silent: readonly string[];
}

export async function survey<T extends Inventory>(
  { peers, inbox }: SurveyPorts,
  question: Question<T>,
  limitMs: number,
): Promise<Survey<T>> {
  const startedMs = performance.now();
  const machines: (T & { readonly heardAtMs: number })[] = [];
  const stop = peers.askAll(question.topic, (reply) => {
    const machine = question.reply.safeParse(reply).data;
    if (machine !== undefined) machines.push({ ...machine, heardAtMs: performance.now() });
  });
  const members = nodesAnswer.safeParse(await askCluster(inbox, "nodes", {}, Math.ceil(limitMs))).data;
  const hosts = [
    ...(members?.nodes ?? []).flatMap((node) => (isRetired(node) ? [] : node.id)),
    ...(members?.partitions ?? []).flatMap(({ leader }) => (leader === "" ? [] : leader)),
  ];
  const isComplete = (): boolean =>
    machines.some(({ id }) => id === peers.id) &&
    missingMachines(hosts, machines).length === 0 &&
    (machines.every(({ name }) => name === "") ||
      performance.now() - startedMs >= question.takesMs + supervisorTuning.surveyGraceMs);
  await until(isComplete, startedMs + limitMs - performance.now());
  stop();
  return {
    machines: machines.toSorted((a, b) => a.name.localeCompare(b.name, "en", { numeric: true })),
    members,
    silent: missingMachines(hosts, machines),
  };
}
