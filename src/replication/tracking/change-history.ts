// A node's change history: the summaries of the records that it has applied, or received with a copy.
// - The history belongs to no replica, and any part of it may be missing. Readers follow the hash chain, so they notice
//   gaps and never use the records of an abandoned history.
// - Entries are appended to the newest generation. The limits on age and size remove whole generations, without reads.

import * as z from "zod";
import { type Bytes, joinBytes, sameBytes } from "../../base/kernel/bytes.js";
import { type Effects, none, type StoreClear, type StoreSpan, type StoreWrite } from "../../base/kernel/effect.js";
import { pack, unpack } from "../../base/kernel/msgpack.js";
import type { FragmentId } from "../../base/names/subjects.js";
import { generationsKey, historyKey } from "../../data/fragment/layout.js";
import { type Store, spanOf } from "../../data/fragment/store.js";
import { type LogPoint, readSummaries } from "./summary.js";
import { trackingTuning } from "./tuning.js";

const { retention, pages } = trackingTuning;

const generation = z.object({ id: z.int(), bytes: z.number(), startedMs: z.number().nullable() });
type Generation = z.output<typeof generation>;

/** Consecutive summaries, newest first. */
export interface Page {
  readonly fragment: FragmentId;
  readonly firstLsn: number;
  readonly lastLsn: number;
  readonly bytes: Bytes;
}

export class ChangeHistory {
  /** Records from before this wall-clock time are not worth keeping. */
  horizonMs = 0;
  /** The size when the process started. */
  readonly initialBytes: number;
  private open: Generation;
  /** Oldest first. */
  private readonly closed: Generation[];
  private unsavedBytes = 0;

  constructor(store: Store) {
    const value = store.get(generationsKey);
    const unpacked = value && unpack(value);
    this.closed = z.array(generation).safeParse(unpacked?.ok ? unpacked.value : []).data ?? [];
    this.open = this.closed.pop() ?? { id: 0, bytes: 0, startedMs: null };
    this.initialBytes = this.bytes;
  }

  get bytes(): number {
    return this.closed.reduce((sum, { bytes }) => sum + bytes, this.open.bytes);
  }

  append(prefix: number, { fragment, firstLsn, lastLsn, bytes }: Page): StoreWrite {
    const key = historyKey(this.open.id, prefix, fragment, firstLsn, lastLsn);
    const size = key.length + bytes.length + retention.entryBytes;
    this.open.bytes += size;
    this.unsavedBytes += size;
    return { key, value: bytes };
  }

  /** Where `readPage` may find the summaries up to `point`, newest generation first. Pages may overlap. */
  spansUpTo(prefix: number, { fragment, lsn }: LogPoint): readonly StoreSpan[] {
    return [...this.closed, this.open].reverse().map(({ id }) => {
      const keys = { from: historyKey(id, prefix, fragment, 0), to: historyKey(id, prefix, fragment, lsn + 1) };
      return spanOf(keys, 2 * pages.maxSummaries, 4 * pages.maxBytes, true);
    });
  }

  keysOfTable(prefix: number): readonly StoreClear[] {
    return [...this.closed, this.open].map(({ id }) => ({
      from: historyKey(id, prefix, 0, 0),
      to: historyKey(id, prefix + 1, 0, 0),
    }));
  }

  /** Applies the limits. Call regularly. */
  trim(wallMs: number, maxAgeMs: number, maxBytes: number): Effects {
    const { open, closed } = this;
    this.horizonMs = wallMs - maxAgeMs;
    const hasStarted = open.startedMs === null && open.bytes > 0;
    if (hasStarted) open.startedMs = wallMs;
    const spanMs = maxAgeMs / retention.generations;
    if (open.bytes >= maxBytes / retention.generations || wallMs - (open.startedMs ?? wallMs) >= spanMs) {
      closed.push(open);
      this.open = { id: open.id + 1, bytes: 0, startedMs: null };
    }
    const clears: StoreClear[] = [];
    for (let oldest = closed[0]; oldest !== undefined; oldest = closed[0]) {
      const isExpired = (oldest.startedMs ?? 0) + spanMs < this.horizonMs;
      if (!isExpired && this.bytes <= maxBytes && closed.length < retention.maxGenerations) break;
      clears.push({ from: historyKey(oldest.id, 0, 0, 0), to: historyKey(oldest.id + 1, 0, 0, 0) });
      closed.shift();
    }
    if (!hasStarted && this.open === open && clears.length === 0 && this.unsavedBytes < retention.unsavedBytes)
      return none;
    this.unsavedBytes = 0;
    return [{ kind: "commit", writes: [{ key: generationsKey, value: pack([...closed, this.open]) }], clears }];
  }
}

/** The summaries in `span` that lead to `point`, newest first. Empty if that record is not there. */
export function readPage(store: Store, span: StoreSpan, point: LogPoint): Bytes {
  const found: Bytes[] = [];
  let { hash } = point;
  let [size, entries, scanned] = [0, 0, 0];
  for (const { value } of store.range(span.from, span.to, true)) {
    for (const summary of readSummaries(value)) {
      if (!sameBytes(summary.hash, hash)) continue;
      size += summary.bytes.length;
      if (found.length >= pages.maxSummaries || (found.length > 0 && size > pages.maxBytes)) return joinBytes(...found);
      found.push(summary.bytes);
      hash = summary.previousHash;
    }
    scanned += value.length;
    if (++entries >= span.maxEntries || scanned >= span.maxBytes) break;
  }
  return joinBytes(...found);
}
