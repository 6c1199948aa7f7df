// Appends to and reads from JetStream streams, and classifies the replies.
// - Each append carries the subject's expected last sequence; only the server decides on it.
// - `notStored` is reported only if the server rejected the append or it was never sent. Any doubt yields `unknown`.
// - Reads go to the stream leader (no direct get). A deposed leader may still reply, so a read proves presence, never
//   absence.

import type { AppendOutcome, LogRecord, LogSubject, ReadOutcome, StreamOutcome } from "../../src/kernel/effect.js";
import { type Fields, fieldsOf } from "../../src/kernel/fields.js";
import { streams } from "../../src/names/subjects.js";
import { headerLine } from "./header-lines.js";
import type { Answer, Inbox } from "./inbox.js";
import { type ApiAnswer, type ApiError, apiAnswer, callApi, jsErrors, numberOf, stringOf } from "./jetstream.js";
import { createLeasePublisher } from "./lease-fence.js";

export interface AppendRequest {
  readonly log: LogSubject;
  readonly bytes: Uint8Array;
  readonly expectedSeq: number;
}
export interface ReadRequest {
  readonly log: LogSubject;
  readonly at: "last" | "exact" | "next";
  readonly seq: number;
}

export interface LogStreams {
  append(request: AppendRequest, done: (outcome: AppendOutcome) => void): void;
  read(request: ReadRequest, done: (outcome: ReadOutcome) => void): void;
  readStream(stream: string, done: (outcome: StreamOutcome) => void): void;
  /** Drops everything below `belowSeq`, best effort. */
  trim(stream: string, belowSeq: number): void;
}

export interface LogTimeouts {
  readonly appendTimeoutMs: number;
  readonly readTimeoutMs: number;
}

const fenceHeader = "Nats-Expected-Last-Subject-Sequence";
/** Matching the usual acknowledgement is cheaper than parsing it. */
const plainAck = /^\{"stream":"\w+", ?"seq":([1-9]\d*)\}$/;

export function createLogStreams(inbox: Inbox, times: LogTimeouts): LogStreams {
  /** Callers waiting for an existence check, by stream. Concurrent checks share one request. */
  const pendingChecks = new Map<string, ((gone: boolean) => void)[]>();
  const publishLease = createLeasePublisher(inbox, times.readTimeoutMs);

  function publish(
    { log, bytes, expectedSeq }: AppendRequest,
    isRollup: boolean,
    done: (answer: Answer) => void,
  ): void {
    const headers = headerLine(fenceHeader, expectedSeq) + (isRollup ? headerLine("Nats-Rollup", "sub") : "");
    inbox.ask(log.subject, bytes, { timeoutMs: times.appendTimeoutMs, headers }, done);
  }
  function readStream(stream: string, done: (outcome: StreamOutcome) => void): void {
    callApi(inbox, `STREAM.INFO.${stream}`, undefined, times.readTimeoutMs, (answer) => done(streamOutcome(answer)));
  }
  function checkGone(stream: string, done: (gone: boolean) => void): void {
    const others = pendingChecks.get(stream);
    if (others !== undefined) return void others.push(done);
    const waiting = [done];
    pendingChecks.set(stream, waiting);
    readStream(stream, (outcome) => {
      pendingChecks.delete(stream);
      for (const notify of waiting) notify(outcome.kind === "gone");
    });
  }

  return {
    append(request, done) {
      const { log } = request;
      const onAnswer = (answer: Answer): void => {
        if (answer.kind !== "nobody") return done(appendOutcome(answer));
        // No responders: the stream either has no leader or does not exist.
        checkGone(log.stream, (gone) =>
          done(gone ? { kind: "gone" } : { kind: "notStored", why: "the stream has no leader right now" }),
        );
      };
      if (log.stream === streams.lease) publishLease((isRollup, next) => publish(request, isRollup, next), onAnswer);
      else publish(request, false, onAnswer);
    },
    read(request, done) {
      const { log, at, seq } = request;
      const asked =
        at === "last" ? { last_by_subj: log.subject } : at === "exact" ? { seq } : { seq, next_by_subj: log.subject };
      callApi(inbox, `STREAM.MSG.GET.${log.stream}`, asked, times.readTimeoutMs, (answer) =>
        done(readOutcome(answer, log.subject)),
      );
    },
    readStream,
    trim(stream, belowSeq) {
      callApi(inbox, `STREAM.PURGE.${stream}`, { seq: belowSeq }, times.readTimeoutMs, () => undefined);
    },
  };
}

