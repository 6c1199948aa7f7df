// One actor's position in one stream. It reads through one consumer at a time, and replaces consumers that fail.
// - Records arrive in stream order, without duplicates; none that is in the stream and matches the filter is skipped.
// - A consumer is trusted only after a check of its stream. If the stream was recreated, or ends before the last
//   delivered record, the actor is notified (`followNews`) and the tail restarts at the first record.
// - After silence, a gap, or a heartbeat ahead of the deliveries, the consumer is replaced. Names are never reused.
// - A damaged delivery is read again. A message that is stored damaged is treated as in `log-reader.ts`.
// - Fragment logs are pulled, unless the NATS server does not allow it. Other streams are pushed.
// - Every call has a short timeout and every backoff is bounded, so nothing blocks on a dead server.
// - A new consumer starts at the last delivered record. If a different record now has that sequence, the stream was
//   truncated, which is reported as a regression. The filter may exclude that record, so it is also read directly.

import type { Msg } from "nats";
import { emptyBytes, sameBytes } from "../../src/base/kernel/bytes.js";
import type { ActorId, StreamOutcome, StreamState, WorldMessage } from "../../src/base/kernel/effect.js";
import { isLogStream } from "../../src/base/names/subjects.js";
import { type BacklogTurns, caughtUpRecords, hasLargeBacklog } from "./backlog-turns.js";
import { recordIntegrity } from "./checksum.js";
import type { Inbox } from "./inbox.js";
import { callApi, type Place, placeOf } from "./jetstream.js";
import { headerTextOf } from "./received-message.js";
import { readMessage, readStreamState } from "./stream-reads.js";
import { isGone, isOtherRecord, TailConsumer } from "./tail-consumer.js";
import type { Transport } from "./transport.js";

export interface TailPorts {
  readonly connection: Transport;
  readonly inbox: Inbox;
  /** Unique in the cluster: consumers carry it in their names. */
  readonly hostName: string;
  readonly consumerMetadata?: Readonly<Record<string, string>> | undefined;
  deliver(actor: ActorId, message: WorldMessage): void;
  /** True while the host is overloaded; pulls and flow control replies are then delayed. */
  pressed(stream: string): boolean;
  /** Recreates a lost stream; false if that is not allowed or has failed. */
  restore(stream: string): Promise<boolean>;
  /** Random lower-case letters and digits: consumer names must never repeat. */
  freshName(): string;
}

/** What the tails of one host share. */
export interface TailGroup {
  readonly turns: BacklogTurns<Tail>;
  readonly mayPull: boolean;
  stopPulling(): void;
  isExpedited(): boolean;
  countConsumer(): void;
}

export interface TailSpec {
  readonly actor: ActorId;
  readonly stream: string;
  readonly fromSeq: number;
  readonly subjects: readonly string[] | undefined;
  readonly isRelaxed: boolean;
}

const heartbeatsPerCheck = 8;
const callTimeoutMs = 800;
const firstPauseMs = 100;
const maxPauseMs = 1000;
const restoreEveryMs = 1000;

type News = Extract<WorldMessage, { kind: "followNews" }>["news"];

export class Tail {
  readonly actor: ActorId;
  private readonly stream: string;
  private readonly isRelaxed: boolean;
  private subjects: readonly string[] | undefined;
  /** Stream sequence of the next record wanted. */
  private nextSeq: number;
  /** Server timestamp of the last delivered record; undefined if there is none. */
  private lastTimeMs: number | undefined;
  /** A different record has the last delivered sequence. */
  private isTruncated = false;
  /** When the stream was created, once known. */
  private created = "";
  private consumer: TailConsumer | undefined;
  private phase: "making" | "queued" | "running" | "pausing" | "ended" = "making";
  /** Numbers the attempts to create a consumer, so that stale replies can be ignored. */
  private attempt = 0;
  private tries = 0;
  private pause: NodeJS.Timeout | undefined;
  private checkedAtMs = 0;
  private restoredAtMs = Number.NEGATIVE_INFINITY;
  private hasReportedGone = false;

  constructor(
    spec: TailSpec,
    private readonly ports: TailPorts,
    private readonly group: TailGroup,
  ) {
    this.actor = spec.actor;
    this.stream = spec.stream;
    this.isRelaxed = spec.isRelaxed;
    this.subjects = spec.subjects;
    this.nextSeq = Math.max(1, spec.fromSeq);
  }

  get isPulled(): boolean {
    return this.consumer?.spec.isPulled === true;
  }

  refilter(subjects: readonly string[] | undefined): void {
    this.subjects = subjects;
    // Otherwise the next consumer has not been created yet, and will have the new filter.
    if (this.consumer !== undefined) this.restart(true);
  }

  expedite(): void {
    this.consumer?.expedite();
  }

