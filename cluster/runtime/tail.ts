// Tails streams, with one consumer per actor and stream, and replaces consumers that fail.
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
import { emptyBytes, sameBytes } from "../../src/kernel/bytes.js";
import type { ActorId, StreamOutcome, StreamState, WorldMessage } from "../../src/kernel/effect.js";
import { expeditedForMs } from "../../src/log/pull-pace.js";
import { isLogStream } from "../../src/names/subjects.js";
import { alignedAfterMs, alignedBeforeMs } from "../platform/aligned-timer.js";
import { BacklogTurns, caughtUpRecords, hasLargeBacklog } from "./backlog-turns.js";
import { recordIntegrity } from "./checksum.js";
import type { Connection } from "./connection.js";
import type { Inbox } from "./inbox.js";
import { callApi, type Place, placeOf } from "./jetstream.js";
import { pullPrefix } from "./pull-loop.js";
import { headerTextOf } from "./received-message.js";
import { readMessage, readStreamState } from "./stream-reads.js";
import { isGone, isOtherRecord, minSilenceMs, TailConsumer } from "./tail-consumer.js";
import { newTail, type Tail } from "./tail-state.js";

export interface TailPorts {
  readonly connection: Connection;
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

export interface Tails {
  follow(actor: ActorId, stream: string, fromSeq: number, subjects?: readonly string[], isRelaxed?: boolean): void;
  refilter(actor: ActorId, stream: string, subjects: readonly string[] | undefined): void;
  unfollow(actor: ActorId, stream: string): void;
  /** Delivers log records without batching for a while. */
  expedite(): void;
  forget(actor: ActorId): void;
  count(): number;
  /** Total number of consumers created, including the initial ones. */
  made(): number;
  close(): void;
}

/** The watchdog fires at multiples of this, together with heartbeats; preferably with those of an idle node. */
const watchGridMs = 400;
const heartbeatsPerCheck = 8;
const callTimeoutMs = 800;
const firstPauseMs = 100;
const maxPauseMs = 1000;
const restoreEveryMs = 1000;

type News = Extract<WorldMessage, { kind: "followNews" }>["news"];

export function createTails(ports: TailPorts): Tails {
  const { connection, inbox } = ports;
  const tails = new Map<string, Tail>();
  const turns = new BacklogTurns(make);
  let mayPull = true;
  let expeditedUntilMs = 0;
  let made = 0;
  let watchdog: NodeJS.Timeout | undefined;
  const nowMs = (): number => performance.now();

  const stopWatching = connection.onChange((up) => {
    if (up) for (const tail of tails.values()) restart(tail, true);
  });

  const stopListening = connection.onError((_what, denied) => {
    if (denied?.subject.startsWith(pullPrefix) === true) stopPulling();
  });

  function stopPulling(): void {
    mayPull = false;
    for (const tail of tails.values()) if (tail.consumer?.spec.isPulled === true) restart(tail, true);
  }

  function notify(tail: Tail, news: News, state: { lastSeq: number; created: string }): void {
    ports.deliver(tail.actor, { kind: "followNews", stream: tail.stream, news, ...state });
  }

  // Creates a consumer. The stream is checked before and after, and records are delivered only after the second check.
  // With a large backlog, creation waits until no other reader is catching up.
  function make(tail: Tail): void {
    tail.phase = "making";
    tail.pause = undefined;
    tail.attempt++;
    checkStream(tail, (state) => {
      if (!hasLargeBacklog(tail.nextSeq, state) || turns.take(tail)) create(tail);
      else tail.phase = "queued";
    });
  }

  function create(tail: Tail): void {
    const consumer = subscribe(tail);
    const { attempt } = tail;
    tail.consumer = consumer;
    made++;
    const call = `CONSUMER.CREATE.${tail.stream}.${consumer.spec.name}`;
    callApi(
      inbox,
      call,
      { stream_name: tail.stream, config: consumer.config, action: "create" },
      callTimeoutMs,
      (answer) => {
        if (tail.attempt !== attempt) return;
        if (answer.kind !== "ok") return isGone(answer) ? onGone(tail) : restart(tail, false);
        if (!consumer.isConfiguredAs(answer.body.config)) return restart(tail, false);
        checkStream(tail, (state) =>
          checkLastRecord(tail, consumer, state, () => {
            tail.phase = "running";
            tail.tries = 0;
            consumer.trust();
            const isAtEnd = state.lastSeq === tail.nextSeq - 1;
            if (isAtEnd || answer.body.num_pending === 0) turns.end(tail);
            if (isAtEnd) notify(tail, "idle", state);
          }),
        );
      },
    );
  }

  /** Calls `then` unless a record that the consumer does not deliver has replaced the last delivered one. */
  function checkLastRecord(tail: Tail, { early: [first] }: TailConsumer, state: StreamState, then: () => void): void {
    const { lastTimeMs } = tail;
    const seq = tail.nextSeq - 1;
    if (lastTimeMs === undefined || seq < state.firstSeq || placeOf(first?.reply ?? "")?.streamSeq === seq)
      return then();
    afterRead(tail, readMessage(inbox, tail.stream, { seq }, callTimeoutMs), (answer) => {
      if (answer.kind === "unknown") return restart(tail, false);
      if (isOtherRecord(answer, lastTimeMs)) startOver(tail, "regressed", state);
      else then();
    });
  }

  /** Fetches the stream's state and calls `then` unless the stream was recreated or truncated. */
  function checkStream(tail: Tail, then: (state: StreamState) => void): void {
    tail.checkedAtMs = nowMs();
    // Records appended after the server read the stream's state can arrive before the reply with that state.
    const deliveredSeq = tail.nextSeq - 1;
    const isExpected = (read: StreamOutcome): boolean =>
      read.kind === "state" &&
      read.state.created === tail.created &&
      read.state.lastSeq >= deliveredSeq &&
      !tail.replaced;
    afterRead(tail, readStreamState(inbox, tail.stream, callTimeoutMs, isExpected), (outcome) => {
      if (outcome.kind === "gone") return onGone(tail);
      if (outcome.kind === "unknown") return tail.phase === "running" ? undefined : restart(tail, false);
      const { state } = outcome;
      const known = tail.created;
      tail.created = state.created;
      tail.toldGone = false;
      if (known !== "" && known !== state.created) return startOver(tail, "recreated", state);
      if (tail.replaced || state.lastSeq < deliveredSeq) return startOver(tail, "regressed", state);
      then(state);
    });
  }

  /** Calls `then` unless the consumer is replaced in the meantime. */
  function afterRead<T>(tail: Tail, read: Promise<T>, then: (result: T) => void): void {
    const { attempt } = tail;
    void read.then(
      connection.boundary.around("a stream check", (result: T) => {
        if (tail.attempt === attempt) then(result);
      }),
    );
  }

  function startOver(tail: Tail, news: News, state: StreamState): void {
    tail.nextSeq = Math.max(1, state.firstSeq);
    tail.lastTimeMs = undefined;
    tail.replaced = false;
    notify(tail, news, state);
    restart(tail, true);
  }

  function onGone(tail: Tail): void {
    if (!tail.toldGone) notify(tail, "gone", { lastSeq: 0, created: tail.created });
    tail.toldGone = true;
    const due = nowMs() - tail.restoredAtMs >= restoreEveryMs;
    restart(tail, false);
    if (!due) return;
    tail.restoredAtMs = nowMs();
    void ports.restore(tail.stream);
  }

  /** Replaces the consumer, immediately or after a backoff. */
  function restart(tail: Tail, atOnce: boolean): void {
    if (tail.phase === "ended") return;
    tail.attempt++;
    turns.end(tail);
    dismiss(tail);
    clearTimeout(tail.pause);
    tail.phase = "pausing";
    const pauseMs = atOnce ? 0 : Math.min(maxPauseMs, firstPauseMs * 2 ** Math.min(tail.tries++, 4));
    tail.pause = setTimeout(make, pauseMs, tail);
  }

  function dismiss(tail: Tail): void {
    const { consumer } = tail;
    if (consumer === undefined) return;
    tail.consumer = undefined;
    consumer.close();
    if (consumer.isTrusted && !connection.nats.isClosed())
      callApi(inbox, `CONSUMER.DELETE.${tail.stream}.${consumer.spec.name}`, undefined, callTimeoutMs, () => undefined);
  }

  function subscribe(tail: Tail): TailConsumer {
    const { stream, subjects, nextSeq, isRelaxed } = tail;
    const name = `${ports.hostName}-${ports.freshName()}`;
    // Fetch the last delivered record again to detect truncation.
    const fromSeq = tail.lastTimeMs === undefined ? nextSeq : nextSeq - 1;
    const isPulled = mayPull && isLogStream(stream);
    return new TailConsumer(
      { stream, name, fromSeq, subjects, metadata: ports.consumerMetadata, isPulled, isRelaxed },
      {
        connection,
        isExpedited: () => nowMs() < expeditedUntilMs,
        isPressed: () => ports.pressed(stream),
        onRecord: (msg, place) => onRecord(tail, msg, place),
        onIdle: (lastSeq) => onIdle(tail, lastSeq),
        onGap: () => restart(tail, true),
        onEnded: () => restart(tail, false),
        onPullRejected: stopPulling,
      },
    );
  }

  function onRecord(tail: Tail, msg: Msg, place: Place): void {
    if (place.pending < caughtUpRecords) turns.end(tail);
    if (place.consumerSeq === 1 && place.streamSeq === tail.nextSeq - 1 && tail.lastTimeMs !== undefined) {
      if (place.timeMs === tail.lastTimeMs) return;
      tail.replaced = true;
      return restart(tail, true);
    }
    if (place.streamSeq < tail.nextSeq) return restart(tail, true);
    if (recordIntegrity(msg.subject, headerTextOf(msg), msg.data) === "damaged") return onDamaged(tail, msg, place);
    // Deliver a Uint8Array, whose `slice` copies, rather than a Buffer.
    const { buffer, byteOffset, length } = msg.data;
    advance(tail, msg.subject, place, new Uint8Array(buffer, byteOffset, length));
  }

  /** Without `bytes`, the message is skipped. */
  function advance(
    tail: Tail,
    subject: string,
    { streamSeq: seq, timeMs, pending }: Place,
    bytes: Uint8Array | undefined,
  ): void {
    tail.nextSeq = seq + 1;
    tail.lastTimeMs = timeMs;
    if (bytes !== undefined)
      ports.deliver(tail.actor, {
        kind: "followed",
        stream: tail.stream,
        subject,
        record: { seq, bytes, timeMs },
        pending,
      });
  }

  /** Reads the message, to tell a damaged delivery from a message that is stored damaged. */
  function onDamaged(tail: Tail, { subject, data }: Msg, place: Place): void {
    tail.attempt++;
    tail.phase = "making";
    dismiss(tail);
    afterRead(tail, readMessage(inbox, tail.stream, { seq: place.streamSeq }, callTimeoutMs), (found) => {
      if (found.kind !== "message" || isOtherRecord(found, place.timeMs)) return restart(tail, false);
      if (found.integrity !== "damaged") advance(tail, subject, place, found.record.bytes);
      else if (!sameBytes(found.record.bytes, data)) return restart(tail, false);
      else advance(tail, subject, place, isLogStream(tail.stream) ? undefined : emptyBytes);
      restart(tail, true);
    });
  }

  /** The server's position may be ahead although no delivery is missing: it has skipped unreadable or filtered records. */
  function onIdle(tail: Tail, lastSeq: number): void {
    turns.end(tail);
    const report = (seq: number): void =>
      notify(tail, "idle", { lastSeq: Math.max(seq, tail.nextSeq - 1), created: tail.created });
    if (lastSeq < tail.nextSeq || tail.subjects !== undefined) return report(lastSeq);
    // A damaged heartbeat must not look like lost records.
    checkStream(tail, (state) => report(Math.min(lastSeq, state.lastSeq)));
  }

  // Checks all stream readers for stalls, using a single timer that fires before the next one could have stalled.
  function watch(): void {
    const now = nowMs();
    let dueMs = now + minSilenceMs;
    for (const tail of connection.isUp() ? tails.values() : []) {
      const { consumer } = tail;
      if (tail.phase !== "running" || consumer === undefined) continue;
      if (now > consumer.stalledAtMs) {
        restart(tail, true);
        continue;
      }
      dueMs = Math.min(dueMs, consumer.stalledAtMs);
      if (now - tail.checkedAtMs > heartbeatsPerCheck * consumer.heartbeatMs) checkStream(tail, () => undefined);
    }
    const delayMs = alignedBeforeMs(dueMs - now, 2 * watchGridMs) ?? alignedAfterMs(dueMs - now, watchGridMs);
    watchdog = setTimeout(watch, delayMs).unref();
  }

  function end(key: string): void {
    const tail = tails.get(key);
    if (tail === undefined) return;
    tails.delete(key);
    clearTimeout(tail.pause);
    tail.attempt++;
    turns.end(tail);
    dismiss(tail);
    tail.phase = "ended";
    if (tails.size === 0) {
      clearTimeout(watchdog);
      watchdog = undefined;
    }
  }

  return {
    follow(actor, stream, fromSeq, subjects, isRelaxed = false) {
      const key = keyOf(actor, stream);
      end(key);
      const tail = newTail({ actor, stream, subjects, isRelaxed }, fromSeq);
      tails.set(key, tail);
      if (watchdog === undefined) watch();
      make(tail);
    },
    refilter(actor, stream, subjects) {
      const tail = tails.get(keyOf(actor, stream));
      if (tail === undefined) return;
      tail.subjects = subjects;
      // Otherwise the next consumer has not been created yet, and will have the new filter.
      if (tail.consumer !== undefined) restart(tail, true);
    },
    unfollow: (actor, stream) => end(keyOf(actor, stream)),
    expedite() {
      expeditedUntilMs = nowMs() + expeditedForMs;
      for (const { consumer } of tails.values()) consumer?.expedite();
    },
    forget(actor) {
      for (const [key, tail] of [...tails]) if (tail.actor === actor) end(key);
    },
    count: () => tails.size,
    made: () => made,
    close() {
      stopWatching();
      stopListening();
      for (const key of [...tails.keys()]) end(key);
    },
  };
}

function keyOf(actor: ActorId, stream: string): string {
  return `${actor} ${stream}`;
}
