// Connects to NATS with a corrected transport. An application's own NATS connections keep the library's transport.
// Invariant: a connection has at most one socket, and only that socket's bytes reach the parser. The library leaves an
// attempt open after its timeout; when that socket closes later, it dials again beside the working one.
// This uses private parts of the library, which is why its version is pinned.

import { once } from "node:events";
import { createConnection, type Socket } from "node:net";
import type { ConnectionOptions, NatsConnection, ServerInfo } from "nats";
import { NatsConnectionImpl } from "nats/lib/nats-base-client/nats.js";
import { ProtocolHandler } from "nats/lib/nats-base-client/protocol.js";
import { setTransportFactory } from "nats/lib/nats-base-client/transport.js";
import { NodeTransport, nodeResolveHost } from "nats/lib/src/node_transport.js";

class ClosingTransport extends NodeTransport {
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
    if (this.connected) this.socket?.destroy();
  }

  /** The library stops reading after a framing error, but would keep the socket. */
  override async *iterate(): AsyncIterableIterator<Uint8Array> {
    try {
      for await (const chunk of super.iterate()) if (!this.done) yield chunk;
    } finally {
      this.disconnect();
    }
  }
}

/** The library has one factory for the whole process. */
function useTransport(Transport: typeof NodeTransport): void {
  setTransportFactory({ factory: () => new Transport(), dnsResolveFn: nodeResolveHost });
}

/** Replaces the library's `connect`. */
export async function connectNats(options: ConnectionOptions): Promise<NatsConnection> {
  useTransport(NodeTransport);
  const nats: NatsConnectionImpl = Reflect.construct(NatsConnectionImpl, [options]);
  const protocol = new ProtocolHandler(nats.options, nats);
  const prepare: () => unknown = Reflect.get(protocol, "prepare");
  Reflect.set(protocol, "prepare", () => {
    useTransport(ClosingTransport);
    try {
      return prepare.call(protocol);
    } finally {
      useTransport(NodeTransport);
    }
  });
  await protocol.dialLoop();
  nats.protocol = protocol;
  void forwardStatus(nats);
  return nats as NatsConnection;
}

async function forwardStatus(nats: NatsConnectionImpl): Promise<void> {
  for await (const status of nats.protocol.status()) for (const listener of nats.listeners) listener.push(status);
}
