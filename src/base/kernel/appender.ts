// Runs one fenced append at a time on a log subject until its outcome is known. Used by shards and leaders.
// - An append with an unknown outcome is retried with the same bytes and expected sequence, so at most one copy is
// stored.
// - An append fails only on proof that it will never be stored: another record took its place, or the log regressed.
// `full` is no proof and is retried. An oversized append also fails, and reports whether an earlier attempt is in
// doubt.
// - Records are compared by their bytes: each contains its writer and a number or nonce.

import { type Bytes, sameBytes } from "./bytes.js";
import type { Effects, LogRecord, LogSubject, Ticket, WorldMessage } from "./effect.js";
import { none } from "./effect.js";
import type { Tickets } from "./tickets.js";

export type AppendResult =
  | { readonly kind: "stored"; readonly seq: number }
  /** Another record follows the expected one. */
  | { readonly kind: "overtaken"; readonly by: LogRecord }
  /** The subject's last sequence is below the expected one (or its record is gone): the log lost something. */
  | { readonly kind: "regressed"; readonly lastSeq: number }
  /**
   * The record is too large; a smaller one may be appended with the same expected sequence. Unless `isCertain`, an
   * earlier attempt may have been stored.
   */
  | { readonly kind: "tooLarge"; readonly why: string; readonly isCertain: boolean }
  | { readonly kind: "gone" };

/** The appender's reaction to a message. `result` is set when the append has finished. */
export interface AppendProgress {
  readonly effects: Effects;
  readonly result?: AppendResult;
  /** Why the append is delayed. Used for logging and for rejecting new work meanwhile. */
  readonly waiting?: "full" | "unreachable";
}

interface Flight {
  readonly bytes: Bytes;
  readonly expectedSeq: number;
  ticket: Ticket;
  phase: "appending" | "reading" | "pausing";
  tries: number;
  /** An earlier attempt with an unknown outcome may still be stored. */
  inDoubt: boolean;
}

export interface Appender {
  readonly busy: boolean;
  /** Starts an append. Throws if one is already in flight. */
  submit(bytes: Bytes, expectedSeq: number): Effects;
  on(message: WorldMessage): AppendProgress | undefined;
  /** Completes the append in flight if the log delivered its record, even without an acknowledgement. */
  seen(record: LogRecord): AppendProgress | undefined;
  /** Abandons the append in flight and ignores its replies. Its outcome remains unknown. */
  abandon(): Effects;
}

const firstPauseMs = 20;
const longestPauseMs = 500;

/** `timer` is the name of the appender's retry timer, and must be unique within the actor. */
export function createAppender(log: LogSubject, tickets: Tickets, timer: string): Appender {
  let flight: Flight | undefined;

  function send(current: Flight): Effects {
    current.phase = "appending";
    current.ticket = tickets.next();
    return [{ kind: "append", log, bytes: current.bytes, expectedSeq: current.expectedSeq, ticket: current.ticket }];
  }
  function pause(current: Flight, waiting: "full" | "unreachable"): AppendProgress {
    current.phase = "pausing";
    const afterMs = Math.min(longestPauseMs, firstPauseMs * 2 ** Math.min(current.tries, 5));
    current.tries++;
    return { effects: [{ kind: "wake", name: timer, afterMs }], waiting };
  }
  function read(current: Flight): AppendProgress {
    current.phase = "reading";
    current.ticket = tickets.next();
    return { effects: [{ kind: "readLog", log, at: "next", seq: current.expectedSeq + 1, ticket: current.ticket }] };
  }
  function done(result: AppendResult): AppendProgress {
    flight = undefined;
    return { effects: none, result };
  }
  function onAppended(current: Flight, message: Extract<WorldMessage, { kind: "appended" }>): AppendProgress {
    const { outcome } = message;
    switch (outcome.kind) {
      case "stored":
        return done({ kind: "stored", seq: outcome.seq });
      case "refused":
        return outcome.lastSeq < current.expectedSeq
          ? done({ kind: "regressed", lastSeq: outcome.lastSeq })
          : read(current);
      case "gone":
        return done({ kind: "gone" });
      case "full":
        return pause(current, "full");
      case "tooLarge":
        return done({ kind: "tooLarge", why: outcome.why, isCertain: !current.inDoubt });
      case "unknown":
        current.inDoubt = true;
        return pause(current, "unreachable");
      case "notStored":
        return pause(current, "unreachable");
    }
  }
  function onRead(current: Flight, message: Extract<WorldMessage, { kind: "logRead" }>): AppendProgress {
    const { outcome } = message;
    switch (outcome.kind) {
      case "record":
        return sameBytes(outcome.record.bytes, current.bytes)
          ? done({ kind: "stored", seq: outcome.record.seq })
          : done({ kind: "overtaken", by: outcome.record });
      case "none":
        // The append was rejected, yet no record follows: the read was stale or a record was lost. Retry; a loss shows
        // as `refused` with a lower sequence.
        return pause(current, "unreachable");
      case "gone":
        return done({ kind: "gone" });
      case "unknown":
        return pause(current, "unreachable");
    }
  }

  return {
    get busy() {
      return flight !== undefined;
    },
    submit(bytes, expectedSeq) {
      if (flight !== undefined) throw new Error("one append in flight per log subject");
      flight = { bytes, expectedSeq, ticket: 0, phase: "appending", tries: 0, inDoubt: false };
      return send(flight);
    },
    on(message) {
      const current = flight;
      if (current === undefined) return undefined;
      if (message.kind === "appended" && message.ticket === current.ticket && current.phase === "appending")
        return onAppended(current, message);
      if (message.kind === "logRead" && message.ticket === current.ticket && current.phase === "reading")
        return onRead(current, message);
      if (message.kind === "woke" && message.name === timer && current.phase === "pausing")
        return { effects: send(current) };
      return undefined;
    },
    seen(record) {
      if (flight === undefined || !sameBytes(record.bytes, flight.bytes)) return undefined;
      return { ...done({ kind: "stored", seq: record.seq }), effects: [{ kind: "unwake", name: timer }] };
    },
    abandon() {
      if (flight === undefined) return none;
      flight = undefined;
      return [{ kind: "unwake", name: timer }];
    },
  };
}
