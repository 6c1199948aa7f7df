// Reads messages and the state of streams through the JetStream API, whose requests and replies have no checksums.
// Invariant: a result is either proved by the record's own checksum, or confirmed by a second reply.

import { sameBytes } from "../../src/base/kernel/bytes.js";
import type { LogRecord, StreamOutcome } from "../../src/base/kernel/effect.js";
import { fieldsOf } from "../../src/base/kernel/fields.js";
import { fenceIn, type Integrity, recordIntegrity } from "./checksum.js";
import type { Inbox } from "./inbox.js";
import { type ApiAnswer, callApiLater, jsErrors, numberOf, stringOf } from "./jetstream.js";
import { createdOf } from "./stream-identity.js";

export interface MessageQuery {
  readonly seq?: number;
  readonly next_by_subj?: string;
  readonly last_by_subj?: string;
}

export interface StoredMessage {
  readonly kind: "message";
  readonly subject: string;
  readonly record: LogRecord;
  readonly headers: string;
  readonly integrity: Integrity;
}

export type MessageOutcome = StoredMessage | { readonly kind: "none" } | { readonly kind: "gone" } | typeof unknown;

const unknown = { kind: "unknown" } as const;
const maxReads = 8;
/** Readers skip a message that is stored damaged, so that finding needs more evidence than others. */
const readsToProveDamage = 3;

/** With `trustsPosition`, one read of an intact record suffices, although its sequence and time may be damaged. */
export async function readMessage(
  inbox: Inbox,
  stream: string,
  query: MessageQuery,
  timeoutMs: number,
  trustsPosition = false,
): Promise<MessageOutcome> {
  let candidate: MessageOutcome = unknown;
  let votes = 0;
  const read = async (asked: MessageQuery): Promise<MessageOutcome> =>
    messageOutcome(await callApiLater(inbox, `STREAM.MSG.GET.${stream}`, asked, timeoutMs));
  // Both replies are requested at once, or a reader that is catching up would be slower than the log's writer.
  const requested = trustsPosition || query.last_by_subj !== undefined ? [] : [read(query), read(query)];
  for (let reads = 0; reads < maxReads; reads++) {
    // The last message of a busy subject changes between two reads.
    const asked: MessageQuery =
      query.last_by_subj !== undefined && candidate.kind === "message" ? { seq: candidate.record.seq } : query;
    const found = await (requested.shift() ?? read(asked));
    if (found.kind === "unknown") return found;
    if (trustsPosition && found.kind === "message" && isProved(found, query)) return found;
    const agrees = isSame(candidate, found);
    votes = agrees ? votes + 1 : 1;
    candidate = agrees || asked === query ? found : unknown;
    if (votes >= (found.kind === "message" && found.integrity === "damaged" ? readsToProveDamage : 2)) return found;
  }
  return unknown;
}

/** The fence names the subject's previous message, so it shows that the read skipped none. */
function isProved(
  { integrity, headers, subject, record }: StoredMessage,
  { seq, next_by_subj }: MessageQuery,
): boolean {
  if (integrity !== "intact" || seq === undefined) return false;
  if (next_by_subj === undefined) return record.seq === seq;
  return subject === next_by_subj && (fenceIn(headers) ?? seq) < seq && seq <= record.seq;
}

function isSame(a: MessageOutcome, b: MessageOutcome): boolean {
  if (a.kind !== "message" || b.kind !== "message") return a.kind === b.kind;
  return (
    a.subject === b.subject &&
    a.headers === b.headers &&
    a.record.seq === b.record.seq &&
    a.record.timeMs === b.record.timeMs &&
    sameBytes(a.record.bytes, b.record.bytes)
  );
}

function messageOutcome(answer: ApiAnswer): MessageOutcome {
  if (answer.kind === "error") {
    if (answer.error.errCode === jsErrors.noMessage) return { kind: "none" };
    return answer.error.errCode === jsErrors.streamNotFound ? { kind: "gone" } : unknown;
  }
  if (answer.kind !== "ok") return unknown;
  const message = fieldsOf(answer.body.message);
  const subject = stringOf(message.subject);
  if (subject === "") return unknown;
  const headers = Buffer.from(stringOf(message.hdrs), "base64").toString("latin1");
  const bytes = new Uint8Array(Buffer.from(stringOf(message.data), "base64"));
  const record = { seq: numberOf(message.seq), bytes, timeMs: Date.parse(stringOf(message.time)) };
  return { kind: "message", subject, record, headers, integrity: recordIntegrity(subject, headers, bytes) };
}

/**
 * A busy stream changes between replies, so a state is also accepted if it lies between those before and after it.
 * A first reply for which `isExpected` holds is not confirmed.
 */
export async function readStreamState(
  inbox: Inbox,
  stream: string,
  timeoutMs: number,
  isExpected = (_outcome: StreamOutcome): boolean => false,
): Promise<StreamOutcome> {
  let before: StreamOutcome = unknown;
  let candidate: StreamOutcome = unknown;
  for (let reads = 0; reads < maxReads; reads++) {
    const after = streamOutcome(await callApiLater(inbox, `STREAM.INFO.${stream}`, undefined, timeoutMs));
    if (after.kind === "unknown" || (reads === 0 && isExpected(after))) return after;
    if (mayPrecede(candidate, after) && (mayPrecede(after, candidate) || mayPrecede(before, candidate)))
      return candidate;
    before = candidate;
    candidate = after;
  }
  return unknown;
}

function mayPrecede(a: StreamOutcome, b: StreamOutcome): boolean {
  if (a.kind !== "state" || b.kind !== "state") return a.kind === b.kind;
  return (
    a.state.created === b.state.created && a.state.firstSeq <= b.state.firstSeq && a.state.lastSeq <= b.state.lastSeq
  );
}

function streamOutcome(answer: ApiAnswer): StreamOutcome {
  if (answer.kind === "error")
    return answer.error.errCode === jsErrors.streamNotFound ? { kind: "gone" } : { kind: "unknown" };
  if (answer.kind !== "ok") return { kind: "unknown" };
  const state = fieldsOf(answer.body.state);
  const created = createdOf(answer.body);
  if (created === "") return { kind: "unknown" };
  return {
    kind: "state",
    state: {
      firstSeq: numberOf(state.first_seq),
      firstMs: Date.parse(String(state.first_ts)),
      lastSeq: numberOf(state.last_seq),
      messages: numberOf(state.messages),
      bytes: numberOf(state.bytes),
      created,
    },
  };
}
