// Hosts without kubelets, on which the real scheduler places the pods of one namespace. No pod runs.

import assert from "node:assert/strict";
import { until } from "../../../cluster/nats-server/until.js";
import type { ControlPlane, Metadata } from "./control-plane.js";
import type { Running } from "./processes.js";

interface ScheduledPod {
  readonly metadata: Metadata;
  readonly spec: { readonly nodeName?: string };
  readonly status: { readonly conditions?: readonly { readonly reason?: string }[] };
}

export class Hosts {
  private readonly pods: string;
  private scheduler: Running | undefined;

  constructor(
    private readonly plane: ControlPlane,
    private readonly namespace: string,
  ) {
    this.pods = `/api/v1/namespaces/${namespace}/pods`;
  }

  async start(): Promise<void> {
    this.scheduler = await this.plane.startScheduler();
  }

  async stop(): Promise<void> {
    await this.scheduler?.stop();
  }

  async add(name: string, zone?: string): Promise<void> {
    const labels = { "kubernetes.io/hostname": name, "topology.kubernetes.io/zone": zone };
    await this.plane.call("POST", "/api/v1/nodes", { metadata: { name, labels } });
  }

  /**
   * Deletes all pods, so that they are created from the latest templates and scheduled again. The scheduler is stopped
   * meanwhile, because it may take minutes to retry a pod that the rules of an old pod have excluded.
   */
  async reschedule(): Promise<void> {
    await this.stop();
    await this.plane.untilObserved(this.namespace);
    await this.plane.call("DELETE", this.pods, { gracePeriodSeconds: 0 });
    await this.start();
  }

  /** Waits until `placed` pods have a host and the scheduler has rejected the `pending` others. Returns each host. */
  async layout(placed: number, pending: number): Promise<Record<string, string>> {
    let states: (readonly [string, string | undefined])[] = [];
    const count = (state: string | undefined): number => states.filter(([, one]) => one === state).length;
    const isSettled = async (): Promise<boolean> => {
      const { items } = await this.plane.call<{ items: readonly ScheduledPod[] }>("GET", this.pods);
      states = await Promise.all(items.map(async (pod) => [pod.metadata.name, await this.stateOf(pod)] as const));
      return states.length === placed + pending && count("Unschedulable") === pending && count(undefined) === 0;
    };
    await this.plane.untilObserved(this.namespace);
    assert.ok(await until(isSettled, 120_000, 100), `not ${placed} placed and ${pending} pending: ${states.join(" ")}`);
    return Object.fromEntries(states.flatMap(([pod, host = ""]) => (host === "Unschedulable" ? [] : [[pod, host]])));
  }

  /** The pod's host, or why it has none. Completes a deletion, as a kubelet would. */
  private async stateOf({ metadata, spec, status }: ScheduledPod): Promise<string | undefined> {
    if (metadata.deletionTimestamp === undefined)
      return spec.nodeName ?? status.conditions?.find(({ reason }) => reason === "Unschedulable")?.reason;
    const options = { gracePeriodSeconds: 0, preconditions: { uid: metadata.uid } };
    await this.plane.call("DELETE", `${this.pods}/${metadata.name}`, options).catch(() => undefined);
    return undefined;
  }
}
