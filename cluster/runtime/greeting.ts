// Reads the INFO line with which a NATS server opens every connection, without logging in.

import { createConnection } from "node:net";
import * as z from "zod";
import { valueOfJson } from "../../src/base/kernel/json-text.js";

const greeting = z.object({
  server_id: z.string(),
  server_name: z.string().optional(),
  version: z.string().optional(),
  jetstream: z.boolean().optional(),
  cluster: z.string().optional(),
  connect_urls: z.array(z.string()).optional(),
});
export type Greeting = z.output<typeof greeting>;

const timeoutMs = 2_000;
const maxBytes = 64 * 1024;

/** `address` is `host:port`. Undefined if no plaintext greeting arrives in time. */
export function greetingOf(address: string): Promise<Greeting | undefined> {
  if (!URL.canParse(`nats://${address}`)) return Promise.resolve(undefined);
  const { hostname, port } = new URL(`nats://${address}`);
  return new Promise((resolve) => {
    const socket = createConnection({ host: hostname.replace(/^\[|\]$/g, ""), port: Number(port) });
    let received = "";
    const end = (greetings?: Greeting): void => {
      socket.destroy();
      resolve(greetings);
    };
    socket.setEncoding("utf8").setTimeout(timeoutMs, end);
    socket.on("error", () => end());
    socket.on("close", () => end());
    socket.on("data", (text) => {
      received += String(text);
      const line = /^INFO ({.*})\s*\r\n/.exec(received)?.[1];
      if (line !== undefined) end(greeting.safeParse(valueOfJson(line)).data);
      else if (received.length > maxBytes) end();
    });
  });
}
