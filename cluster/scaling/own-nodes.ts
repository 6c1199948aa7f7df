// Starts and stops nodes on this machine to match the node count that the leader or an operator requests.
// - Only a node that has been released is stopped. Its folder is parked only after the cluster has removed the
//   node; if the release was revoked meanwhile, the node is restarted.
// - New nodes take the lowest free numbers, and start together as far as the cores allow. A start keeps a core busy,
//   and one is left for the requests of the other nodes.

import * as z from "zod";
import type { Result } from "../../src/base/kernel/fault.js";
import type { Figures, Scaler } from "./scaler.js";

export interface OwnNodes {
  /** Nodes that are running or restarting. */
  ids(): readonly string[];
  start(): Promise<Result<string>>;
  /** The cores that the nodes share. */
  readonly cores: number;
  /** Stops a node gracefully, without restarting it. */
  leave(id: string): Promise<unknown>;
  /** Restarts a node on its existing folder. */
  startAgain(id: string): Promise<Result<void>>;
  /** Removes a node and parks its folder. */
  forget(id: string): Promise<void>;
  /** The cluster's node list, after this node has stopped; undefined if there is no reply. */
  known(stopped: string): Promise<unknown>;
  notice(text: string): void;
  note(op: string, node: string, why: string): void;
}

const removalPolls = 40;
const removalPollMs = 250;
/** Limit of the exponential backoff after a failed start, in polls. */
const maxSkippedPolls = 64;
const nodesAnswer = z.object({ nodes: z.array(z.object({ id: z.string() })) });

type Target = Pick<Figures, "running" | "release" | "why">;

export interface OwnScaler extends Scaler {
  follow(target: Target, end: AbortSignal): Promise<void>;
}

export function scaleOwnNodes(own: OwnNodes, pauseMs = removalPollMs): OwnScaler {
  let failures = 0;
  let skipped = 0;

  async function waitForRemoval(id: string, stop: AbortSignal): Promise<boolean> {
    for (let tries = 0; tries < removalPolls && !stop.aborted; tries++) {
      const answer = nodesAnswer.safeParse(await own.known(id));
      if (answer.success && !answer.data.nodes.some((node) => node.id === id)) return true;
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
    }
    return false;
  }
  async function end(id: string, { why }: Target, stop: AbortSignal): Promise<void> {
    await own.leave(id);
    if (await waitForRemoval(id, stop)) {
      await own.forget(id);
      own.note("stopNode", id, why);
      return own.notice(`${id} is no longer needed; it was drained and stopped`);
    }
    if (stop.aborted) return;
    const again = await own.startAgain(id);
    own.notice(
      again.ok ? `${id} is needed again and was restarted` : `${id} failed to restart: ${again.fault.message}`,
    );
  }
  async function start({ why }: Target): Promise<boolean> {
    const started = await own.start();
    if (started.ok) {
      own.note("startNode", started.value, why);
      own.notice(`${started.value} was started: ${why}`);
      return true;
    }
    own.notice(`an additional node failed to start: ${started.fault.message}; retrying`);
    return false;
  }
  /** Starts no further node after a failure. */
  async function startMany(count: number, target: Target, stop: AbortSignal): Promise<boolean[]> {
    const started: boolean[] = [];
    let left = count;
    const lane = async (): Promise<void> => {
      while (left-- > 0 && !stop.aborted && !started.includes(false)) started.push(await start(target));
    };
    await Promise.all(Array.from({ length: Math.max(1, Math.ceil(own.cores) - 1) }, lane));
    return started;
  }

  return {
    async follow(figures, stop) {
      await Promise.all(figures.release.flatMap((id) => (own.ids().includes(id) ? end(id, figures, stop) : [])));
      if (skipped > 0) {
        skipped--;
        return;
      }
      // After a failure, one node shows whether starts work again.
      const length = Math.min(figures.running - own.ids().length, failures > 0 ? 1 : Number.POSITIVE_INFINITY);
      const started = await startMany(length, figures, stop);
      if (started.includes(false)) skipped = Math.min(maxSkippedPolls, 2 ** failures++);
      else if (started.length > 0) failures = 0;
    },
  };
}
