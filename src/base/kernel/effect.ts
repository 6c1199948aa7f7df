// The actor contract: a step takes one message and returns effects, whose results arrive as messages.
// - A step never awaits, reads a clock, generates its own randomness or performs I/O.
// - The effects of a step are executed in order, and `tell` messages are delivered in order.
// A result carries the ticket of its effect and may never arrive (after a crash). An actor that needs a timeout also
// sets a `wake` timer.

import type { Context, Message } from "./context.js";
import type { Fault } from "./fault.js";

/** Names an actor inside one host, e.g. `node`, `shard/64`, `leader/0`. */
export type ActorId = string;
/** A correlation id, unique among the actor's pending effects. Results with stale tickets are dropped. */
export type Ticket = number;
/** Names one request that waits for a reply; opaque to actors. */
export type ReplyTo = { readonly reply: string | number };

/**
 * Links an outgoing request to a traced incoming one. `place` locates the traced operation in the body; without it, the
 * trace covers the whole body.
 */
export interface OnBehalf {
  readonly trace: string;
  readonly place?: readonly [part: number, index: number];
}

/** A subject in a NATS stream. A data log subject belongs to one fragment, or is shared by one node's primaries. */
export interface LogSubject {
  readonly stream: string;
  readonly subject: string;
}

export type AppendOutcome =
  | { readonly kind: "stored"; readonly seq: number }
  /** Wrong last sequence: the subject's last is `lastSeq` (0 when empty). */
  | { readonly kind: "refused"; readonly lastSeq: number }
  /** Certainly not stored (no responders, a conflicting append is in flight, ingest queue full). */
  | { readonly kind: "notStored"; readonly why: string }
  /** The stream is at its limit or the disk is full: not stored. */
  | { readonly kind: "full"; readonly why: string }
  /** The message exceeds the servers' size limit. It was not stored, and retrying cannot help. */
  | { readonly kind: "tooLarge"; readonly why: string }
  /** The stream does not exist any more. */
  | { readonly kind: "gone" }
  /** Timeout or disconnect. The record may have been stored, or may be stored later. */
  | { readonly kind: "unknown" };

export interface LogRecord {
  readonly seq: number;
  readonly bytes: Uint8Array;
  /** The server's timestamp of the record, in milliseconds since 1970. */
  readonly timeMs: number;
  /**
   * The record came from a message shared by several fragments. `seq` is then that of the record on the fragment's own
   * subject that points to the shared messages (see `log/fragment-reader.ts`).
   */
  readonly isShared?: true;
  /** The stream sequence that its append expected, if any. Only set when the last record of a log is read. */
  readonly fence?: number;
}

export type ReadOutcome =
  | { readonly kind: "record"; readonly record: LogRecord }
  /** No record was found. For `last`, the subject is empty; for `next`, there is none at or after the sequence. */
  | { readonly kind: "none" }
  | { readonly kind: "gone" }
  | { readonly kind: "unknown" };

export interface StreamState {
  readonly firstSeq: number;
  /** When the server stored the first message, in milliseconds since 1970. */
  readonly firstMs?: number | undefined;
  /** The last sequence assigned, even if that message was deleted; 0 if nothing was ever stored. */
  readonly lastSeq: number;
  readonly messages: number;
  readonly bytes: number;
  /** The stream's creation time according to the server. It changes if the stream is recreated. */
  readonly created: string;
}

export type StreamOutcome =
  { readonly kind: "state"; readonly state: StreamState } | { readonly kind: "gone" } | { readonly kind: "unknown" };

export interface VersionSurvey {
  /** The processes that follow the stream, with their protocol versions; undefined if they could not be listed. */
  readonly readers: readonly { readonly name: string; readonly version: number }[] | undefined;
  /** Supervisors below this protocol version fail to start; 0 if none is recorded or it could not be read. */
  readonly requiredVersion: number;
}

/** One change of the node's store: `value` undefined deletes. */
export interface StoreWrite {
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
}
/** Deletes every key in [from, to), before the `writes` of the same commit are applied. */
export interface StoreClear {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
}

/** The first entries of a key range, up to and including the one that reaches either limit. */
export interface StoreSpan extends StoreClear {
  readonly reverse: boolean;
  readonly maxEntries: number;
  /** Counts the uncompressed values. */
  readonly maxBytes: number;
  /** For index entries: only those of the rows at these positions are needed. */
  readonly rows?: { readonly from: Uint8Array; readonly to: Uint8Array | undefined } | undefined;
}

/** The files are complete and verified once `bytes` has reached `totalBytes`. After a failure, they are deleted. */
export type FetchProgress = { readonly bytes: number; readonly totalBytes: number } | { readonly failure: string };

