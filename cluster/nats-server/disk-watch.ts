// Recovers from a full disk. After a failed write, nats-server keeps the stream closed until it is restarted. Once
// space is available again, affected servers get a health check and are restarted if it fails.
// - Servers that were never short of space are left alone.
// - Checks never overlap; `stop` ends them.
// - Every disk that holds a store is watched.

import { spaceAt } from "../platform/file-system-space.js";
import type { Log } from "../platform/log.js";
import { fetchHealth } from "./monitor.js";
import type { ServerProcess } from "./server-process.js";

const MiB = 1024 * 1024;
/** Below this much free space writes may fail any moment. */
const shortBytes = 64 * MiB;
const roomBytes = 2 * shortBytes;
const everyMs = 800;

/** A disk, identified by a folder on it, and the servers that store data there. */
export interface WatchedDisk {
  readonly folder: string;
  readonly servers: readonly ServerProcess[];
}

export function watchDisks(disks: readonly WatchedDisk[], log: Log, readyMs: number): { readonly stop: () => void } {
  const short = new Set<string>();
  let isChecking = false;

  async function check({ folder, servers }: WatchedDisk): Promise<void> {
    const { freeBytes } = await spaceAt(folder);
    if (!short.has(folder) && freeBytes < shortBytes) {
      short.add(folder);
      log("error", "diskShort", { dataDir: folder, freeMiB: Math.floor(freeBytes / MiB) });
    }
    if (!short.has(folder) || freeBytes < roomBytes) return;
    const healthy = await Promise.all(servers.map(recover));
    if (!healthy.every(Boolean)) return;
    short.delete(folder);
    log("info", "diskHasRoom", { dataDir: folder, freeMiB: Math.floor(freeBytes / MiB) });
  }

  async function recover(server: ServerProcess): Promise<boolean> {
    // The server has crashed and is already being restarted.
    if (server.pid === 0) return false;
    if ((await fetchHealth(server.spec.monitorPort)) === "ok") return true;
    const back = await server.restart(readyMs);
    if (back.ok) log("warn", "natsServerRestarted", { server: server.spec.name, pid: server.pid });
    else log("error", "natsServerRestartFailed", { server: server.spec.name, why: back.fault.message });
    return back.ok;
  }

  const timer = setInterval(() => {
    if (isChecking) return;
    isChecking = true;
    // A failed check is ignored until the next interval.
    void Promise.all(disks.map((disk) => check(disk).catch(() => undefined))).finally(() => {
      isChecking = false;
    });
  }, everyMs).unref();
  return { stop: () => clearInterval(timer) };
}
