// A minimal NATS client for load generators: requests over one socket, without TLS or reconnection. The generator
// shares the machine with the cluster, so any CPU that it uses is missing from the measurement.

import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { type Frame, FrameReader } from "../../../cluster/runtime/frame-reader.js";
import type { Login } from "../live/query-client.js";

/** The payload is `bytes` from `start` to `end`. */
export type OnReply = (id: number, bytes: Buffer, start: number, end: number) => void;

/** A complete request whose reply subject ends in `idDigits` placeholders at `idAt`. */
export interface PreparedRequest {
  readonly bytes: Buffer;
  readonly idAt: number;
}

const idDigits = 10;
const zero = 0x30;
const slabBytes = 256 * 1024;

export class SocketClient {
  private slab = Buffer.allocUnsafe(slabBytes);
  /** The unsent part of the slab. */
  private start = 0;
  private end = 0;

  private constructor(
    private readonly socket: Socket,
    private readonly inbox: string,
  ) {}

  /** A lost connection or an error from the server ends the process, because the measurement would be invalid. */
  static async open(login: Login, onReply: OnReply): Promise<SocketClient> {
    const { hostname, port } = new URL(`nats://${login.servers[0]}`);
    const socket = connect({ host: hostname, port: Number(port), noDelay: true });
    const inbox = `${login.inboxPrefix ?? "_INBOX"}.${randomUUID().slice(-12)}.`;
    const reader = new FrameReader({
      message: (frame) => onReply(idOf(frame), frame.bytes, frame.start + Math.max(0, frame.headerBytes), frame.end),
      line(bytes) {
        const line = bytes.toString().trimEnd();
        if (line === "PING") socket.write("PONG\r\n");
        if (line === "PONG") socket.emit("pong");
        if (line.startsWith("-ERR")) socket.destroy(new Error(`NATS replied ${line}`));
      },
    });
    socket.on("data", (chunk: Buffer) => reader.read(chunk));
    socket.on("end", () => socket.destroy(new Error("NATS closed the connection")));
    const options = { user: login.user, pass: login.pass, verbose: false, headers: true, no_responders: true };
    socket.write(`CONNECT ${JSON.stringify(options)}\r\nSUB ${inbox}* 1\r\nPING\r\n`);
    await once(socket, "pong");
    return new SocketClient(socket, inbox);
  }

  prepare(subject: string, payload: Uint8Array): PreparedRequest {
    const head = Buffer.from(`PUB ${subject} ${this.inbox}`);
    const rest = Buffer.from(`${"0".repeat(idDigits)} ${payload.length}\r\n`);
    return { bytes: Buffer.concat([head, rest, payload, Buffer.from("\r\n")]), idAt: head.length };
  }

  /** The requests of one turn of the event loop are written together. */
  send({ bytes, idAt }: PreparedRequest, id: number): void {
    if (this.end + bytes.length > this.slab.length) {
      this.flush();
      this.slab = Buffer.allocUnsafe(Math.max(slabBytes, bytes.length));
      this.start = 0;
      this.end = 0;
    }
    if (this.start === this.end) queueMicrotask(() => this.flush());
    this.slab.set(bytes, this.end);
    for (let rest = id, at = this.end + idAt + idDigits - 1; rest > 0; rest = Math.floor(rest / 10))
      this.slab[at--] = zero + (rest % 10);
    this.end += bytes.length;
  }

  close(): void {
    this.socket.destroy();
  }

  private flush(): void {
    if (this.end > this.start) this.socket.write(this.slab.subarray(this.start, this.end));
    this.start = this.end;
  }
}

function idOf({ bytes, subjectEnd }: Readonly<Frame>): number {
  let id = 0;
  for (let at = subjectEnd - idDigits; at < subjectEnd; at++) id = id * 10 + (bytes[at] as number) - zero;
  return id;
}
