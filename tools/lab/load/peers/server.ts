// Starts third-party servers for a benchmark in temporary folders on free ports, and stops them on cleanup.

import { spawn } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../../../../cluster/nats-server/ports.js";
import { until } from "../../../../cluster/nats-server/until.js";
import type { Cleanup } from "../../live/cleanup.js";
import { endChild, processTreeOf } from "../../live/processes.js";
import type { PeerAddress, RunningPeer } from "./peer.js";

const readyMs = 60_000;

export interface Place {
  readonly folder: string;
  readonly port: number;
  /** Port for server-to-server traffic. */
  readonly innerPort: number;
}

/** Starts `count` servers with arguments from `argumentsFor` and waits until they listen. Clients use the first. */
export async function startServers<Address = PeerAddress>(
  cleanup: Cleanup,
  command: string,
  count: number,
  argumentsFor: (place: Place, all: readonly Place[]) => Promise<readonly string[]> | readonly string[],
  addressOf: (place: Place) => Address,
  onSpawn?: (pid: number) => void,
): Promise<Omit<RunningPeer, "address"> & { readonly address: Address }> {
  const ports = await freePorts(2 * count);
  const undos: (() => Promise<unknown> | unknown)[] = [];
  const places = await Promise.all(
    Array.from({ length: count }, async (_, at): Promise<Place> => {
      const folder = await mkdtemp(join(tmpdir(), "foreshard-peer-"));
      undos.push(cleanup.later(() => rm(folder, { recursive: true, force: true, maxRetries: 5 })));
      return { folder, port: ports[2 * at] ?? 0, innerPort: ports[2 * at + 1] ?? 0 };
    }),
  );
  const pids: number[] = [];
  for (const place of places) {
    const child = spawn(command, [...(await argumentsFor(place, places))], { stdio: "ignore", cwd: place.folder });
    undos.push(cleanup.later(() => endChild(child, "SIGTERM")));
    if (child.pid !== undefined) {
      pids.push(child.pid);
      onSpawn?.(child.pid);
    }
    const isUp = await until(() => acceptsConnections(place.port), readyMs, 20);
    if (!isUp || child.pid === undefined)
      throw new Error(`${command} did not accept connections within ${readyMs / 1000} s`);
  }
  const [first] = places;
  if (first === undefined) throw new Error("at least one server is required");
  return {
    address: addressOf(first),
    family: async () => (await Promise.all(pids.map(processTreeOf))).flat(),
    async stop() {
      for (const undo of undos.toReversed()) await undo();
    },
  };
}

function acceptsConnections(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1");
    const settle = (is: boolean): void => {
      socket.destroy();
      resolve(is);
    };
    socket.once("connect", () => settle(true));
    socket.once("error", () => settle(false));
  });
}