/** Classifies the reply to a fenced publish. */
export function appendOutcome(answer: Answer): AppendOutcome {
  if (answer.kind === "unsent") return { kind: answer.isTooLarge === true ? "tooLarge" : "notStored", why: answer.why };
  const acknowledged = answer.kind === "message" ? plainAck.exec(answer.msg.string()) : null;
  if (acknowledged !== null) return { kind: "stored", seq: Number(acknowledged[1]) };
  const reply = apiAnswer(answer);
  switch (reply.kind) {
    case "ok": {
      const seq = numberOf(reply.body.seq);
      return seq > 0 ? { kind: "stored", seq } : { kind: "unknown" };
    }
    case "error":
      return refusal(reply.error);
    case "nobody":
      return { kind: "notStored", why: "no responders on the subject" };
    case "unknown":
      return { kind: "unknown" };
  }
}

function refusal(error: ApiError): AppendOutcome {
  switch (error.errCode) {
    case jsErrors.wrongLastSequence: {
      const lastSeq = lastSequenceIn(error.words);
      return lastSeq === undefined ? { kind: "notStored", why: error.words } : { kind: "refused", lastSeq };
    }
    case jsErrors.expectedSequenceInFlight:
    case jsErrors.ingestQueueFull:
      return { kind: "notStored", why: error.words };
    case jsErrors.accountResources:
    case jsErrors.storeFailed:
    case jsErrors.insufficientResources:
    case jsErrors.storageResources:
    case jsErrors.serverMemoryOrStorage:
      return { kind: "full", why: error.words };
    case jsErrors.streamNotFound:
      return { kind: "gone" };
    case jsErrors.messageTooLarge:
      return { kind: "tooLarge", why: error.words };
    default:
      return error.code === 429 || error.code === 503 ? { kind: "notStored", why: error.words } : { kind: "unknown" };
  }
}

/** The server reports the sequence only in the error text: `wrong last sequence: 17`. */
function lastSequenceIn(words: string): number | undefined {
  const found = /wrong last sequence: (\d+)/.exec(words)?.[1];
  return found === undefined ? undefined : Number(found);
}

/** A record on a subject other than `subject` counts as not found. */
function readOutcome(answer: ApiAnswer, subject: string): ReadOutcome {
  if (answer.kind === "error") {
    if (answer.error.errCode === jsErrors.noMessage) return { kind: "none" };
    return answer.error.errCode === jsErrors.streamNotFound ? { kind: "gone" } : { kind: "unknown" };
  }
  if (answer.kind !== "ok") return { kind: "unknown" };
  const message = fieldsOf(answer.body.message);
  if (message.subject !== subject) return message.subject === undefined ? { kind: "unknown" } : { kind: "none" };
  return { kind: "record", record: recordIn(message) };
}

function recordIn(message: Fields): LogRecord {
  return {
    seq: numberOf(message.seq),
    bytes: new Uint8Array(Buffer.from(stringOf(message.data), "base64")),
    timeMs: Date.parse(stringOf(message.time)),
  };
}

export function streamOutcome(answer: ApiAnswer): StreamOutcome {
  if (answer.kind === "error")
    return answer.error.errCode === jsErrors.streamNotFound ? { kind: "gone" } : { kind: "unknown" };
  if (answer.kind !== "ok") return { kind: "unknown" };
  const state = fieldsOf(answer.body.state);
  const created = stringOf(answer.body.created);
  if (created === "") return { kind: "unknown" };
  return {
    kind: "state",
    state: {
      firstSeq: numberOf(state.first_seq),
      lastSeq: numberOf(state.last_seq),
      messages: numberOf(state.messages),
      bytes: numberOf(state.bytes),
      created,
    },
  };
}
