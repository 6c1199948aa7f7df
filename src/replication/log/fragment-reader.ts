// Reads a fragment's log as one sequence: the records on its own subject and those in messages shared with other
// fragments. An anchor is a record on its own subject that says in which shared messages the log continues.
// - A shared record has its anchor's sequence. A log position is thus a sequence on the fragment's subject and an LSN.
// - A read that finds nothing in an earlier segment continues in the next one.
// - A read keeps its ticket through all steps and is answered once.

import type { ActorId, Effects, LogRecord, ReadOutcome, Ticket } from "../../base/kernel/effect.js";
import type { Hash } from "../../base/kernel/hash.js";
import {
  firstKnownSegment,
  groupOfSegment,
  type LogLocation,
  segmentLog,
  segmentOf,
  segmentStart,
  streamSeqOf,
} from "../../base/names/log-segments.js";
import { type FragmentId, streams, subjects } from "../../base/names/subjects.js";
import { decodeRecord, type FragmentRecord, lsnBefore } from "../../data/fragment/record.js";
import type { Anchor, Query, SharedFound } from "./shared-reader.js";

export interface ReaderConfig extends LogSource {
  readonly self: ActorId;
  /** The actor that runs the `SharedReader`. */
  readonly parent: ActorId;
}

export interface FindShared {
  readonly kind: "findShared";
  readonly query: Query;
}

/** The result of a read, or the effects needed to continue it. */
export type ReadStep = ReadOutcome | { readonly kind: "more"; readonly effects: Effects };

/** The log of one fragment. */
export interface LogSource {
  readonly fragment: FragmentId;
  readonly log: LogLocation;
}

interface Read {
  readonly source: LogSource;
  readonly ticket: Ticket;
  readonly want: Query["want"];
  readonly afterSeq: number;
  readonly afterLsn: number;
  /** The segment of the outstanding request. */
  segment: number;
  /** The result from the fragment's own subject, used unless a shared record is found. */
  own: ReadOutcome | undefined;
  query: Query | undefined;
}

export class FragmentReader {
  private readonly reads = new Map<Ticket, Read>();
  /** The last record read that points to shared messages, cached for sequential reads. */
  private anchor: (Anchor & { readonly fragment: FragmentId }) | undefined;

  constructor(
    private readonly config: ReaderConfig,
    private readonly hash: Hash,
  ) {}

  /**
   * Reads the last record of the current segment. With `final`, no shared record can follow it, so an append can safely
   * expect its sequence.
   */
  last(ticket: Ticket, want: "last" | "final"): Effects {
    const read = this.begin(this.config, ticket, want, 0, 0);
    return request(read, "last", segmentStart(this.config.log.segment));
  }

  /** Reads the first record after this log position. `source` selects the log of a fragment merged into this one. */
  next(ticket: Ticket, afterSeq: number, afterLsn: number, source: LogSource = this.config): Effects {
    const read = this.begin(source, ticket, "next", afterSeq, afterLsn);
    return this.anchor?.seq === afterSeq && this.anchor.fragment === source.fragment
      ? this.search(read, this.anchor)
      : this.nextOwn(read);
  }

  /** Converts stream sequences to log sequences. Reads that this reader did not start must be of the current segment. */
  onRead(ticket: Ticket, found: ReadOutcome): ReadStep {
    const read = this.reads.get(ticket);
    const outcome = inSegment(found, read?.segment ?? this.config.log.segment);
    if (read === undefined) return outcome;
    const isAbsent = outcome.kind === "none" || outcome.kind === "gone";
    if (isAbsent && read.own === undefined && read.segment < read.source.log.segment)
      return more(request(read, "next", segmentStart(read.segment + 1) + 1));
    // A cursor can name a segment that this node's view does not have yet.
    if (segmentOf(read.afterSeq) > read.source.log.segment) return this.end(read, { kind: "none" });
    if (outcome.kind === "unknown" || outcome.kind === "gone") return this.end(read, outcome);
    const { record, anchor } = outcome.kind === "record" ? this.examine(read.source, outcome.record) : {};
    const isFirst = read.own === undefined;
    read.own ??= outcome;
    if (read.want !== "next" || !isFirst)
      return anchor === undefined ? this.end(read, read.own) : more(this.search(read, anchor));
    const skipsNothing = read.afterSeq === 0 || (record !== undefined && lsnBefore(record) <= read.afterLsn);
    const mayBeAnchor =
      streamSeqOf(read.afterSeq) > 0 && segmentOf(read.afterSeq) >= firstKnownSegment(read.source.log);
    return skipsNothing || !mayBeAnchor ? this.end(read, outcome) : more(request(read, "exact", read.afterSeq));
  }

  onFound({ query, outcome }: SharedFound): ReadStep {
    const read = this.reads.get(query.ticket);
    // The query came from an earlier shard with the same id.
    if (read?.query !== query) return more([]);
    if (outcome.kind !== "none") return this.end(read, outcome);
    return read.own === undefined ? more(this.nextOwn(read)) : this.end(read, read.own);
  }

  private begin(source: LogSource, ticket: Ticket, want: Read["want"], afterSeq: number, afterLsn: number): Read {
    const read: Read = { source, ticket, want, afterSeq, afterLsn, segment: 0, own: undefined, query: undefined };
    this.reads.set(ticket, read);
    return read;
  }

  private examine(source: LogSource, { seq, bytes, timeMs }: LogRecord): { record?: FragmentRecord; anchor?: Anchor } {
    const decoded = decodeRecord(bytes, this.hash);
    if (!decoded.ok) return {};
    const record = decoded.value;
    if (record.continuation === undefined) return { record };
    const [node = ""] = record.writer.split("/");
    const group = groupOfSegment(source.log, segmentOf(seq)) ?? source.log.group;
    const log = {
      stream: streams.log(group),
      subject: subjects.sharedLog(group, node, record.continuation.replicaSet),
    };
    this.anchor = { ...record.continuation, seq, timeMs, log, fragment: source.fragment };
    return { record, anchor: this.anchor };
  }

  private nextOwn(read: Read): Effects {
    const seq = Math.max(read.afterSeq + 1, segmentStart(firstKnownSegment(read.source.log)));
    return request(read, "next", streamSeqOf(seq) === 0 ? seq + 1 : seq);
  }

  private search(read: Read, anchor: Anchor): Effects {
    const { self, parent } = this.config;
    const { fragment } = read.source;
    read.query = { from: self, ticket: read.ticket, fragment, anchor, want: read.want, afterLsn: read.afterLsn };
    const message: FindShared = { kind: "findShared", query: read.query };
    return [{ kind: "tell", to: parent, message }];
  }

  private end({ ticket }: Read, outcome: ReadOutcome): ReadStep {
    this.reads.delete(ticket);
    return outcome;
  }
}

function request(read: Read, at: "last" | "exact" | "next", seq: number): Effects {
  const { source, ticket } = read;
  read.segment = Math.min(segmentOf(seq), source.log.segment);
  const log = segmentLog(source.fragment, groupOfSegment(source.log, read.segment) ?? source.log.group, read.segment);
  return [{ kind: "readLog", log, at, seq: streamSeqOf(seq), ticket }];
}

function inSegment(outcome: ReadOutcome, segment: number): ReadOutcome {
  if (segment === 0 || outcome.kind !== "record") return outcome;
  return { kind: "record", record: { ...outcome.record, seq: segmentStart(segment) + outcome.record.seq } };
}

function more(effects: Effects): ReadStep {
  return { kind: "more", effects };
}
