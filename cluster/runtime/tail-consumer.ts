// The JetStream consumer behind a tail, and its subscription. It is unacknowledged, and either pushes with flow control
// or is pulled. Both kinds send heartbeats.

import type { Msg, Subscription } from "nats";
import { fieldsOf } from "../../src/base/kernel/fields.js";
import { heartbeatMs, relaxedHeartbeatMs } from "../../src/replication/log/pull-pace.js";
import { type ApiAnswer, jsErrors, nsPerMs, type Place, placeOf } from "./jetstream.js";
import { PullLoop, pressedPauseMs, pullPrefix } from "./pull-loop.js";
import { headerTextOf } from "./received-message.js";
import type { MessageOutcome } from "./stream-reads.js";
import type { Transport } from "./transport.js";

const inactiveMs = 30_000;
const graceMs = 600;
const endOfPull = /^\S+ (404|408|409 Batch Completed|409 Message Size Exceeds MaxBytes)/;
const rejectedPull = /^\S+ (400|409 Exceeded Max)/;

export interface ConsumerSpec {
  readonly stream: string;
  readonly name: string;
  readonly fromSeq: number;
  /** Undefined for the whole stream. */
  readonly subjects: readonly string[] | undefined;
  readonly metadata: Readonly<Record<string, string>> | undefined;
  readonly isPulled: boolean;
  /** A push consumer then sends fewer heartbeats. */
  readonly isRelaxed: boolean;
}

export interface ConsumerPorts {
  readonly connection: Transport;
  isExpedited(): boolean;
  isPressed(): boolean;
  onRecord(msg: Msg, place: Place): void;
  /** The server has nothing to deliver. `lastSeq` is its position in the stream. */
  onIdle(lastSeq: number): void;
  /** A record was lost on the way. */
  onGap(): void;
  /** The consumer no longer exists, or its server is stopping. */
  onEnded(): void;
  /** The server's limits do not allow the pull. */
  onPullRejected(): void;
}

export class TailConsumer {
  /** Records that arrived before `trust`. */
  readonly early: Msg[] = [];
  isTrusted = false;
  private isClosed = false;
  private delivered = 0;
  private heardAtMs = performance.now();
  private readonly inbox: string;
  private readonly subscription: Subscription;
  private readonly pulls: PullLoop | undefined;

  constructor(
    readonly spec: ConsumerSpec,
    private readonly ports: ConsumerPorts,
  ) {
    const { connection, isExpedited, isPressed } = ports;
    this.inbox = `${connection.inboxPrefix}.tail.${spec.name}`;
    this.subscription = connection.subscribe(spec.isPulled ? `${this.inbox}.*` : this.inbox, (msg) => this.take(msg));
    const send = (id: string, request: string): void => {
      this.heardAtMs = performance.now();
      if (connection.isUp())
        connection.publish(`${pullPrefix}${spec.stream}.${spec.name}`, Buffer.from(request), `${this.inbox}.${id}`, "");
    };
    this.pulls = spec.isPulled ? new PullLoop({ send, isExpedited, isPressed }) : undefined;
  }

  get config(): object {
    const { name, fromSeq, subjects, metadata, isPulled } = this.spec;
    return {
      name,
      deliver_policy: "by_start_sequence",
      opt_start_seq: fromSeq,
      filter_subjects: subjects,
      metadata,
      ack_policy: "none",
      replay_policy: "instant",
      mem_storage: true,
      num_replicas: 1,
      inactive_threshold: inactiveMs * nsPerMs,
      ...(isPulled
        ? {}
        : { deliver_subject: this.inbox, flow_control: true, idle_heartbeat: this.heartbeatMs * nsPerMs }),
    };
  }

  /** Whether the server received the start and the filter as they were sent. Otherwise it could skip records. */
  isConfiguredAs(created: unknown): boolean {
    const { fromSeq, subjects = [] } = this.spec;
    const { opt_start_seq: start, filter_subjects: filter = [] } = fieldsOf(created);
    return start === fromSeq && String(filter) === String(subjects);
  }

  get heartbeatMs(): number {
    return this.pulls?.heartbeatMs ?? (this.spec.isRelaxed ? relaxedHeartbeatMs : heartbeatMs);
  }

  /** The time after which two heartbeats are missing. */
  get stalledAtMs(): number {
    return this.pulls?.isPausing === true ? Number.POSITIVE_INFINITY : this.heardAtMs + 2 * this.heartbeatMs + graceMs;
  }

  /** Starts delivering records. */
  trust(): void {
    this.isTrusted = true;
    this.heardAtMs = performance.now();
    for (const msg of this.early.splice(0)) this.take(msg);
    this.pulls?.resume();
  }

  expedite(): void {
    if (this.isTrusted) this.pulls?.resume();
  }

  close(): void {
    this.isClosed = true;
    this.pulls?.stop();
    this.subscription.unsubscribe();
  }

  private take(msg: Msg): void {
    if (this.isClosed) return;
    this.heardAtMs = performance.now();
    // Records always have data, so their headers need not be parsed.
    const status = msg.data.length === 0 ? headerTextOf(msg) : "";
    if (status.startsWith("NATS/1.0 ")) return this.onStatus(msg, status);
    if (!this.isTrusted) return void this.early.push(msg);
    const place = placeOf(msg.reply ?? "");
    if (place?.consumerSeq !== ++this.delivered) return this.ports.onGap();
    this.ports.onRecord(msg, place);
    this.pulls?.onRecord(sizeOf(msg), place.pending);
  }

  private onStatus({ subject, reply }: Msg, status: string): void {
    if (status.startsWith("NATS/1.0 100")) this.onHeartbeat(reply, status);
    else if (endOfPull.test(status)) this.pulls?.onEnd(subject.slice(this.inbox.length + 1));
    else if (rejectedPull.test(status)) this.ports.onPullRejected();
    else this.ports.onEnded();
  }

  private onHeartbeat(reply: string | undefined, status: string): void {
    const flowSubject = reply || /^Nats-Consumer-Stalled: (\S+)/m.exec(status)?.[1];
    if (flowSubject) return this.allowFlow(flowSubject);
    if (!this.isTrusted) return;
    if (Number(/^Nats-Last-Consumer: (\d+)/m.exec(status)?.[1] ?? 0) > this.delivered) this.ports.onGap();
    else this.ports.onIdle(Number(/^Nats-Last-Stream: (\d+)/m.exec(status)?.[1] ?? 0));
  }

  /** The server goes on pushing once this is answered. */
  private allowFlow(subject: string): void {
    const { connection, isPressed } = this.ports;
    if (this.isClosed || !connection.isUp()) return;
    if (isPressed()) setTimeout(() => this.allowFlow(subject), pressedPauseMs);
    else connection.publish(subject);
  }
}

/** Subjects, headers and payload. The library's messages have this method, although its interface omits it. */
function sizeOf(msg: Msg): number {
  return (msg as Msg & { size?(): number }).size?.() ?? msg.data.length;
}

/** Whether a read returned a record stored at another time. A delivery's timestamp is rounded differently. */
export function isOtherRecord(read: MessageOutcome, timeMs: number): boolean {
  return read.kind === "message" && Math.abs(read.record.timeMs - timeMs) > 1;
}

export function isGone(answer: ApiAnswer): boolean {
  return answer.kind === "error" && answer.error.errCode === jsErrors.streamNotFound;
}
