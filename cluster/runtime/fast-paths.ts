// Replaces expensive steps of the NATS library for one connection. They use private parts of the library;
// if those are missing, nothing changes and the result is false.

import type { NatsConnection } from "nats";
import { alignedDelayMs } from "../platform/aligned-timer.js";
import { type Frame, FrameReader } from "./frame-reader.js";

interface Parser {
  readonly state?: number;
  parse(bytes: Uint8Array): void;
}

interface MessageArgs {
  readonly subject: Uint8Array;
  readonly reply: Uint8Array | undefined;
  readonly sid: number;
  readonly hdr: number;
  readonly size: number;
}

interface Protocol {
  parser: Parser;
  /** Creates a new parser before each attempt to reconnect. */
  resetOutbound(): void;
  processMsg(args: MessageArgs, data: Uint8Array): void;
  readonly heartbeats: { readonly interval?: number; readonly timer?: NodeJS.Timeout };
}

/** Returns false to leave the message to the library. */
type Take = (frame: Readonly<Frame>) => boolean;

/** The state of the library's parser between two lines. */
const startOfLine = 0;
/** Longer than the interval between the heartbeats of a busy node. */
const quietMs = 500;

/** Makes pings coincide with other periodic work. */
export function useAlignedPings(nats: NatsConnection): boolean {
  const heartbeats = (nats as { protocol?: Partial<Protocol> }).protocol?.heartbeats;
  const periodMs = heartbeats?.interval;
  if (periodMs === undefined) return false;
  Object.defineProperty(heartbeats, "interval", { get: () => alignedDelayMs(periodMs) });
  return true;
}

/**
 * Returns a function to call for each reply. On a quiet connection it restarts the wait for the next ping. A busy one
 * keeps its schedule, which notices a frozen server sooner.
 */
export function pingPostponer(nats: NatsConnection): () => void {
  const heartbeats = (nats as { protocol?: Partial<Protocol> }).protocol?.heartbeats;
  let repliedAtMs = 0;
  return () => {
    const nowMs = performance.now();
    if (nowMs - repliedAtMs > quietMs) heartbeats?.timer?.refresh();
    repliedAtMs = nowMs;
  };
}

/** Reads messages with `FrameReader`. The library runs a state machine for each byte and allocates for each word. */
export function useFrameReader(nats: NatsConnection, take: Take): boolean {
  const { protocol } = nats as { protocol?: Partial<Protocol> };
  const deliver = protocol?.processMsg?.bind(protocol);
  const reset = protocol?.resetOutbound?.bind(protocol);
  if (protocol?.parser?.state !== startOfLine || deliver === undefined || reset === undefined) return false;
  protocol.parser = readingFrames(protocol.parser, deliver, take);
  // An accessor for `parser` would make V8 keep all properties of `protocol` in a hash table.
  protocol.resetOutbound = () => {
    reset();
    protocol.parser &&= readingFrames(protocol.parser, deliver, take);
  };
  return true;
}

function readingFrames(lines: Parser, deliver: Protocol["processMsg"], take: Take): Parser {
  function message(frame: Readonly<Frame>): void {
    if (take(frame)) return;
    const { bytes, subjectStart, subjectEnd, replyStart, replyEnd, sid, headerBytes: hdr, start, end } = frame;
    const subject = bytes.subarray(subjectStart, subjectEnd);
    const reply = replyEnd > replyStart ? bytes.subarray(replyStart, replyEnd) : undefined;
    deliver({ subject, reply, sid, hdr, size: end - start }, bytes.subarray(start, end));
  }
  const reader = new FrameReader({ message, line: (bytes) => lines.parse(bytes) });
  return {
    parse: (bytes) =>
      reader.read(Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)),
  };
}
