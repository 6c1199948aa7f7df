// Decides whether a rolling restart may stop the next process. Each function returns "", or what is missing.

import * as z from "zod";
import type { Inventory } from "../../monitoring/health/machine-status.js";
import { listStreams } from "../../nats-server/stream-list.js";
import { askCluster, isRetired, missingNode, nodesAnswer } from "../../runtime/ask-cluster.js";
import type { Inbox } from "../../runtime/inbox.js";

const requestTimeoutMs = 2_000;

const fragmentsAnswer = z.object({
  fragments: z.array(
    z.object({ serving: z.boolean(), replicas: z.array(z.object({ node: z.string(), state: z.string() })) }),
  ),
  next: z.number().nullable(),
});

/** All nodes must be up, those of `machines` with their current run, and all fragments must be complete. */
export async function missingReplicas(inbox: Inbox, machines: readonly Inventory[]): Promise<string> {
  const answer = nodesAnswer.safeParse(await askCluster(inbox, "nodes", {}, requestTimeoutMs));
  if (!answer.success) return "no router answers";
  const { nodes, partitions } = answer.data;
  if (partitions.some(({ term }) => term === 0)) return "a control partition has no leader";
  const running = machines.flatMap(({ hosts }) => hosts.filter(({ role }) => role === "node"));
  const late =
    nodes.find((node) => node.state !== "up" && !isRetired(node))?.id ??
    missingNode(
      nodes,
      running.map(({ id, incarnation }) => [id, incarnation]),
    );
  return late === undefined ? missingFragments(inbox) : `node ${late} is not up`;
}

async function missingFragments(inbox: Inbox): Promise<string> {
  let closed = 0;
  let unready = 0;
  for (let skip: number | null = 0; skip !== null;) {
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

/** Every stream must have a leader and all of its copies, or stopping a server could leave it without a majority. */
export async function missingStreams(inbox: Inbox): Promise<string> {
  const list = await listStreams(inbox, "");
  if (list?.isComplete !== true) return "JetStream does not list all streams";
  for (const { name, leader, copies } of list.streams) {
    if (leader === "") return `the stream ${name} has no leader`;
    const down = copies.find(({ isUp }) => !isUp);
    if (down !== undefined) return `the NATS server ${down.server} is not up`;
  }
  return "";
}
