// Finds the messages that were sent to a node that has since failed, so that their operations need not wait for the
// timeout. That matters most for scans and aggregates, of which one attempt may take most of the request's deadline.

import { type AskOutcome, type Effects, none, type Ticket } from "../../src/base/kernel/effect.js";
import type { Call } from "./call.js";
import type { RouterConfig } from "./config.js";
import type { ViewSource } from "./locations.js";
import type { NodeQueues, SentBatch } from "./node-queues.js";

export const scanWatchdogTimer = "router/scans";

export class LostMessages {
  private isArmed = false;

  constructor(
    private readonly config: RouterConfig,
    private readonly queues: NodeQueues,
    private readonly source: ViewSource,
  ) {}

  /** Call for a scan. Only a client needs the timer, because a router in the cluster follows the ledger. */
  arm(): Effects {
    if (this.isArmed || this.config.reach !== "edge") return none;
    this.isArmed = true;
    return [{ kind: "wake", name: scanWatchdogTimer, afterMs: this.config.timing.askTimeoutMs }];
  }

  /** Refreshes the view while the reply to a scan is late. */
  check(nowMs: number): Effects {
    this.isArmed = false;
    const sent = this.queues.unanswered().filter(([, batch]) => isScan(batch));
    if (sent.length === 0) return none;
    const late = sent.filter(([, { sentMs }]) => nowMs - sentMs >= this.config.timing.askTimeoutMs / 2);
    const partitions = new Set(late.map(([, { partition }]) => partition));
    return [...[...partitions].flatMap((partition) => this.source.hint(partition, 0)), ...this.arm()];
  }

  /** With the outcome that each is to be given. A write may have been applied, as after a timeout. */
  lost(): readonly (readonly [Ticket, AskOutcome])[] {
    const lost = this.queues.unanswered().filter(([, batch]) => this.isLost(batch));
    return lost.map(([ticket, batch]) => [ticket, { kind: isScan(batch) ? "nobody" : "timeout" }]);
  }

  /** After a planned handover, the former primary soon answers all but a scan. */
  private isLost(batch: SentBatch): boolean {
    const view = this.source.view(batch.partition);
    const isDown = view?.nodes.get(batch.queue.node)?.state === "down";
    const hasSuccessor = ({ operation, fragment, epochTried }: Call): boolean =>
      !operation.anyReplica && fragment !== undefined && (view?.fragments.get(fragment.id)?.epoch ?? 0) > epochTried;
    if (isScan(batch)) return isDown || batch.parts.flat().every(hasSuccessor);
    return isDown && (batch.queue.anyReplica || batch.parts.flat().some(hasSuccessor));
  }
}

function isScan({ queue }: SentBatch): boolean {
  return queue.lane === "slow" && queue.access === "read";
}
