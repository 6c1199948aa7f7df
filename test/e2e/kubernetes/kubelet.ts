// Acts as the scheduler and kubelet of one namespace: runs a real process for each pod, restarts it when it exits,
// reports its readiness, and stops it gracefully when the pod is deleted.

import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { type LocalCommand, localCommand, type Pod } from "./container.js";
import type { ControlPlane } from "./control-plane.js";
import { logTail, type Running, startProcess } from "./processes.js";

interface Worker {
  pod: Pod;
  command?: LocalCommand;
  process?: Running;
  isReady: boolean;
  /** The pending step, if any. */
  busy?: Promise<void> | undefined;
}

const pollMs = 250;

export class Kubelet {
  /** Errors of the driver itself. */
  readonly errors: unknown[] = [];
  private readonly workers = new Map<string, Worker>();
  private readonly names = new Set<string>();
  private readonly held = new Set<string>();
  private readonly pods: string;
  private readonly loop: Promise<void>;
  private isStopped = false;

  /** `beforeStop` is awaited when a pod has been deleted, before its process is signalled. */
  constructor(
    private readonly plane: ControlPlane,
    private readonly folder: string,
    namespace: string,
    private readonly beforeStop: (name: string) => Promise<void>,
  ) {
    this.pods = `/api/v1/namespaces/${namespace}/pods`;
    this.loop = this.run();
  }

  ready(): readonly { readonly name: string; readonly image: string; readonly url: string }[] {
    return [...this.workers.values()].flatMap(({ pod: { metadata, spec }, isReady, command }) =>
      isReady && command !== undefined && metadata.deletionTimestamp === undefined
        ? [{ name: metadata.name, image: spec.containers[0].image, url: command.url }]
        : [],
    );
  }

  /** Kills a pod's process, and keeps it down until `revive`. */
  async kill(name: string): Promise<void> {
    this.held.add(name);
    for (const { pod, process } of this.workers.values()) if (pod.metadata.name === name) await process?.stop();
  }

  revive(name: string): void {
    this.held.delete(name);
  }

  logs(): string {
    return [...this.names].map((name) => logTail(join(this.folder, `${name}.log`))).join("\n");
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    await this.loop;
    const workers = [...this.workers.values()];
    await Promise.all(workers.map(({ process }) => process?.stop()));
    await Promise.all(workers.map(({ busy }) => busy));
  }

  private async run(): Promise<void> {
    for (; !this.isStopped; await pause(pollMs)) {
      const list = await this.plane
        .call<{ items: readonly Pod[] }>("GET", this.pods)
        .catch((error) => this.note(error));
      for (const pod of list?.items ?? []) {
        const worker = this.workers.get(pod.metadata.uid) ?? { pod, isReady: false };
        this.workers.set(pod.metadata.uid, Object.assign(worker, { pod }));
        worker.busy ??= this.step(worker)
          .catch((error) => this.note(error))
          .finally(() => {
            worker.busy = undefined;
          });
      }
    }
  }

  /** A pod may have been deleted or changed since it was listed; the next poll sees that. */
  private note(error: unknown): undefined {
    if (![404, 409].includes(Object(error).status)) this.errors.push(error);
  }

  private async step(worker: Worker): Promise<void> {
    const { metadata, spec } = worker.pod;
    if (metadata.deletionTimestamp !== undefined) return this.terminate(worker);
    if (spec.nodeName === undefined) {
      const binding = { metadata: { name: metadata.name, uid: metadata.uid }, target: { name: "loopback" } };
      return this.plane.call("POST", `${this.pods}/${metadata.name}/binding`, binding);
    }
    if (worker.process?.isRunning() === false) {
      delete worker.process;
      return this.report(worker, false);
    }
    if (worker.process === undefined) return this.held.has(metadata.name) ? undefined : this.start(worker);
    if (!worker.isReady && (await passesProbe(worker))) await this.report(worker, true);
  }

  private async start(worker: Worker): Promise<void> {
    const { name } = worker.pod.metadata;
    worker.command = await localCommand(this.plane, this.folder, worker.pod);
    if (this.isStopped) return;
    worker.process = startProcess(worker.command.words, join(this.folder, `${name}.log`), worker.command.env);
    this.names.add(name);
  }

  private async report(worker: Worker, isReady: boolean): Promise<void> {
    const { name, uid } = worker.pod.metadata;
    const ready = { type: "Ready", status: isReady ? "True" : "False", lastTransitionTime: new Date().toISOString() };
    const patch = { metadata: { uid }, status: { phase: "Running", conditions: [ready] } };
    await this.plane.call("PATCH", `${this.pods}/${name}/status`, patch);
    worker.isReady = isReady;
  }

  private async terminate(worker: Worker): Promise<void> {
    const { metadata, spec } = worker.pod;
    worker.isReady = false;
    if (worker.process?.isRunning() === true) {
      await this.beforeStop(metadata.name);
      await worker.process.stop("SIGTERM", spec.terminationGracePeriodSeconds * 1000);
    }
    const options = { gracePeriodSeconds: 0, preconditions: { uid: metadata.uid } };
    await this.plane.call("DELETE", `${this.pods}/${metadata.name}`, options);
  }
}

async function passesProbe({ pod, command }: Worker): Promise<boolean> {
  const probe = pod.spec.containers[0].readinessProbe?.httpGet;
  if (probe === undefined) return true;
  const reply = await fetch(`${command?.url}${probe.path}`, { signal: AbortSignal.timeout(5_000) }).catch(() => null);
  await reply?.body?.cancel();
  return reply?.ok === true;
}
