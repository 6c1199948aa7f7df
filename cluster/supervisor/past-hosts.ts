// Records the hosts of a run, so that the next run on this data folder need not wait for their leases to expire.
// - A host reported as dead is dead: a surviving process, identified by pid and start time, is killed first.

import { readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { valueOfJson } from "../../src/base/kernel/json-text.js";
import { writePrivate } from "../nats-server/credentials.js";
import { until } from "../nats-server/until.js";
import { processMark } from "./process-mark.js";
import type { HostStatus } from "./processes/supervisor.js";
import { supervisorTuning } from "./tuning.js";

const line = z.object({
  id: z.string(),
  role: z.enum(["node", "router", "control", "forecaster"]),
  incarnation: z.string(),
  pid: z.number().int(),
  mark: z.string(),
  /** Identifies the data folder, as opposed to a copy of it. Absent in files of 0.1 and 0.2. */
  folder: z.string().optional(),
});
const schema = z.array(line);

export type PastHost = Readonly<z.infer<typeof line>>;

export interface HostRecord {
  /** Records the current hosts; the last call wins. */
  note(hosts: readonly HostStatus[]): void;
  /** Resolves once all recorded changes are on disk. */
  settled(): Promise<void>;
}

function pathIn(dataDir: string): string {
  return join(dataDir, "hosts.json");
}

/** Returns the previous run's hosts that are certainly dead. Call under the folder lock, before any host starts. */
export async function markPastHostsDead(dataDir: string): Promise<readonly PastHost[]> {
  const text = await readFile(pathIn(dataDir), "utf8").catch(() => "[]");
  const found = schema.safeParse(valueOfJson(text));
  const past = found.success ? found.data : [];
  const folder = await folderId(dataDir);
  const gone = await Promise.all(past.map(async (host) => ((await isEnded(host, folder)) ? [host] : [])));
  return gone.flat();
}

async function folderId(dataDir: string): Promise<string> {
  const { dev, ino } = await stat(dataDir, { bigint: true });
  return `${dev}:${ino}`;
}

async function isEnded(host: PastHost, folder: string): Promise<boolean> {
  const runs = async (): Promise<boolean> => host.mark !== "" && (await processMark(host.pid)) === host.mark;
  // In a copy of a running cluster's folder, the file lists processes that are not ours to kill.
  if (host.folder !== undefined && host.folder !== folder) return !(await runs());
  if (host.pid === process.pid || !(await runs())) return true;
  try {
    process.kill(host.pid, "SIGKILL");
  } catch {
    // The process has just exited.
  }
  return until(async () => !(await runs()), supervisorTuning.pastHostExitMs);
}

export function hostRecord(dataDir: string): HostRecord {
  let last: Promise<void> = Promise.resolve();
  async function write(hosts: readonly HostStatus[]): Promise<void> {
    const folder = await folderId(dataDir);
    const lines = await Promise.all(
      hosts.map(async ({ id, role, incarnation, pid }): Promise<PastHost> => {
        return { id, role, incarnation, pid, folder, mark: (await processMark(pid)) ?? "" };
      }),
    );
    await writePrivate(pathIn(dataDir), `${JSON.stringify(lines, null, 2)}\n`);
  }
  return {
    note(hosts) {
      last = last.then(() => write(hosts)).catch(() => undefined);
    },
    settled: () => last,
  };
}
