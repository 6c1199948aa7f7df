// Finds scans and aggregates that were sent to a node that has since failed. One attempt may take most of the request's
// deadline, so its timeout would come long after the failover.

import { type Effects, none, type Ticket } from "../../src/base/kernel/effect.js";
import type { Call } from "./call.js";
import type { RouterConfig } from "./config.js";
import type { ViewSource } from "./locations.js";
import type { NodeQueues, SentBatch } from "./node-queues.js";

export const scanWatchdogTimer = "router/scans";

export class ScanWatchdog {
  private isArmed = false;

  constructor(
    private readonly config: RouterConfig,
    private readonly queues: NodeQueues,
    private readonly source: ViewSource,
  ) {}

  /** Only a client needs the timer, because a router in the cluster follows the ledger. */
  arm(): Effects {
    if (this.isArmed || this.config.reach !== "edge") return none;
    this.isArmed = true;
    return [{ kind: "wake", name: scanWatchdogTimer, afterMs: this.config.timing.askTimeoutMs }];
  }

  /** Refreshes the view while a reply is late. */
  check(nowMs: number): Effects {
    this.isArmed = false;
    const sent = this.queues.sentScans();
    if (sent.length === 0) return none;
    const late = sent.filter(([, { sentMs }]) => nowMs - sentMs >= this.config.timing.askTimeoutMs / 2);
    const partitions = new Set(late.map(([, { partition }]) => partition));
    return [...[...partitions].flatMap((partition) => this.source.hint(partition, 0)), ...this.arm()];
  }

  /** The messages whose node is down, or whose fragments have all changed their primary. */
  lost(): readonly Ticket[] {
    return this.queues.sentScans().flatMap(([ticket, batch]) => (this.isLost(batch) ? [ticket] : []));
  }

  private isLost({ queue, partition, parts }: SentBatch): boolean {
    const view = this.source.view(partition);
    const isDeposed = ({ operation, fragment, epochTried }: Call): boolean =>
      !operation.anyReplica && fragment !== undefined && (view?.fragments.get(fragment.id)?.epoch ?? 0) > epochTried;
    return view?.nodes.get(queue.node)?.state === "down" || parts.flat().every(isDeposed);
  }
}