  /** Call periodically. Replaces a silent consumer, and occasionally checks the stream. */
  review(nowMs: number): void {
    const { consumer } = this;
    if (this.phase !== "running" || consumer === undefined) return;
    if (nowMs > consumer.stalledAtMs) this.restart(true);
    else if (nowMs - this.checkedAtMs > heartbeatsPerCheck * consumer.heartbeatMs) this.checkStream(() => undefined);
  }

  end(): void {
    this.endAttempt("ended");
  }

  private endAttempt(phase: "pausing" | "ended"): void {
    this.attempt++;
    this.group.turns.end(this);
    this.dismiss();
    clearTimeout(this.pause);
    this.phase = phase;
  }

  private notify(news: News, state: { lastSeq: number; created: string }): void {
    this.ports.deliver(this.actor, { kind: "followNews", stream: this.stream, news, ...state });
  }

  // Creates a consumer. The stream is checked before and after, and records are delivered only after the second check.
  // With a large backlog, creation waits until no other reader is catching up.
  make(): void {
    this.phase = "making";
    this.pause = undefined;
    this.attempt++;
    this.checkStream((state) => {
      if (!hasLargeBacklog(this.nextSeq, state) || this.group.turns.take(this)) this.create();
      else this.phase = "queued";
    });
  }

  private create(): void {
    const consumer = this.subscribe();
    const { attempt } = this;
    this.consumer = consumer;
    this.group.countConsumer();
    const call = `CONSUMER.CREATE.${this.stream}.${consumer.spec.name}`;
    callApi(
      this.ports.inbox,
      call,
      { stream_name: this.stream, config: consumer.config, action: "create" },
      callTimeoutMs,
      (answer) => {
        if (this.attempt !== attempt) return;
        if (answer.kind !== "ok") return isGone(answer) ? this.onGone() : this.restart(false);
        if (!consumer.isConfiguredAs(answer.body.config)) return this.restart(false);
        this.checkStream((state) =>
          this.checkLastRecord(consumer, state, () => {
            this.phase = "running";
            this.tries = 0;
            consumer.trust();
            const isAtEnd = state.lastSeq === this.nextSeq - 1;
            if (isAtEnd || answer.body.num_pending === 0) this.group.turns.end(this);
            if (isAtEnd) this.notify("idle", state);
          }),
        );
      },
    );
  }

  /** Calls `then` unless a record that the consumer does not deliver has replaced the last delivered one. */
  private checkLastRecord({ early: [first] }: TailConsumer, state: StreamState, then: () => void): void {
    const { lastTimeMs } = this;
    const seq = this.nextSeq - 1;
    if (lastTimeMs === undefined || seq < state.firstSeq || placeOf(first?.reply ?? "")?.streamSeq === seq)
      return then();
    this.afterRead(readMessage(this.ports.inbox, this.stream, { seq }, callTimeoutMs), (answer) => {
      if (answer.kind === "unknown") return this.restart(false);
      if (isOtherRecord(answer, lastTimeMs)) this.startOver("regressed", state);
      else then();
    });
  }

  /** Fetches the stream's state and calls `then` unless the stream was recreated or truncated. */
  private checkStream(then: (state: StreamState) => void): void {
    this.checkedAtMs = performance.now();
    // Records appended after the server read the stream's state can arrive before the reply with that state.
    const deliveredSeq = this.nextSeq - 1;
    const isExpected = (read: StreamOutcome): boolean =>
      read.kind === "state" &&
      read.state.created === this.created &&
      read.state.lastSeq >= deliveredSeq &&
      !this.isTruncated;
    this.afterRead(readStreamState(this.ports.inbox, this.stream, callTimeoutMs, isExpected), (outcome) => {
      if (outcome.kind === "gone") return this.onGone();
      if (outcome.kind === "unknown") return this.phase === "running" ? undefined : this.restart(false);
      const { state } = outcome;
      const known = this.created;
      this.created = state.created;
      this.hasReportedGone = false;
      if (known !== "" && known !== state.created) return this.startOver("recreated", state);
      if (this.isTruncated || state.lastSeq < deliveredSeq) return this.startOver("regressed", state);
      then(state);
    });
  }

  /** Calls `then` unless the consumer is replaced in the meantime. */
  private afterRead<T>(read: Promise<T>, then: (result: T) => void): void {
    const { attempt } = this;
    void read.then(
      this.ports.connection.boundary.around("a stream check", (result: T) => {
        if (this.attempt === attempt) then(result);
      }),
    );
  }

  private startOver(news: News, state: StreamState): void {
    this.nextSeq = Math.max(1, state.firstSeq);
    this.lastTimeMs = undefined;
    this.isTruncated = false;
    this.notify(news, state);
    this.restart(true);
  }

