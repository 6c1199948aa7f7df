// The journal: the view of a fragment's log from which a backup derives commit times. Unlike the change
// feed, it shows when each record was written, the locks that it took and released, and splits and merges.
// Nodes encode pages of it, routers pass them on, and the backup decodes them.

import * as z from "zod";
import type { Bytes } from "../../base/kernel/bytes.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import { pack, unpackInPlace } from "../../base/kernel/msgpack.js";
import type { FragmentId } from "../../base/names/subjects.js";
import { isLegacyLockChange } from "../legacy/lock-entries.js";
import type { KeyedTable } from "../table/key.js";
import { lockModeOf } from "./lock-entry.js";
import { type FragmentRecord, lsnBefore, versionOf } from "./record.js";

/** `locks` omits the rows. */
export const journalDetails = ["rows", "locks"] as const;
export type JournalDetail = (typeof journalDetails)[number];

const bytes = z.custom<Bytes>((value) => value instanceof Uint8Array);
/** A null document is a deletion. */
const row = z.tuple([z.literal("row"), bytes, z.number(), bytes.nullable()]);
/** The position is that of the lock entry, which names the row and the transaction. */
const lock = z.tuple([z.enum(["read", "write", "unlock"]), bytes]);
const entry = z.object({
  /** Null for a record that has no time. */
  timeMs: z.number().nullable(),
  events: z.array(z.union([row, lock])),
  /** The transactions that this record shows to have committed. */
  commits: z.array(z.string()).optional(),
  /** A fragment whose log continues this record. */
  child: z.number().optional(),
  /** A fragment whose log this record continues. */
  absorbed: z.number().optional(),
});
/** The LSN and hash of a record. */
const link = z.tuple([z.number(), bytes]);
const page = z.object({
  fragment: z.number(),
  /** The node's time. If the page ends the log, it includes every record that was acknowledged by then. */
  timeMs: z.number(),
  /** Set if the page begins with the first record of a new table's fragment. */
  createdMs: z.number().nullable(),
  entries: z.array(entry),
  /** The record that precedes the page, and the last one that it covers. Null if the node does not know them. */
  chain: z.object({ after: link, last: link }).nullable(),
  /** The table is about to be dropped, and the drop waits for the backup's next report. */
  isDropping: z.boolean().optional(),
});

export type JournalEntry = z.output<typeof entry>;
export type JournalPage = z.output<typeof page>;

const maxPageBytes = 64 * 1024;
const eventBytes = 24;

/** Collects one page. */
export class JournalBuffer {
  private readonly entries: JournalEntry[] = [];
  private createdMs: number | null = null;
  private bytes = 0;
  private chain: JournalPage["chain"] = null;

  constructor(
    private readonly table: KeyedTable,
    readonly detail: JournalDetail,
    private readonly wantedBytes = maxPageBytes,
  ) {}

  get isFull(): boolean {
    return !this.isEmpty && this.bytes >= this.wantedBytes;
  }

  get isEmpty(): boolean {
    return this.entries.length === 0;
  }

  /** Returns false if the record must wait for the next page. */
  add(record: FragmentRecord): boolean {
    const next = entryOf(record, this.table, this.detail);
    const size = next?.events.reduce((sum, event) => sum + sizeOf(event), eventBytes) ?? 0;
    if (this.isFull || (!this.isEmpty && this.bytes + size > maxPageBytes)) return false;
    if (lsnBefore(record) === 0) this.createdMs = record.timeMs ?? null;
    if (next !== undefined) this.entries.push(next);
    this.bytes += size;
    this.chain = {
      after: this.chain?.after ?? [lsnBefore(record), record.previousHash],
      last: [record.lsn, record.hash],
    };
    return true;
  }

  /** `end`: the last record of the log, if the reader has reached it. */
  encode(
    fragment: FragmentId,
    timeMs: number,
    end: Pick<FragmentRecord, "lsn" | "hash"> | undefined,
    isDropping = false,
  ): Bytes {
    const { createdMs, entries } = this;
    const chain = this.chain ?? (end === undefined ? null : { after: [end.lsn, end.hash], last: [end.lsn, end.hash] });
    return pack({
      fragment,
      timeMs,
      createdMs,
      entries,
      chain,
      ...(isDropping && { isDropping }),
    } satisfies JournalPage);
  }
}

/** Positions and documents are views of `encoded`. */
export function decodeJournalPage(encoded: Bytes): Result<JournalPage> {
  const content = unpackInPlace(encoded);
  const parsed = content.ok ? page.safeParse(content.value) : undefined;
  return parsed?.success === true
    ? ok(parsed.data)
    : fail("UNDECODABLE", "the cluster's journal cannot be read: use the same version as the cluster");
}

function entryOf(record: FragmentRecord, table: KeyedTable, detail: JournalDetail): JournalEntry | undefined {
  const { lsn, mark, requests, timeMs = null } = record;
  if (mark?.kind === "split") return { timeMs, events: [], child: mark.child };
  if (mark?.kind === "absorb") return { timeMs, events: [], absorbed: mark.right };
  const events: JournalEntry["events"] = [];
  record.changes.forEach(({ position, document, isLock }, index) => {
    if (isLock || (requests.legacyMarks !== undefined && isLegacyLockChange(table, position, document)))
      events.push([lockEventOf(document), position]);
    else if (detail === "rows") events.push(["row", position, versionOf(lsn, index), document ?? null]);
  });
  const commits = requests.outcomes.filter(({ isCommitted }) => isCommitted).map(({ id }) => id);
  if (commits.length > 0) return { timeMs, events, commits };
  return events.length === 0 ? undefined : { timeMs, events };
}

function lockEventOf(stored: Bytes | undefined): "read" | "write" | "unlock" {
  const mode = stored && lockModeOf(stored);
  if (mode?.isHeld !== true) return "unlock";
  return mode.writes ? "write" : "read";
}

function sizeOf(event: JournalEntry["events"][number]): number {
  return eventBytes + event[1].length + (event[0] === "row" ? (event[3]?.length ?? 0) : 0);
}
