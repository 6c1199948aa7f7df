// Caches the directories of shared messages, and recently read messages, so that a search need not read each one.
// - A directory is keyed by the sequence of the preceding message, so a traversal skips none.
// - The oldest entries are evicted and can be read from the log again.

import { entryBytes, type SharedMessage } from "./shared-message.js";

export interface Directory {
  readonly seq: number;
  readonly number: number;
  /** The `fragment`, `anchorSeq` and `lsn` of each entry, flattened to avoid many long-lived objects. */
  readonly lines: readonly number[];
}

export const lineWidth = 3;
/** Cache size limits. Each covers both the current and the previous generation of its cache. */
const directoriesBytes = 4 * 1024 * 1024;
const messagesBytes = 8 * 1024 * 1024;
const overheadBytes = 200;

function directoryOf(seq: number, { number, entries }: SharedMessage): Directory {
  const lines: number[] = [];
  for (const { fragment, anchorSeq, lsn } of entries) lines.push(fragment, anchorSeq, lsn);
  return { seq, number, lines };
}

export class SharedIndex {
  private readonly directories = new Cache<Directory>(directoriesBytes);
  private readonly messages = new Cache<SharedMessage>(messagesBytes);

  note(subject: string, seq: number, message: SharedMessage): Directory {
    const directory = directoryOf(seq, message);
    this.directories.set(subject, message.previousSeq, directory, directory.lines.length * 8);
    return directory;
  }

  after(subject: string, seq: number): Directory | undefined {
    return this.directories.get(subject, seq);
  }

  /** Drops the entries of all other subjects. */
  retain(isKept: (subject: string) => boolean): void {
    this.directories.retain(isKept);
    this.messages.retain(isKept);
  }

  /** Caches a message, because other fragments are likely to read their records from it. */
  keep(subject: string, seq: number, message: SharedMessage): void {
    const size = message.entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
    this.messages.set(subject, seq, message, size);
  }

  kept(subject: string, seq: number): SharedMessage | undefined {
    return this.messages.get(subject, seq);
  }
}

/** A cache of two generations. When the young one is full, the old one is discarded. */
class Cache<T> {
  private young = new Map<string, Map<number, T>>();
  private old = new Map<string, Map<number, T>>();
  private youngBytes = 0;

  constructor(private readonly maxBytes: number) {}

  get(subject: string, seq: number): T | undefined {
    return this.young.get(subject)?.get(seq) ?? this.old.get(subject)?.get(seq);
  }

  retain(isKept: (subject: string) => boolean): void {
    for (const generation of [this.young, this.old])
      for (const subject of generation.keys()) if (!isKept(subject)) generation.delete(subject);
  }

  set(subject: string, seq: number, value: T, sizeBytes: number): void {
    if (this.youngBytes > this.maxBytes / 2) {
      this.old = this.young;
      this.young = new Map();
      this.youngBytes = 0;
    }
    this.youngBytes += sizeBytes + overheadBytes;
    this.young.set(subject, (this.young.get(subject) ?? new Map<number, T>()).set(seq, value));
  }
}
