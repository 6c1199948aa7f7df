// Encodes a request set as tagged sections, for log records and the request window.
// A section is a u8 tag, a u32 number of items, and the items. Empty sections are omitted, and tag 0 ends the list.
//   1 writes     text request id, text digest, span
//   2 receipts   text tag, u16 row, span
//   3 outcomes   text transaction id, u8 committed
//   4 horizon    float64 LSN of the oldest request ids to keep, and that of the oldest results
// A span is u16 first, u16 count and u8 flags, followed by a float64 LSN and a cached result (u16 length, bytes) if
// their flags are set. A text is a u8 length and one byte per character. Numbers are big-endian.
// An unknown tag is an error, because a replica that skipped a section would diverge. New tags need a cluster version.

import { type Bytes, byteText } from "../../base/kernel/bytes.js";
import type { AppliedWrite, ChangeSpan, Horizon, ReceiptRun, RequestSet, TransactionOutcome } from "./request-set.js";

const tags = { end: 0, writes: 1, receipts: 2, outcomes: 3, horizon: 4 } as const;
const headerBytes = 5;
const flags = { lsn: 1, result: 2 } as const;
const float = new DataView(new ArrayBuffer(8));

export function sectionsBytes({ writes, receipts, outcomes, horizon }: RequestSet): number {
  let size = 1 + headerBytes * (Math.sign(writes.length) + Math.sign(receipts.length) + Math.sign(outcomes.length));
  for (const write of writes) size += 2 + write.requestId.length + (write.digest?.length ?? 0) + spanBytes(write);
  for (const run of receipts) size += 3 + run.tag.length + spanBytes(run);
  for (const { id } of outcomes) size += 2 + id.length;
  return horizon === undefined ? size : size + headerBytes + 16;
}

function spanBytes({ lsn, result }: ChangeSpan): number {
  return 5 + (lsn === undefined ? 0 : 8) + (result === undefined ? 0 : 2 + result.length);
}

/** Writes `sectionsBytes(set)` bytes at `start` and returns the offset after them. */
export function writeSections(
  bytes: Bytes,
  start: number,
  { writes, receipts, outcomes, horizon }: RequestSet,
): number {
  let at = writeHeader(bytes, start, tags.writes, writes.length);
  for (const write of writes) {
    at = writeText(bytes, at, write.requestId);
    at = writeText(bytes, at, write.digest ?? "");
    at = writeSpan(bytes, at, write);
  }
  at = writeHeader(bytes, at, tags.receipts, receipts.length);
  for (const run of receipts) {
    at = writeText(bytes, at, run.tag);
    at = write16(bytes, at, run.row);
    at = writeSpan(bytes, at, run);
  }
  at = writeHeader(bytes, at, tags.outcomes, outcomes.length);
  for (const { id, isCommitted } of outcomes) {
    at = writeText(bytes, at, id);
    bytes[at++] = Number(isCommitted);
  }
  if (horizon !== undefined) {
    at = writeHeader(bytes, at, tags.horizon, 1);
    at = writeFloat(bytes, writeFloat(bytes, at, horizon.idsLsn), horizon.resultsLsn);
  }
  bytes[at] = tags.end;
  return at + 1;
}

function writeHeader(bytes: Bytes, at: number, tag: number, items: number): number {
  if (items === 0) return at;
  bytes[at] = tag;
  return write16(bytes, write16(bytes, at + 1, items >>> 16), items);
}

function writeSpan(bytes: Bytes, start: number, { first, count, lsn, result }: ChangeSpan): number {
  let at = write16(bytes, write16(bytes, start, first), count);
  bytes[at++] = (lsn === undefined ? 0 : flags.lsn) | (result === undefined ? 0 : flags.result);
  if (lsn !== undefined) at = writeFloat(bytes, at, lsn);
  if (result === undefined) return at;
  at = write16(bytes, at, result.length);
  bytes.set(result, at);
  return at + result.length;
}

function writeText(bytes: Bytes, at: number, text: string): number {
  bytes[at] = text.length;
  for (let index = 0; index < text.length; index++) bytes[at + 1 + index] = text.charCodeAt(index);
  return at + 1 + text.length;
}

function writeFloat(bytes: Bytes, at: number, value: number): number {
  float.setFloat64(0, value);
  for (let index = 0; index < 8; index++) bytes[at + index] = float.getUint8(index);
  return at + 8;
}

function write16(bytes: Bytes, at: number, value: number): number {
  bytes[at] = value >>> 8;
  bytes[at + 1] = value;
  return at + 2;
}

/** Reads sections from offset `at`, which it advances. Cached results are views of `bytes`. */
export class SectionReader {
  constructor(
    private readonly bytes: Bytes,
    public at: number,
  ) {}

  /** Throws a RangeError if the bytes are truncated or have an unknown tag or flag. */
  read(): RequestSet {
    const writes: AppliedWrite[] = [];
    const receipts: ReceiptRun[] = [];
    const outcomes: TransactionOutcome[] = [];
    let horizon: Horizon | undefined;
    for (let tag = this.u8(); tag !== tags.end; tag = this.u8())
      for (let left = this.u16() * 0x10000 + this.u16(); left > 0; left--) {
        if (tag === tags.writes) writes.push(this.write());
        else if (tag === tags.receipts) receipts.push(this.receiptRun());
        else if (tag === tags.outcomes) outcomes.push({ id: this.text(), isCommitted: this.u8() === 1 });
        else if (tag === tags.horizon) horizon = { idsLsn: this.float(), resultsLsn: this.float() };
        else throw new RangeError(`unknown section ${tag}`);
      }
    if (horizon === undefined) return { writes, receipts, outcomes, legacyMarks: undefined };
    return { writes, receipts, outcomes, legacyMarks: undefined, horizon };
  }

  private write(): AppliedWrite {
    const requestId = this.text();
    const digest = this.text();
    const first = this.u16();
    const count = this.u16();
    return this.withOptional(digest === "" ? { requestId, first, count } : { requestId, first, count, digest });
  }

  private receiptRun(): ReceiptRun {
    return this.withOptional({ tag: this.text(), row: this.u16(), first: this.u16(), count: this.u16() });
  }

  private withOptional<T extends ChangeSpan>(span: T): T {
    const present = this.u8();
    if (present > (flags.lsn | flags.result)) throw new RangeError(`unknown flags ${present}`);
    if ((present & flags.lsn) !== 0) Object.assign(span, { lsn: this.float() });
    if ((present & flags.result) === 0) return span;
    return Object.assign(span, { result: this.bytes.subarray(this.skip(this.u16()), this.at) });
  }

  private text(): string {
    return byteText(this.bytes, this.skip(this.u8()), this.at);
  }

  private float(): number {
    for (let index = 0; index < 8; index++) float.setUint8(index, this.u8());
    return float.getFloat64(0);
  }

  private u16(): number {
    return this.u8() * 0x100 + this.u8();
  }

  private u8(): number {
    return this.bytes[this.skip(1)] as number;
  }

  /** Returns the offset before the skipped bytes. */
  private skip(length: number): number {
    if (this.at + length > this.bytes.length) throw new RangeError("truncated section");
    this.at += length;
    return this.at - length;
  }
}
