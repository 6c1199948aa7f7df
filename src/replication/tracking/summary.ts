// Encodes the summary of a log record: its place in the hash chain, and the positions that it changed.
// A summary is u32 size, u64 LSN, hash, previous hash, u32 minute, a flag and any link, and then each position after
// its u16 length. A page is a sequence of summaries of one fragment, newest first.

import { allocate, type Bytes, emptyBytes, readUnsigned, write32 } from "../../base/kernel/bytes.js";
import type { FragmentId } from "../../base/names/subjects.js";
import { writeNumber } from "../../data/fragment/layout.js";
import type { FragmentRecord } from "../../data/fragment/record.js";
import type { Position } from "../../data/table/table.js";

/** A record of a fragment's log. `lsn` may be an upper bound, because merges skip LSNs. */
export interface LogPoint {
  readonly fragment: FragmentId;
  readonly lsn: number;
  readonly hash: Bytes;
}

/** Before a split or merge, the rows from `from` on belonged to another fragment, whose last record was this one. */
export interface Link extends LogPoint {
  readonly from: Position;
}

export interface Summary {
  readonly bytes: Bytes;
  readonly lsn: number;
  readonly hash: Bytes;
  readonly previousHash: Bytes;
  /** Rounded up to a minute; 0 if the record has no time. */
  readonly timeMs: number;
  readonly link: Link | undefined;
  /** Read these with `unpacked`. */
  readonly positions: Bytes;
}

const at = { lsn: 4, hash: 12, previousHash: 20, minute: 28, hasLink: 32, rest: 33 } as const;
const linkAt = { lsn: 8, hash: 16, length: 24, from: 28 } as const;
const minuteMs = 60_000;

export type Summarized = Pick<FragmentRecord, "lsn" | "hash" | "previousHash" | "timeMs" | "changes">;

export function encodeSummary({ lsn, hash, previousHash, timeMs = 0, changes }: Summarized, link?: Link): Bytes {
  const linked = link === undefined ? emptyBytes : encodeLink(link);
  let end = at.rest + linked.length;
  const bytes = allocate(changes.reduce((sum, { position }) => sum + 2 + position.length, end));
  write32(bytes, 0, bytes.length);
  writeNumber(bytes, at.lsn, lsn);
  bytes.set(hash, at.hash);
  bytes.set(previousHash, at.previousHash);
  write32(bytes, at.minute, Math.ceil(timeMs / minuteMs));
  bytes[at.hasLink] = Number(link !== undefined);
  bytes.set(linked, at.rest);
  for (const { position } of changes) {
    bytes[end++] = position.length >> 8;
    bytes[end++] = position.length;
    for (let index = 0; index < position.length; index++) bytes[end++] = position[index] as number;
  }
  return bytes;
}

function encodeLink({ fragment, lsn, hash, from }: Link): Bytes {
  const bytes = new Uint8Array(linkAt.from + from.length);
  writeNumber(bytes, 0, fragment);
  writeNumber(bytes, linkAt.lsn, lsn);
  bytes.set(hash, linkAt.hash);
  write32(bytes, linkAt.length, from.length);
  bytes.set(from, linkAt.from);
  return bytes;
}

/** Ends early at a truncated summary. The results share memory with `page`. */
export function* readSummaries(page: Bytes): Generator<Summary> {
  for (let start = 0; start + at.rest <= page.length;) {
    const size = readUnsigned(page, start, 4);
    if (size < at.rest || start + size > page.length) return;
    const bytes = page.subarray(start, start + size);
    const link = bytes[at.hasLink] === 0 ? undefined : readLink(bytes.subarray(at.rest));
    yield {
      bytes,
      lsn: readNumber(bytes, at.lsn),
      hash: bytes.subarray(at.hash, at.previousHash),
      previousHash: bytes.subarray(at.previousHash, at.minute),
      timeMs: readUnsigned(bytes, at.minute, 4) * minuteMs,
      link,
      positions: bytes.subarray(at.rest + (link === undefined ? 0 : linkAt.from + link.from.length)),
    };
    start += size;
  }
}

function readLink(bytes: Bytes): Link {
  return {
    fragment: readNumber(bytes, 0),
    lsn: readNumber(bytes, linkAt.lsn),
    hash: bytes.subarray(linkAt.hash, linkAt.length),
    from: bytes.subarray(linkAt.from, linkAt.from + readUnsigned(bytes, linkAt.length, 4)),
  };
}

function readNumber(bytes: Bytes, start: number): number {
  return readUnsigned(bytes, start, 4) * 2 ** 32 + readUnsigned(bytes, start + 4, 4);
}
