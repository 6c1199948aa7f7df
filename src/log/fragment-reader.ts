// Reads a fragment's log as one sequence: the records on its own subject and those in messages shared with other
// fragments. An anchor is a record on its own subject that says in which shared messages the log continues.
// - A shared record has its anchor's sequence. A log position is thus a sequence on the fragment's subject and an LSN.
// - A read keeps its ticket through all steps and is answered once.

import { decodeRecord, type FragmentRecord, lsnBefore } from "../fragment/record.js";
import type { ActorId, Effects, LogRecord, LogSubject, ReadOutcome, Ticket } from "../kernel/effect.js";
import type { Hash } from "../kernel/hash.js";
import { type FragmentId, subjects } from "../names/subjects.js";
import type { Anchor, Query, SharedFound } from "./shared-reader.js";

export interface ReaderConfig {
  readonly fragment: FragmentId;
  readonly group: number;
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
  readonly group: number;
  readonly log: LogSubject;
}

interface Read {
  readonly source: LogSource;
  readonly ticket: Ticket;
  readonly want: Query["want"];
  readonly afterSeq: number;
  readonly afterLsn: number;
  /** The result from the fragment's own subject, used unless a shared record is found. */
  own: ReadOutcome | undefined;
  query: Query | undefined;
}

export class FragmentReader {
  private readonly reads = new Map<Ticket, Read>();
  /** The last record read that points to shared messages, cached for sequential reads. */
  private anchor: (Anchor & { readonly fragment: FragmentId }) | undefined;
  private readonly source: LogSource;

  constructor(
    private readonly config: ReaderConfig,
    log: LogSubject,
    private readonly hash: Hash,
  ) {
    this.source = { fragment: config.fragment, group: config.group, log };
  }

  /**
   * Reads the last record. With `final`, no shared record can follow it, so an append can safely expect its sequence.
   */
  last(ticket: Ticket, want: "last" | "final"): Effects {
    const { source } = this;
    this.reads.set(ticket, { source, ticket, want, afterSeq: 0, afterLsn: 0, own: undefined, query: undefined });
    return [{ kind: "readLog", log: source.log, at: "last", seq: 0, ticket }];
  }

  /** Reads the first record after this log position. `source` selects the log of a fragment merged into this one. */
  next(ticket: Ticket, afterSeq: number, afterLsn: number, source: LogSource = this.source): Effects {
    const read: Read = { source, ticket, want: "next", afterSeq, afterLsn, own: undefined, query: undefined };
    this.reads.set(ticket, read);
    return this.anchor?.seq === afterSeq && this.anchor.fragment === source.fragment
      ? this.search(read, this.anchor)
      : this.nextOwn(read);
  }

  /** Results of reads that this reader did not start are returned unchanged. */
  onRead(ticket: Ticket, outcome: ReadOutcome): ReadStep {
    const read = this.reads.get(ticket);
    if (read === undefined) return outcome;
    if (outcome.kind === "unknown" || outcome.kind === "gone") return this.end(read, outcome);
    const { record, anchor } = outcome.kind === "record" ? this.examine(read.source, outcome.record) : {};
    const isFirst = read.own === undefined;
    read.own ??= outcome;
    if (read.want !== "next" || !isFirst)
      return anchor === undefined ? this.end(read, read.own) : more(this.search(read, anchor));
    const skipsNothing = read.afterSeq === 0 || (record !== undefined && lsnBefore(record) <= read.afterLsn);
    if (skipsNothing) return this.end(read, outcome);
    return more([{ kind: "readLog", log: read.source.log, at: "exact", seq: read.afterSeq, ticket }]);
  }

  onFound({ query, outcome }: SharedFound): ReadStep {
    const read = this.reads.get(query.ticket);
    // The query came from an earlier shard with the same id.
    if (read?.query !== query) return more([]);
    if (outcome.kind !== "none") return this.end(read, outcome);
    return read.own === undefined ? more(this.nextOwn(read)) : this.end(read, read.own);
  }

  private examine(source: LogSource, { seq, bytes, timeMs }: LogRecord): { record?: FragmentRecord; anchor?: Anchor } {
    const decoded = decodeRecord(bytes, this.hash);
    if (!decoded.ok) return {};
    const record = decoded.value;
    if (record.continuation === undefined) return { record };
    const [node = ""] = record.writer.split("/");
    const log = { stream: source.log.stream, subject: subjects.sharedLog(source.group, node) };
    this.anchor = { ...record.continuation, seq, timeMs, log, fragment: source.fragment };
    return { record, anchor: this.anchor };
  }

  private nextOwn({ source, afterSeq, ticket }: Read): Effects {
    return [{ kind: "readLog", log: source.log, at: "next", seq: afterSeq + 1, ticket }];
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

function more(effects: Effects): ReadStep {
  return { kind: "more", effects };
}