  private onGone(): void {
    if (!this.hasReportedGone) this.notify("gone", { lastSeq: 0, created: this.created });
    this.hasReportedGone = true;
    const due = performance.now() - this.restoredAtMs >= restoreEveryMs;
    this.restart(false);
    if (!due) return;
    this.restoredAtMs = performance.now();
    void this.ports.restore(this.stream);
  }

  /** Replaces the consumer, immediately or after a backoff. */
  restart(atOnce: boolean): void {
    if (this.phase === "ended") return;
    this.endAttempt("pausing");
    const pauseMs = atOnce ? 0 : Math.min(maxPauseMs, firstPauseMs * 2 ** Math.min(this.tries++, 4));
    this.pause = setTimeout(() => this.make(), pauseMs);
  }

  private dismiss(): void {
    const { consumer } = this;
    if (consumer === undefined) return;
    this.consumer = undefined;
    consumer.close();
    if (consumer.isTrusted)
      callApi(
        this.ports.inbox,
        `CONSUMER.DELETE.${this.stream}.${consumer.spec.name}`,
        undefined,
        callTimeoutMs,
        () => undefined,
      );
  }

  private subscribe(): TailConsumer {
    const { stream, subjects, nextSeq, isRelaxed } = this;
    const name = `${this.ports.hostName}-${this.ports.freshName()}`;
    // Fetch the last delivered record again to detect truncation.
    const fromSeq = this.lastTimeMs === undefined ? nextSeq : nextSeq - 1;
    const isPulled = this.group.mayPull && isLogStream(stream);
    return new TailConsumer(
      { stream, name, fromSeq, subjects, metadata: this.ports.consumerMetadata, isPulled, isRelaxed },
      {
        connection: this.ports.connection,
        isExpedited: () => this.group.isExpedited(),
        isPressed: () => this.ports.pressed(stream),
        onRecord: (msg, place) => this.onRecord(msg, place),
        onIdle: (lastSeq) => this.onIdle(lastSeq),
        onGap: () => this.restart(true),
        onEnded: () => this.restart(false),
        onPullRejected: () => this.group.stopPulling(),
      },
    );
  }

  private onRecord(msg: Msg, place: Place): void {
    if (place.pending < caughtUpRecords) this.group.turns.end(this);
    if (place.consumerSeq === 1 && place.streamSeq === this.nextSeq - 1 && this.lastTimeMs !== undefined) {
      if (place.timeMs === this.lastTimeMs) return;
      this.isTruncated = true;
      return this.restart(true);
    }
    if (place.streamSeq < this.nextSeq) return this.restart(true);
    if (recordIntegrity(msg.subject, headerTextOf(msg), msg.data) === "damaged") return this.onDamaged(msg, place);
    // Deliver a Uint8Array, whose `slice` copies, rather than a Buffer.
    const { buffer, byteOffset, length } = msg.data;
    this.advance(msg.subject, place, new Uint8Array(buffer, byteOffset, length));
  }

  /** Without `bytes`, the message is skipped. */
  private advance(subject: string, { streamSeq: seq, timeMs, pending }: Place, bytes: Uint8Array | undefined): void {
    this.nextSeq = seq + 1;
    this.lastTimeMs = timeMs;
    if (bytes !== undefined)
      this.ports.deliver(this.actor, {
        kind: "followed",
        stream: this.stream,
        subject,
        record: { seq, bytes, timeMs },
        pending,
      });
  }

  /** Reads the message, to tell a damaged delivery from a message that is stored damaged. */
  private onDamaged({ subject, data }: Msg, place: Place): void {
    this.attempt++;
    this.phase = "making";
    this.dismiss();
    this.afterRead(readMessage(this.ports.inbox, this.stream, { seq: place.streamSeq }, callTimeoutMs), (found) => {
      if (found.kind !== "message" || isOtherRecord(found, place.timeMs)) return this.restart(false);
      if (found.integrity !== "damaged") this.advance(subject, place, found.record.bytes);
      else if (!sameBytes(found.record.bytes, data)) return this.restart(false);
      else this.advance(subject, place, isLogStream(this.stream) ? undefined : emptyBytes);
      this.restart(true);
    });
  }

  /** The server's position may be ahead although no delivery is missing: it has skipped unreadable or filtered records. */
  private onIdle(lastSeq: number): void {
    this.group.turns.end(this);
    const report = (seq: number): void =>
      this.notify("idle", { lastSeq: Math.max(seq, this.nextSeq - 1), created: this.created });
    if (lastSeq < this.nextSeq || this.subjects !== undefined) return report(lastSeq);
    // A damaged heartbeat must not look like lost records.
    this.checkStream((state) => report(Math.min(lastSeq, state.lastSeq)));
  }
}
