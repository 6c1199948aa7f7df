// Makes one server the leader of the log streams before the hosts start, when a transfer interrupts no write.
// This is best effort: the balancer transfers the remaining streams later.

import { transfersTo } from "../../src/nats/plan.js";
import type { Inbox } from "../runtime/inbox.js";
import { callApiLater, jsErrors } from "../runtime/jetstream.js";
import { requestFor } from "./balancing.js";
import { placementOf } from "./stream-list.js";
import { until } from "./until.js";

/** JetStream does not answer for a stream without a leader. */
const callTimeoutMs = 250;
const maxWaitMs = 2000;
const pollMs = 20;

export async function placeLogLeaders(inbox: Inbox, streams: readonly string[], server: string): Promise<void> {
  await Promise.all(streams.map((stream) => placeLeader(inbox, stream, server)));
}

async function placeLeader(inbox: Inbox, stream: string, server: string): Promise<void> {
  let isRequested = false;
  async function advance(): Promise<boolean> {
    const info = await callApiLater(inbox, `STREAM.INFO.${stream}`, undefined, callTimeoutMs);
    if (info.kind !== "ok") return info.kind === "error" && info.error.errCode === jsErrors.streamNotFound;
    const placement = placementOf(info.body, server);
    const [transfer] = transfersTo([placement], server);
    if (transfer !== undefined && !isRequested) {
      isRequested = true;
      const [call, body] = requestFor(transfer);
      await callApiLater(inbox, `${call}.${stream}`, body, callTimeoutMs);
    }
    return placement.leader === server;
  }
  await until(advance, maxWaitMs, pollMs);
}
