// Reads where the cluster's streams are placed, through the JetStream API of the cluster's own account.

import { type Fields, fieldsOf } from "../../src/base/kernel/fields.js";
import type { StreamCopy, StreamPlacement } from "../../src/control/nats/load.js";
import type { Inbox } from "../runtime/inbox.js";
import { callApiLater, nsPerMs, numberOf, stringOf } from "../runtime/jetstream.js";

export interface StreamList {
  readonly streams: readonly StreamPlacement[];
  readonly isComplete: boolean;
  /** The NATS cluster that holds the streams; empty for a standalone server. */
  readonly cluster: string;
}

/** JetStream waits four seconds for streams without a leader. */
const timeoutMs = 6000;
const maxPages = 16;
/** Raft leaders send a heartbeat every second. */
const silentMs = 3000;

/** `standalone` names the server if it is not part of a cluster. Returns undefined if JetStream does not answer. */
export async function listStreams(inbox: Inbox, standalone: string): Promise<StreamList | undefined> {
  const infos: Fields[] = [];
  let isComplete = false;
  for (let page = 0; page < maxPages && !isComplete; page++) {
    const answer = await callApiLater(inbox, "STREAM.LIST", { offset: infos.length }, timeoutMs);
    if (answer.kind !== "ok") return undefined;
    const listed = listOf(answer.body.streams);
    infos.push(...listed);
    if (listOf(answer.body.missing).length > 0 || listed.length === 0) break;
    isComplete = infos.length >= numberOf(answer.body.total);
  }
  const own = infos.filter(({ config }) => stringOf(fieldsOf(config).name).startsWith("FORESHARD_"));
  const cluster = stringOf(fieldsOf(own[0]?.cluster).name);
  return { streams: own.map((info) => placementOf(info, standalone)), isComplete, cluster };
}

export function placementOf(info: Fields, standalone: string): StreamPlacement {
  const [config, state, cluster] = [fieldsOf(info.config), fieldsOf(info.state), fieldsOf(info.cluster)];
  const leader = info.cluster === undefined ? standalone : stringOf(cluster.leader);
  const followers = listOf(cluster.replicas).map(copyOf);
  const desired = fieldsOf(cluster.desired);
  // A change of the replica count is also a desired state, but not a move.
  const isMoving = numberOf(fieldsOf(desired.origin).replicas) === config.num_replicas;
  return {
    name: stringOf(config.name),
    leader,
    copies: leader === "" ? followers : [{ server: leader, isUp: true, isCurrent: true }, ...followers],
    movingTo: isMoving ? listOf(desired.replicas).map(({ name }) => stringOf(name)) : undefined,
    lastSeq: numberOf(state.last_seq),
    messages: numberOf(state.messages),
    bytes: numberOf(state.bytes),
  };
}

function copyOf({ name, current, offline, active }: Fields): StreamCopy {
  // `active` is the time since the peer was heard from, or 0 if it never was.
  const silenceMs = numberOf(active) / nsPerMs;
  const isUp = offline !== true && silenceMs < silentMs && (current === true || silenceMs > 0);
  return { server: stringOf(name), isUp, isCurrent: current === true };
}

function listOf(value: unknown): readonly Fields[] {
  return Array.isArray(value) ? value.map(fieldsOf) : [];
}
