// Replaces two expensive steps of the NATS library for one connection. Both use private parts of the library;
// if those are missing, nothing changes and the result is false.

import type { NatsConnection } from "nats";
import { alignedDelayMs } from "../platform/aligned-timer.js";
import type { DirectSocket } from "./direct-socket.js";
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
  processMsg(args: MessageArgs, data: Uint8Array): void;
  readonly heartbeats: { readonly interval?: number };
}

/** The state of the library's parser between two lines. */
const startOfLine = 0;

/** Makes pings coincide with other periodic work. */
export function useAlignedPings(nats: NatsConnection): boolean {
  const heartbeats = (nats as { protocol?: Partial<Protocol> }).protocol?.heartbeats;
  const periodMs = heartbeats?.interval;
  if (periodMs === undefined) return false;
  Object.defineProperty(heartbeats, "interval", { get: () => alignedDelayMs(periodMs) });
  return true;
}

/** Reads messages with `FrameReader`. The library runs a state machine for each byte and allocates for each word. */
export function useFrameReader(nats: NatsConnection, socket?: DirectSocket): boolean {
  const { protocol } = nats as { protocol?: Partial<Protocol> };
  const deliver = protocol?.processMsg?.bind(protocol);
  if (protocol?.parser?.state !== startOfLine || deliver === undefined) return false;
  let parser = readingFrames(protocol.parser, deliver, socket);
  // The library creates a new parser whenever it reconnects.
  Object.defineProperty(protocol, "parser", {
    get: () => parser,
    set(fresh: Parser) {
      parser = readingFrames(fresh, deliver, socket);
    },
  });
  return true;
}

function readingFrames(lines: Parser, deliver: Protocol["processMsg"], socket: DirectSocket | undefined): Parser {
  let current: Buffer | undefined;
  let memory: ArrayBufferLike;
  let offset = 0;
  function message(frame: Readonly<Frame>): void {
    if (socket?.rejections()?.reject(frame) === true) return;
    const { bytes, subjectStart, subjectEnd, replyStart, replyEnd, start, end } = frame;
    // Reading `buffer` calls into the engine, so it is done once for each chunk.
    if (bytes !== current) {
      current = bytes;
      memory = bytes.buffer;
      offset = bytes.byteOffset;
    }
    const subject = new Uint8Array(memory, offset + subjectStart, subjectEnd - subjectStart);
    const reply =
      replyEnd > replyStart ? new Uint8Array(memory, offset + replyStart, replyEnd - replyStart) : undefined;
    const size = end - start;
    deliver(
      { subject, reply, sid: frame.sid, hdr: frame.headerBytes, size },
      Buffer.from(memory, offset + start, size),
    );
  }
  const reader = new FrameReader({ message, line: (bytes) => lines.parse(bytes) });
  return {
    parse: (bytes) =>
      reader.read(Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)),
  };
}
