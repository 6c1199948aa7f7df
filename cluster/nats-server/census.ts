// Counts the NATS servers behind a list of addresses, using the INFO line that each sends before authentication.
// Advertised addresses alone are unreliable: some clusters have none (`no_advertise`, as on Kubernetes), and a server
// on two networks has two.
// - Servers are counted by server id.
// - Every configured or advertised address is probed, including all IPs of a host name. Clustered servers are probed
//   repeatedly, in case they are behind a load balancer.

import { lookup } from "node:dns/promises";
import { type Greeting, greetingOf } from "../runtime/greeting.js";

const maxAddresses = 32;
const maxRounds = 8;

/** `addresses` are `host:port`. Returns 0 if no server sent a plaintext greeting. */
export async function countServers(addresses: readonly string[], enough: number): Promise<number> {
  return (await findServers(addresses, enough)).length;
}

/** The greeting of each server. Probes are repeated until `enough` servers have been found. */
export async function findServers(addresses: readonly string[], enough: number): Promise<readonly Greeting[]> {
  const found = new Map<string, Greeting>();
  const asked = new Set<string>();
  let open: readonly string[] = (await Promise.all(addresses.map(resolveAll))).flat();
  while (open.length > 0 && asked.size < maxAddresses) {
    for (const address of open) asked.add(address);
    const greetings = await greetingsOf(open);
    for (const one of greetings) found.set(one.server_id, one);
    open = [...new Set(greetings.flatMap(({ connect_urls: advertised = [] }) => advertised))].filter(
      (address) => !asked.has(address),
    );
  }
  for (let round = 0; round < maxRounds && found.size > 0 && found.size < enough; round++) {
    const greetings = await greetingsOf([...asked]);
    if (!greetings.some(({ cluster }) => cluster !== undefined)) break;
    for (const one of greetings) found.set(one.server_id, one);
  }
  return [...found.values()];
}

/** A host name may resolve to several servers. */
async function resolveAll(address: string): Promise<readonly string[]> {
  const { hostname, port } = new URL(`nats://${address.replace(/^\w+:\/\//, "")}`);
  const host = hostname.replace(/^\[|\]$/g, "");
  const all = await lookup(host, { all: true }).catch(() => []);
  const hosts = all.map(({ address: ip, family }) => (family === 6 ? `[${ip}]` : ip));
  return (hosts.length > 0 ? hosts : [hostname]).map((one) => `${one}:${port || "4222"}`);
}

async function greetingsOf(addresses: readonly string[]): Promise<readonly Greeting[]> {
  return (await Promise.all(addresses.map(greetingOf))).filter((greetings) => greetings !== undefined);
}
