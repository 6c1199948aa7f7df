// Faults that delete a part of a stopped cluster's data folder, or replace it by an older copy.
// No acknowledged write may be lost, unless the whole folder is rolled back.

import { rm } from "node:fs/promises";
import { join } from "node:path";
import { replace } from "../chaos/files.js";
import { type Fault, type FaultContext, Observers } from "./observers.js";
import { firstFragment, moveFirst } from "./placement.js";
import { nodeCount, type Testbed } from "./testbed.js";
import { TrackedTable } from "./tracked-table.js";

/** What the cluster writes again if it is missing. */
const expendable = [
  "control",
  "routers",
  "forecasters",
  "cluster.log",
  "connection.json",
  "hosts.json",
  "viewers.json",
];

async function whileStopped(bed: Testbed, work: () => Promise<unknown>): Promise<void> {
  await bed.untilReplicated();
  await bed.cluster.stop();
  await work();
  await bed.cluster.start();
  await bed.reconnect();
}

function anyNode({ random }: FaultContext): string {
  return join("nodes", `n${1 + random.below(nodeCount)}`);
}

async function lose(context: FaultContext, parts: readonly string[]): Promise<Observers> {
  const { bed, table } = context;
  const observers = await Observers.open(context, table);
  const remove = (part: string) => rm(join(bed.cluster.dataDir, part), { recursive: true, force: true });
  await whileStopped(bed, () => Promise.all(parts.map(remove)));
  return observers;
}

async function rollBack(context: FaultContext, part: string, meanwhile?: () => Promise<void>): Promise<Observers> {
  const { bed, table } = context;
  const [folder, copy] = [join(bed.cluster.dataDir, part), bed.newFolder("older")];
  await whileStopped(bed, () => replace(folder, copy));
  await meanwhile?.();
  const observers = await Observers.open(context, table);
  await whileStopped(bed, () => replace(copy, folder));
  return observers;
}

async function addTable(context: FaultContext, prefix: string, replicas: number): Promise<TrackedTable> {
  const table = await TrackedTable.create(context, prefix, { fragments: replicas === 1 ? 1 : 2, replicas });
  await table.grow(10);
  context.tables.push(table);
  return table;
}

export const folderFaults: Readonly<Record<string, Fault>> = {
  nodeLost: { inject: (context) => lose(context, [anyNode(context), ...expendable]) },
  nodeOlder: { inject: (context) => rollBack(context, anyNode(context)) },
  natsLost: { losesLog: true, inject: (context) => lose(context, ["nats"]) },
  natsLostInCrash: {
    losesLog: true,
    async inject(context) {
      const { bed, table } = context;
      const observers = await Observers.open(context, table);
      // Writes that only the log holds cannot be recovered, so the nodes store them first.
      await whileStopped(bed, async () => undefined);
      await bed.cluster.killAll();
      await rm(join(bed.cluster.dataDir, "nats"), { recursive: true, maxRetries: 5 });
      await bed.cluster.start();
      await bed.retry(() => bed.command("recover", "--force"));
      await bed.reconnect();
      return observers;
    },
  },
  natsOlder: {
    losesLog: true,
    async inject(context) {
      const moved = await addTable(context, "moved", 1);
      return rollBack(context, "nats", async () => {
        await addTable(context, "later", nodeCount);
        await moveFirst(moved, (await firstFragment(moved)).primary === "n1" ? "n2" : "n1");
        await moved.grow(10);
      });
    },
  },
  allOlder: {
    losesLog: true,
    async inject(context) {
      const rows = new Map(context.table.rows);
      const observers = await rollBack(context, ".");
      context.table.rows = rows;
      return observers;
    },
  },
};
