// Writes the files through which programs find a running cluster: `connection.json` in the data folder, for the command
// line, and the optional ready file.
// - They exist only while queries are served.
// - They are written atomically and are readable only by the owner, because they contain the client password.

import { rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import type { EngineAccess } from "../nats-server/access.js";
import { writePrivate } from "../nats-server/credentials.js";
import type { StartOptions } from "./options.js";
import type { RunningCluster } from "./running.js";

/** Read by the command line when no address is given. */
export const connectionFile = "connection.json";

export interface ConnectionFiles {
  /** Writes the current state. Calls are serialised; the last one wins. */
  write(): Promise<void>;
  remove(): Promise<void>;
}

export function connectionFiles(
  options: Pick<StartOptions, "creds" | "readyFile">,
  access: EngineAccess,
  cluster: Omit<RunningCluster, "stop">,
): ConnectionFiles {
  const own = join(cluster.dataDir, connectionFile);
  const ready = options.readyFile === undefined ? undefined : resolve(options.readyFile);
  let last: Promise<void> = Promise.resolve();
  let removed = false;

  async function writeNow(): Promise<void> {
    if (removed) return;
    await writeJson(own, {
      natsUrl: access.natsUrl,
      servers: access.client.servers,
      inboxPrefix: access.client.inboxPrefix,
      ...(access.client.tls === undefined ? {} : { tls: access.client.tls }),
      ...(options.creds === undefined ? {} : { creds: resolve(options.creds) }),
      ...(cluster.pageUrl === undefined ? {} : { pageUrl: cluster.pageUrl }),
      pid: process.pid,
    });
    if (ready !== undefined) await writeJson(ready, readyContent(cluster));
  }
  return {
    write() {
      last = last.catch(() => undefined).then(writeNow);
      return last;
    },
    async remove() {
      removed = true;
      await last.catch(() => undefined);
      for (const path of [own, ready]) if (path !== undefined) await rm(path, { force: true });
    },
  };
}

function readyContent(cluster: Omit<RunningCluster, "stop">): object {
  return {
    natsUrl: cluster.natsUrl,
    nodes: cluster.nodes(),
    routers: cluster.routers(),
    control: cluster.control(),
    forecasters: cluster.forecasters(),
    natsServers: cluster.natsServers(),
    ...(cluster.pageUrl === undefined ? {} : { pageUrl: cluster.pageUrl }),
    dataDir: cluster.dataDir,
  };
}

function writeJson(path: string, content: object): Promise<void> {
  return writePrivate(path, `${JSON.stringify(content, null, 2)}\n`);
}
