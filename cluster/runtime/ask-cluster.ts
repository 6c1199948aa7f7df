// Sends cluster operations from an internal process in the same way as a client, through any router.

import * as z from "zod";
import type { OperationName } from "../../src/api/protocol/operations.js";
import { pack, unpack } from "../../src/base/kernel/msgpack.js";
import { subjects } from "../../src/base/names/subjects.js";
import type { Inbox } from "./inbox.js";

/** Returns the reply body (`{fault}` if the request was rejected), or undefined if no router replied. */
export function askCluster(inbox: Inbox, op: OperationName, body: object = {}, timeoutMs = 1_000): Promise<unknown> {
  return new Promise((resolve) => {
    inbox.ask(subjects.cluster(op), pack({ deadlineMs: timeoutMs, ...body }), { timeoutMs }, (answer) => {
      const unpacked = answer.kind === "message" ? unpack(answer.msg.data) : undefined;
      resolve(unpacked?.ok === true ? unpacked.value : undefined);
    });
  });
}

/** The node states and partition leaders in a `nodes` reply. */
export const nodesAnswer = z.object({
  nodes: z.array(
    z.object({
      id: z.string(),
      state: z.string(),
      incarnation: z.string(),
      draining: z.boolean().optional(),
      replicas: z.number().optional(),
    }),
  ),
  partitions: z.array(z.object({ partition: z.number(), term: z.number(), leader: z.string(), seq: z.number() })),
  /** Absent before 0.5. */
  logWriters: z.array(z.object({ stream: z.string(), node: z.string() })).optional(),
});
export type NodesAnswer = z.output<typeof nodesAnswer>;

/** Whether a node was drained and then stopped. */
export function isRetired({ state, draining, replicas }: NodesAnswer["nodes"][number]): boolean {
  return state !== "up" && draining === true && replicas === 0;
}

/** Returns the first expected node that is not up with its current incarnation. */
export function missingNode(
  nodes: NodesAnswer["nodes"],
  expected: Iterable<readonly [id: string, incarnation: string]>,
): string | undefined {
  for (const [id, incarnation] of expected)
    if (!nodes.some((node) => node.id === id && node.incarnation === incarnation && node.state === "up")) return id;
  return undefined;
}
