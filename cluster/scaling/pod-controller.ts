// Sets the replica count of a StatefulSet to the pod count that the leader requests.
// - It stops a pod only if the leader has released its node. That includes a pod that has failed to join, because it
//   could join and receive data before it stops.
// - It reads the StatefulSet before the cluster and writes conditionally, so two controllers cannot undo each other.
// - Nothing changes while the leader or the Kubernetes API does not reply.

import { ok, type Result } from "../../src/base/kernel/fault.js";
import { podNode } from "../../src/prediction/scaling/stateful-set.js";
import type { ScaleApi } from "./kubernetes-api.js";
import type { Figures } from "./scaler.js";

export interface ClusterState {
  readonly figures: Pick<Figures, "scaled" | "release" | "why">;
  /** All nodes of the cluster, including those that are down. */
  readonly nodes: readonly string[];
}

export interface ControllerPorts {
  readonly api: ScaleApi;
  cluster(): Promise<Result<ClusterState>>;
  /** Asks the leader to release a node that has not joined. */
  release(node: string): Promise<Result<void>>;
  nowMs(): number;
}

/** Time for a surplus pod that is still starting to join, so that it is drained like any other. */
export const joinGraceMs = 60_000;

/** Returns a function that reconciles once, and describes the state that it found or the change that it made. */
export function podController(set: string, ports: ControllerPorts): () => Promise<Result<string>> {
  const { api, cluster, nowMs } = ports;
  /** Since when each surplus pod has been unknown to the cluster, by ordinal. */
  let unknownSinceMs = new Map<number, number>();

  function allowedCount(replicas: number, { figures: { scaled, release }, nodes }: ClusterState): number {
    const surplus = Array.from({ length: Math.max(0, replicas - scaled) }, (_, index) => scaled + index);
    const unknown = surplus.filter((ordinal) => !nodes.includes(podNode(set, ordinal)));
    unknownSinceMs = new Map(unknown.map((ordinal) => [ordinal, unknownSinceMs.get(ordinal) ?? nowMs()]));
    const highestNeeded = surplus.findLast((ordinal) => !release.includes(podNode(set, ordinal)));
    return highestNeeded === undefined ? scaled : highestNeeded + 1;
  }

  return async () => {
    const scale = await api.read();
    if (!scale.ok) return scale;
    const state = await cluster();
    if (!state.ok) return state;
    const { scaled, why } = state.value.figures;
    const before = scale.value.replicas;
    const replicas = allowedCount(before, state.value);
    if (replicas === before && nowMs() - (unknownSinceMs.get(replicas - 1) ?? nowMs()) >= joinGraceMs) {
      const released = await ports.release(podNode(set, replicas - 1));
      if (!released.ok) return released;
    }
    if (replicas === before)
      return ok(
        replicas === scaled
          ? `${set} has the requested pod count of ${replicas}`
          : `${set} should have a pod count of ${scaled}, but ${podNode(set, replicas - 1)} has not been released yet`,
      );
    const written = await api.write({ ...scale.value, replicas });
    return written.ok ? ok(`scaled ${set} from ${before} to ${replicas}: ${why}`) : written;
  };
}
