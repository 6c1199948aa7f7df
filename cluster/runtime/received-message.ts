// A message that refers to the chunk in which it arrived. The library's own messages create a new view for each part,
// and again whenever `data` is read.

import {
  JSONCodec,
  type Msg,
  type MsgHdrs,
  MsgHdrsImpl,
  type NatsConnection,
  type Payload,
  type PublishOptions,
  type ReviverFn,
} from "nats";
import type { MsgImpl } from "nats/lib/nats-base-client/msg.js";
import type { Frame } from "./frame-reader.js";

export class ReceivedMessage implements Msg {
  readonly sid: number;
  readonly subject: string;
  readonly reply: string;
  readonly data: Buffer;
  readonly chunk: Buffer;
  /** The position of the headers in `chunk`. Both are equal if there are none. */
  readonly headersStart: number;
  readonly headersEnd: number;
  private readonly sizeBytes: number;
  private parsed: MsgHdrs | undefined = undefined;

  constructor(
    private readonly nats: Pick<NatsConnection, "publish">,
    { bytes, sid, subjectStart, subjectEnd, replyStart, replyEnd, headerBytes, start, end }: Readonly<Frame>,
  ) {
    this.sid = sid;
    this.subject = bytes.toString(undefined, subjectStart, subjectEnd);
    this.reply = replyEnd > replyStart ? bytes.toString(undefined, replyStart, replyEnd) : "";
    this.chunk = bytes;
    this.headersStart = start;
    this.headersEnd = start + Math.max(0, headerBytes);
    this.data = bytes.subarray(this.headersEnd, end);
    this.sizeBytes = subjectEnd - subjectStart + (replyEnd - replyStart) + (end - start);
  }

  /** Throws if they are malformed. The interface declares an optional property, which a getter cannot be. */
  get headers(): MsgHdrs {
    if (this.headersEnd > this.headersStart)
      this.parsed ??= MsgHdrsImpl.decode(this.chunk.subarray(this.headersStart, this.headersEnd));
    return this.parsed as MsgHdrs;
  }

  size(): number {
    return this.sizeBytes;
  }

  respond(data?: Payload, options?: PublishOptions): boolean {
    if (this.reply !== "") this.nats.publish(this.reply, data, options);
    return this.reply !== "";
  }

  json<T>(reviver?: ReviverFn): T {
    return JSONCodec<T>(reviver).decode(this.data);
  }

  string(): string {
    return this.data.toString();
  }
}

/** The headers as they were sent, with the status line. Empty if there are none. */
export function headerTextOf(msg: Msg): string {
  if (msg instanceof ReceivedMessage) return msg.chunk.toString("latin1", msg.headersStart, msg.headersEnd);
  // The library's `headers` would hide malformed lines, or throw.
  const { _msg: sizes, _rdata: payload } = msg as Partial<MsgImpl>;
  return Buffer.from(payload?.subarray(0, Math.max(0, sizes?.hdr ?? 0)) ?? []).toString("latin1");
}

/** Compares from the end, where subjects differ. For a few bytes, a loop is cheaper than `Buffer.compare`. */
export function equalsRange(known: Uint8Array, bytes: Uint8Array, start: number, end: number): boolean {
  if (known.length !== end - start) return false;
  for (let at = known.length - 1; at >= 0; at--) if (known[at] !== bytes[start + at]) return false;
  return true;
}
