// Checks and allocates TCP ports, by default on loopback.

import { type AddressInfo, createServer } from "node:net";
import { loopback } from "./config.js";

export async function isFree(port: number): Promise<boolean> {
  return typeof (await listenOnce(port)) === "number";
}

/** Returns why the port cannot be used, or undefined if it is free. */
export async function portError(port: number, host = loopback): Promise<string | undefined> {
  const found = await listenOnce(port, host);
  if (typeof found === "number") return undefined;
  if (found === "EADDRINUSE") return `port ${port} is already in use`;
  return found === "EACCES" ? `port ${port} requires root privileges` : `port ${port} cannot be used (${found})`;
}

export async function isLocalAddress(host: string): Promise<boolean> {
  return typeof (await listenOnce(0, host)) === "number";
}

/** Returns `count` distinct free ports other than `chosen`. They are not reserved, so retry if one gets taken. */
export async function freePorts(count: number, chosen?: number): Promise<number[]> {
  const found = new Set<number>();
  for (let tries = 0; found.size < count && tries < count * 10; tries++) {
    const port = await listenOnce(0);
    if (typeof port === "number" && port !== chosen) found.add(port);
  }
  if (found.size < count) throw new Error("the system has no free TCP port on loopback");
  return [...found];
}

/** Returns the bound port or an error code. */
function listenOnce(port: number, host = loopback): Promise<number | string> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    server.listen({ port, host, exclusive: true }, () => {
      const { port: got } = server.address() as AddressInfo;
      server.close(() => resolve(got));
    });
  });
}
