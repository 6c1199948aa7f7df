// Implements `foreshard resize`, which changes the number of nodes on a machine and waits for the result.

import { setTimeout as pause } from "node:timers/promises";
import type { Command } from "commander";
import { type Client, FaultError, type Resized } from "../../cluster/client/index.js";
import { fault } from "../../src/base/kernel/fault.js";
import { commandOf } from "./operation-command.js";
import { note, write, writeJson } from "./output.js";
import { acting, type CommonOptions, positive, withClient, withCommon } from "./session.js";

const pollIntervalMs = 500;
const startTimeoutMs = 120_000;

interface Flags extends CommonOptions {
  readonly nodes: number;
  readonly machine?: string;
  readonly wait: boolean;
}

export function addResizeCommand(program: Command): void {
  withCommon(commandOf(program, "resize"))
    .requiredOption("--nodes <n>", "the new number of nodes on the machine", positive("--nodes"))
    .option("--machine <name>", "which machine, if there are several")
    .option("--no-wait", "start the change and return immediately")
    .action(acting(resize));
}

async function resize({ nodes, machine, wait, ...session }: Flags): Promise<void> {
  const resized = await withClient(session, async (client) => {
    const change = await client.admin.resize({ nodes, ...(machine && { machine }) });
    if (wait) await follow(client, change);
    return change;
  });
  if (session.json === true) return writeJson(resized);
  const { added, removed } = resized;
  if (added.length > 0) await write(`${wait ? "added" : "adding"} ${added.join(" ")}; see: foreshard moves\n`);
  if (removed.length > 0) await write(`${wait ? "removed" : "removing"} ${removed.join(" ")}\n`);
  if (added.length + removed.length === 0) await write(`there are ${nodes} nodes already\n`);
}

async function follow(client: Client, { added, removed }: Resized): Promise<void> {
  const endMs = performance.now() + startTimeoutMs;
  for (let shown = ""; ; await pause(pollIntervalMs)) {
    const { nodes } = await client.cluster.nodes();
    const late = added.find((id) => !nodes.some((node) => node.id === id && node.state === "up"));
    const leaving = nodes.filter(({ id }) => removed.includes(id));
    if (late === undefined && leaving.length === 0) return;
    if (late !== undefined && performance.now() > endMs)
      throw new FaultError(fault("UNAVAILABLE", `${late} has not started yet; see the output of foreshard-start`));
    const line = leaving.map(({ id, replicas }) => `${id} has ${replicas} replicas left`).join(", ");
    if (line !== shown && line !== "") note(line);
    shown = line;
  }
}
