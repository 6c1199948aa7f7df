// Rejects requests that look like one that was just rejected, by copying bytes instead of creating a message and a
// reply. FORESHARD_FAST_REJECTIONS=off disables this.
// - The reply is the one that the ordinary path would send. Unusual requests are left to that path.
// - Nothing is remembered beyond one received chunk, so no rejection outlives a change of user.

import { maxInboxLength } from "./client-subjects.js";
import type { Frame } from "./frame-reader.js";
import { equalsRange } from "./received-message.js";

/** A kind of request: the same subscription, subject and headers, and therefore the same user and encoding. */
export interface RejectedKind {
  readonly sid: number;
  readonly subject: Uint8Array;
  readonly headers: Uint8Array;
  /** Precedes the client's inbox in the reply subject. */
  readonly replyPrefix: string;
  /** Returns a constant reply, or undefined if this request is to be served. */
  decide(): object | undefined;
  encode(reply: object): { readonly headers: Uint8Array; readonly bytes: Uint8Array };
}

interface Template {
  readonly kind: RejectedKind;
  /** The bytes before the inbox, and those after it for each reply. */
  readonly head: Buffer;
  readonly tails: Map<object, Buffer>;
}

const maxKinds = 16;
const blockBytes = 256 * 1024;
const dot = 0x2e;
const firstVisible = 0x21;
const lastVisible = 0x7e;

export class RepeatedRejections {
  /** Whether `decide` has already admitted the current message. */
  isAdmitted = false;
  private templates: Template[] = [];
  private block = Buffer.alloc(0);
  /** The unsent replies in `block`. Earlier bytes are never overwritten, because the socket may still need them. */
  private start = 0;
  private end = 0;

  constructor(private readonly send: (messages: Uint8Array) => void) {}

  get hasRoom(): boolean {
    return this.templates.length < maxKinds;
  }

  add(kind: RejectedKind): void {
    this.templates.push({ kind, head: Buffer.from(`HPUB ${kind.replyPrefix}`), tails: new Map() });
  }

  endChunk(): void {
    this.flush();
    this.isAdmitted = false;
    if (this.templates.length > 0) this.templates = [];
  }

  /** Returns true if the message was answered. */
  reject(frame: Readonly<Frame>): boolean {
    this.isAdmitted = false;
    const template = this.templateFor(frame);
    if (template === undefined || !hasPlainInbox(frame)) return false;
    const reply = template.kind.decide();
    this.isAdmitted = reply === undefined;
    if (reply === undefined) return false;
    this.append(template.head, frame, template.tails.get(reply) ?? addTail(template, reply));
    return true;
  }

  private append(head: Buffer, { bytes, replyStart, replyEnd }: Readonly<Frame>, tail: Buffer): void {
    const size = head.length + replyEnd - replyStart + tail.length;
    if (this.end + size > this.block.length) {
      this.flush();
      this.block = Buffer.allocUnsafe(Math.max(blockBytes, size));
      this.start = this.end = 0;
    }
    const { block } = this;
    let to = this.end + head.length;
    block.set(head, this.end);
    for (let from = replyStart; from < replyEnd; from++) block[to++] = bytes[from] as number;
    block.set(tail, to);
    this.end += size;
  }

  /** Must precede any other message, to keep the order. */
  flush(): void {
    if (this.end > this.start) this.send(this.block.subarray(this.start, this.end));
    this.start = this.end;
  }

  private templateFor({ bytes, sid, subjectStart, subjectEnd, start, headerBytes }: Frame): Template | undefined {
    for (const template of this.templates) {
      const { kind } = template;
      if (kind.sid !== sid || !equalsRange(kind.subject, bytes, subjectStart, subjectEnd)) continue;
      if (equalsRange(kind.headers, bytes, start, start + Math.max(0, headerBytes))) return template;
    }
    return undefined;
  }
}

function addTail({ kind, tails }: Template, reply: object): Buffer {
  const { headers, bytes } = kind.encode(reply);
  const sizes = ` ${headers.length} ${headers.length + bytes.length}\r\n`;
  const tail = Buffer.concat([Buffer.from(sizes), headers, bytes, Buffer.from("\r\n")]);
  tails.set(reply, tail);
  return tail;
}

/** Whether the reply subject consists of non-empty tokens of visible ASCII characters. */
function hasPlainInbox({ bytes, replyStart, replyEnd }: Frame): boolean {
  let previous = dot;
  for (let at = replyStart; at < replyEnd; at++) {
    const byte = bytes[at] as number;
    if (byte < firstVisible || byte > lastVisible || (byte === dot && previous === dot)) return false;
    previous = byte;
  }
  return previous !== dot && replyEnd - replyStart <= maxInboxLength;
}
