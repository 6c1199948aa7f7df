// The write-ahead log of all instances of a store: numbered records, in segment files named after their first record.
// A record is its length, a checksum of that length and its offset, a checksum of the payload, and the payload.
// - `append` returns once the record is synced, so a crash can tear only the last record.
// - A bad record that any valid one follows is damage, not a torn end.

import * as fs from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import type { Bytes } from "../../../src/base/kernel/bytes.js";
import { syncFolder } from "../../platform/durable-file.js";
import { Damage } from "./instance.js";

const headBytes = 12;
/** A block of this size stays in the CPU's cache while it is filled, checksummed and written. */
const blockBytes = 256 * 1024;

interface Segment {
  readonly first: number;
  bytes: number;
}

export class WriteLog {
  /** The number of the last record, or 0. */
  last = 0;
  private readonly segments: Segment[];
  private readonly block = new Uint8Array(blockBytes);
  private fd: number | undefined;

  constructor(
    private readonly dir: string,
    private readonly segmentBytes: number,
  ) {
    fs.mkdirSync(dir, { recursive: true });
    const firsts = fs.readdirSync(dir).map(Number).filter(Number.isInteger);
    this.segments = firsts.sort((a, b) => a - b).map((first) => ({ first, bytes: 0 }));
  }

  get bytes(): number {
    return this.segments.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** The first record that keeps only the newer segments from being deleted. */
  get secondSegmentStart(): number {
    return this.segments[1]?.first ?? 0;
  }

  /** Yields all records, and cuts off a torn one. Must run to its end before the first `append`. */
  *read(): Generator<{ readonly number: number; readonly payload: Bytes }> {
    for (const segment of this.segments) {
      const path = this.pathOf(segment);
      const file = fs.readFileSync(path);
      this.last = segment.first - 1;
      segment.bytes = 0;
      for (let payload = recordAt(file, 0); payload !== undefined; payload = recordAt(file, segment.bytes)) {
        segment.bytes += headBytes + payload.length;
        yield { number: ++this.last, payload };
      }
      if (segment.bytes === file.length) continue;
      if (segment !== this.segments.at(-1) || hasRecordAfter(file, segment.bytes))
        throw new Damage(`record ${this.last + 1} of the write log has a wrong checksum`);
      fs.truncateSync(path, segment.bytes);
    }
  }

  /** Returns the record's number. After an error, the log is as it was. `encode` gives the payload in pieces. */
  async append(encode: (add: (piece: Bytes) => void) => void): Promise<number> {
    const { fd, segment } = await this.writable();
    const payload = new PayloadWriter(fd, segment.bytes + headBytes, this.block);
    try {
      encode((piece) => payload.add(piece));
      payload.writeBlock();
      const head = Buffer.alloc(headBytes);
      head.writeUInt32BE(payload.length);
      head.writeUInt32BE(headChecksum(head, 0, segment.bytes), 4);
      head.writeUInt32BE(payload.checksum, 8);
      writeAll(fd, head, segment.bytes);
      fs.fdatasyncSync(fd);
    } catch (error) {
      fs.ftruncateSync(fd, segment.bytes);
      throw error;
    }
    segment.bytes += headBytes + payload.length;
    return ++this.last;
  }

  /** Deletes the segments that have only earlier records. The last record stays, because it proves what was written. */
  trimBefore(record: number): void {
    while (this.segments.length > 1 && this.secondSegmentStart <= Math.min(record, this.last))
      fs.rmSync(this.pathOf(this.segments.shift() as Segment));
  }

  close(): void {
    if (this.fd !== undefined) fs.closeSync(this.fd);
    this.fd = undefined;
  }

  private async writable(): Promise<{ readonly fd: number; readonly segment: Segment }> {
    let segment = this.segments.at(-1);
    if (segment === undefined || segment.bytes >= this.segmentBytes) {
      this.close();
      segment = { first: this.last + 1, bytes: 0 };
      fs.writeFileSync(this.pathOf(segment), "");
      this.segments.push(segment);
    }
    if (this.fd === undefined) await syncFolder(this.dir);
    this.fd ??= fs.openSync(this.pathOf(segment), "r+");
    return { fd: this.fd, segment };
  }

  private pathOf({ first }: Segment): string {
    return join(this.dir, String(first));
  }
}

/** Writes a payload through a block. `length` and `checksum` cover what has been written. */
class PayloadWriter {
  length = 0;
  checksum = 0;
  private used = 0;

  constructor(
    private readonly fd: number,
    private readonly offset: number,
    private readonly block: Bytes,
  ) {}

  add(piece: Bytes): void {
    if (this.used + piece.length > this.block.length) this.writeBlock();
    if (piece.length > this.block.length) return this.write(piece);
    this.block.set(piece, this.used);
    this.used += piece.length;
  }

  writeBlock(): void {
    this.write(this.block.subarray(0, this.used));
    this.used = 0;
  }

  private write(bytes: Bytes): void {
    writeAll(this.fd, bytes, this.offset + this.length);
    this.length += bytes.length;
    this.checksum = crc32(bytes, this.checksum);
  }
}

function writeAll(fd: number, bytes: Bytes, position: number): void {
  for (let done = 0; done < bytes.length;) done += fs.writeSync(fd, bytes, done, bytes.length - done, position + done);
}

/** It covers the offset, so that a record inside a stored value is not taken for one of the log. */
function headChecksum(bytes: Buffer, at: number, offset: number): number {
  return crc32(bytes.subarray(at, at + 4), offset + 1);
}

function recordAt(file: Buffer, at: number): Bytes | undefined {
  if (at + headBytes >= file.length) return undefined;
  const end = at + headBytes + file.readUInt32BE(at);
  if (end === at + headBytes || end > file.length || headChecksum(file, at, at) !== file.readUInt32BE(at + 4))
    return undefined;
  const payload = file.subarray(at + headBytes, end);
  return crc32(payload) === file.readUInt32BE(at + 8) ? payload : undefined;
}

function hasRecordAfter(file: Buffer, start: number): boolean {
  for (let at = start + 1; at < file.length; at++) if (recordAt(file, at) !== undefined) return true;
  return false;
}
