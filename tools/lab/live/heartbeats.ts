// Follows the heartbeats of a test cluster's nodes, for their capacity reports and their leases.

import type { Msg } from "nats";
import { nodeLost } from "../../../actors/router/cluster-ops.js";
import type { Client } from "../../../cluster/client/index.js";
import { type DiskReport, decodeHeartbeat, type Heartbeat, isRenewal } from "../../../src/api/protocol/control.js";
import { defaultTiming } from "../../../src/base/config/limits.js";
import { unpack } from "../../../src/base/kernel/msgpack.js";
import { subjects } from "../../../src/base/names/subjects.js";
import type { NodeCapacity } from "../../../src/prediction/load/capacity-report.js";
import type { Cleanup } from "./cleanup.js";
import { type Finding, requirement } from "./findings.js";
import { connectCore } from "./nats-admin.js";
import type { TrialCluster } from "./trial-cluster.js";

export class Heartbeats {
  /** The load and capacity in each node's latest heartbeat. */
  readonly reports = new Map<string, NodeCapacity>();
  /** The latest report of each process, including those that have ended. */
  readonly disks = new Map<string, DiskReport>();
  private readonly lastMs = new Map<string, number>();
  private maxGapMs = 0;
  private checkedAtMs = Date.now();

  static async watch(cleanup: Cleanup, cluster: TrialCluster): Promise<Heartbeats> {
    const heartbeats = new Heartbeats();
    const nats = await connectCore(cluster);
    cleanup.later(() => nats.close());
    const callback = (error: Error | null, message: Msg): void => {
      if (error !== null) throw error;
      const body = unpack(message.data);
      if (body.ok && isRenewal(body.value)) return heartbeats.receive(body.value);
      const heartbeat = body.ok ? decodeHeartbeat(body.value) : body;
      if (heartbeat.ok) heartbeats.receive(heartbeat.value);
    };
    for (const subject of [subjects.heartbeats, subjects.heartbeatsTo]) nats.subscribe(subject, { callback });
    return heartbeats;
  }

  /**
   * Judges the time since the previous call. A lease can lapse briefly without the leader declaring the node lost, so
   * gaps between heartbeats count too.
   */
  async checkLeases(client: Client): Promise<Finding> {
    const { checkedAtMs } = this;
    const maxGapMs = Math.max(this.maxGapMs, performance.now() - Math.min(...this.lastMs.values()));
    this.maxGapMs = 0;
    this.checkedAtMs = Date.now();
    const lost = (await client.cluster.incidents()).filter(
      ({ what, atMs }) => what === nodeLost && atMs >= checkedAtMs,
    );
    const measured = `${lost.length} lost; heartbeats at most ${maxGapMs.toFixed(0)} ms apart`;
    const passed = this.lastMs.size > 0 && lost.length === 0 && maxGapMs < defaultTiming.nodeLeaseMs;
    return requirement("no node loses its lease", measured, passed, { lost, maxGapMs });
  }

  private receive({
    node,
    incarnation,
    power,
    disk,
  }: Pick<Heartbeat, "node" | "incarnation" | "power" | "disk">): void {
    const nowMs = performance.now();
    this.maxGapMs = Math.max(this.maxGapMs, nowMs - (this.lastMs.get(node) ?? nowMs));
    this.lastMs.set(node, nowMs);
    if (disk !== undefined) this.disks.set(`${node} ${incarnation}`, disk);
    if (power !== undefined) this.reports.set(node, power);
  }
}
