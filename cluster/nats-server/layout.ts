// Describes the managed NATS servers of a cluster that has grown.
// - Each layout is a new NATS cluster with its own name and folders, because nats-server deletes the streams of a
//   standalone server that joins a cluster, and may lose messages when a stream's peers change.

import { readdir, rm } from "node:fs/promises";
import { isIP } from "node:net";
import { join } from "node:path";
import * as z from "zod";
import type { ServerSpec } from "./config.js";
import { serverFolder } from "./disks.js";
import { hostOf } from "./machines.js";

const port = z.int().min(1).max(65_535);
const layoutId = z.string().regex(/^[0-9a-f]{8}$/);

export const networkSchema = z.object({
  /** The machines that run a server. The first one started the cluster. */
  machines: z.array(z.object({ name: z.string(), address: z.string() })).min(3),
  port,
  routePort: port,
});
export type Network = Readonly<z.output<typeof networkSchema>>;

export const layoutSchema = z.object({
  id: layoutId,
  /** The layout from which the streams are copied; absent for the servers of the first start. */
  replaces: layoutId.optional(),
  /** Absent if all three servers run on this machine. `isOrigin` marks the folder that started the cluster. */
  network: networkSchema.extend({ self: z.string(), isOrigin: z.boolean() }).optional(),
});
export type Layout = Readonly<z.output<typeof layoutSchema>>;

/** Tags the server that receives the copied streams. */
export const receiverTag = "foreshard-receiver";

export function clusterNameOf({ id }: Pick<Layout, "id">): string {
  return `foreshard-${id}`;
}

export function localServersOf({ network }: Layout): 0 | 1 | 3 {
  if (network === undefined) return 3;
  return network.machines.some(({ name }) => name === network.self) ? 1 : 0;
}

/** The client address of each server, beginning with that of the machine `first`. */
export function serversOf({ machines, port }: Network, first = ""): readonly string[] {
  return machines
    .toSorted((a, b) => Number(b.name === first) - Number(a.name === first))
    .map(({ address }) => `${hostOf(address)}:${port}`);
}

/** Adapts the local server with this index to a layout. */
export function specIn(layout: Layout, spec: ServerSpec, index: number): ServerSpec {
  const { network } = layout;
  const name = clusterNameOf(layout);
  const tags = index === 0 && network?.isOrigin !== false ? [receiverTag] : [];
  const common = { ...spec, folder: join(spec.folder, layout.id), tags, streamImports: "all" } as const;
  if (network === undefined) return { ...common, ...(spec.cluster && { cluster: { ...spec.cluster, name } }) };
  const { machines, self, port, routePort, isOrigin } = network;
  const address = machines.find((machine) => machine.name === self)?.address ?? "";
  const routes = machines
    .filter((other) => other.name !== self)
    .map((other) => `${hostOf(other.address)}:${routePort}`);
  const everywhere = isIP(address) === 6 ? "[::]" : "0.0.0.0";
  return {
    ...common,
    name: self,
    // The first machine's clients may still connect through loopback.
    address: isOrigin || isIP(address) === 0 ? everywhere : hostOf(address),
    advertise: `${hostOf(address)}:${port}`,
    cluster: { name, port: routePort, advertise: `${hostOf(address)}:${routePort}`, routes },
    hasRemotePeers: true,
  };
}

/** Deletes the stores of a layout on this machine; without an id, those of the first start. */
export async function removeStores(dataDir: string, id: string | undefined): Promise<void> {
  for (const index of [0, 1, 2]) {
    const folder = serverFolder(dataDir, index);
    const isObsolete = (name: string): boolean =>
      id === undefined ? /^(jetstream$|nats-server\.)/.test(name) : name === id;
    for (const name of (await readdir(folder).catch(() => [])).filter(isObsolete))
      await rm(join(folder, name), { recursive: true, force: true });
  }
}
