// Test support: a loopback server that speaks just enough of the NATS protocol to accept a login.

import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";

export class ScriptedServer {
  /** In the order of arrival, including closed ones. */
  readonly sockets: Socket[] = [];
  /** How many of the next connections get no greeting, as from a frozen server. */
  ignores = 0;
  /** How many of the next logins are rejected. */
  rejects = 0;
  private readonly server = createServer((socket) => this.accept(socket));

  async listen(): Promise<string> {
    await once(this.server.listen(0, "127.0.0.1"), "listening");
    return `127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  open(): Socket[] {
    return this.sockets.filter((socket) => !socket.destroyed);
  }

  close(): void {
    this.server.close();
    for (const socket of this.sockets) socket.destroy();
  }

  /** A ping of the cluster gets an empty reply on the first subscription. */
  private answer(socket: Socket, text: string): void {
    if (text.startsWith("CONNECT") && this.rejects > 0) {
      this.rejects--;
      socket.end("-ERR 'Authorization Violation'\r\n");
    }
    if (!socket.writable) return;
    if (text.includes("PING\r\n")) socket.write("PONG\r\n");
    const reply = /PUB \S+\.ping (\S+)/.exec(text)?.[1];
    if (reply !== undefined) socket.write(`MSG ${reply} 1 0\r\n\r\n`);
  }

  private accept(socket: Socket): void {
    this.sockets.push(socket);
    socket.on("error", () => undefined);
    socket.on("data", (chunk) => this.answer(socket, chunk.toString("latin1")));
    if (this.ignores > 0) this.ignores--;
    else
      socket.write(`INFO ${JSON.stringify({ version: "2.14.0", proto: 1, headers: true, max_payload: 2 ** 20 })}\r\n`);
  }
}
