// Test support: a relay to a real NATS server that misbehaves on its first connections.

import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import type { Bench } from "./support.js";

export const greeting = `INFO ${JSON.stringify({ version: "2.15.1", proto: 1, headers: true, max_payload: 2 ** 20 })}\r\n`;

const rejection = "-ERR 'Authorization Violation'\r\n";

export function rejectLogin(socket: Socket): void {
  socket.once("data", () => socket.end(rejection)).write(greeting);
}

/** Accepts the login, and closes the connection as soon as it is used. */
export function revokeLogin(socket: Socket): void {
  let received = "";
  socket.write(greeting);
  socket.on("data", (data) => {
    if (received.includes("PING")) return void socket.end(rejection);
    received += data;
    if (received.includes("PING")) socket.write("PONG\r\n");
  });
}

/** Returns the relay's `host:port`. Each of `first` handles one connection in place of the server. */
export async function relayAfter(
  bench: Bench,
  server: string,
  ...first: ((socket: Socket) => void)[]
): Promise<string> {
  const relay = createServer((near) => {
    near.on("error", () => near.destroy());
    const handle = first.shift();
    if (handle !== undefined) return handle(near);
    const far = connect(Number(server.split(":").at(-1)), "127.0.0.1").on("error", () => near.destroy());
    near.pipe(far).pipe(near);
  });
  await new Promise<void>((resolve) => relay.listen(0, "127.0.0.1", resolve));
  bench.last(async () => relay.close());
  return `127.0.0.1:${(relay.address() as AddressInfo).port}`;
}
