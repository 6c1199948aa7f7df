// Injects network faults by host or server name. Each nats-server has one proxy for clients and one for routes. There
// is no packet filter, so direct connections are unaffected.

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { loopback } from "../../../cluster/nats-server/config.js";
import { healthyLink, type LinkConditions, type LinkProxy, openProxy } from "./proxy.js";

/** Outbound and inbound delay between a server and its two peers. */
export interface ServerConditions {
  readonly outboundMs: number;
  readonly inboundMs: number;
}

const serverConfig = z.object({ listen: z.string(), cluster: z.object({ listen: z.string() }).optional() });
/** Clients identify themselves in CONNECT, and connecting servers in INFO. A router also connects as ID-clients. */
const clientName = /^CONNECT \{.*"name":"([^"]+)"/m;
const serverName = /^INFO \{.*"server_name":"([^"]+)"/m;

export class ProxyNetwork {
  private readonly hosts = new Set<string>();

  private constructor(
    private readonly clients: readonly LinkProxy[],
    private readonly routes: readonly LinkProxy[],
  ) {}

  /** `natsFolder` is the parent of the servers' folders. */
  static async open(natsFolder: string, servers: 1 | 3): Promise<ProxyNetwork> {
    const each = Array.from({ length: servers }, (_, at) => at);
    const configOf = async (at: number) =>
      serverConfig.parse(JSON.parse(await readFile(join(natsFolder, String(at), "nats-server.conf"), "utf8")));
    const client = (at: number): Promise<LinkProxy> =>
      openProxy({
        host: loopback,
        target: async () => portOf((await configOf(at)).listen),
        nameOf: (handshake) => clientName.exec(handshake)?.[1]?.replace(/-clients$/, ""),
      });
    const route = (at: number): Promise<LinkProxy> =>
      openProxy({
        host: loopback,
        target: async () => portOf((await configOf(at)).cluster?.listen ?? ""),
        nameOf: (handshake) => serverName.exec(handshake)?.[1],
      });
    const clients = await Promise.all(each.map(client));
    return new ProxyNetwork(clients, servers === 1 ? [] : await Promise.all(each.map(route)));
  }

  get clientAddresses(): readonly string[] {
    return this.clients.map(addressOf);
  }

  /** Addresses of the proxies for server-to-server routes. Empty with a single server. */
  get routeAddresses(): readonly string[] {
    return this.routes.map(addressOf);
  }

  /** Sets the conditions between a host and all servers. */
  aroundHost(host: string, conditions: LinkConditions): void {
    this.hosts.add(host);
    for (const proxy of this.clients) proxy.setConditions(host, conditions);
  }

  /** Sets the conditions between one server and its two peers. */
  aroundServer(index: number, { outboundMs, inboundMs }: ServerConditions): void {
    const names = this.routes.map((_, at) => `nats-${at}`);
    this.routes.forEach((proxy, at) => {
      if (at !== index) proxy.setConditions(`nats-${index}`, { outMs: outboundMs, backMs: inboundMs });
      else
        for (const name of names)
          if (name !== `nats-${index}`) proxy.setConditions(name, { outMs: inboundMs, backMs: outboundMs });
    });
  }

  /** Closes a host's connections and returns their number. */
  drop(host: string): number {
    return this.clients.reduce((sum, proxy) => sum + proxy.drop(host), 0);
  }

  /** Removes all delays and partitions. */
  calm(): void {
    for (const host of this.hosts) this.aroundHost(host, healthyLink);
    for (const at of this.routes.keys()) this.aroundServer(at, { outboundMs: 0, inboundMs: 0 });
  }

  /** Names of the clients connected to a server. */
  connected(index: number): readonly string[] {
    return this.clients[index]?.links() ?? [];
  }

  /** Names of the servers that dialled this one. */
  routed(index: number): readonly string[] {
    return this.routes[index]?.links() ?? [];
  }

  async close(): Promise<void> {
    await Promise.all([...this.clients, ...this.routes].map((proxy) => proxy.close()));
  }
}

function addressOf({ port }: LinkProxy): string {
  return `${loopback}:${port}`;
}

function portOf(address: string): number {
  const port = Number(address.slice(address.lastIndexOf(":") + 1));
  if (!(port > 0)) throw new Error(`no port in ${JSON.stringify(address)}`);
  return port;
}
