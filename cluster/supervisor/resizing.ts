// Changes the fixed number of nodes on this machine while the cluster runs, with the means of autoscaling.
// - The count is stored first, and every start works towards it, so a crash does not interrupt a change.
// - The last nodes are the ones removed. Each is stopped only once it has been drained and holds no replica.

import { setTimeout as sleep } from "node:timers/promises";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import type { Resized } from "../client/growth.js";
import { askCluster } from "../runtime/ask-cluster.js";
import { IncidentReporter } from "../runtime/incident-reporter.js";
import { type OwnScaler, scaleOwnNodes } from "../scaling/own-nodes.js";
import { type Placement, readPlacement } from "./growth/survey.js";
import { storeNodeCount } from "./node-count.js";
import { idOf } from "./plans.js";
import { memoryErrorOf } from "./resource-plan.js";
import { ownNodes, type ScalingPorts } from "./scaling.js";
import type { Site } from "./site.js";

const pollMs = 500;
const callMs = 5000;

export class Resizing {
  private readonly closing = new AbortController();
  private readonly incidents: IncidentReporter;
  private readonly scaler: OwnScaler;
  /** Requests and steps take turns. */
  private last: Promise<unknown> = Promise.resolve();
  private isStarted = false;
  private isFollowing = false;

  constructor(
    private readonly site: Site,
    private readonly ports: ScalingPorts,
  ) {
    this.incidents = new IncidentReporter(ports.inbox);
    const own = ownNodes({ ...ports, incidents: this.incidents });
    this.scaler = scaleOwnNodes({
      ...own,
      ids: () => this.running(),
      // The leader removes only the nodes that autoscaling has drained.
      known: (node) => askCluster(ports.inbox, "removeNode", { node }, callMs).then(() => own.known(node)),
    });
  }

  start(): void {
    this.isStarted = true;
    if (this.site.options.resizedFrom !== undefined) void this.follow();
  }

  async close(): Promise<void> {
    this.closing.abort();
    await this.last;
    this.incidents.close();
  }

  resize(count: number): Promise<Result<Resized>> {
    return this.inTurn(async () => {
      const { site, ports } = this;
      const isServing = this.isStarted && !this.closing.signal.aborted;
      const placement = isServing ? await readPlacement(ports.inbox).catch(() => undefined) : undefined;
      if (placement === undefined) return fail("UNAVAILABLE", "the cluster is not serving requests; try again");
      const [wanted, running] = [this.idsUpTo(count), this.running()];
      const removed = running.filter((id) => !wanted.includes(id));
      const problem = this.optionsError(count) ?? placementError(placement, removed);
      if (problem !== undefined) return fail("NOT_POSSIBLE", problem);
      for (const node of wanted.slice(site.options.nodes).filter((id) => running.includes(id)))
        await askCluster(ports.inbox, "undrain", { node }, callMs);
      const added = wanted.filter((id, at) => at >= site.options.nodes || !running.includes(id));
      site.options = await storeNodeCount(site.dataDir.path, site.options, count);
      void this.follow();
      return ok({ added, removed });
    });
  }

  private optionsError(nodes: number): string | undefined {
    const { options, dataDir } = this.site;
    if (options.mostNodes !== undefined)
      return "autoscaling decides the node count; change its bounds with: foreshard policy set scaling.minNodes=N scaling.maxNodes=N";
    if (options.capacity.length > 1 && nodes > options.capacity.length)
      return `--capacity lists only ${options.capacity.length} nodes: restart with one value for all`;
    if (options.machine === undefined && nodes < options.replicas)
      return `--replicas ${options.replicas} needs as many nodes: restart with fewer replicas first`;
    return memoryErrorOf({ ...options, nodes }, dataDir.facts.natsServers);
  }

  private async follow(): Promise<void> {
    if (this.isFollowing) return;
    this.isFollowing = true;
    const { signal } = this.closing;
    const failed = (error: unknown): boolean => {
      this.ports.log("warn", "resizeDelayed", { why: String(error) });
      return false;
    };
    while (!(await this.inTurn(() => this.step()).catch(failed)) && !signal.aborted)
      await sleep(pollMs, undefined, { signal }).catch(() => undefined);
  }

  /** Returns true once exactly the wanted nodes run. */
  private async step(): Promise<boolean> {
    const { inbox } = this.ports;
    const [wanted, running] = [this.idsUpTo(this.site.options.nodes), this.running()];
    const surplus = running.filter((id) => !wanted.includes(id));
    if (this.closing.signal.aborted || (surplus.length === 0 && running.length === wanted.length)) {
      this.isFollowing = false;
      return true;
    }
    const leaving = (await readPlacement(inbox)).nodes.filter(({ id }) => surplus.includes(id));
    for (const { id, draining } of leaving) if (!draining) await askCluster(inbox, "drain", { node: id }, callMs);
    const release = leaving.filter(({ draining, replicas }) => draining && replicas === 0).map(({ id }) => id);
    const figures = {
      running: wanted.length + surplus.length - release.length,
      release,
      why: "an operator resized the cluster",
    };
    await this.scaler.follow(figures, this.closing.signal);
    return false;
  }

  private inTurn<T>(work: () => Promise<T>): Promise<T> {
    const done = this.last.then(work);
    this.last = done.catch(() => undefined);
    return done;
  }

  private idsUpTo(count: number): readonly string[] {
    return Array.from({ length: count }, (_, index) => idOf(this.site.options, "node", index));
  }

  private running(): readonly string[] {
    return this.ports.supervisor.hosts().flatMap(({ id, role }) => (role === "node" ? [id] : []));
  }
}

function placementError({ nodes, fragments }: Placement, removed: readonly string[]): string | undefined {
  const left = nodes.filter(({ id, state, draining }) => state === "up" && !draining && !removed.includes(id)).length;
  const short = removed.length === 0 ? undefined : fragments.find(({ wanted }) => wanted > left);
  return (
    short &&
    `${short.table} has ${short.wanted} replicas, but only ${left} nodes would remain; first run: foreshard table alter ${short.table} --replicas ${Math.max(1, left)}`
  );
}
