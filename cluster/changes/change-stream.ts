// The stream that a publisher writes to, and the publisher's state in that stream's metadata.

export interface StreamMessage {
  readonly subject: string;
  readonly id: string;
  /** The message body, as JSON text. */
  readonly body: string;
}

export interface StoredMessage extends StreamMessage {
  readonly seq: number;
}

export type Metadata = Readonly<Record<string, string>>;

export interface StreamState {
  readonly metadata: Metadata;
  readonly firstSeq: number;
  readonly lastSeq: number;
  readonly maxBodyBytes: number;
}

/** Every method rejects if the stream cannot be reached. */
export interface ChangeStream {
  state(): Promise<StreamState>;
  /** Sets these entries and keeps the others. */
  updateMetadata(entries: Metadata): Promise<void>;
  /**
   * Appends the messages if the stream's last sequence is `lastSeq`, and rejects otherwise. After a rejection, some of
   * the messages may have been stored.
   */
  append(messages: readonly StreamMessage[], lastSeq: number): Promise<void>;
  last(subject: string): Promise<StoredMessage | undefined>;
  next(subject: string, afterSeq: number): Promise<StoredMessage | undefined>;
}

export const labels = {
  table: "foreshard.table",
  /** Distinguishes successive publications of one table. Absent in streams created by 0.2. */
  id: "foreshard.id",
  before: "foreshard.before",
  /**
   * State of the initial scan. "wanted": all existing rows must be published. "scanned": they have been, but the
   * changes made during the scan have not.
   */
  past: "foreshard.past",
  /** The checkpoint: all changes up to `cursor` are in the stream at or before sequence `upTo`. */
  cursor: "foreshard.cursor",
  upTo: "foreshard.upTo",
  /** Every row of the table has a message at or after this sequence. */
  completeFrom: "foreshard.completeFrom",
  /**
   * Sequence of the `ready` message that ended the last scan. Set only if the stream had by then dropped the scan's
   * `begin` message.
   */
  truncatedAt: "foreshard.truncatedAt",
} as const;