/** Files from another node or a client, with all `rows` and their index entries. The commit that adds them must clear `rows`. */
export interface ReceivedFiles {
  readonly name: string;
  readonly rows: StoreClear;
}
/** A read that an actor is about to make: one key, or a span. */
export type StoreRead = Uint8Array | StoreSpan;

export type Level = "debug" | "info" | "warn" | "error";

export type Effect =
  /** Append fenced by the subject's last sequence (0 = the subject must be empty). Answer: `appended`. */
  | {
      readonly kind: "append";
      readonly log: LogSubject;
      readonly bytes: Uint8Array;
      readonly expectedSeq: number;
      readonly ticket: Ticket;
    }
  /** Reads the subject's last record, the one at `seq`, or the first at or after `seq`. Answer: `logRead`. */
  | {
      readonly kind: "readLog";
      /** With `exact`, the subject `>` matches any. */
      readonly log: LogSubject;
      readonly at: "last" | "exact" | "next";
      readonly seq: number;
      /** A busy host may delay the read. */
      readonly background?: boolean;
      readonly ticket: Ticket;
    }
  /** Requests a stream's state, which arrives as a `streamRead` message. `create` first creates a missing log stream. */
  | { readonly kind: "readStream"; readonly stream: string; readonly create?: boolean; readonly ticket: Ticket }
  /** Requests the protocol versions of a stream's readers, which arrive as a `versionsSurveyed` message. */
  | { readonly kind: "surveyVersions"; readonly stream: string; readonly ticket: Ticket }
  /** Drop everything below `belowSeq` from the head of the stream. Best effort; no answer. */
  | { readonly kind: "trimStream"; readonly stream: string; readonly belowSeq: number }
  /**
   * Tails a stream from `fromSeq`: `followed` for each record in order, `followNews` when idle, reset or lost. Replaces
   * this actor's earlier follow of the stream. With `subjects`, only their records are delivered.
   */
  | {
      readonly kind: "follow";
      readonly stream: string;
      readonly fromSeq: number;
      readonly subjects?: readonly string[];
      /** The actor tolerates a stalled consumer or detects it itself, so the runtime checks less often. */
      readonly isRelaxed?: boolean;
    }
  /** Replaces the consumer of a followed stream, from the last delivered record on. Without `subjects`, selects all. */
  | { readonly kind: "refilter"; readonly stream: string; readonly subjects?: readonly string[] }
  | { readonly kind: "unfollow"; readonly stream: string }
  /** Something on this host waits for log records, so they must not be held back for batching (`log/pull-pace.ts`). */
  | { readonly kind: "expedite" }
  /** Sends a message to another actor on this host. Delivery is in order and at most once. */
  | { readonly kind: "tell"; readonly to: ActorId; readonly message: object }
  /** Delivered to subscribers at most once, without a reply. */
  | { readonly kind: "publish"; readonly subject: string; readonly body: unknown }
  /** Sends a NATS request. The outcome arrives as an `answered` message. */
  | {
      readonly kind: "ask";
      readonly subject: string;
      readonly body: unknown;
      readonly timeoutMs: number;
      readonly ticket: Ticket;
      /** Set only for traced requests. A runtime without tracing may ignore it. */
      readonly behalf?: readonly OnBehalf[];
      /** The reply may overtake queued messages. */
      readonly urgent?: boolean;
    }
  /** Replies to a request. With `after`, the reply is withheld until a `settle` effect names that id (I1). */
  | { readonly kind: "reply"; readonly to: ReplyTo; readonly body: unknown; readonly after?: Ticket }
  /** Sends the replies that were withheld for `ticket`. If `fault` is set, it replaces each of them. */
  | { readonly kind: "settle"; readonly ticket: Ticket; readonly fault?: Fault }
  /** A store transaction, visible from the next step. With a ticket, `committed` reports when it is durable. */
  | {
      readonly kind: "commit";
      readonly writes: readonly StoreWrite[];
      readonly clears?: readonly StoreClear[];
      readonly ticket?: Ticket;
      /** The actor is waiting for this commit, so the flush should not be delayed for batching. */
      readonly soon?: boolean;
      /** Unlike the writes, their rows may be visible only once the commit is durable. */
      readonly files?: ReceivedFiles;
    }
  /** Lets another node fetch the files of these rows, as of this actor's commits so far. */
  | { readonly kind: "offerFiles"; readonly name: string; readonly rows: StoreClear }
  /** Fetches up to `maxBytes` more of the files that a node offers. Answer: `answered`, with a `FetchProgress`. */
  | {
      readonly kind: "fetchFiles";
      readonly source: string;
      readonly name: string;
      readonly maxBytes: number;
      readonly ticket: Ticket;
    }
  /** Lets a client send files under this name. They are deleted if no commit takes them soon afterwards. */
  | { readonly kind: "acceptUpload"; readonly name: string }
  /** Answer: `answered`, with whether those files are complete and verified. */
  | { readonly kind: "findUpload"; readonly name: string; readonly ticket: Ticket }
  /**
   * Loads `reads` into the store's cache, concurrently and off the event loop. Answer: `prefetched`, even if a read
   * fails. `background` reads share the host's I/O budget and yield to the others.
   */
  | {
      readonly kind: "prefetch";
      readonly reads: readonly StoreRead[];
      readonly background: boolean;
      readonly ticket: Ticket;
    }
  /**
   * Runs a job on another thread. Answer: `computed`. With `onStore`, the job reads a snapshot containing exactly this
   * actor's commits so far, and fails if that is not available in time.
   */
  | {
      readonly kind: "compute";
      readonly job: string;
      readonly input: unknown;
      readonly ticket: Ticket;
      readonly onStore?: boolean;
    }
  /** Arms (or re-arms) the timer `name`; it fires `woke` once. If `urgent`, that may overtake queued messages. */
  | {
      readonly kind: "wake";
      readonly name: string;
      readonly afterMs: number;
      readonly urgent?: boolean;
    }
  | { readonly kind: "unwake"; readonly name: string }
  | { readonly kind: "spawn"; readonly id: ActorId; readonly actor: Actor }
  /** Stops an actor on this host, along with its timers, subscriptions and held replies. */
  | { readonly kind: "stop"; readonly id: ActorId }
  /** Structured log line; never secrets or documents. */
  | {
      readonly kind: "log";
      readonly level: Level;
      readonly event: string;
      readonly fields?: Readonly<Record<string, unknown>>;
    };

