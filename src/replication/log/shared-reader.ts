// Searches shared log messages for a fragment's records, starting from an anchor: the record on the fragment's own
// subject that points to them. A node's shards share reads of the same message.
// - A search ends at a barrier, at the fragment's release or at the last message that the anchor allows.
// - A read cannot prove absence, so a `final` search that reaches the end of the subject appends a barrier, fenced by
// the last message seen.
// - If the log contradicts the index, the log has lost data, and the search restarts without the index.

import { type Bytes, emptyBytes } from "../../base/kernel/bytes.js";
import type {
  ActorId,
  AppendOutcome,
  Effect,
  Effects,
  LogRecord,
  LogSubject,
  ReadOutcome,
  Ticket,
  WorldMessage,
} from "../../base/kernel/effect.js";
import { none } from "../../base/kernel/effect.js";
import type { Hash } from "../../base/kernel/hash.js";
import type { Tickets } from "../../base/kernel/tickets.js";
import type { FragmentId } from "../../base/names/subjects.js";
import type { Continuation } from "../../data/fragment/record.js";
import { type Directory, lineWidth, SharedIndex } from "./shared-index.js";
import { decodeShared, encodeBarrier, released, type SharedMessage } from "./shared-message.js";
import { WatchedSubjects } from "./watched-subjects.js";

/** A record on a fragment's own subject that names the shared messages in which its log continues. */
export interface Anchor extends Continuation {
  readonly seq: number;
  readonly timeMs: number;
  readonly log: LogSubject;
}

export interface Query {
  readonly from: ActorId;
  readonly ticket: Ticket;
  readonly fragment: FragmentId;
  readonly anchor: Anchor;
  /** Which record after `afterLsn` to find: the first, the latest, or the last after fencing out the writer. */
  readonly want: "next" | "last" | "final";
  readonly afterLsn: number;
}

export interface SharedFound {
  readonly kind: "sharedFound";
  readonly query: Query;
  readonly outcome: ReadOutcome;
}

interface Search {
  readonly query: Query;
  /** The sequence of the last message examined. */
  cursor: number;
  index: "unused" | "used" | "distrusted";
  /** The best match so far. It has no bytes if it was found only in the index. */
  found: { readonly seq: number; readonly lsn: number; readonly bytes: Bytes | undefined } | undefined;
  /** A message after `found` was undecodable. It may hold later records, so the end of the log is unknown. */
  undecodable?: boolean;
  refusals: number;
}

/** A log request and the searches that wait for it. */
interface Call {
  readonly key: string;
  readonly kind: "next" | "exact" | "barrier";
  readonly subject: string;
  readonly searches: Search[];
}

/** Rejected barrier appends after which the caller must retry. */
const maxRejections = 16;

export class SharedReader {
  readonly watched = new WatchedSubjects((isKept) => this.index.retain(isKept));
  private index = new SharedIndex();
  private readonly calls = new Map<Ticket, Call>();
  private readonly callsByKey = new Map<string, Call>();

  constructor(
    private readonly tickets: Tickets,
    private readonly hash: Hash,
  ) {}

  /** Indexes a message received from the log. */
  note(subject: string, seq: number, message: SharedMessage): void {
    this.index.note(subject, seq, message);
  }

  /** Clears the index when a stream's sequences may have been reused. */
  forget(): void {
    this.index = new SharedIndex();
  }

  /** Starts a search, whose result is sent as a `sharedFound` message. */
  find(query: Query, index: Search["index"] = "unused"): Effects {
    return this.advance({ query, cursor: query.anchor.afterSeq, index, found: undefined, refusals: 0 });
  }

  /** Returns undefined if the message is not for this reader. */
  on(message: WorldMessage): Effects | undefined {
    if (message.kind !== "logRead" && message.kind !== "appended") return undefined;
    const call = this.calls.get(message.ticket);
    if (call === undefined) return undefined;
    this.calls.delete(message.ticket);
    this.callsByKey.delete(call.key);
    const { searches } = call;
    if (message.kind === "appended") return searches.flatMap((search) => this.onBarrier(search, message.outcome));
    const { outcome } = message;
    if (outcome.kind === "record") return this.onMessage(call, outcome.record);
    if (outcome.kind !== "none") return searches.flatMap((search) => answer(search, outcome));
    return searches.flatMap((search) => (call.kind === "next" ? this.atEnd(search) : this.distrust(search)));
  }

  private advance(search: Search): Effects {
    const { subject } = search.query.anchor.log;
    while (search.index !== "distrusted") {
      const directory = this.index.after(subject, search.cursor);
      if (directory === undefined) break;
      search.index = "used";
      if (isOverAfter(search, directory, undefined)) return this.finish(search);
    }
    return this.call(search, "next", search.cursor + 1);
  }

