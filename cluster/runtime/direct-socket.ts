// Connects the NATS library's parser and send buffer directly to its socket. The library passes each chunk through
// several promises, which costs as much as a small request. This uses private parts of the library; if those are
// missing, nothing changes and the result is undefined.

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

  function read(chunk: Buffer): void {
    isReading = true;
    isLastChunk = chunk.length < fullChunkBytes;
    try {
      protocol.parser.parse(chunk);
    } catch (error) {
      protocol.transport.socket?.off("data", read);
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
  }

  function takeOver(transport: Transport): void {
    const { socket } = transport;
    if (socket === undefined || transport !== protocol.transport) return;
    socket.removeAllListeners("data").on("data", read);
    // A failed write closes the socket, which the library notices.
    transport.send = (bytes) => {
      transport.socket?.write(bytes);
      if (transport === protocol.transport && socket.writableLength === 0) outbound.reuse();
    };
  }

  // The library parses in microtasks, so by the next macrotask it has no chunk left that a later one could overtake.
  const attach = (): void => void setImmediate(takeOver, protocol.transport);
  attach();
  return {
    attach,
    rejections: () => (isReading ? rejections : undefined),
    afterReading: (work) => void (isLastChunk ? deferred.push(work) : setImmediate(work)),
  };
}