export type Effects = readonly Effect[];
export const none: Effects = [];

/** Messages that the runtime may deliver to any actor. */
export type WorldMessage =
  | { readonly kind: "appended"; readonly ticket: Ticket; readonly outcome: AppendOutcome }
  | { readonly kind: "logRead"; readonly ticket: Ticket; readonly outcome: ReadOutcome }
  | { readonly kind: "streamRead"; readonly ticket: Ticket; readonly outcome: StreamOutcome }
  | { readonly kind: "versionsSurveyed"; readonly ticket: Ticket; readonly survey: VersionSurvey }
  /** The next record of a followed stream. `pending`: how many more the server knew of when it sent this. */
  | {
      readonly kind: "followed";
      readonly stream: string;
      readonly subject: string;
      readonly record: LogRecord;
      readonly pending: number;
    }
  /**
   * - `idle`: no new records; `lastSeq` is the stream's last.
   * - `regressed`: the stream lost delivered records; reading restarts at its first.
   * - `recreated`: a new stream has the same name; reading restarts.
   * - `gone`: no such stream; retries continue.
   */
  | {
      readonly kind: "followNews";
      readonly stream: string;
      readonly news: "idle" | "regressed" | "recreated" | "gone";
      readonly lastSeq: number;
      readonly created: string;
    }
  | { readonly kind: "answered"; readonly ticket: Ticket; readonly outcome: AskOutcome }
  | { readonly kind: "committed"; readonly ticket: Ticket; readonly fault?: Fault }
  | {
      readonly kind: "computed";
      readonly ticket: Ticket;
      readonly outcome: { readonly ok: true; readonly output: unknown } | { readonly ok: false; readonly fault: Fault };
    }
  | { readonly kind: "woke"; readonly name: string }
  /** A child actor threw and was stopped. Its parent decides how to recover. */
  | { readonly kind: "childFailed"; readonly id: ActorId; readonly error: string };

/** The answer to `prefetch`, which only a node receives. */
export interface Prefetched {
  readonly kind: "prefetched";
  readonly ticket: Ticket;
}

export type AskOutcome =
  | { readonly kind: "answer"; readonly body: unknown }
  /** The subject has no responders. */
  | { readonly kind: "nobody" }
  | { readonly kind: "timeout" };

/** A request that came in over a subject the host subscribed for the actor. */
export interface Request {
  readonly kind: "request";
  readonly subject: string;
  /** Decoded msgpack or JSON, not yet checked. */
  readonly body: unknown;
  readonly from: ReplyTo;
  /** The caller, as identified by the NATS server; empty for requests within the cluster's own account (CORE). */
  readonly user: string;
  /** Monotonic time at which the host received the request. */
  readonly arrivedAtMs?: number;
  /** Opaque trace handle. The actor passes it on with the requests that it sends for this one. */
  readonly trace?: string;
}

export interface Actor<M extends Message = never> {
  /** Maximum queued requests. Further ones are rejected with OVERLOADED. */
  readonly mailboxLimit: number;
  step(message: M, context: Context): Effects;
}
