// Runs a trial with three machines' network namespaces. The program is executed again inside the hub's namespace.

import { spawn } from "node:child_process";
import { type Cleanup, createCleanup, runTrial } from "../live/cleanup.js";
import { createTopology, removeTopology, type Topology, topologyFor } from "./networks.js";

const names = ["east", "west", "north"] as const;
const insideMark = "FORESHARD_TRIAL_MARK";

export function runInNamespaces(trial: (cleanup: Cleanup, topology: Topology) => Promise<boolean>): Promise<void> {
  const mark = process.env[insideMark];
  return mark === undefined ? outside() : runTrial((cleanup) => trial(cleanup, topologyFor(names, mark)));
}

export function refuse(why: string): never {
  process.stderr.write(`CONFIG: ${why}\n`);
  process.exit(1);
}

async function outside(): Promise<void> {
  if (process.platform !== "linux" || process.getuid?.() !== 0)
    refuse("network namespaces need root on Linux; nothing was started");
  const cleanup = createCleanup();
  const mark = String(process.pid % 100_000);
  const topology = topologyFor(names, mark);
  cleanup.later(() => removeTopology(topology));
  for (const name of ["SIGINT", "SIGTERM"] as const) process.on(name, () => undefined);
  let code = 1;
  try {
    await createTopology(topology);
    const words = ["netns", "exec", topology.hub, process.execPath, ...process.argv.slice(1)];
    const child = spawn("ip", words, { stdio: "inherit", env: { ...process.env, [insideMark]: mark } });
    code = await new Promise<number>((resolve) => child.once("exit", (status) => resolve(status ?? 1)));
  } catch (error) {
    process.stderr.write(`ENGINE: cannot create the network: ${error instanceof Error ? error.message : error}\n`);
  } finally {
    await cleanup.all();
  }
  process.exit(code);
}