  private onMessage({ kind, subject, searches }: Call, { seq, bytes }: LogRecord): Effects {
    const decoded = decodeShared(bytes, this.hash);
    const message = decoded.ok ? decoded.value : undefined;
    if (message !== undefined) this.index.keep(subject, seq, message);
    if (kind === "exact") return searches.flatMap((search) => this.pick(search, message));
    const directory = message === undefined ? undefined : this.index.note(subject, seq, message);
    return searches.flatMap((search) => {
      if (search.index === "used" && message?.previousSeq !== search.cursor) return this.distrust(search);
      // If a later record is found, the hash chain shows whether the undecodable message held one of this fragment.
      if (message === undefined) search.undecodable = true;
      search.cursor = seq;
      const isOver = directory !== undefined && isOverAfter(search, directory, message);
      return isOver ? this.finish(search) : this.advance(search);
    });
  }

  private atEnd(search: Search): Effects {
    return search.query.want === "final" ? this.call(search, "barrier", search.cursor) : this.finish(search);
  }

  private onBarrier(search: Search, outcome: AppendOutcome): Effects {
    if (outcome.kind === "stored") return this.finish(search);
    if (outcome.kind !== "refused" || ++search.refusals > maxRejections) return answer(search, { kind: "unknown" });
    if (outcome.lastSeq > search.cursor) return this.advance(search);
    if (search.index === "used") return this.distrust(search);
    // The subject's last sequence has decreased: it was trimmed or truncated.
    search.cursor = outcome.lastSeq;
    search.index = "distrusted";
    return this.atEnd(search);
  }

  private finish(search: Search): Effects {
    const { found, query, undecodable } = search;
    // No record is empty, so the caller treats this like an undecodable record on its own subject.
    if (undecodable === true && query.want !== "next") return answerWith(search, emptyBytes);
    if (found === undefined) return answer(search, { kind: "none" });
    if (found.bytes !== undefined) return answerWith(search, found.bytes);
    const kept = this.index.kept(query.anchor.log.subject, found.seq);
    return kept === undefined ? this.call(search, "exact", found.seq) : this.pick(search, kept);
  }

  private pick(search: Search, message: SharedMessage | undefined): Effects {
    const { query, found } = search;
    const entry = message?.entries.find(({ fragment, lsn }) => fragment === query.fragment && lsn === found?.lsn);
    return entry?.anchorSeq === query.anchor.seq ? answerWith(search, entry.bytes) : this.distrust(search);
  }

  private distrust({ query }: Search): Effects {
    return this.find(query, "distrusted");
  }

  private call(search: Search, kind: Call["kind"], seq: number): Effects {
    const { log } = search.query.anchor;
    const key = `${kind} ${log.subject} ${seq}`;
    const known = this.callsByKey.get(key);
    if (known !== undefined) {
      known.searches.push(search);
      return none;
    }
    const ticket = this.tickets.next();
    const call: Call = { key, kind, subject: log.subject, searches: [search] };
    this.calls.set(ticket, call);
    this.callsByKey.set(key, call);
    const effect: Effect =
      kind === "barrier"
        ? { kind: "append", log, bytes: encodeBarrier(seq, this.hash), expectedSeq: seq, ticket }
        : { kind: "readLog", log, at: kind, seq, ticket };
    return [effect];
  }
}

/** Advances the search by one message and returns whether it is finished. */
function isOverAfter(search: Search, { seq, number, lines }: Directory, message: SharedMessage | undefined): boolean {
  const { fragment, anchor, want, afterLsn } = search.query;
  search.cursor = seq;
  for (let at = 0; at < lines.length; at += lineWidth) {
    if (lines[at] !== fragment || lines[at + 1] !== anchor.seq) continue;
    const lsn = lines[at + 2] ?? released;
    if (lsn === released) return true;
    if (lsn <= afterLsn) continue;
    search.found = { seq, lsn, bytes: message?.entries[at / lineWidth]?.bytes };
    search.undecodable = false;
    if (want === "next") return true;
  }
  return number === 0 || number >= anchor.untilNumber;
}

/** Copies the record so that it does not retain the whole message. */
function answerWith(search: Search, bytes: Bytes): Effects {
  const { seq, timeMs } = search.query.anchor;
  return answer(search, { kind: "record", record: { seq, bytes: bytes.slice(), timeMs, isShared: true } });
}

function answer({ query }: Search, outcome: ReadOutcome): Effects {
  const message: SharedFound = { kind: "sharedFound", query, outcome };
  return [{ kind: "tell", to: query.from, message }];
}
