// Implements `foreshard nodes|ring|fragments|incidents|undrain|remove`.

import type { Command } from "commander";
import type { Client } from "../../cluster/client/index.js";
import { incidentSentence } from "../../cluster/monitoring/messages/incidents.js";
import { baseClusterVersion } from "../../src/base/config/versions.js";
import { commandOf } from "./operation-command.js";
import { note, write, writeJson, writeList, writeTable } from "./output.js";
import { acting, type CommonOptions, withClient, withCommon } from "./session.js";
import { keyText } from "./tables.js";
import { visible } from "./terminal.js";

export function addClusterCommands(program: Command): void {
  withCommon(commandOf(program, "nodes")).action(acting(nodes));
  withCommon(commandOf(program, "ring")).action(acting(ring));
  withCommon(commandOf(program, "fragments").argument("[table]")).action(acting(fragments));
  withCommon(commandOf(program, "incidents")).action(acting(incidents));
  addNodeCommand(program, "undrain", (client, node) => client.admin.undrain(node));
  addNodeCommand(program, "removeNode", (client, node) => client.admin.removeNode(node));
}

function addNodeCommand(
  program: Command,
  op: "undrain" | "removeNode",
  action: (client: Client, node: string) => Promise<void>,
): void {
  const command = commandOf(program, op).argument("<node>");
  const name = command.name();
  withCommon(command).action(
    acting(async (node: string, options: CommonOptions) => {
      await withClient(options, (client) => action(client, node));
      await (options.json === true
        ? writeJson({ done: name, node })
        : write(`${name} ${node}: accepted; watch it with: foreshard nodes\n`));
    }),
  );
}

async function nodes(options: CommonOptions): Promise<void> {
  const answer = await withClient(options, (client) => client.cluster.nodes());
  if (options.json === true) return writeJson(answer);
  await writeTable(
    ["NODE", "STATE", "ZONE", "WEIGHT", "PRIMARIES", "REPLICAS"],
    answer.nodes.map(({ id, state, draining, zone, weight, primaries, replicas }) => [
      id,
      draining ? `${state}, draining` : state,
      zone,
      weight,
      primaries,
      replicas,
    ]),
  );
  for (const { partition, leader, term, seq, clusterVersion = baseClusterVersion } of answer.partitions)
    await write(
      `control partition ${partition}: leader ${leader}, term ${term}, ledger at ${seq}, cluster version ${clusterVersion}\n`,
    );
}

async function ring(options: CommonOptions): Promise<void> {
  const shares = await withClient(options, (client) => client.cluster.ring());
  await writeList(options, ["ring", shares], "no nodes yet", {
    NODE: ({ id }) => id,
    STATE: ({ state, draining }) => (draining ? `${state}, draining` : state),
    ZONE: ({ zone }) => zone,
    WEIGHT: ({ weight }) => weight,
    WANTED: ({ wantedShare }) => percent(wantedShare),
    HAS: ({ share }) => `${percent(share)} ${"█".repeat(Math.round(share * 40))}`,
  });
}

function percent(share: number): string {
  return `${(share * 100).toFixed(1)} %`;
}

async function fragments(table: string | undefined, options: CommonOptions): Promise<void> {
  const all = await withClient(options, (client) => client.cluster.fragments(table));
  await writeList(options, ["fragments", all], "no fragments yet", {
    FRAGMENT: ({ id }) => id,
    TABLE: ({ table: name }) => name,
    FROM: ({ from }) => (from === null ? "(start)" : keyText(from)),
    PRIMARY: ({ primary }) => primary,
    EPOCH: ({ epoch }) => epoch,
    SERVES: ({ serving }) => (serving ? "yes" : "no"),
    REPLICAS: ({ replicas }) =>
      replicas.map(({ node, state }) => (state === "ready" ? node : `${node} (${state})`)).join(" "),
  });
}

async function incidents(options: CommonOptions): Promise<void> {
  const all = await withClient(options, (client) => client.cluster.incidents());
  if (options.json === true) return writeJson({ incidents: all });
  if (all.length === 0) return note("no incidents");
  for (const incident of all)
    await write(
      `${new Date(incident.atMs).toISOString()} ${incident.node}: ${incident.what}, ${incident.outcome}\n  ${visible(incidentSentence(incident))}\n`,
    );
}
