// Creates a network namespace per machine, connected by a bridge in a hub namespace where the test runs. Requires root
// on Linux.
// - Nothing outside these namespaces is changed, and no packet leaves them.
// - `removeTopology` removes everything that was created.

import { execFile, spawn } from "node:child_process";
import { promisify } from "node:util";
import { type Cleanup, createCleanup, runTrial } from "../live/cleanup.js";

const run = promisify(execFile);

export interface MachineNetwork {
  readonly name: string;
  readonly address: string;
  /** The machine's namespace, and the hub's end of its veth pair. */
  readonly space: string;
  readonly cable: string;
}

export interface Topology {
  readonly hub: string;
  readonly lanes: readonly MachineNetwork[];
}

const net = "10.213.7";

/** Only computes names. `mark` distinguishes concurrent runs; interface names are limited to 15 characters. */
export function topologyFor(names: readonly string[], mark: string): Topology {
  return {
    hub: `fs${mark}hub`,
    lanes: names.map((name, at) => ({
      name,
      address: `${net}.${at + 11}`,
      space: `fs${mark}m${at + 1}`,
      cable: `fs${mark}c${at + 1}`,
    })),
  };
}

export async function createTopology({ hub, lanes }: Topology): Promise<void> {
  await ip(`netns add ${hub}`);
  await ip(`-n ${hub} link set lo up`);
  await ip(`-n ${hub} link add bridge type bridge`);
  await ip(`-n ${hub} addr add ${net}.1/24 dev bridge`);
  await ip(`-n ${hub} link set bridge up`);
  for (const { space, cable, address } of lanes) {
    await ip(`netns add ${space}`);
    await ip(`-n ${space} link set lo up`);
    await ip(`-n ${hub} link add ${cable} type veth peer name eth0 netns ${space}`);
    await ip(`-n ${hub} link set ${cable} master bridge`);
    await ip(`-n ${hub} link set ${cable} up`);
    await ip(`-n ${space} addr add ${address}/24 dev eth0`);
    await ip(`-n ${space} link set eth0 up`);
  }
}

/** A deleted namespace and its interfaces disappear once its processes have exited. */
export async function removeTopology({ hub, lanes }: Topology): Promise<void> {
  for (const space of [...lanes.map((lane) => lane.space), hub]) await ip(`netns del ${space}`).catch(() => undefined);
}

/** Sets a machine's link up or down. */
export async function setLink({ hub }: Topology, { cable }: MachineNetwork, isIn: boolean): Promise<void> {
  await ip(`-n ${hub} link set ${cable} ${isIn ? "up" : "down"}`);
}

/** Cuts a machine off from the other machines, or reconnects it. The hub still reaches all of them. */
export async function setIsolated({ lanes }: Topology, lane: MachineNetwork, isIsolated: boolean): Promise<void> {
  // Packets to a hardware address that nobody has are lost without an error for the sender.
  const entry = (from: MachineNetwork, to: MachineNetwork): string =>
    isIsolated
      ? `-n ${from.space} neigh replace ${to.address} lladdr 02:00:00:00:00:01 nud permanent dev eth0`
      : `-n ${from.space} neigh del ${to.address} dev eth0`;
  for (const other of lanes.filter(({ name }) => name !== lane.name)) {
    await ip(entry(lane, other));
    await ip(entry(other, lane));
  }
}

async function ip(words: string): Promise<void> {
  await run("ip", words.split(" "), { timeout: 10_000 });
}

const names = ["east", "west", "north"] as const;
const insideMark = "FORESHARD_TRIAL_MARK";

/** Runs a trial with three machines' network namespaces. The program is executed again inside the hub's namespace. */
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
