// Makes the autoscaler start a node, and later drain and stop it, by changing the bounds of its policy.

import * as z from "zod";
import { until } from "../../../cluster/nats-server/until.js";
import { type NodesAnswer, readNodes } from "../live/locations.js";
import { stuckMs } from "./faults.js";
import { permanentNodes, type Testbed } from "./testbed.js";

type Nodes = NodesAnswer["nodes"];

/** Resolves once an additional node holds replicas. */
export async function scaleOut(testbed: Testbed): Promise<void> {
  await setNodeCount(testbed, permanentNodes.length + 1);
  await awaitNodes(testbed, "no node was added", (added) => added.some(({ replicas }) => replicas > 0));
}

export function startScaleIn(testbed: Testbed): Promise<void> {
  return setNodeCount(testbed, permanentNodes.length);
}

export function awaitScaleIn(testbed: Testbed): Promise<void> {
  return awaitNodes(testbed, "an added node was not removed", (added) => added.length === 0);
}

async function setNodeCount({ queryClient }: Testbed, count: number): Promise<void> {
  const scaling = { minNodes: count, maxNodes: count, keep: permanentNodes.join() };
  await queryClient.cluster("setPolicy", { policy: { scaling } }, z.unknown(), stuckMs);
}

async function awaitNodes({ queryClient }: Testbed, failure: string, holds: (added: Nodes) => boolean): Promise<void> {
  let nodes: Nodes = [];
  const isReached = async (): Promise<boolean> => {
    nodes = (await readNodes(queryClient, stuckMs)).nodes;
    return nodes.length > 0 && holds(nodes.filter(({ id }) => !permanentNodes.includes(id)));
  };
  if (!(await until(isReached, stuckMs, 1000))) throw new Error(`${failure}: ${JSON.stringify(nodes)}`);
}
