// Splits the bytes from a NATS server into messages and other protocol lines, without allocating for a message that
// lies within one chunk.

import { KeptRest, type Rest } from "./frame-rest.js";

/** The position of a message in `bytes`. The reader reuses this object. */
export interface Frame {
  bytes: Buffer;
  subjectStart: number;
  subjectEnd: number;
  sid: number;
  /** Equal to `replyEnd` if the message has no reply subject. */
  replyStart: number;
  replyEnd: number;
  /** -1 if the message has no headers. */
  headerBytes: number;
  /** The headers and the payload. */
  start: number;
  end: number;
}

export interface FrameHandler {
  message(frame: Readonly<Frame>): void;
  /** Any line that does not begin a message, including its line break. */
  line(bytes: Buffer): void;
}

const tab = 0x09;
const lineFeed = 0x0a;
const carriageReturn = 0x0d;
const space = 0x20;
const zero = 0x30;
const letterH = 0x48;
const letterM = 0x4d;
const lineBreakBytes = 2;
const maxWords = 6;

export class FrameReader {
  private readonly frame: Frame = {
    bytes: Buffer.alloc(0),
    subjectStart: 0,
    subjectEnd: 0,
    sid: 0,
    replyStart: 0,
    replyEnd: 0,
    headerBytes: -1,
    start: 0,
    end: 0,
  };
  /** The start and end of each word of the current line. */
  private readonly bounds = new Int32Array(2 * maxWords);
  private words = 0;
  /** The bytes that the unfinished message lacks, or 0 if its first line is incomplete. */
  private missing = 0;

  constructor(
    private readonly handler: FrameHandler,
    private readonly rest: Rest = new KeptRest(),
  ) {}

  /** Throws on a malformed message, without delivering it. */
  read(chunk: Buffer): void {
    if (this.rest.isEmpty) return this.scan(chunk);
    const taken = Math.min(chunk.length, this.missing > 0 ? this.missing : chunk.indexOf(lineFeed) + 1 || chunk.length);
    this.rest.add(chunk.subarray(0, taken));
    if (taken < this.missing) {
      this.missing -= taken;
      return;
    }
    this.scan(this.rest.take());
    if (taken < chunk.length) this.read(chunk.subarray(taken));
  }

  private scan(bytes: Buffer): void {
    const { frame, handler } = this;
    let at = 0;
    while (at < bytes.length) {
      const isMessage = bytes[at] === letterM || bytes[at] === letterH;
      const lineEnd = isMessage ? this.splitLine(bytes, at) : bytes.indexOf(lineFeed, at) + 1;
      if (lineEnd === 0) return this.keep(bytes, at, 0);
      const end = isMessage ? this.locate(bytes, at, lineEnd) + lineBreakBytes : lineEnd;
      if (end > bytes.length) return this.keep(bytes, at, end - bytes.length);
      if (isMessage && (bytes[end - 2] !== carriageReturn || bytes[end - 1] !== lineFeed))
        throw new Error("a message from NATS does not end at its declared size");
      if (isMessage) handler.message(frame);
      else handler.line(bytes.subarray(at, end));
      at = end;
    }
  }

  private keep(bytes: Buffer, from: number, missing: number): void {
    this.rest.add(bytes.subarray(from));
    this.missing = missing;
  }

  /** Returns the position after the line, or 0 if it is incomplete. */
  private splitLine(bytes: Buffer, from: number): number {
    const { bounds } = this;
    let words = 0;
    let wordStart = from;
    for (let at = from; at < bytes.length; at++) {
      const byte = bytes[at] as number;
      if (byte > space) continue;
      // The server forwards a subject that contains a carriage return, so that alone does not end a word.
      const endsLine = byte === lineFeed || (byte === carriageReturn && bytes[at + 1] === lineFeed);
      if (!endsLine && byte !== space && byte !== tab) continue;
      if (at > wordStart && words++ < maxWords) {
        bounds[2 * words - 2] = wordStart;
        bounds[2 * words - 1] = at;
      }
      wordStart = at + 1;
      if (byte !== lineFeed) continue;
      this.words = words;
      return at + 1;
    }
    return 0;
  }

  /** Reads `MSG subject sid [reply] size` or `HMSG subject sid [reply] headers size`. Returns the end of the payload. */
  private locate(bytes: Buffer, lineStart: number, lineEnd: number): number {
    const { frame, bounds, words } = this;
    const hasHeaders = bytes[lineStart] === letterH;
    const replies = words - (hasHeaders ? 5 : 4);
    const size = this.numberAt(bytes, words - 1);
    frame.bytes = bytes;
    frame.subjectStart = bounds[2] as number;
    frame.subjectEnd = bounds[3] as number;
    frame.sid = this.numberAt(bytes, 2);
    frame.replyStart = bounds[6] as number;
    frame.replyEnd = bounds[replies === 1 ? 7 : 6] as number;
    frame.headerBytes = hasHeaders ? this.numberAt(bytes, words - 2) : -1;
    if (!((replies === 0 || replies === 1) && frame.sid >= 0 && frame.headerBytes <= size))
      throw new Error(`malformed message line from NATS: ${bytes.toString("utf8", lineStart, lineEnd).trimEnd()}`);
    frame.start = lineEnd;
    frame.end = lineEnd + size;
    return frame.end;
  }

  /** NaN unless the word consists of digits. */
  private numberAt(bytes: Buffer, word: number): number {
    const end = this.bounds[2 * word + 1] ?? 0;
    let value = 0;
    for (let at = this.bounds[2 * word] ?? 0; at < end; at++) {
      const digit = (bytes[at] as number) - zero;
      if (digit < 0 || digit > 9) return Number.NaN;
      value = value * 10 + digit;
    }
    return value;
  }
}
