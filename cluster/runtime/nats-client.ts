// The NATS library with corrections, as subclasses that only Foreshard's connections use. This file depends on the
// library's internals, which is why its version is pinned.
// - Nothing process-wide is changed, so an application's own NATS connections are not affected.
// - A connection has at most one socket, and only that socket's bytes reach the parser. The library leaves an attempt
//   open after its timeout; when that socket closes later, it dials again beside the working one.
// - A message that does not end at its declared size is not delivered. The library does not check this.
// - Reads and writes bypass the library's promises and copies, unless FORESHARD_DIRECT_SOCKET=off.

import { once } from "node:events";
import { writeSync } from "node:fs";
import { createConnection, type OnReadOpts, type Socket } from "node:net";
import { type ConnectionOptions, deferred, type NatsConnection, type ServerInfo } from "nats";
import type { Server } from "nats/lib/nats-base-client/core.js";
import { NatsConnectionImpl } from "nats/lib/nats-base-client/nats.js";
import { ProtocolHandler } from "nats/lib/nats-base-client/protocol.js";
import { NodeTransport, nodeResolveHost } from "nats/lib/src/node_transport.js";
import { type Frame, FrameReader } from "./frame-reader.js";
import { ReusedRest } from "./frame-rest.js";
import { greetingOf } from "./greeting.js";
import { ReceivedMessage } from "./received-message.js";
import { SendBuffer } from "./send-buffer.js";
import { ServerWatch } from "./server-watch.js";

export interface ReadOptions {
  /** Any received bytes count as the answer to a ping, which may itself be queued behind a flood of requests. */
  readonly isDataProofOfLife?: boolean | undefined;
  /**
   * A message's data may be overwritten by the next read from the socket. V8 counts buffers towards the heap, so new ones
   * for a stream of large messages would cause a full collection several times a second.
   */
  readonly reusesBuffers?: boolean | undefined;
  /** The server's bytes were malformed. The connection is then reestablished. */
  onMalformed?(error: unknown): void;
}

/** The server requires a client certificate, and there is none, or it answered the certificate with a TLS `alert`. */
export class ClientCertificateError extends Error {
  constructor(alert?: Error) {
    super(
      alert === undefined
        ? "requires a client certificate: give one with --tls-cert and --tls-key, or with tls.cert and tls.key in connect"
        : `rejected the client certificate (${Reflect.get(alert, "reason")}): it must be current, and signed by the CA that the server trusts`,
    );
  }
}

function isCertificateAlert(error: Error): boolean {
  return /^ERR_SSL_.*ALERT_(.*CERTIFICATE|UNKNOWN_CA)/.test(Reflect.get(error, "code"));
}

/** Replaces the library's `connect`. */
export async function connectNats(options: ConnectionOptions, reading: ReadOptions = {}): Promise<NatsConnection> {
  const nats: NatsConnectionImpl = Reflect.construct(NatsConnectionImpl, [options]);
  nats.protocol = new CheckedProtocol(nats, reading);
  await nats.protocol.dialLoop();
  void forwardStatus(nats);
  return nats as NatsConnection;
}

async function forwardStatus(nats: NatsConnectionImpl): Promise<void> {
  for await (const status of nats.protocol.status()) for (const listener of nats.listeners) listener.push(status);
}

/** Each write is a system call and wakes the server. The library would write after 32 KiB. */
const maxUnsentBytes = 256 * 1024;
const reusedChunkBytes = 256 * 1024;
const watchTickMs = 250;

class CheckedProtocol extends ProtocolHandler {
  private readonly direct = process.env.FORESHARD_DIRECT_SOCKET === "off" ? undefined : new SendBuffer();
  private readonly watch = new ServerWatch({
    info: () => (this.connected && !this.isClosed() ? this.info : undefined),
    addresses: () => this.servers.getServers().map(({ listen }) => listen),
    greeting: greetingOf,
    ping: () => void this.flush().catch(() => undefined),
    moveTo: (address) => this.moveTo(address),
    nextTick: (tick) => void setTimeout(tick, watchTickMs).unref(),
  });

  constructor(
    private readonly nats: NatsConnectionImpl,
    private readonly reading: ReadOptions,
  ) {
    super(nats.options, nats);
    if (this.direct !== undefined) Object.assign(this, { outbound: this.direct });
    // The library declares this method private. Its own version takes the socket from a process-wide factory.
    Object.assign(this, { prepare: this.beginAttempt });
  }

  override sendCommand(command: string | Uint8Array, ...payloads: Uint8Array[]): void {
    this.watch.sent();
    const { direct } = this;
    // The library keeps the payloads until it writes them.
    if (direct === undefined) return super.sendCommand(command, Buffer.concat(payloads));
    if (direct.size() === 0) void Promise.resolve().then(() => this.write(direct));
    direct.fill(command);
    for (const payload of payloads) direct.fill(payload);
    if (direct.size() >= maxUnsentBytes) this.write(direct);
  }

  override processInfo(info: Uint8Array): void {
    super.processInfo(info);
    this.watch.announced();
  }

  /** The library dials the first server of its list. */
  private moveTo(address: string): void {
    const list = this.servers.getServers();
    if (!list.some(({ listen }) => listen === address)) this.servers.addServer(address, true);
    const at = list.findIndex(({ listen }) => listen === address);
    list.unshift(...list.splice(at, 1));
    this.transport.disconnect();
  }

