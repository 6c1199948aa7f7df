// The NATS library with corrections, as subclasses that only Foreshard's connections use. This file depends on the
// library's internals, which is why its version is pinned.
// - Nothing process-wide is changed, so an application's own NATS connections are not affected.
// - A connection has at most one socket, and only that socket's bytes reach the parser. The library leaves an attempt
//   open after its timeout; when that socket closes later, it dials again beside the working one.
// - A message that does not end at its declared size is not delivered. The library does not check this.

import { once } from "node:events";
import { createConnection, type Socket } from "node:net";
import { type ConnectionOptions, deferred, type NatsConnection, type ServerInfo } from "nats";
import type { Server } from "nats/lib/nats-base-client/core.js";
import { NatsConnectionImpl } from "nats/lib/nats-base-client/nats.js";
import { ProtocolHandler } from "nats/lib/nats-base-client/protocol.js";
import { NodeTransport, nodeResolveHost } from "nats/lib/src/node_transport.js";
import { type Frame, FrameReader } from "./frame-reader.js";
import { ReceivedMessage } from "./received-message.js";
import { RepeatedRejections } from "./repeated-rejections.js";

export interface ReadOptions {
  /** Any received bytes count as the answer to a ping, which may itself be queued behind a flood of requests. */
  readonly isDataProofOfLife?: boolean | undefined;
  /** The server's bytes were malformed. The connection is then reestablished. */
  onMalformed?(error: unknown): void;
}

/** Replaces the library's `connect`. */
export async function connectNats(options: ConnectionOptions, reading: ReadOptions = {}): Promise<NatsConnection> {
  const nats: NatsConnectionImpl = Reflect.construct(NatsConnectionImpl, [options]);
  nats.protocol = new CheckedProtocol(nats, reading);
  await nats.protocol.dialLoop();
  void forwardStatus(nats);
  return nats as NatsConnection;
}

/** Defined while a received chunk is being delivered. */
export function rejectionsOf(nats: NatsConnection): RepeatedRejections | undefined {
  const { protocol } = nats as NatsConnectionImpl;
  return protocol instanceof CheckedProtocol ? protocol.rejections : undefined;
}

async function forwardStatus(nats: NatsConnectionImpl): Promise<void> {
  for await (const status of nats.protocol.status()) for (const listener of nats.listeners) listener.push(status);
}

/** Each write is a system call and wakes the server. The library would write after 32 KiB. */
const maxUnsentBytes = 256 * 1024;

class CheckedProtocol extends ProtocolHandler {
  rejections: RepeatedRejections | undefined;

  constructor(
    private readonly nats: NatsConnectionImpl,
    private readonly reading: ReadOptions,
  ) {
    super(nats.options, nats);
    this.pendingLimit = maxUnsentBytes;
    // The library declares this method private. Its own version takes the socket from a process-wide factory.
    Object.assign(this, { prepare: this.beginAttempt });
  }

  /** The library's TextEncoder allocates memory for each line, whereas Buffer uses a pool. */
  override sendCommand(command: string | Uint8Array, ...payloads: Uint8Array[]): void {
    this.rejections?.flush();
    super.sendCommand(typeof command === "string" ? Buffer.from(command) : command, ...payloads);
  }

  /** The library's resolver is also process-wide. */
  override _doDial(server: Server): Promise<void> {
    const resolve: Server["resolve"] = (options) => server.resolve({ ...options, fn: nodeResolveHost, resolve: true });
    return super._doDial({ ...server, resolve });
  }

  /** Resolves when the server has accepted the login, which its first PONG shows. */
  private beginAttempt(): Promise<void> {
    const socket = new SingleSocket();
    const login = deferred<void>();
    // The attempt may fail before the library waits for it.
    login.catch(() => undefined);
    this.resetOutbound();
    this.readFrames(socket);
    Object.assign(this, { transport: socket, info: undefined, pongs: [login], connectError: login.reject });
    void socket.closed().then(() => {
      this.connected = false;
      return this.isClosed() ? undefined : this.disconnected(socket.closeError ?? this.lastError);
    });
    return login;
  }

  /** The library's parser, which is new for each attempt, receives only the lines between messages. */
  private readFrames(socket: SingleSocket): void {
    const { parser } = this;
    const reader = new FrameReader({ message: (frame) => this.deliver(frame), line: parser.parse.bind(parser) });
    const isOff = process.env.FORESHARD_FAST_REJECTIONS === "off";
    const rejections = isOff ? undefined : new RepeatedRejections((messages) => super.sendCommand(messages));
    parser.parse = (chunk: Buffer) => {
      if (this.reading.isDataProofOfLife === true) this.heartbeats._reset();
      this.rejections = rejections;
      try {
        reader.read(chunk);
      } catch (error) {
        socket.disconnect();
        this.reading.onMalformed?.(error);
      }
      this.rejections = undefined;
      rejections?.endChunk();
    };
  }

  private deliver(frame: Readonly<Frame>): void {
    if (this.rejections?.reject(frame) === true) return;
    const subscription = this.subscriptions.get(frame.sid);
    if (subscription === undefined) return;
    subscription.received++;
    subscription.callback(null, new ReceivedMessage(this.nats, frame));
    if (subscription.received >= (subscription.max ?? Number.POSITIVE_INFINITY)) subscription.unsubscribe();
  }
}

class SingleSocket extends NodeTransport {
  private isAbandoned = false;

  /** Keeps the socket from the start, so that `close` can also end an attempt that the network does not answer. */
  override async dial({ hostname, port }: { hostname: string; port: number }): Promise<Socket> {
    this.socket = createConnection({ host: hostname, port, noDelay: true });
    await once(this.socket, "connect");
    return this.socket;
  }

  /** The library has no error listener while it loads certificates, so a reset would end the process. */
  override async peekInfo(): Promise<ServerInfo> {
    const info = await super.peekInfo();
    this.socket.on("error", () => undefined);
    return info;
  }

  /** The library calls this after every failed attempt, but acts only if the server has already greeted it. */
  override async close(error?: Error): Promise<void> {
    if (this.connected) return super.close(error);
    this.done = true;
    this.socket?.destroy();
  }

  /** The library would first wait for its writes, which never finish if the server is frozen and the buffer is full. */
  override disconnect(): void {
    if (!this.connected) return;
    this.isAbandoned = true;
    this.socket?.destroy();
  }

  override async *iterate(): AsyncIterableIterator<Uint8Array> {
    for await (const chunk of super.iterate()) if (!this.done && !this.isAbandoned) yield chunk;
  }
}
