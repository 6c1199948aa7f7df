// Reads the records of a log subject.
// - A message that was damaged on its way to JetStream is stored, but its writer never reports it as stored. Fragment
//   logs omit it. Other streams show it as an empty record, because their readers count sequences.
// - Reads go to the stream leader (no direct get). A deposed leader may still reply, so a read proves presence, never
//   absence.

import { emptyBytes } from "../../src/base/kernel/bytes.js";
import type { LogSubject, ReadOutcome } from "../../src/base/kernel/effect.js";
import { isLogStream } from "../../src/base/names/subjects.js";
import { fenceIn } from "./checksum.js";
import type { Inbox } from "./inbox.js";
import { type MessageOutcome, readMessage, type StoredMessage } from "./stream-reads.js";

export interface ReadRequest {
  readonly log: LogSubject;
  readonly at: "last" | "exact" | "next";
  readonly seq: number;
  /** The caller only inspects the bytes, so an intact record is not read twice to confirm its position. */
  readonly trustsPosition?: boolean;
}

export function isStoredDamaged(found: MessageOutcome): found is StoredMessage & { integrity: "damaged" } {
  return found.kind === "message" && found.integrity === "damaged";
}

export class LogReader {
  constructor(
    private readonly inbox: Inbox,
    private readonly timeoutMs: number,
  ) {}

  async record(request: ReadRequest): Promise<ReadOutcome> {
    const { log, at } = request;
    let found = await this.message(request);
    if (at === "next" && isLogStream(log.stream))
      while (isStoredDamaged(found)) found = await this.message({ ...request, seq: found.record.seq + 1 });
    if (found.kind !== "message") return found;
    const { record } = found;
    const fence = at === "last" && isLogStream(log.stream) ? fenceIn(found.headers) : undefined;
    if (found.integrity !== "damaged") return { kind: "record", record: fence ? { ...record, fence } : record };
    if (!isLogStream(log.stream)) return { kind: "record", record: { ...record, bytes: emptyBytes } };
    return at === "last" ? this.recordBefore(log, record.seq) : { kind: "none" };
  }

  /** Includes damaged messages. A message on another subject counts as not found. */
  async message({ log: { stream, subject }, at, seq, trustsPosition }: ReadRequest): Promise<MessageOutcome> {
    const query = at === "last" ? { last_by_subj: subject } : at === "exact" ? { seq } : { seq, next_by_subj: subject };
    const found = await readMessage(this.inbox, stream, query, this.timeoutMs, trustsPosition);
    return found.kind === "message" && subject !== ">" && found.subject !== subject ? { kind: "none" } : found;
  }

  /** The last undamaged record before the subject's message at `seq`. */
  async recordBefore(log: LogSubject, seq: number): Promise<ReadOutcome> {
    let found = await this.messageBefore(log, seq);
    while (isStoredDamaged(found)) found = await this.messageBefore(log, found.record.seq);
    return found.kind === "message" ? { kind: "record", record: found.record } : found;
  }

  /** JetStream reads only forwards, so this steps back by doubling distances, and then bisects. */
  private async messageBefore(log: LogSubject, seq: number): Promise<MessageOutcome> {
    let best: MessageOutcome = { kind: "none" };
    let [low, high] = [1, seq];
    for (let step = 1; low < high; step *= 2) {
      const from = Math.max(high - step, Math.floor((low + high) / 2));
      const found = await this.message({ log, at: "next", seq: from });
      // A server that does not even have the message at `seq` is behind.
      if (found.kind !== "message") return { kind: "unknown" };
      if (found.record.seq >= high) high = from;
      else [best, low] = [found, found.record.seq + 1];
    }
    return best;
  }
}