  private write(buffer: SendBuffer): void {
    if (!this.connected || !this.infoReceived || buffer.size() === 0) return;
    if ((this.transport as SingleSocket).writeDirectly(buffer.drain())) buffer.reuse();
  }

  /** The library's resolver is also process-wide. */
  override _doDial(server: Server): Promise<void> {
    const resolve: Server["resolve"] = (options) => server.resolve({ ...options, fn: nodeResolveHost, resolve: true });
    return super._doDial({ ...server, resolve }).then(() => this.watch.announced());
  }

  /** Resolves when the server has accepted the login, which its first PONG shows. */
  private beginAttempt(): Promise<void> {
    const socket = new SingleSocket(this.reading.reusesBuffers === true);
    const login = deferred<void>();
    // The attempt may fail before the library waits for it.
    login.catch(() => undefined);
    this.resetOutbound();
    this.readFrames(socket);
    Object.assign(this, { transport: socket, info: undefined, pongs: [login], connectError: login.reject });
    void socket.closed().then(() => {
      this.connected = false;
      // In TLS 1.3, the server judges the client's certificate after the client has completed the handshake.
      if (socket.certificateAlert !== undefined) login.reject(new ClientCertificateError(socket.certificateAlert));
      return this.isClosed() ? undefined : this.disconnected(socket.closeError ?? this.lastError);
    });
    return login;
  }

  /** The library's parser, which is new for each attempt, receives only the lines between messages. */
  private readFrames(socket: SingleSocket): void {
    const { parser } = this;
    const reader = new FrameReader(
      { message: (frame) => this.deliver(frame), line: parser.parse.bind(parser) },
      this.reading.reusesBuffers === true ? new ReusedRest() : undefined,
    );
    parser.parse = (chunk: Buffer) => {
      this.watch.received();
      if (this.reading.isDataProofOfLife === true) this.heartbeats._reset();
      try {
        reader.read(chunk);
      } catch (error) {
        socket.disconnect();
        this.reading.onMalformed?.(error);
      }
    };
    if (this.direct !== undefined) socket.onChunk = parser.parse;
  }

  private deliver(frame: Readonly<Frame>): void {
    const subscription = this.subscriptions.get(frame.sid);
    if (subscription === undefined) return;
    subscription.received++;
    subscription.callback(null, new ReceivedMessage(this.nats, frame));
    if (subscription.received >= (subscription.max ?? Number.POSITIVE_INFINITY)) subscription.unsubscribe();
  }
}

class SingleSocket extends NodeTransport {
  /** If set, this receives the chunks in place of `iterate`. */
  onChunk: ((chunk: Buffer) => void) | undefined;
  certificateAlert: Error | undefined;
  private isAbandoned = false;
  private isDirect = false;

  constructor(private readonly reusesBuffer: boolean) {
    super();
  }

  /** Returns whether the socket has no bytes left to send. The stream takes the remainder, and reports any error. */
  writeDirectly(bytes: Uint8Array): boolean {
    const { socket } = this;
    if (this.done || socket === undefined) return false;
    const isFree = !this.isEncrypted() && socket.writable && socket.writableLength === 0;
    const fd: number = isFree ? (Reflect.get(socket, "_handle")?.fd ?? -1) : -1;
    let written = 0;
    try {
      if (fd >= 0) written = writeSync(fd, bytes);
    } catch {
      // The socket's buffer is full, or the connection has failed.
    }
    if (written < bytes.length) this.send(bytes.subarray(written));
    return written === bytes.length;
  }

  /** Keeps the socket from the start, so that `close` can also end an attempt that the network does not answer. */
  override async dial({ hostname, port }: { hostname: string; port: number }): Promise<Socket> {
    this.socket = createConnection({ host: hostname, port, noDelay: true, ...(this.reusesBuffer && this.reusing()) });
    await once(this.socket, "connect");
    return this.socket;
  }

  /** The library keeps its chunks, and so gets copies. TLS reads the socket in its own way. */
  private reusing(): { readonly onread: OnReadOpts } {
    const buffer = Buffer.allocUnsafeSlow(reusedChunkBytes);
    const callback = (length: number): boolean => {
      const chunk = buffer.subarray(0, length);
      this.socket?.emit("data", this.isDirect ? chunk : Buffer.from(chunk));
      return true;
    };
    return { onread: { buffer, callback } };
  }

  /** The library has no error listener while it loads certificates, so a reset would end the process. */
  override async peekInfo(): Promise<ServerInfo> {
    const info = await super.peekInfo();
    this.socket.on("error", () => undefined);
    const isMutual = info.tls_required === true && info.tls_verify === true;
    if (isMutual && this.options.tls?.certFile === undefined) throw new ClientCertificateError();
    return info;
  }

  /** The library keeps only the last error, which is often the reset that follows an alert. */
  override setupHandlers(): void {
    super.setupHandlers();
    this.socket.on("error", (error) => {
      if (isCertificateAlert(error)) this.certificateAlert = error;
    });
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
    // The library parses in microtasks, so by the next macrotask no chunk is left that a later one could overtake.
    setImmediate(() => this.readDirectly());
    for await (const chunk of super.iterate()) if (!this.done && !this.isAbandoned) yield chunk;
  }

  private readDirectly(): void {
    const { socket, onChunk } = this;
    if (onChunk === undefined || socket === undefined) return;
    this.isDirect = true;
    socket.removeAllListeners("data").on("data", (chunk: Buffer) => {
      if (!this.done && !this.isAbandoned) onChunk(chunk);
    });
  }
}
