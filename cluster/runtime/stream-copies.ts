// Raises the replica count of streams that were created with fewer servers. The count is never lowered.

import { setTimeout as pause } from "node:timers/promises";
import { fieldsOf } from "../../src/base/kernel/fields.js";
import type { Inbox } from "./inbox.js";
import { callApiLater, numberOf } from "./jetstream.js";

export interface CopiesFound {
  /** The lowest replica count among the streams. */
  readonly copies: number;
  /** Number of streams whose replica count was raised. */
  readonly raised: number;
  /** Why some streams have too few replicas; empty if none has. */
  readonly why: string;
}

const callTimeoutMs = 5_000;

export async function raiseCopies(inbox: Inbox, names: readonly string[], wanted: number): Promise<CopiesFound> {
  const found = await Promise.all(names.map((name) => raise(inbox, name, wanted)));
  return {
    copies: Math.min(...found.map(({ copies }) => copies)),
    raised: found.filter(({ isRaised }) => isRaised).length,
    why: found.find(({ why }) => why !== "")?.why ?? "",
  };
}

/** Servers that have just joined the cluster are briefly unavailable for placement. */
const isOffline = (why: string): boolean => why.includes("peer offline");
const offlineTries = 20;
const offlinePauseMs = 500;

async function raise(inbox: Inbox, name: string, wanted: number) {
  for (let tries = 1; ; tries++) {
    const found = await raiseOnce(inbox, name, wanted);
    if (!isOffline(found.why) || tries >= offlineTries) return found;
    await pause(offlinePauseMs);
  }
}

async function raiseOnce(inbox: Inbox, name: string, wanted: number) {
  const info = await callApiLater(inbox, `STREAM.INFO.${name}`, undefined, callTimeoutMs);
  // The stream was already created or checked successfully, so a missing reply is ignored.
  if (info.kind !== "ok") return { copies: wanted, isRaised: false, why: "" };
  const config = fieldsOf(info.body.config);
  const copies = numberOf(config.num_replicas);
  if (copies >= wanted) return { copies, isRaised: false, why: "" };
  // A standalone server would accept the update but keep one replica. It is recognised by reporting no cluster name, or
  // its own name as the cluster's.
  const { name: cluster, leader } = fieldsOf(info.body.cluster);
  if (cluster === undefined || cluster === leader)
    return { copies, isRaised: false, why: "the NATS server is not part of a cluster" };
  const changed = { ...config, num_replicas: wanted };
  const answer = await callApiLater(inbox, `STREAM.UPDATE.${name}`, changed, callTimeoutMs);
  if (answer.kind === "ok") return { copies: wanted, isRaised: true, why: "" };
  return { copies, isRaised: false, why: answer.kind === "error" ? answer.error.words : "JetStream did not answer" };
}
