// Derives the layout that a request asks for, and checks that the cluster can grow to it.

import { createHash, X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { isIP } from "node:net";
import type { BodyOf } from "../../../src/api/protocol/operations.js";
import { protocolVersion } from "../../../src/base/config/versions.js";
import { fail, ok, type Result } from "../../../src/base/kernel/fault.js";
import { serverFolder } from "../../nats-server/disks.js";
import { type Layout, localServersOf } from "../../nats-server/layout.js";
import { parseMachines } from "../../nats-server/machines.js";
import { isLocalAddress, portError } from "../../nats-server/ports.js";
import { spaceAt } from "../../platform/file-system-space.js";
import type { DataDir, FolderFacts } from "../data-dir.js";
import { optionsIn, type StartOptions } from "../options.js";
import { memoryErrorOf } from "../resource-plan.js";
import type { Survey } from "./survey.js";

const defaultRoutePort = 6222;
const mib = 1024 * 1024;

/** Undefined if the cluster has these servers already. The same request always gives the same id, and so join file. */
export function layoutFor(request: BodyOf<"grow">, facts: FolderFacts, port: number): Result<Layout | undefined> {
  const { natsServers, machines: list, routePort = defaultRoutePort } = request;
  const { clusterId, layout } = facts;
  if ((natsServers === undefined) === (list === undefined))
    return fail("BAD_REQUEST", "grow takes either natsServers or machines");
  const of = (network?: Layout["network"]): Result<Layout> => {
    const id = createHash("sha256")
      .update(JSON.stringify([clusterId, layout?.id, network]))
      .digest("hex")
      .slice(0, 8);
    return ok({ id, ...(layout && { replaces: layout.id }), ...(network && { network }) });
  };
  if (list === undefined) return layout !== undefined || facts.natsServers === 3 ? ok(undefined) : of();
  const parsed = parseMachines(list);
  if (!parsed.ok) return parsed;
  const machines = [...parsed.value];
  if (layout?.network === undefined)
    return of({ machines, port, routePort, self: machines[0]?.name ?? "", isOrigin: true });
  if (JSON.stringify(layout.network.machines) === JSON.stringify(machines)) return ok(undefined);
  return fail(
    "NOT_POSSIBLE",
    "the machines that run NATS servers cannot be changed; add others with: foreshard-start --join join.json --machine NAME",
  );
}

/** Why the cluster cannot switch now, with the remedy. It is checked again just before the pause. */
export function clusterError({ nodes, fragments, clusterVersion }: Survey): string | undefined {
  if (clusterVersion < protocolVersion) return "an upgrade is not finished; see: foreshard upgrade";
  const foreign = nodes.find(({ id, state }) => state === "up" && !/^n\d+$/.test(id));
  if (foreign !== undefined) return `${foreign.id} was started by another supervisor: drain and stop it first`;
  const closed = fragments.filter(({ serving }) => !serving).length;
  return closed === 0 ? undefined : `${closed} fragments are not serving; see: foreshard doctor`;
}

/** Why this machine cannot run its part of the layout. `bytes` is the size of the streams. */
export async function machineError(
  options: StartOptions,
  dataDir: DataDir,
  layout: Layout,
  bytes: number,
): Promise<string | undefined> {
  if (options.natsAdvertise.length + options.routeAdvertise.length > 0)
    return "natsAdvertise and routeAdvertise describe the present servers: restart without them first";
  const servers = localServersOf(layout);
  const { freeBytes } = await spaceAt(serverFolder(dataDir.path, 0));
  // A restore keeps the snapshot until it has unpacked it.
  const neededMiB = Math.ceil(((servers + 1) * bytes) / mib) + 256;
  if (freeBytes < neededMiB * mib) return `the new servers need ${neededMiB} MiB of free space in ${dataDir.path}`;
  const grown = optionsIn(layout, options);
  if (!grown.ok) return `the start options would become invalid: ${grown.fault.message}`;
  return memoryErrorOf(options, servers) ?? (layout.network && networkError(layout.network, options));
}

async function networkError(
  network: NonNullable<Layout["network"]>,
  options: StartOptions,
): Promise<string | undefined> {
  const { machines, self, port, routePort } = network;
  if (new Set(machines.map(({ address }) => address)).size < machines.length)
    return "two machines have the same address";
  if (routePort === port) return `port ${port} is the port for clients: choose another with --route-port`;
  if (options.tlsCert !== undefined && options.tlsCa === undefined)
    return "the servers need mutual TLS to verify each other: restart with --tls-ca first";
  for (const { name, address } of machines) {
    if (name.length > 32) return `the name ${name} is longer than 32 characters`;
    if (/^(127\.|0\.0\.0\.0$|localhost$|::1?$)/.test(address))
      return `other machines cannot reach ${name} at ${address}`;
    if (isIP(address) !== 0 && (await isLocalAddress(address)) !== (name === self))
      return `${address} is ${name === self ? "not " : ""}an address of the machine that runs the cluster, which must be listed first, and only there`;
  }
  const address = machines[0]?.address ?? "";
  const taken = isIP(address) === 0 ? undefined : await portError(port, address);
  const route = await portError(routePort, "0.0.0.0");
  return taken ?? (route && `${route}: choose another with --route-port`) ?? certificateError(options, address);
}

export async function certificateError({ tlsCert }: StartOptions, address: string): Promise<string | undefined> {
  if (tlsCert === undefined) return undefined;
  const certificate = await readFile(tlsCert)
    .then((pem) => new X509Certificate(pem))
    .catch(() => undefined);
  const match = isIP(address) === 0 ? certificate?.checkHost(address) : certificate?.checkIP(address);
  return match === undefined ? `${tlsCert} is not a certificate for ${address}: restart with one that is` : undefined;
}
