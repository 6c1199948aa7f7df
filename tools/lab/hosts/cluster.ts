// Starts a cluster in network namespaces from the files that `foreshard machines` generates.

import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import * as z from "zod";
import { findBinary } from "../../../cluster/nats-server/binary.js";
import { writePrivate } from "../../../cluster/nats-server/credentials.js";
import type { Cleanup } from "../live/cleanup.js";
import { printProgress, secondsText } from "../live/figures.js";
import type { Login } from "../live/query-client.js";
import { temporaryFolder } from "../live/trial-cluster.js";
import { Machine, type MachineOptions } from "./machine.js";
import type { MachineNetwork } from "./networks.js";

export interface MachinesSpec extends Pick<MachineOptions, "isolation"> {
  /** The one-way delay between machines, and between a machine and the hub. */
  readonly delayMs?: number;
}

export interface Machines {
  readonly machines: readonly Machine[];
  /** An operator. Its servers are in the order of the machines. */
  readonly login: Login;
  /** The nodes' user, which receives the advisories of JetStream. */
  readonly node: Login;
}

interface Ports {
  readonly client: number;
  readonly route: number;
}

const publicPorts: Ports = { client: 4222, route: 6222 };
/** With a delay, proxies take the public ports and the server listens here. */
const hiddenPorts: Ports = { client: 14222, route: 16222 };
const program = fileURLToPath(new URL("../../../scripts/foreshard.js", import.meta.url));
const user = z.object({ user: z.string(), pass: z.string() });
const creds = z.object({ client: user, node: user });

export async function startMachines(
  cleanup: Cleanup,
  lanes: readonly MachineNetwork[],
  { isolation, delayMs = 0 }: MachinesSpec,
): Promise<Machines> {
  const folder = await temporaryFolder(cleanup);
  const binary = await findBinary(undefined);
  if (!binary.ok) throw new Error(binary.fault.message);
  const [files, place] = [join(folder, "machines"), join(folder, "disk")];
  const ports = delayMs > 0 ? hiddenPorts : publicPorts;
  await writeFiles(lanes, files, place, ports);
  const forwarded = [`${publicPorts.client}:${ports.client}`, `${publicPorts.route}:${ports.route}`];
  const machines = lanes.map(
    (lane) =>
      new Machine({
        lane,
        files: join(files, lane.name),
        folder: join(place, lane.name),
        natsUrls: urlsFor(lane, lanes, ports),
        natsServer: binary.value.path,
        isolation,
        delay: delayMs > 0 ? [lane.address, String(delayMs), ...forwarded] : undefined,
      }),
  );
  for (const machine of machines) cleanup.later(() => machine.kill());
  const begunMs = performance.now();
  for (const machine of machines) await machine.startServer();
  for (const machine of machines) await machine.startHosts();
  await Promise.all(machines.map((machine) => machine.served()));
  printProgress(`three machines serve after ${secondsText(performance.now() - begunMs)}`);
  const text = await readFile(join(files, lanes[0]?.name ?? "", "creds.json"), "utf8");
  const { client, node } = creds.parse(JSON.parse(text));
  const servers = lanes.map(({ address }) => `${address}:${publicPorts.client}`);
  return { machines, login: { servers, ...client }, node: { servers, ...node } };
}

/** Runs `foreshard machines`, then gives each machine its own folder because all share one file system. */
async function writeFiles(lanes: readonly MachineNetwork[], files: string, place: string, ports: Ports): Promise<void> {
  const servers = lanes.map(({ name, address }) => `${name}=${address}`).join(",");
  const words = ["machines", "--servers", servers, "--out", files, "--folder", place];
  await promisify(execFile)(process.execPath, [program, ...words]);
  for (const { name, address } of lanes) {
    const path = join(files, name, "nats.conf");
    const text = (await readFile(path, "utf8")).replaceAll(`"${place}/`, () => `"${join(place, name)}/`);
    await writePrivate(path, ports === publicPorts ? text : behindProxies(text, address));
  }
}

function behindProxies(text: string, address: string): string {
  const config: { readonly cluster: object } = JSON.parse(text);
  const listening = (kind: keyof Ports, advertise: string): object => ({
    listen: `${address}:${hiddenPorts[kind]}`,
    [advertise]: `${address}:${publicPorts[kind]}`,
  });
  const cluster = { ...config.cluster, ...listening("route", "advertise") };
  return JSON.stringify({ ...config, ...listening("client", "client_advertise"), cluster }, null, 2);
}

/** Lists the machine's own server first. */
function urlsFor(own: MachineNetwork, lanes: readonly MachineNetwork[], { client }: Ports): string {
  const others = lanes.filter(({ name }) => name !== own.name).map(({ address }) => `${address}:${publicPorts.client}`);
  return [`${own.address}:${client}`, ...others].map((server) => `nats://${server}`).join(",");
}
