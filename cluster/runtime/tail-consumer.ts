// The JetStream consumer behind a tail: an unacknowledged push consumer with flow control and heartbeats.

import type { Msg } from "nats";
import type { StreamState } from "../../src/kernel/effect.js";
import { fieldsOf } from "../../src/kernel/fields.js";
import { type ApiAnswer, jsErrors, nsPerMs, stringOf } from "./jetstream.js";

const heartbeatMs = 1000;
const inactiveMs = 30_000;

export interface ConsumerSpec {
  readonly name: string;
  readonly deliverSubject: string;
  readonly fromSeq: number;
  /** Undefined for the whole stream. */
  readonly subjects: readonly string[] | undefined;
  readonly metadata: Readonly<Record<string, string>> | undefined;
}

export function consumerConfig({ name, deliverSubject, fromSeq, subjects, metadata }: ConsumerSpec): object {
  return {
    name,
    deliver_subject: deliverSubject,
    deliver_policy: "by_start_sequence",
    opt_start_seq: fromSeq,
    filter_subjects: subjects,
    metadata,
    ack_policy: "none",
    replay_policy: "instant",
    mem_storage: true,
    num_replicas: 1,
    flow_control: true,
    idle_heartbeat: heartbeatMs * nsPerMs,
    inactive_threshold: inactiveMs * nsPerMs,
  };
}

/** Heartbeats and flow control have status 100 and no data. Records always have data, so skip header parsing. */
export function isStatus(msg: Msg): boolean {
  return msg.data.length === 0 && msg.headers?.code === 100;
}

/** Whether a read returned a record stored at another time. A delivery's timestamp is rounded differently. */
export function isOtherRecord(read: ApiAnswer, timeMs: number): boolean {
  return read.kind === "ok" && Math.abs(Date.parse(stringOf(fieldsOf(read.body.message).time)) - timeMs) > 1;
}

export function isGone(answer: ApiAnswer): boolean {
  return answer.kind === "error" && answer.error.errCode === jsErrors.streamNotFound;
}

/** Estimated size of the stream from `nextSeq` on. */
export function backlogBytes(nextSeq: number, state: StreamState): number {
  const records = state.lastSeq - Math.max(nextSeq, state.firstSeq) + 1;
  return (Math.max(0, records) * state.bytes) / Math.max(1, state.messages);
}
