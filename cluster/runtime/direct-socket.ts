// Connects the NATS library's parser and send buffer directly to its socket. The library passes each chunk through
// several promises, which costs as much as a small request. This uses private parts of the library; if those are
// missing, nothing changes and the result is undefined.

import { writeSync } from "node:fs";
import type { Socket } from "node:net";
import type { NatsConnection } from "nats";
import { RepeatedRejections } from "./repeated-rejections.js";
import { SendBuffer } from "./send-buffer.js";

interface Transport {
  readonly socket: Socket | undefined;
  /** Chunks that the library has read but not yet parsed. */
  readonly yields: readonly unknown[];
  send(bytes: Uint8Array): void;
  disconnect(): void;
}

interface Protocol {
  readonly transport: Transport;
  readonly parser: { parse(bytes: Uint8Array): void };
  outbound: Pick<SendBuffer, "size" | "drain">;
  sendCommand(command: string | Uint8Array, ...payloads: Uint8Array[]): void;
  flushPending(): void;
}

export interface DirectSocket {
  /** Takes over the new socket after a reconnect. */
  attach(): void;
  /** Queues a protocol line with its headers, and the payload. */
  send(head: string, payload: Uint8Array): void;
  /** Runs `work` once the messages that have already arrived are delivered. */
  afterReading(work: () => void): void;
  /** Defined while a chunk is parsed. It starts empty for each chunk, so nothing in it outlives a change of user. */
  rejections(): RepeatedRejections | undefined;
}

/** Node reads at most this much at once, so more data usually follows a chunk of this size. TLS records are smaller. */
const fullChunkBytes = 16 * 1024;
/** Every write wakes the server, which may then take this thread's core, so a busy host writes about once per turn. */
const maxUnsentBytes = 512 * 1024;
const resolved = Promise.resolve();

/** `onError` receives what the parser throws. The connection is then reestablished. */
export function useDirectSocket(nats: NatsConnection, onError: (error: unknown) => void): DirectSocket | undefined {
  const found = (nats as { protocol?: Partial<Protocol> }).protocol;
  if (found?.outbound === undefined || found.transport?.yields === undefined) return undefined;
  const protocol = found as Protocol;
  const outbound = new SendBuffer();
  const flush = (): void => protocol.flushPending();
  const deferred: (() => void)[] = [];
  const rejections = new RepeatedRejections(outbound);
  let isReading = false;
  let isLastChunk = false;

  outbound.fill(protocol.outbound.drain());
  protocol.outbound = outbound;
  protocol.sendCommand = (command, ...payloads) => {
    if (outbound.size() === 0 && !isReading) void resolved.then(flush);
    outbound.fill(command);
    for (const payload of payloads) outbound.fill(payload);
    if (outbound.size() >= maxUnsentBytes) flush();
  };

  /** Returns false if the chunk is malformed. */
  function read(chunk: Buffer): boolean {
    let isValid = true;
    isReading = true;
    isLastChunk = chunk.length < fullChunkBytes;
    try {
      protocol.parser.parse(chunk);
    } catch (error) {
      isValid = false;
      protocol.transport.disconnect();
      onError(error);
    }
    isLastChunk = false;
    rejections.clear();
    try {
      for (let work = deferred.shift(); work !== undefined; work = deferred.shift()) work();
    } finally {
      isReading = false;
      if (chunk.length < fullChunkBytes) flush();
      else setImmediate(flush);
    }
    return isValid;
  }

  function takeOver(transport: Transport): void {
    const { socket } = transport;
    if (socket === undefined || transport !== protocol.transport) return;
    const push = socket.push.bind(socket);
    let isBroken = false;
    // Chunks bypass the stream, which would schedule a tick for each. It still reports the end.
    socket.push = (chunk: Buffer | null) => {
      if (chunk === null) return push(chunk);
      if (!isBroken && transport === protocol.transport) isBroken = !read(chunk);
      return true;
    };
    transport.send = (bytes) => {
      if (transport.socket !== undefined) write(transport.socket, bytes);
      if (transport === protocol.transport && socket.writableLength === 0) outbound.reuse();
    };
  }

  // The library parses in microtasks, so by the next macrotask it has no chunk left that a later one could overtake.
  const attach = (): void => void setImmediate(takeOver, protocol.transport);
  attach();
  return {
    attach,
    send(head, payload) {
      if (outbound.size() === 0 && !isReading) void resolved.then(flush);
      outbound.fillMessage(head, payload);
      if (outbound.size() >= maxUnsentBytes) flush();
    },
    rejections: () => (isReading ? rejections : undefined),
    afterReading: (work) => void (isLastChunk ? deferred.push(work) : setImmediate(work)),
  };
}

/** Writes to the descriptor while nothing is queued. The stream takes what is left, and closes the socket on an error. */
function write(socket: Socket, bytes: Uint8Array): void {
  const { encrypted, _handle: handle } = socket as { encrypted?: boolean; _handle?: { readonly fd?: number } | null };
  const fd = encrypted !== true && socket.writable && socket.writableLength === 0 ? (handle?.fd ?? -1) : -1;
  let written = 0;
  try {
    if (fd >= 0) written = writeSync(fd, bytes);
  } catch {
    // The socket's buffer is full, or the connection has failed.
  }
  if (written < bytes.length) socket.write(written === 0 ? bytes : bytes.subarray(written));
}
