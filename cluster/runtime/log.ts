// Appends to and reads from JetStream streams, and classifies the replies.
// - Each append carries the subject's expected last sequence; only the server decides on it.
// - `notStored` is reported only if the server rejected the append or it was never sent. Any doubt yields `unknown`.
// - `stored` is reported only once the stored bytes and their sequence are confirmed (`stored-copies.ts`).
// - A damaged message does not count as a record (`log-reader.ts`), so an append is repeated behind it.

import { sameBytes } from "../../src/base/kernel/bytes.js";
import type { AppendOutcome, LogSubject, ReadOutcome, StreamOutcome } from "../../src/base/kernel/effect.js";
import { isLogStream, streams } from "../../src/base/names/subjects.js";
import { fenceIn, recordHeaders } from "./checksum.js";
import { headerLine } from "./header-lines.js";
import type { Answer, Inbox } from "./inbox.js";
import { type ApiError, apiAnswer, callApi, jsErrors, numberOf } from "./jetstream.js";
import { createLeasePublisher } from "./lease-fence.js";
import { isStoredDamaged, LogReader, type ReadRequest } from "./log-reader.js";
import { isCopyOf, type StoredCopies } from "./stored-copies.js";
import { readStreamState } from "./stream-reads.js";

export interface AppendRequest {
  readonly log: LogSubject;
  readonly bytes: Uint8Array;
  readonly expectedSeq: number;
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

export interface LogPorts {
  /** Without them, every append is read back. */
  readonly copies?: StoredCopies;
  /** An append was stored damaged. */
  onDamaged?(log: LogSubject): void;
}

type Verdict = AppendOutcome | { readonly kind: "repeat"; readonly fence: number };

const maxRepeats = 3;
const unreadableEnd: AppendOutcome = { kind: "notStored", why: "the end of the log cannot be read right now" };
/** Matching the usual acknowledgement is cheaper than parsing it. */
const plainAck = /^\{"stream":"\w+", ?"seq":([1-9]\d*)\}$/;

export function createLogStreams(inbox: Inbox, times: LogTimeouts, { copies, onDamaged }: LogPorts = {}): LogStreams {
  /** Callers waiting for an existence check, by stream. Concurrent checks share one request. */
  const pendingChecks = new Map<string, ((gone: boolean) => void)[]>();
  const publishLease = createLeasePublisher(inbox, times.readTimeoutMs);
  const reader = new LogReader(inbox, times.readTimeoutMs);

  /** `fence` differs from the expected sequence if damaged messages follow that record. */
  function append(
    request: AppendRequest,
    fence: number,
    repeatsLeft: number,
    done: (outcome: AppendOutcome) => void,
  ): void {
    const { log, bytes } = request;
    const checked = recordHeaders(log.subject, fence, bytes);
    function publish(isRollup: boolean, next: (answer: Answer) => void): void {
      const headers = isRollup ? checked + headerLine("Nats-Rollup", "sub") : checked;
      inbox.ask(log.subject, bytes, { timeoutMs: times.appendTimeoutMs, headers, isForServer: true }, next);
    }
    function onVerdict(verdict: Verdict): void {
      if (verdict.kind !== "repeat") return done(verdict);
      if (repeatsLeft === 0) return done({ kind: "notStored", why: "the record was damaged on its way to NATS" });
      append(request, verdict.fence, repeatsLeft - 1, done);
    }
    function onAnswer(answer: Answer): void {
      const copy = copies?.take(log.subject);
      // No responders: the stream either has no leader or does not exist.
      if (answer.kind === "nobody")
        return checkGone(log.stream, (gone) =>
          done(gone ? { kind: "gone" } : { kind: "notStored", why: "the stream has no leader right now" }),
        );
      const outcome = appendOutcome(answer);
      if (outcome.kind === "stored" && !isCopyOf(copy, checked, bytes, outcome.seq))
        void readBack(request, fence, outcome.seq).then(onVerdict);
      else if (outcome.kind === "refused") void checkRefusal(request, outcome.lastSeq).then(onVerdict);
      else done(outcome);
    }
    copies?.expect(log.subject);
    if (log.stream === streams.lease) publishLease(publish, onAnswer);
    else publish(false, onAnswer);
  }
  async function readBack(request: AppendRequest, fence: number, seq: number): Promise<Verdict> {
    const { log, bytes } = request;
    const found = await reader.message({ log, at: "exact", seq, trustsPosition: true });
    if (found.kind !== "message") return { kind: "unknown" };
    const isNext = fenceIn(found.headers) === fence;
    if (found.integrity !== "damaged")
      return isNext && sameBytes(found.record.bytes, bytes) ? { kind: "stored", seq } : { kind: "unknown" };
    onDamaged?.(log);
    // The writers of other streams rely on consecutive sequences, so they must see the message as another record.
    const mayRepeat = isLogStream(log.stream) || log.stream === streams.lease;
    return isNext && mayRepeat ? { kind: "repeat", fence: seq } : checkRefusal(request, seq);
  }
  /** The reported sequence may be damaged itself, or belong to a damaged message. */
  async function checkRefusal({ log, expectedSeq }: AppendRequest, reportedSeq: number): Promise<Verdict> {
    const last = await reader.message({ log, at: "last", seq: 0 });
    if (last.kind === "gone") return last;
    if (last.kind === "unknown") return unreadableEnd;
    if (!isStoredDamaged(last) || !isLogStream(log.stream) || last.record.seq < reportedSeq)
      return { kind: "refused", lastSeq: Math.max(reportedSeq, last.kind === "none" ? 0 : last.record.seq) };
    const before = await reader.recordBefore(log, last.record.seq);
    if (before.kind === "unknown" || before.kind === "gone") return unreadableEnd;
    const lastSeq = before.kind === "none" ? 0 : before.record.seq;
    return lastSeq === expectedSeq ? { kind: "repeat", fence: last.record.seq } : { kind: "refused", lastSeq };
  }
  function readStream(stream: string, done: (outcome: StreamOutcome) => void): void {
    void readStreamState(inbox, stream, times.readTimeoutMs).then(done);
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
    append: (request, done) => append(request, request.expectedSeq, maxRepeats, done),
    read: (request, done) => void reader.record(request).then(done),
    readStream,
    trim(stream, belowSeq) {
      // The server takes a purge at sequence 0 or 1 for a purge of all messages.
      if (belowSeq <= 1) return;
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
